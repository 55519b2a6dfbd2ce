name: Bug report
description: A command, a pod or an operator does something other than what the manual says.
body:
  - type: markdown
    attributes:
      value: |
        Report a vulnerability through a private security advisory, not here: see SECURITY.md.

        Do not paste a mnemonic, a key file, a `.env` file, `team/values.yaml` or a decrypted log.
  - type: textarea
    id: steps
    attributes:
      label: What did you run?
      description: The commands, and the part of `pod.yaml`, the Compose file or `operator.toml` that matters.
    validations:
      required: true
  - type: textarea
    id: output
    attributes:
      label: What happened?
      description: The whole output, with the error code and the exit code.
      render: text
    validations:
      required: true
  - type: textarea
    id: expected
    attributes:
      label: What did you expect?
    validations:
      required: true
  - type: input
    id: versions
    attributes:
      label: Versions
      description: The output of `eigenx-tee --version` and `node --version`, and the version that built your guest.
    validations:
      required: true
  - type: dropdown
    id: platform
    attributes:
      label: Platform
      options: [Simulator, AWS, Azure, Google Cloud, Own SEV-SNP hosts, Own TDX hosts, Other]
    validations:
      required: true

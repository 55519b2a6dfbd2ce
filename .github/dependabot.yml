# After an update of a bundled package, run `npm run generate` on its branch.
version: 2
updates:
  - package-ecosystem: npm
    directory: /
    schedule:
      interval: weekly
    # Most malicious versions are withdrawn within days. Security updates do not wait.
    cooldown:
      default-days: 7
    groups:
      development:
        dependency-type: development
  - package-ecosystem: docker
    directories: [/kms/deploy, /helper/deploy, /docs/examples/https-sidecar]
    schedule:
      interval: weekly
  - package-ecosystem: github-actions
    directory: /
    schedule:
      interval: monthly

# Copy to .github/workflows/release.yml. The repository has eigenx-tee as a dev dependency, and holds
# a Dockerfile, pod.yaml, eigenx.toml, eigenx.release.toml, release/ and dev.env. pod.yaml names the
# app's image as ghcr.io/OWNER/REPOSITORY@sha256:…, in lower case.
name: Release

on:
  pull_request:
  push:
    branches: [main]

permissions:
  contents: read

jobs:
  test:
    runs-on: ubuntu-latest
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@v4
      - uses: actions/setup-node@v4
        with: { node-version: 24, cache: npm }
      - run: npm ci && echo "$PWD/node_modules/.bin" >> "$GITHUB_PATH"
      - name: Start the simulator
        run: |
          : > sim.log
          eigenx-tee sim --pod pod.yaml --secrets dev.env --operators 2 --verifiable >> sim.log 2>&1 &
          until grep -q 'Ctrl-C' sim.log; do
            kill -0 $! || { cat sim.log; exit 1; }
            sleep 1
          done
      - name: Test the app
        run: eigenx-tee sim run -- npm test

  # Signs from which commit the image was built, for "eigenx-tee inspect --strict --repo".
  image:
    if: github.event_name == 'push'
    runs-on: ubuntu-latest
    timeout-minutes: 30
    permissions: { contents: read, packages: write, id-token: write, attestations: write }
    outputs:
      name: ${{ steps.name.outputs.image }}
      digest: ${{ steps.build.outputs.digest }}
    steps:
      - uses: actions/checkout@v4
      - id: name
        run: echo "image=ghcr.io/${GITHUB_REPOSITORY,,}" >> "$GITHUB_OUTPUT"
      - uses: docker/login-action@v3
        with:
          registry: ghcr.io
          username: ${{ github.actor }}
          password: ${{ github.token }}
      - id: build
        uses: docker/build-push-action@v6
        with:
          context: .
          push: true
          tags: ${{ steps.name.outputs.image }}:${{ github.sha }}
      - uses: actions/attest-build-provenance@v3
        with:
          subject-name: ${{ steps.name.outputs.image }}
          subject-digest: ${{ steps.build.outputs.digest }}
          push-to-registry: true

  # Needs no key. It fails if the release would remove a secret, weaken a pin, change the wallet or
  # give the host a permission that you did not ask for.
  plan:
    needs: image
    if: ${{ !failure() && !cancelled() }}
    runs-on: ubuntu-latest
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@v4
      - uses: actions/setup-node@v4
        with: { node-version: 24, cache: npm }
      - run: npm ci && echo "$PWD/node_modules/.bin" >> "$GITHUB_PATH"
      - name: Use the new image
        if: github.event_name == 'push'
        run: |
          sed -i -E "s|$IMAGE(:[^@ ]+)?@sha256:[0-9a-f]{64}|$IMAGE@$DIGEST|" pod.yaml
          grep -F "$IMAGE@$DIGEST" pod.yaml
        env:
          IMAGE: ${{ needs.image.outputs.name }}
          DIGEST: ${{ needs.image.outputs.digest }}
      - name: Prepare
        run: eigenx-tee release prepare pod.yaml --config eigenx.toml --out release/
      - name: Plan
        run: eigenx-tee release upgrade release/ --dry-run
        env:
          EIGENX_RPC_URLS: ${{ vars.EIGENX_RPC_URLS }}
      - uses: actions/upload-artifact@v4
        with: { name: release, path: release/ }

  release:
    if: github.event_name == 'push'
    needs: [test, plan]
    runs-on: ubuntu-latest
    timeout-minutes: 75
    environment: production
    concurrency: { group: release, cancel-in-progress: false }
    steps:
      - uses: actions/checkout@v4
      - uses: actions/setup-node@v4
        with: { node-version: 24, cache: npm }
      - run: npm ci --ignore-scripts && echo "$PWD/node_modules/.bin" >> "$GITHUB_PATH"
      - uses: actions/download-artifact@v4
        with: { name: release, path: release/ }
      # Exit code 0 means that operators serve the release. After a timeout, run the job again.
      - name: Publish
        run: eigenx-tee release upgrade release/ --timeout 3600
        env:
          EIGENX_RPC_URLS: ${{ vars.EIGENX_RPC_URLS }}
          ECLOUD_PRIVATE_KEY: ${{ secrets.ECLOUD_PRIVATE_KEY }}
      - name: Deploy
        run: |
          umask 077
          printf '%s' "$KUBECONFIG_TEXT" > "$RUNNER_TEMP/kubeconfig"
          kubectl --kubeconfig "$RUNNER_TEMP/kubeconfig" apply -f release/pod.yaml
        env:
          KUBECONFIG_TEXT: ${{ secrets.KUBECONFIG }}

# Copy to .github/workflows/release.yml. The repository has eigenx-tee as a dev dependency, and holds
# a Dockerfile, pod.yaml, eigenx.toml, eigenx.release.toml, release/ and dev.env. pod.yaml names the
# app's image as ghcr.io/OWNER/REPOSITORY:TAG, in lower case.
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
      - name: Test the app
        run: eigenx-tee sim --pod pod.yaml --secrets dev.env --operators 2 --verifiable -- npm test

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

  # Needs no key and no cluster. It fails if the release would remove a secret, weaken a pin, change the wallet or
  # give the host a permission that you did not ask for.
  plan:
    runs-on: ubuntu-latest
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@v4
      - uses: actions/setup-node@v4
        with: { node-version: 24, cache: npm }
      - run: npm ci && echo "$PWD/node_modules/.bin" >> "$GITHUB_PATH"
      # The committed pod.yaml has an earlier image than the chain, hence --allow-stale.
      - name: Plan
        run: |
          eigenx-tee release prepare
          eigenx-tee release publish --dry-run --allow-stale
        env:
          EIGENX_RPC_URLS: ${{ vars.EIGENX_RPC_URLS }}

  release:
    if: github.event_name == 'push'
    needs: [test, image, plan]
    runs-on: ubuntu-latest
    timeout-minutes: 75
    environment: production
    concurrency: { group: release, cancel-in-progress: false }
    steps:
      # The history shows that this commit follows the one of the last release.
      - uses: actions/checkout@v4
        with: { fetch-depth: 0 }
      - uses: actions/setup-node@v4
        with: { node-version: 24, cache: npm }
      - run: npm ci --ignore-scripts && echo "$PWD/node_modules/.bin" >> "$GITHUB_PATH"
      # Waits until the new pods have their key. After a timeout or a timelock, run the job again.
      - name: Deploy
        run: |
          umask 077
          export KUBECONFIG="$RUNNER_TEMP/kubeconfig"
          printf '%s' "$KUBECONFIG_TEXT" > "$KUBECONFIG"
          eigenx-tee deploy --image "$IMAGE" --timeout 1800
        env:
          IMAGE: ${{ needs.image.outputs.name }}:${{ github.sha }}@${{ needs.image.outputs.digest }}
          EIGENX_RPC_URLS: ${{ vars.EIGENX_RPC_URLS }}
          ECLOUD_PRIVATE_KEY: ${{ secrets.ECLOUD_PRIVATE_KEY }}
          KUBECONFIG_TEXT: ${{ secrets.KUBECONFIG }}

# A tag vVERSION publishes both packages to npm with provenance, and attaches the version's files to
# the tag's release. The steps before the tag are in docs/maintaining.md.
name: Publish

on:
  push:
    tags: ['v*']

permissions:
  contents: read

jobs:
  # The system tier needs our own runner, as in ci.yml. No file from that runner is published.
  test:
    runs-on: [self-hosted, linux, x64]
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          # The upgrade tests build earlier versions.
          fetch-depth: 0
          persist-credentials: false
      - uses: actions/setup-node@820762786026740c76f36085b0efc47a31fe5020 # v7.0.0
        with:
          node-version: 20
          package-manager-cache: false
      - run: .ci/run

  # Runs the code of our dependencies, and so has no permission to publish.
  build:
    needs: test
    runs-on: ubuntu-latest
    timeout-minutes: 40
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - uses: actions/setup-node@820762786026740c76f36085b0efc47a31fe5020 # v7.0.0
        with:
          node-version: 26
          package-manager-cache: false
      - name: Compare the tag with the version
        run: test "$GITHUB_REF_NAME" = "v$(node -p "require('./package.json').version")"
      - run: .ci/run unit
      - name: Build
        run: |
          # npm accepts provenance only from the repository that the package names.
          name_repository="npm pkg set repository.type=git repository.url=git+$GITHUB_SERVER_URL/$GITHUB_REPOSITORY.git"
          $name_repository
          npm run release -- --build
          cat > dist/release/NOTES.md <<NOTES
          Built with Node $(node --version) and npm $(npm --version). To rebuild these files, check out the tag and run:

              npm ci
              $name_repository
              npm run release -- --verify path/to/SHA256SUMS
          NOTES
      - uses: actions/upload-artifact@bbbca2ddaa5d8feaa63e36b76fdaad77386f024f # v7.0.0
        with:
          name: release
          path: dist/release
          if-no-files-found: error

  # Independent of the next job, so that the release has its files even if npm refuses a package.
  attach:
    needs: build
    runs-on: ubuntu-latest
    timeout-minutes: 10
    environment: npm
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@3e5f45b2cfb9172054b4087a40e8e0b5a5461e7c # v8.0.1
        with:
          name: release
      - run: sha256sum --check SHA256SUMS
      - name: Attach the files to the tag
        run: |
          mapfile -t files < <(cut -d ' ' -f 3 SHA256SUMS)
          gh release create "$GITHUB_REF_NAME" --verify-tag --notes-file NOTES.md SHA256SUMS "${files[@]}"
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}

  # Has no checkout, and installs nothing. npm trusts this job's identity token, so no npm token is stored.
  publish:
    needs: build
    runs-on: ubuntu-latest
    timeout-minutes: 10
    environment: npm
    permissions:
      id-token: write
    steps:
      - uses: actions/setup-node@820762786026740c76f36085b0efc47a31fe5020 # v7.0.0
        with:
          node-version: 26
          package-manager-cache: false
      - uses: actions/download-artifact@3e5f45b2cfb9172054b4087a40e8e0b5a5461e7c # v8.0.1
        with:
          name: release
      - run: sha256sum --check SHA256SUMS
      - name: Publish to npm
        run: |
          for name in eigenx-tee-sdk eigenx-tee; do
            file="./$name-${GITHUB_REF_NAME#v}.tgz"
            # A repeated job skips a package that npm already has with the same bytes.
            published=$(npm view "$name@${GITHUB_REF_NAME#v}" dist.integrity 2>/dev/null || true)
            [ "$published" != "sha512-$(openssl dgst -sha512 -binary "$file" | base64 -w 0)" ] || continue
            npm publish "$file" --provenance --access public --ignore-scripts
          done

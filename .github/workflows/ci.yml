name: CI

on:
  push:
    branches: [main]
  pull_request:
  workflow_dispatch:
  # Weekly: the newest Node, and the extended tier.
  schedule:
    - cron: '43 4 * * 1'

permissions:
  contents: read

jobs:
  quick:
    runs-on: ubuntu-latest
    timeout-minutes: 20
    strategy:
      matrix:
        node: ${{ fromJSON(github.event_name == 'schedule' && '["latest"]' || '[20, 26]') }}
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - uses: actions/setup-node@v6
        with:
          node-version: ${{ matrix.node }}
      - run: npm ci
      - run: npm run lint && npm run typecheck && npm run unused
      - run: npm test

  long:
    runs-on: ubuntu-latest
    timeout-minutes: 45
    strategy:
      matrix:
        tier: [simulation, devnet]
    steps:
      - uses: actions/checkout@v6
        with:
          # The upgrade tests build earlier versions.
          fetch-depth: 0
          persist-credentials: false
      - uses: actions/setup-node@v6
        with:
          node-version: 20
      - run: npm ci
      - run: npm run test:long
        env:
          EIGENX_TEE_TEST_TIERS: ${{ matrix.tier }}

  # The system tier needs Debian, root, cgroup v1 and micromamba, which GitHub's own runners do not
  # offer. Pull requests do not start this job, because it runs their code as root on our machine.
  all:
    if: github.event_name != 'pull_request'
    runs-on: [self-hosted, linux, x64]
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v6
        with:
          # The upgrade tests build earlier versions.
          fetch-depth: 0
          persist-credentials: false
      - uses: actions/setup-node@v6
        with:
          node-version: 20
      - run: .ci/run
      - run: npm run test:extended
        if: github.event_name != 'push'

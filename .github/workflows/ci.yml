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
    runs-on: ${{ matrix.os }}
    timeout-minutes: 20
    strategy:
      fail-fast: false
      matrix:
        os: [ubuntu-latest, macos-latest]
        node: ${{ fromJSON(github.event_name == 'schedule' && '["latest"]' || '[20, 26]') }}
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - uses: actions/setup-node@820762786026740c76f36085b0efc47a31fe5020 # v7.0.0
        with:
          node-version: ${{ matrix.node }}
      - run: .ci/run unit

  long:
    runs-on: ubuntu-latest
    timeout-minutes: 45
    strategy:
      matrix:
        tier: [simulation, devnet]
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          # The upgrade tests build earlier versions.
          fetch-depth: 0
          persist-credentials: false
      - uses: actions/setup-node@820762786026740c76f36085b0efc47a31fe5020 # v7.0.0
        with:
          node-version: 20
      - run: .ci/run ${{ matrix.tier }}

  # The system tier needs Debian, root, cgroup v1 and micromamba, which GitHub's own runners do not
  # offer. Pull requests do not start this job, because it runs their code as root on our machine.
  system:
    if: github.event_name != 'pull_request'
    runs-on: [self-hosted, linux, x64]
    timeout-minutes: 240
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          # The upgrade tests build earlier versions.
          fetch-depth: 0
          persist-credentials: false
      - uses: actions/setup-node@820762786026740c76f36085b0efc47a31fe5020 # v7.0.0
        with:
          node-version: 20
      - run: .ci/run system
      - run: .ci/run extended
        if: github.event_name != 'push'

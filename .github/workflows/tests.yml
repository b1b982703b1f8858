name: tests
on:
  push:
    branches: [main]
  pull_request:
  workflow_call:
permissions:
  contents: read
jobs:
  tests:
    runs-on: ubuntu-24.04
    timeout-minutes: 180
    strategy:
      fail-fast: false
      matrix:
        part: [1, 2, 3, 4]
    steps:
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0 # the tests build earlier releases from their commits
          persist-credentials: false
      - uses: actions/setup-node@v4
        with:
          node-version: 20
      - uses: mamba-org/setup-micromamba@d7c9bd84e824b79d2af72a2d4196c7f4300d3476 # v3.0.0
      - uses: actions/cache@v4
        with:
          path: target/tools/*-release
          key: releases-${{ hashFiles('tests/fetch-tools') }}
      # The tests need more disk space than a runner is promised.
      - run: sudo rm -rf /usr/local/lib/android /usr/share/dotnet
      - run: rustup toolchain install 1.95 --profile minimal --component clippy,rustfmt
      # Root runs the scenarios with namespaces, mounts and Kubernetes.
      - run: sudo --preserve-env env "PATH=$PATH" CARGO_INCREMENTAL=0 tests/run --strict --part ${{ matrix.part }}/4

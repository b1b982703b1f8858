name: advisories
on:
  schedule:
    - cron: "17 5 * * *"
  pull_request:
    paths: [Cargo.lock, .deny.toml]
  workflow_call:
permissions:
  contents: read
jobs:
  advisories:
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - uses: mamba-org/setup-micromamba@d7c9bd84e824b79d2af72a2d4196c7f4300d3476 # v3.0.0
      - run: tests/advisories

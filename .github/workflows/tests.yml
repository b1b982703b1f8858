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
          fetch-depth: 0 # the previous release is built from its commit
          persist-credentials: false
      - uses: actions/setup-node@v4
        with:
          node-version: 26
      - uses: mamba-org/setup-micromamba@d7c9bd84e824b79d2af72a2d4196c7f4300d3476 # v3.0.0
      # The tests need more disk space than a runner is promised.
      - run: sudo rm -rf /usr/local/lib/android /usr/share/dotnet
      - run: rustup toolchain install 1.100 --profile minimal --component clippy,rustfmt
      # The upgrade tests need the previous release's binary, which tests/run does not build.
      - run: grep -oE '^previous=[0-9a-f]+' tests/fetch-tools | sed 's/previous/PREVIOUS/' >>"$GITHUB_ENV"
      - uses: actions/cache@v4
        id: previous
        with:
          path: target/tools/releases
          key: release-${{ env.PREVIOUS }}
      - if: steps.previous.outputs.cache-hit != 'true'
        run: |
          sources=$RUNNER_TEMP/previous
          mkdir -p "$sources" "target/tools/releases/$PREVIOUS"
          git archive "$PREVIOUS" | tar -x -C "$sources"
          (cd "$sources" && cargo +1.100 build --locked --no-default-features --bin turnpike)
          xz -1 -c "$sources/target/debug/turnpike" >"target/tools/releases/$PREVIOUS/turnpike.xz"
          rm -r "$sources"
        env:
          CARGO_INCREMENTAL: 0
          CARGO_PROFILE_DEV_DEBUG: 0
      # Root runs the scenarios with namespaces, mounts and Kubernetes.
      - run: sudo --preserve-env env "PATH=$PATH" CARGO_INCREMENTAL=0 CARGO_PROFILE_DEV_CODEGEN_UNITS=1 tests/run --strict --part ${{ matrix.part }}/4

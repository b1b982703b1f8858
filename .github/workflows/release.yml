name: release
on:
  push:
    tags: ["v*"]
permissions:
  contents: read
jobs:
  tests:
    uses: ./.github/workflows/tests.yml
  advisories:
    uses: ./.github/workflows/advisories.yml
  packages:
    runs-on: ubuntu-24.04
    # The packages need the build machine's version of glibc, so they are built on Debian 12.
    container: rust:1.100-bookworm
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - run: git config --global safe.directory "$PWD"
      - run: apt-get update && apt-get install -y python3-venv && rustup component add llvm-tools
      - run: src/packages/make-release "$GITHUB_REF_NAME"
      - uses: actions/upload-artifact@v4
        with:
          name: packages
          path: target/packages/*/*
  draft:
    needs: [tests, advisories, packages]
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v4
        with:
          name: packages
      - run: gh release create "$GITHUB_REF_NAME" --draft --verify-tag --notes 'See docs/changelog.md.' ./*/*
        env:
          GH_REPO: ${{ github.repository }}
          GH_TOKEN: ${{ github.token }}

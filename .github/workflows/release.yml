name: release

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

jobs:
  ci:
    uses: ./.github/workflows/ci.yml

  nightly:
    uses: ./.github/workflows/nightly.yml

  draft:
    needs: [ci, nightly]
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    permissions:
      contents: write
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0 # the version comes from git describe
          persist-credentials: false
      - uses: actions/setup-go@v7
        with:
          go-version: "1.27" # the newest patch; go-version-file would take go.mod's exactly
          check-latest: true
      - run: sudo apt-get update && sudo apt-get install -y bash-static busybox-static # for the test image
      - run: make dist
      - run: gh release create "$GITHUB_REF_NAME" --draft --verify-tag --generate-notes dist/*
        env:
          GH_TOKEN: ${{ github.token }}

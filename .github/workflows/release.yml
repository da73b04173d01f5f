# Attaches the archives to a draft release. A maintainer publishes it.
name: release
on:
  push:
    tags: ["v*"]

permissions:
  contents: write

env:
  RUSTUP_TOOLCHAIN: "1.100"

jobs:
  archives:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0 # `cargo install --git` cannot read a shallow clone
      - run: rustup toolchain install "$RUSTUP_TOOLCHAIN" --profile minimal
      - run: rustup target add wasm32-unknown-unknown
      - run: cargo install mdbook --version 0.5.4 --locked
      - run: grader/release/make.py "$RUNNER_TEMP/release"
      - run: grader/release/check.py "$RUNNER_TEMP/release" --install
      - run: gh release create "$GITHUB_REF_NAME" --draft --notes-file CHANGELOG.md "$RUNNER_TEMP"/release/*
        env:
          GH_TOKEN: ${{ github.token }}

# For a hosted CI. Linux runs all of it; macOS and Windows run what a student runs, and are best effort.
# Untested: actionlint accepts this file, but it has never run on GitHub.
name: ci
on:
  push:
  pull_request:

jobs:
  linux:
    runs-on: ubuntu-latest
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v7
      - run: rustup update stable && rustup default stable
      - uses: Swatinem/rust-cache@v2
      - run: rustup component add clippy rustfmt
      - uses: actions/setup-go@v7
        with:
          go-version-file: grader/interop/clients/rivals/go.mod
          cache-dependency-path: grader/interop/clients/*/go.sum
      - name: Install micromamba
        run: |
          "$CONDA/bin/conda" create --yes --override-channels --channel conda-forge --prefix "$RUNNER_TEMP/mamba" micromamba
          sudo ln -s "$RUNNER_TEMP/mamba/bin/micromamba" /usr/local/bin
      # This script installs its Debian packages with sudo.
      - run: bash .ci/run

  student:
    strategy:
      fail-fast: false
      matrix:
        os: [macos-latest, windows-latest]
    runs-on: ${{ matrix.os }}
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v7
      - run: rustup update stable && rustup default stable
      - uses: Swatinem/rust-cache@v2
      - run: cargo grade
      - run: cargo grade try
      # These machines have no Chromium on the PATH. With CI=true, its tests would fail.
      - run: cargo test
        env:
          CI: "false"

# Linux runs every part of .ci/run. macOS and Windows run what a student runs.
# Untested: actionlint accepts this file, but it has never run on GitHub.
name: ci
on:
  push:
  pull_request:

permissions:
  contents: read

env:
  RUSTUP_TOOLCHAIN: "1.100"

jobs:
  linux:
    strategy:
      fail-fast: false
      matrix:
        part: [lint, readme, quick, tests, check, starter, ladder, walks, track, clients, windows, book, archives, promise, bare]
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0 # `promise` takes the releases from git
      - run: rustup toolchain install "$RUSTUP_TOOLCHAIN" --profile minimal --component clippy,rustfmt
      - uses: Swatinem/rust-cache@v2
        with:
          key: ${{ matrix.part }}
      - uses: actions/cache@v5
        with:
          path: ~/.cache/tinykv-*
          key: tools-${{ matrix.part }}-${{ hashFiles('.ci/run', '.ci/platforms') }}
      - uses: actions/setup-go@v7
        with:
          go-version-file: grader/interop/clients/rivals/go.mod
          cache-dependency-path: grader/interop/clients/*/go.sum
      - uses: actions/setup-python@v6
        with:
          python-version: "3.15"
      - uses: actions/setup-node@v6
        with:
          node-version: 26
      - uses: actions/setup-java@v5
        with:
          distribution: temurin
          java-version: 25
      - name: Install micromamba
        run: |
          "$CONDA/bin/conda" create --yes --override-channels --channel conda-forge --prefix "$RUNNER_TEMP/mamba" micromamba
          sudo ln -s "$RUNNER_TEMP/mamba/bin/micromamba" /usr/local/bin
      # Ubuntu 24.04 forbids user namespaces for unknown programs, and so stops bubblewrap.
      - run: sudo sysctl -w kernel.apparmor_restrict_unprivileged_userns=0
      # Some tests of the sandbox become another user, which only root can do.
      - run: sudo --preserve-env env "PATH=$PATH" "HOME=$HOME" bash .ci/run ${{ matrix.part }}
      - name: Give the files back, for the caches
        if: always()
        run: sudo chown -R "$USER" "$HOME"

  student:
    strategy:
      fail-fast: false
      matrix:
        os: [macos-15, windows-2025]
    runs-on: ${{ matrix.os }}
    timeout-minutes: 90
    defaults:
      run:
        shell: bash
    steps:
      - uses: actions/checkout@v7
      - run: rustup toolchain install "$RUSTUP_TOOLCHAIN" --profile minimal --component rustfmt
      - uses: Swatinem/rust-cache@v2
      - run: cargo grade
      - run: cargo grade try
      - run: cargo grade play docs/scripts/figure-8.play
      - name: Start the playground, and write a key
        run: |
          cargo tinykv --version
          cargo playground --memory >playground.log 2>&1 &
          for _ in $(seq 60); do grep -q '^ready ' playground.log || sleep 1; done
          cat playground.log
          cargo tinykv ctl put colour blue
          cargo tinykv ctl get colour | grep blue
          taskkill //F //IM tinykv.exe || pkill tinykv
      - name: Make a starter, whose grader names the first task
        run: |
          cargo grade start ../starter --guided
          cd ../starter
          cargo grade >first.log || [ $? -eq 1 ]
          grep 'cargo grade hint' first.log
      - run: cargo test
      - run: cargo test -p author

  # New lints and warnings show up here before they reach a student.
  newest-rust:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    continue-on-error: true
    env:
      RUSTUP_TOOLCHAIN: stable
    steps:
      - uses: actions/checkout@v7
      - run: rustup toolchain install stable --profile minimal --component clippy,rustfmt
      - uses: Swatinem/rust-cache@v2
      - run: bash .ci/run lint.format lint.clippy lint.rustdoc readme.grade starter

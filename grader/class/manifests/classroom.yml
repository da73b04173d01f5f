# Runs the tests in a student's own repository, which contains the starter. It reports no points to
# any platform. Copy it to .github/workflows/classroom.yml in the template repository. Students can
# edit it, so its points are only feedback. For the real grade, clone the repositories and run
# `cargo grade class`.
name: Tests
on: [push, workflow_dispatch]
permissions:
  contents: read
env:
  # Name the semester's version of Rust here; see docs/src/semester.md.
  RUSTUP_TOOLCHAIN: "1.100"
jobs:
  run-autograding-tests:
    runs-on: ubuntu-latest
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v7
      - run: rustup toolchain install "$RUSTUP_TOOLCHAIN" --profile minimal
      # Only these stages are graded. Edit them for each assignment.
      - run: cargo grade 1 2a --plain --no-fail-fast

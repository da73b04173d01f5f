# Grades a class as a GitHub Actions matrix. Use a private repository that contains the course, and
# the assignment's folder of docs/src/semester.md at its top, such as `assignment-1/` with
# `download/`, `secret.txt` and `export.csv`. Copy this file to .github/workflows/class.yml there.
# Never run it in a repository that students can read or push to.
# Disable the course's own workflows there: delete the other files in .github/workflows before the
# first push. Otherwise each push of submissions starts all their jobs, for which you pay.
name: class
on:
  workflow_dispatch:
    inputs:
      stages:
        description: The stages that count, such as 1 or 2aa
        required: true
      column:
        description: The export's column for the points, such as Assignment 1
        required: true
permissions:
  contents: read
env:
  # Name the semester's version of Rust here; see docs/src/semester.md.
  RUSTUP_TOOLCHAIN: "1.100"
jobs:
  shard:
    runs-on: ubuntu-24.04
    strategy:
      fail-fast: false
      matrix:
        shard: [1, 2, 3, 4]
    steps:
      - uses: actions/checkout@v7
      - run: rustup toolchain install "$RUSTUP_TOOLCHAIN" --profile minimal
      - run: sudo apt-get update -q && sudo apt-get install -y -q bubblewrap
      # Ubuntu 24.04 forbids user namespaces for unknown programs. This machine runs only one job,
      # so it is safe to allow them.
      - run: sudo sysctl -w kernel.apparmor_restrict_unprivileged_userns=0
      - run: >-
          sh grader/class/manifests/shard.sh --sandbox bwrap --stages "$STAGES"
          --secret "$FOLDER/secret.txt" --roster "$FOLDER/export.csv" --column "$COLUMN"
          --feedback partial
        env:
          STAGES: ${{ inputs.stages }}
          COLUMN: ${{ inputs.column }}
          FOLDER: assignment-${{ inputs.stages }}
          SHARDS: "4"
          SHARD: ${{ matrix.shard }}
          SUBMISSIONS: assignment-${{ inputs.stages }}/download
          REPORT: report
      # An artifact's paths may not contain `"`, `:`, `*` or `?`, but a student's name may.
      - run: tar -cf shard-${{ matrix.shard }}.tar report
      - uses: actions/upload-artifact@v7
        with:
          name: shard-${{ matrix.shard }}
          path: shard-${{ matrix.shard }}.tar
  merge:
    needs: shard
    runs-on: ubuntu-24.04
    steps:
      - uses: actions/checkout@v7
      - run: rustup toolchain install "$RUSTUP_TOOLCHAIN" --profile minimal
      - uses: actions/download-artifact@v8
        with:
          pattern: shard-*
          merge-multiple: true
      - run: for shard in shard-*.tar; do tar -xf "$shard"; done
      # Exit code 1 only asks for a review.
      - run: cargo grade class merge whole report/* || [ $? -eq 1 ]
      - run: tar -cf class.tar whole
      - uses: actions/upload-artifact@v7
        with:
          name: class
          path: class.tar

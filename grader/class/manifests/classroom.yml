# GitHub Classroom: autograding in the student's own repository, which contains the starter. Copy
# this file to .github/workflows/classroom.yml in the template repository. Students can edit this
# workflow, so its points are only feedback. For the real grade, download the repositories and run
# `cargo grade class`.
name: Autograding Tests
on: [push, repository_dispatch]
permissions:
  checks: write
  actions: read
  contents: read
jobs:
  run-autograding-tests:
    runs-on: ubuntu-latest
    if: github.actor != 'github-classroom[bot]'
    steps:
      - uses: actions/checkout@v4
      - name: Stage 1
        id: stage1
        uses: classroom-resources/autograding-command-grader@v1
        with:
          test-name: "stage 1: a standalone key-value store"
          command: cargo grade 1 --plain
          timeout: 30
          max-score: 8
      - name: Stage 2A
        id: stage2a
        uses: classroom-resources/autograding-command-grader@v1
        with:
          test-name: "stage 2A: Raft"
          command: cargo grade 2aa 2ab 2ac --plain
          timeout: 30
          max-score: 22
      - name: Autograding Reporter
        uses: classroom-resources/autograding-grading-reporter@v1
        env:
          STAGE1_RESULTS: "${{ steps.stage1.outputs.result }}"
          STAGE2A_RESULTS: "${{ steps.stage2a.outputs.result }}"
        with:
          runners: stage1,stage2a

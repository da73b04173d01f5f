#!/usr/bin/env bash
# Gradescope runs this once, as root, when it builds the image. The archive with the course is next
# to this script.
set -euo pipefail
# Name the semester's version of Rust here; see docs/src/semester.md.
RUST=1.100
apt-get update -q
apt-get install -y -q --no-install-recommends build-essential ca-certificates curl
export RUSTUP_HOME=/opt/rustup CARGO_HOME=/opt/cargo
curl --proto '=https' --tlsv1.2 -sSf https://sh.rustup.rs |
    sh -s -- -y --default-toolchain "$RUST" --profile minimal --no-modify-path
export PATH="$CARGO_HOME/bin:$PATH"
mkdir -p /opt/course /opt/work
tar -xzf /autograder/source/course.tar.gz -C /opt/course
# The user that runs the students' code must not read the course.
chmod 700 /opt/course /autograder/source
cd /opt/course
cargo fetch --locked
# Submissions have a network here, so they could send out the inputs of private tests. This removes
# those tests from the image's copy of the course, and says so.
cargo grade class remove-private-tests /opt/course
# Grades a starter with the options of run_autograder. This builds what all submissions need: the
# judges, the reference's crates, and the reference's own score as a control. Otherwise each
# submission would build them first, which takes many minutes.
work=$(mktemp -d)
mkdir -m 700 "$work/in"
cargo grade handout "$work/in/starter"
# Remove this line if you do not offer the track "Raft from a blank file".
cargo grade handout "$work/in/track" --own-raft
# A starter earns no points, so exit code 1 asks for a review.
# shellcheck disable=SC2086 # the options are split into words
cargo grade class "$work/in" --out "$work/out" ${CLASS_OPTIONS:---sandbox uid --open-network --work /opt/work} || [ $? -eq 1 ]
rm -rf "$work"

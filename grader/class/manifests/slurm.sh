#!/bin/sh
# Grades a class as a Slurm array of eight shards. Run `sbatch grader/class/manifests/slurm.sh` in
# the course's folder, which all nodes must see. Compute nodes need bubblewrap and user namespaces,
# but no network.
#
# `sbatch --array=2,3,5` repeats these three of the eight shards. For another number of shards, set
# both: `SHARDS=16 sbatch --array=1-16`.
#SBATCH --job-name=tinykv-class
#SBATCH --array=1-8
#SBATCH --cpus-per-task=2
#SBATCH --mem=8G
#SBATCH --time=08:00:00
set -eu
export SHARDS="${SHARDS:-8}"
export SUBMISSIONS="${SUBMISSIONS:-$PWD/submissions}" REPORT="${REPORT:-$PWD/report}"
# The nodes share the course's folder. So each shard gets its own work folder and target folder on
# the disk of its node.
scratch="${TMPDIR:-/tmp}/tinykv-class-${SLURM_JOB_ID:-0}"
trap 'rm -rf "$scratch"' EXIT
mkdir -p "$scratch"
export CARGO_TARGET_DIR="$scratch/target"
sh grader/class/manifests/shard.sh --work "$scratch/work" "$@"

# shellcheck shell=bash
# The steps of `.ci/run promise`: what worked with a release still works. The table of releases in
# CONTRIBUTING.md names the commits, and git has their files. PROMISE_GRADE=all grades the upgraded
# starter of every release, and not only that of the newest.

releases() { sed -nE 's/^\| [0-9.]+ \|.*\| .([0-9a-f]{7,}). \| [0-9]+ \|$/\1/p' CONTRIBUTING.md | grep .; }

# Cargo compiles a crate again when one of its files is newer than its build. So every tree is built
# in one of two places, and only the files whose contents differ are copied there. The place `old` is
# for the graders of releases. In `new`, today's grader and suites stay built from tree to tree.
enter() { # enter old|new TREE
    local place=$logs/place-$1
    rsync --recursive --links --perms --checksum --delete "$2/" "$place"
    cd "$place" || return
    # A grader keeps the state of an upgrade in the target folder, so that folder travels with its tree.
    export CARGO_TARGET_DIR=$place/target CARGO_BUILD_BUILD_DIR=$target/promise/$1
}

release_tree() { # release_tree COMMIT: prints the folder with its files
    local tree=$logs/trees/$1
    if [ ! -d "$tree" ]; then
        git cat-file -e "$1" || fail "this clone lacks the release $1; run git fetch --unshallow"
        mkdir -p "$tree"
        git archive "$1" | tar -x -C "$tree"
    fi
    echo "$tree"
}

todays_tree() { # Prints a folder with a copy of today's files, committed or not.
    local tree=$logs/trees/today
    if [ ! -d "$tree" ]; then
        mkdir -p "$tree"
        git ls-files -z --cached --others --exclude-standard | tar -c --null -T - --ignore-failed-read | tar -x -C "$tree"
    fi
    echo "$tree"
}

solved_files() { # solved_files TREE: prints the paths of the files with solutions, without the track's
    (cd "$1" && grep -rlE --include='*.rs' '^ *// BEGIN SOLUTION' project* | grep -v /own-raft/)
}

each_release() { # each_release FUNCTION: calls it with each commit, also after a failure
    local commits commit broken=()
    commits=$(releases)
    for commit in $commits; do
        echo "--- $commit"
        set +e
        (set -e; "$1" "$commit")
        # shellcheck disable=SC2181 # in a condition, bash would ignore `set -e`
        [ $? -eq 0 ] || broken+=("$commit")
        set -e
    done
    [ ${#broken[@]} -eq 0 ] || fail "the promise is broken for ${broken[*]}"
}

# Old solutions use deprecated names, so a warning is no failure.
type_check() { cargo check --quiet --locked --all-targets --keep-going --message-format short 2>&1 | sed '/: warning: /d'; }

setup.semver-checks() {
    [ ! -x "$cache/semver-checks-$SEMVER_CHECKS/bin/cargo-semver-checks" ] || return 0
    # Its own release profile would cost more time than its short runs can save.
    CARGO_PROFILE_RELEASE_OPT_LEVEL=0 CARGO_PROFILE_RELEASE_LTO=off \
        CARGO_PROFILE_RELEASE_CODEGEN_UNITS=16 CARGO_PROFILE_RELEASE_DEBUG=false \
        cargo install --locked --root "$cache/semver-checks-$SEMVER_CHECKS" "cargo-semver-checks@$SEMVER_CHECKS"
}

setup.starter() {
    local today
    today=$(todays_tree)
    enter new "$today"
    cargo grade handout "$logs/starter"
    cargo grade handout "$logs/track-starter" --own-raft
}

# By itself, cargo-semver-checks would build each crate apart, with the newest dependencies.
describe() ( # describe TREE FOLDER: writes rustdoc's description of each library, as JSON
    enter new "$1"
    # Stable Rust writes JSON only with this variable. If cargo had it, it would rebuild everything.
    printf '#!/bin/sh\nRUSTC_BOOTSTRAP=1 exec rustdoc "$@"\n' >"$logs/rustdoc"
    chmod +x "$logs/rustdoc"
    rm -rf "$CARGO_TARGET_DIR/doc"
    RUSTDOC=$logs/rustdoc \
        RUSTDOCFLAGS='-Z unstable-options --output-format json --document-private-items --document-hidden-items --cap-lints allow' \
        cargo doc --quiet --locked --workspace --all-features --no-deps --lib
    mkdir "$2"
    mv "$CARGO_TARGET_DIR"/doc/*.json "$2"
)

# Generated protocol types may gain fields and variants. The other steps check the condition for that:
# the released solutions still compile.
only_protocol_grew() { # only_protocol_grew REPORT: judges the failures that cargo-semver-checks has printed
    awk '/^--- failure / { is_growth = $3 ~ /^(constructible_struct_adds_field|enum_variant_added):$/ }
        /^Failed in:/ { in_list = 1; next }
        !NF { in_list = 0 }
        in_list { if (is_growth && /\/generated\//) grown++; else broken++ }
        END { exit !(grown && !broken) }' "$1"
}

promise.api() {
    local last old today crate broken=()
    last=$(releases | tail -n 1)
    old=$(release_tree "$last")
    today=$(todays_tree)
    describe "$old" "$logs/api-old"
    describe "$today" "$logs/api-new"
    cd "$logs/api-old" || return
    for crate in *.json; do
        echo "--- ${crate%.json}"
        "$cache/semver-checks-$SEMVER_CHECKS/bin/cargo-semver-checks" semver-checks --release-type minor \
            --color never --baseline-rustdoc "$crate" --current-rustdoc "$logs/api-new/$crate" |
            tee "$logs/api-report" || only_protocol_grew "$logs/api-report" || broken+=("${crate%.json}")
    done
    [ ${#broken[@]} -eq 0 ] || fail "these crates break programs that used $last: ${broken[*]}"
}

solve() { # solve STARTER REFERENCE: prints the starter's file as a student leaves it, without markers
    # A difference is a solution, or a text that only the starter has, such as a guide.
    { diff --old-group-format='%<' --new-group-format='%>' \
        --changed-group-format=$'@starter\n%<@reference\n%>@end\n' "$1" "$2" || [ $? -eq 1 ]; } |
        awk '/^@(starter|reference)$/ { side = $0; next }
            /^@end$/ { printf "%s", text[is_solution ? "@reference" : "@starter"]; split("", text); side = is_solution = ""; next }
            /^ *\/\/ (BEGIN|END) SOLUTION/ { is_solution = side != ""; next }
            side { text[side] = text[side] $0 "\n"; is_solution = is_solution || /crate::hole[(]/; next }
            { print }'
}

promise.upgrades() { each_release upgrade; }
upgrade() { # Solves the starter of a release, and upgrades it with that release's own grader.
    local tree student=$logs/student-$1 file last
    last=$(releases | tail -n 1)
    tree=$(release_tree "$1")
    enter old "$tree"
    cargo fetch --locked --quiet
    cargo --quiet grade handout "$student"
    for file in $(solved_files "$tree"); do
        solve "$student/$file" "$file" >"$logs/solved"
        cp "$logs/solved" "$student/$file"
    done
    enter old "$student"
    cargo --quiet grade upgrade "$logs/starter" | tail -n 5
    enter new "$PWD"
    # The first command of the new grader completes the upgrade.
    cargo --quiet grade list 0 >/dev/null
    if grep -rn 'crate::hole(' project*; then fail 'the upgraded starter has open holes'; fi
    type_check
    if [ "$1" = "$last" ] || [ "${PROMISE_GRADE:-}" = all ]; then cargo --quiet grade --no-fail-fast; fi
}

promise.checkpoints() { each_release checkpoint; }
checkpoint() { # `class` compiles the solved files of an older checkpoint with today's other files.
    local tree mixed=$logs/checkpoint-$1 file
    case $1 in b1f549f | 41ba338) echo 'skipped: a checkpoint from before 0.1.12 needs an upgrade' && return ;; esac
    tree=$(release_tree "$1")
    cp -r "$logs/starter" "$mixed"
    for file in $(solved_files "$tree"); do
        # A file that has moved has no holes today.
        [ ! -f "$mixed/$file" ] || cp "$tree/$file" "$mixed/$file"
    done
    enter new "$mixed"
    type_check
}

promise.sources() { each_release sources; }
sources() { # Without a record, `class` compiles a release's whole `src` folders with today's fixed files.
    local tree starter mixed folder
    if ! git merge-base --is-ancestor 9162040c "$1"; then
        echo 'skipped: sources from before 0.1.19 may need a review' && return
    fi
    tree=$(release_tree "$1")
    enter old "$tree"
    cargo fetch --locked --quiet
    cargo --quiet grade handout "$logs/$1-starter"
    cargo --quiet grade handout "$logs/$1-track-starter" --own-raft
    for starter in track-starter starter; do
        mixed=$logs/$1-mixed-$starter
        cp -r "$logs/$starter" "$mixed"
        cd "$logs/$1-$starter" || return
        grep -rlF 'crate::hole(' project* | while read -r file; do cp "$tree/$file" "$file"; done
        find project* -path '*/src/hole.rs' -printf '%h\n' | while read -r folder; do
            rsync --recursive --relative --checksum --delete "$folder/" "$mixed"
        done
        rsync --checksum --ignore-missing-args --files-from="$mixed/grader/fixed-files.txt" "$logs/$starter" "$mixed"
        enter new "$mixed"
        type_check
    done
    # These jobs share state with a fixed file, so the right types are not enough.
    cargo test --quiet --locked --package standalone --no-default-features --lib -- shrink expiry | tee "$logs/upkeep"
    grep -q '^test result: ok. [1-9]' "$logs/upkeep" || fail 'no test of shrinking or expiry has run'
}

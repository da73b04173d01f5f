# shellcheck shell=bash
# The steps of `.ci/run promise`: what worked with a release still works. A table names the commits, and
# git has their files. PROMISE_GRADE=all grades the upgraded starter of every release, and not only that
# of the newest.

table_of_releases=grader/interop/tests/released/README.md

releases() { sed -nE 's/^\| [0-9.]+ \|.*\| .([0-9a-f]{7,}). \| [0-9]+ \|$/\1/p' "$table_of_releases" | grep .; }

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

setup.starter() {
    local today
    today=$(todays_tree)
    enter new "$today"
    cargo grade handout "$logs/starter"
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

solved_starter() { # solved_starter COMMIT FOLDER OPTION...: a release's starter, as a student finishes it
    local tree file
    tree=$(release_tree "$1")
    enter old "$tree"
    cargo fetch --locked --quiet
    cargo --quiet grade handout "${@:2}"
    for file in $(solved_files "$tree"); do
        # A file of a checkpoint keeps its markers.
        ! cmp --quiet "$2/$file" "$file" || continue
        solve "$2/$file" "$file" >"$logs/solved"
        cp "$logs/solved" "$2/$file"
    done
}

promise.upgrades() { each_release upgrade; }
upgrade() { # Solves the starter of a release, and upgrades it with that release's own grader.
    local student=$logs/student-$1 last options=()
    last=$(releases | tail -n 1)
    # The grader of 0.1.27 removes the guides, because today's starter has none.
    [ "$1" != 9315f637 ] || options=(--guided)
    solved_starter "$1" "$student" "${options[@]}"
    enter old "$student"
    cargo --quiet grade upgrade "$logs/starter" | tail -n 5
    enter new "$PWD"
    # The first command of the new grader completes the upgrade.
    cargo --quiet grade list 0 >/dev/null
    if grep -rn 'crate::hole(' project*; then fail 'the upgraded starter has open holes'; fi
    if [ ${#options[@]} -gt 0 ]; then
        grep -rq 'You will need' project4-txn/src || fail 'the guides have not come back'
        cargo --quiet grade upgrade "$logs/starter" --dry-run | grep '^0 files to write'
    fi
    # The solutions of 0.1.0 first need the renames in the changelog.
    [ "$1" != b1f549f ] || return 0
    # The changelog gives this step to students of 0.1.7.
    sed -i 's/replica_is_member(region, replica.me.id)/region.peers.iter().any(|peer| peer.id == replica.me.id)/' \
        project3-multiraft/src/raftstore/snapshots.rs
    cargo check --quiet --locked --all-targets --keep-going --message-format short 2>&1 | sed '/: warning: /d'
    if [ "$1" = "$last" ] || [ "${PROMISE_GRADE:-}" = all ]; then cargo --quiet grade --no-fail-fast; fi
}

promise.checkpoints() { # A class merges the work of a student who has taken a checkpoint, and not upgraded.
    local last student=$logs/checkpoint today
    last=$(releases | tail -n 1)
    today=$(todays_tree)
    solved_starter "$last" "$student" --checkpoint 4a
    enter new "$today"
    # This command reads the work as `class` does, but needs no sandbox.
    cargo --quiet grade --judge --submission "$student" --no-sandbox --no-fail-fast
}

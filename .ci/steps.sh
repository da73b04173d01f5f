# shellcheck shell=bash
# The steps of .ci/run, except for `promise`. Each runs in a shell of its own with `set -e`, in the
# repository's root. `$logs` is a temporary folder, and `$target` is cargo's.

cache=${XDG_CACHE_HOME:-$HOME/.cache}/tinykv-ci

fail() {
    echo "error: $*" >&2
    exit 1
}

cargo_folder() { # cargo_folder target|build: cargo's settings decide where it builds
    cargo metadata --no-deps --format-version 1 | sed -nE 's/.*"'"$1"'_directory":"([^"]*)".*/\1/p'
}

build_in() { export CARGO_TARGET_DIR=$1 CARGO_BUILD_BUILD_DIR=$1; }

from_conda_forge() { # from_conda_forge PROGRAM VERSION: puts it on the PATH, or ends the step
    if ! command -v micromamba >/dev/null; then
        [ "${CI:-}" != true ] || fail "$1 needs micromamba; install it"
        echo "skipped: $1, because micromamba is missing"
        exit 0
    fi
    [ -x "$cache/$1-$2/bin/$1" ] ||
        micromamba create --quiet --yes --channel conda-forge --prefix "$cache/$1-$2" "$1=$2"
    PATH=$cache/$1-$2/bin:$PATH
}

# TiKV's Python client has no wheel for another version.
python_of_the_client() {
    local path=$PATH
    from_conda_forge python 3.11
    PYTHON=$(command -v python)
    export PYTHON PATH=$path
}

from_apt() { # from_apt PACKAGE...
    local as_root=()
    [ "$EUID" -eq 0 ] || as_root=(sudo)
    "${as_root[@]}" sh -c "apt-get update -q && DEBIAN_FRONTEND=noninteractive apt-get install -y -q $*"
}

other_tests() { # other_tests OPTION...: `cargo test` for the packages that the README's command leaves out
    local students
    mapfile -t students < <(cargo tree --depth 0 --prefix none | sed -nE 's/^([^ ]+) v.*/--exclude=\1/p')
    TINYKV_BINARIES=fresh cargo test --workspace --locked --no-fail-fast "${students[@]}" "$@"
}

setup.tools() {
    local missing=()
    # The official client in `grader/interop` needs a C compiler. The class sandbox needs
    # bubblewrap, and the tests of web pages need Chromium.
    command -v cc >/dev/null || missing+=(gcc libc6-dev)
    command -v bwrap >/dev/null || missing+=(bubblewrap)
    command -v chromium >/dev/null || missing+=(chromium)
    # The recipes of the operations manual are scripts, and some fake the clock of one process.
    command -v python3 >/dev/null || missing+=(python3)
    compgen -G '/usr/lib/*/faketime' >/dev/null || missing+=(libfaketime)
    # The official clients of other languages. The Go client needs the version in its go.mod.
    command -v go >/dev/null || missing+=(golang-go)
    command -v javac >/dev/null || missing+=(default-jdk-headless)
    command -v mvn >/dev/null || missing+=(maven)
    python3 -c 'import ensurepip' 2>/dev/null || missing+=(python3-venv)
    command -v npm >/dev/null || missing+=(npm)
    # `promise` copies only the files that differ between two releases.
    command -v rsync >/dev/null || missing+=(rsync)
    [ ${#missing[@]} -eq 0 ] || from_apt "${missing[@]}"
}
# This also fetches apt's lists, which name the mirror.
setup.bare-tools() { from_apt debootstrap iproute2; }
setup.crates() { cargo fetch --locked --quiet; }
setup.tests() { cargo test --locked --no-run; }
setup.other-tests() { other_tests --no-run; }
# After `setup.tests`, this compiles nothing.
setup.servers() { cargo build --locked --profile test --bin={standalone,raftkv,multiraft-scheduler,multiraft-store,tinykv}; }

lint.format() { cargo fmt --all --check; }
lint.go-format() { if gofmt -l grader/interop/clients | grep .; then fail 'run gofmt -w on these files'; fi; }
lint.shell() {
    from_conda_forge shellcheck "$SHELLCHECK"
    shellcheck --external-sources --check-sourced .ci/run .ci/platforms .ci/cross-cargo .ci/bare
}
lint.python() {
    local tools=$logs/python new=(grader/src/student/tryout/client.py)
    python3 -m venv "$tools"
    "$tools/bin/pip" install --quiet "ruff==$RUFF" "mypy==$MYPY"
    "$tools/bin/ruff" check --no-cache "${new[@]}"
    "$tools/bin/mypy" --cache-dir=/dev/null "${new[@]}"
}
lint.javascript() { # The tools find their packages only beside the sources, so they check a copy.
    cp -r grader/viewer/play "$logs/js"
    cp project4-txn/src/bin/tinykv/dashboard/page/readback.js "$logs/js/dashboard-readback.js"
    cp .ci/eslint.config.mjs "$logs/js"
    cd "$logs/js" || return
    npm install --silent --no-audit --no-fund --prefix . \
        "eslint@$ESLINT" "@eslint/js@$ESLINT_JS" "prettier@$PRETTIER" "typescript@$TYPESCRIPT"
    # The dashboard's file keeps the style of the files beside it.
    npx prettier --print-width 100 --check '*.{js,css}' '!dashboard-readback.js' ||
        fail "run: npx prettier@$PRETTIER --print-width 100 --write grader/viewer/play/*.{js,css}"
    npx eslint --max-warnings 0 .
    # Tests generate types/*.d.ts from the Rust types, so only this tool reads them.
    npx tsc --allowJs --checkJs --noEmit --strict --target es2023 --module es2022 \
        ./*.js types/*.d.ts
}
lint.workflows() {
    local parts="${first_tier[*]} ${further[*]}" part
    grep -qF "part: [${parts// /, }]" .github/workflows/ci.yml || fail "ci.yml must run these parts: $parts"
    for part in $parts; do grep -q "^| \`$part\` |" CONTRIBUTING.md || fail "CONTRIBUTING.md lacks the part $part"; done
    local hosted=(.github/workflows/*.yml grader/class/manifests/{actions.yml,classroom.yml,Dockerfile,gradescope/setup.sh})
    if grep -LxE " *RUSTUP_TOOLCHAIN: \"$RUST\"|FROM rust:$RUST|RUST=$RUST" "${hosted[@]}" | grep .; then
        fail "these must name Rust $RUST"
    fi
    from_conda_forge shellcheck "$SHELLCHECK"
    from_conda_forge actionlint "$ACTIONLINT"
    actionlint .github/workflows/*.yml grader/class/manifests/{actions,classroom}.yml
}
lint.clippy() { # `--all-targets` would leave out the benches that are built only when they are named.
    cargo clippy --locked --workspace --features multiraft/failpoints --keep-going \
        --lib --bins --tests --examples --bench '*' -- -D warnings
}
# With examples, the dependencies have the same features as above, and are not checked again.
# The programs `standalone` and `raftkv` are left out: they would overwrite their libraries' pages.
lint.rustdoc() {
    RUSTDOCFLAGS='-D warnings' cargo doc --workspace --no-deps --locked --keep-going \
        --features multiraft/failpoints --lib --examples --bin '*-*' --bin grade --bin tinykv
}
lint.servers() { # An operator builds a server without failpoints, TLS and the features that tests turn on.
    build_in "$target/lints"
    cargo clippy --locked -p standalone -p raftkv -p multiraft -p txn --bins -- -D warnings
}
# Only the bench `rivals` runs this program. The other Go client is vetted with its tests.
lint.go-vet() { GOTOOLCHAIN=local go -C grader/interop/clients/rivals vet -gcflags='all=-N -l -dwarf=false' .; }

readme.grade() { cargo grade; }
readme.test() { cargo test --locked --no-fail-fast; }
# A dependency whose features differ between two commands makes students wait for a second build.
# This step compiles nothing.
readme.shared-features() {
    local package
    below_suites >"$logs/features"
    for package in standalone raftcore raftkv multiraft txn; do
        below_suites --package "$package" --no-default-features | command join -t '|' - "$logs/features"
    done >"$logs/both-features"
    [ -s "$logs/both-features" ] || fail 'cargo tree shows no dependency of a suite'
    awk -F '|' '{
        crate = $2; graded = "," $3 ","
        split($5, tested, ",")
        for (n in tested)
            if (!index(graded, "," tested[n] ","))
                print crate ": cargo test turns on the feature `" tested[n] "`, but cargo grade does not"
    }' "$logs/both-features" | sort -u >"$logs/different-features"
    if grep . "$logs/different-features"; then
        fail 'the suites would be built twice; turn these features on in grader/sim/base/Cargo.toml'
    fi
}
# A crate can have other features below a macro, so each line begins with the way from the suite.
below_suites() { # below_suites OPTION...: prints WAY|CRATE|FEATURES for each dependency of a suite
    cargo tree --locked --no-dedupe --prefix depth --format '|{p}|{f}' "$@" | awk -F '|' '{
        depth = $1
        split($2, words, " ")
        crate = words[1] " " words[2]
        way[depth] = ""
        if (way[depth - 1] != "" || words[1] ~ /-suite$/) {
            way[depth] = way[depth - 1] "/" crate
            print way[depth] "|" crate "|" $3
        }
    }' | sort -u -t '|' -k 1,1
}
readme.shared-builds() {
    # This suite has no tests of its own, so `cargo test` needs only the build of `cargo grade`.
    if grep '^ *Compiling raft-suite ' "$logs/setup.tests.log"; then fail 'cargo test builds a suite again'; fi
    if cargo tree --prefix none | grep -E '^(story|[a-z]+-game) '; then fail 'students wait for these games'; fi
    {
        (cd project2-raftkv && cargo tinykv --version)
        cargo playground --help
        cargo grade list 0
    } >"$logs/shared" 2>&1
    if grep '^ *Compiling ' "$logs/shared"; then fail 'a command builds these again'; fi
}
readme.gitignore() { # Students commit all files, and a new playground writes 50 MB.
    grep -Fx "$(cargo playground --help | sed -nE 's|.*\[default: \./(.*)\]|\1/|p')" .gitignore | grep . ||
        fail "git does not ignore the playground's data"
}

# The first tier's share of `tests.others`. Naming targets keeps its packages, and so its builds.
quick.units() { other_tests --lib --bins; }
quick.simulations() { other_tests --test={accidents,book,catch_up,clients,failure_texts,repairs,stories,traces}; }
quick.author() { other_tests --test author; }
quick.documented() { other_tests --test={class,main,play} -- documented::; }
quick.bank() { other_tests --test main -- a_bank_under_kill_9_and_splits; }
quick.released() { other_tests --test main -- cluster::released; }

tests.others() {
    python_of_the_client
    other_tests
}
# With leases, PreVote and CheckQuorum.
tests.extra() { TINYKV_EXTRA=1 cargo test --locked --no-fail-fast --test main; }
tests.overload() { other_tests --test main -- cluster::overload --ignored; }
tests.chaos-checker() { python3 -m unittest discover grader/operations; }
tests.manual() { python3 grader/operations/recipes.py --binary "$target/debug/tinykv"; }

check.author() { cargo grade check; }
check.judge() { cargo grade --judge; }
# The chapter on storage engines shows this output.
check.amplification() {
    cargo run -p standalone --no-default-features --example amplification |
        diff - <(grep -E '^(order|sorted|random)  ' docs/src/storage-engines.md)
}
check.demo() {
    cargo grade demo
    cargo grade view --no-open | grep -F demo.html
}

# A started course is committed and formatted, and has the grader's builds but no project's.
starter.start() {
    local mine=$logs/started
    printf '[user]\nname = Student\nemail = student@example.org\n' >"$logs/gitconfig"
    export GIT_CONFIG_GLOBAL=$logs/gitconfig
    unset CARGO_TARGET_DIR CARGO_BUILD_BUILD_DIR
    cargo grade start "$mine" --own-raft
    (cd "$mine" && cargo fmt --all --check)
    rm -rf "$mine"
    cargo grade start "$mine" --guided
    cd "$mine" || return
    if find target -name '*standalone*' -o -name '*raftcore*' | grep .; then fail 'it has builds of the solutions'; fi
    cargo grade list 1 2>&1 >/dev/null | tee "$logs/started.log"
    # The small program `grade` is linked again.
    if grep -v 'Compiling grader ' "$logs/started.log" | grep -E 'Compiling|warning'; then fail 'it builds these again'; fi
    cargo fmt --all --check
    git rev-parse HEAD
    if git status --porcelain | grep .; then fail 'these files are not committed'; fi
    if git grep -lF "$OLDPWD"; then fail 'these files have the path of the clone'; fi
    rm -rf "$mine"
}

# Checks that the starter is reproducible, builds without warnings, and passes no test.
starter.handout() {
    local build dir one two ours stage checkpoints=(4b 4c 2x)
    build=$(cargo_folder build)
    # The walks put their starters into the same folder, and so reuse these builds.
    dir=$build/tmp/starter
    rm -rf "$dir"
    one=$dir/course two=$dir/again
    cargo grade handout "$one"
    cargo grade handout "$two"
    diff -r "$one" "$two"
    for stage in "${checkpoints[@]}"; do cargo grade handout "$dir/$stage" --checkpoint "$stage"; done
    if grep -rnF '#[cfg(false)]' "$one"/project*; then fail 'the starter has code that the compiler skips'; fi
    # The starter has the same dependencies, so hard links save compiling them again. Its packages
    # have the same names as the reference's, so their build output must be removed.
    mkdir -p "$dir/target"
    cp -al "$build/debug" "$dir/target/debug"
    rm "$dir/target/debug"/.cargo*lock
    mapfile -t ours < <(find "$one" -name Cargo.toml -exec sed -n '/^\[package\]/,/^$/s/^name = "\(.*\)"/\1/p' {} +)
    # Each test ends at its first hole, so optimizing the packages would only take time.
    mkdir "$dir/.cargo"
    printf 'profile.dev.package.%s.opt-level = 0\n' "${ours[@]}" >"$dir/.cargo/config.toml"
    cd "$one" || return
    build_in "$dir/target"
    cargo clean --quiet "${ours[@]/#/--package=}"
    cargo check --all-targets 2>&1 | tee "$dir/build.log"
    if grep -q '^warning' "$dir/build.log"; then fail 'the starter builds with warnings'; fi
    cargo grade check --quick
    cargo test --quiet --lib --bins ||
        fail 'a given test needs #[holes::skip_if_unwritten]'
    if cargo grade --no-fail-fast --json "$dir/starter.json"; then fail 'the starter passes its own grading'; fi
    [ -s "$dir/starter.json" ] || fail 'the starter was not graded'
    if grep -q '"verdict": *"pass"' "$dir/starter.json"; then fail 'the starter passes a test, which needs no hole'; fi
    # In these, a given test can get past its first holes, and then meet one inside a server.
    for stage in "${checkpoints[@]}"; do
        rsync --recursive --checksum "$dir/$stage/" "$one"
        cargo test --quiet --lib --bins ||
            fail "in the checkpoint $stage, a given test must first require the stages of its server"
    done
}

ladder.holes() { cargo grade check --ladder; }
walks.starters() {
    python_of_the_client
    other_tests --tests starter:: -- --ignored --nocapture
}

track.author() { cargo grade check --own-raft; }
track.grade() { cargo grade 2a 2b 2c 2e --own-raft; }
track.servers() { cargo grade try 2c --own-raft; }
track.routes() { other_tests --test class -- routes:: --ignored; }
track.counts() {
    counts 3
    counts 4 --own-raft
}
counts() { # counts COLUMN [OPTION]: the book's table has the counts of this Raft in that column
    diff <(cargo grade counts "${@:2}" | sed -nE 's/^ *([0-9]+)  /\1 /p') \
        <(awk -F ' *[|] *' -v column="$1" '$column ~ /^[0-9]+$/ { print $column, $2 }' docs/src/ending.md)
}

clients.official() {
    python_of_the_client
    other_tests --tests official_clients -- --ignored --nocapture
}

windows.types() {
    build_in "$target/lints"
    .ci/platforms windows
}

book.build() { .ci/platforms book; }
book.chromium() {
    npm install --silent --no-audit --no-fund --prefix "$logs/axe" "axe-core@$AXE"
    # The tests of the Chinese edition build a small book, with the mdBook that `book.build` has installed.
    PATH=$PATH:$(.ci/platforms tools) TINYKV_AXE=$logs/axe/node_modules/axe-core/axe.min.js other_tests --test play -- --ignored
}

archives.release() {
    mkdir "$logs/release"
    python3 grader/release/make.py "$logs/release" --trial --binary "$target/debug/tinykv" --book-builder .ci/platforms
    python3 grader/release/check.py "$logs/release"
}

bare.readme() { .ci/bare "$target/bare"; }

# shellcheck shell=bash disable=SC2154 # .ci/platforms sets the variables
# Builds grade.exe, and checks its answers to a student of the toy course under Wine.

LIB=$sdk CARGO_TARGET_X86_64_PC_WINDOWS_MSVC_LINKER=rust-lld \
    cross_cargo "$windows" build --quiet --package grader --bin grade

toy=$(mktemp -d)/'a toy'
cp -r grader/tests/toy "$toy"
cd "$toy" || exit
trap 'rm -rf "$log" "${toy%/*}"' EXIT
# This is where `cargo grade` would put the program.
program=target/debug/grade.exe
install -D "$build/$windows/debug/grade.exe" $program

grade() { # grade TITLE CODE TEXT ARGUMENTS...: expects this exit code and this text
    local title=$1 expected=$2 text=$3 code=0
    shift 3
    wine $program "$@" </dev/null >"$log" 2>&1 || code=$?
    if [ $code -ne "$expected" ] || ! tr -s ' \r\n' ' ' <"$log" | grep -qF -- "$text"; then
        cat "$log"
        fail "$title: expected exit code $expected and \"$text\", got exit code $code"
    fi
    echo "passed: $title"
}

begin_get_with() { # begin_get_with CODE: puts this code at the start of the solution of `get`
    sed "s|// BEGIN SOLUTION 1.get|&\n$1|" "$root/grader/tests/toy/kv/src/lib.rs" >kv/src/lib.rs
}

grade 'the solution' 0 '10.0/10'
grade 'the solution, under the judge' 0 '10.0/10' --judge
begin_get_with 'loop { std::thread::park(); }'
grade 'a hanging test' 1 'still running at the time limit' --test absent --backstop 2
grade 'a hanging test, under the judge' 1 'still running at the time limit' --test absent --backstop 2 --judge
# The linker cannot replace the program of a test that still runs.
begin_get_with ''
grade 'a rebuild after them' 0 '10.0/10'
begin_get_with 'std::process::abort();'
grade 'an abort' 1 'the test process aborted' --test absent
begin_get_with 'self.get(key);'
grade 'a stack overflow' 1 'the test process overflowed its stack' --test absent

# Like `cargo test`, this deletes the program while it runs. Then it ends the grader.
delete_and_quit() {
    for _ in $(seq 120); do
        grep -q 'Waiting for a change' "$log" && break
        sleep 1
    done
    wine cmd /c del "${program//\//\\}" </dev/null >/dev/null 2>&1 || true
    echo q
}
delete_and_quit | wine $program --watch >"$log" 2>&1
[ ! -e $program ] || fail 'grade.exe cannot be replaced while --watch runs'
echo 'passed: grade.exe can be replaced while --watch runs'

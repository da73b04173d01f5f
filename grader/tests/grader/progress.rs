//! Tests the progress line of a build, with a script in the place of cargo.
#![cfg(unix)]

use std::io::{BufRead, BufReader, Write};
use std::process::{Command, Stdio};
use std::time::Instant;

use crate::support::{Course, HANG_TIMEOUT, scratch, write_script};

/// Plays a build in three parts. Each part ends when the test writes a line to descriptor 3.
const CARGO: &str = r#"
[ "$1" = build ] || exec "$REAL_CARGO" "$@"
artifact() {
    echo '{"reason":"compiler-artifact","package_id":"'$1'","fresh":'$2',"manifest_path":"","target":{"name":"","kind":[]}}'
}
echo '    Blocking waiting for file lock on build directory' >&2
read -r _ <&3
artifact path+file:///course/slow#0.1.0 true
printf '   Compiling %s\n' 'warmup v0.1.0 (/course/a)' 'broken v0.1.0 (/course/broken)' \
    'slow v0.1.0 (/course/slow)' 'quick v1.2.3' >&2
artifact path+file:///course/a#warmup@0.1.0 false
artifact registry+https://example.org/index#quick@1.2.3 false
printf '    Building [===>   ] 2/4: slow, broken    \r' >&2
echo 'error: could not compile `broken` (lib) due to 1 previous error' >&2
read -r _ <&3
artifact path+file:///course/slow#0.1.0 false
read -r _ <&3
exit 101
"#;

#[test]
fn the_line_names_only_what_cargo_is_still_doing() {
    let course = Course::toy("build-progress");
    let cargo = scratch().join("cargo");
    write_script(&cargo, CARGO);
    // A shell moves our pipe to descriptor 3, which the script inherits through the grader.
    let mut command = Command::new("/bin/sh");
    command.args(["-c", r#"exec "$0" 1 --plain 3<&0 </dev/null"#, env!("CARGO_BIN_EXE_grade")]);
    command.current_dir(&course.root).stdin(Stdio::piped());
    course.build_folders().set(&mut command);
    command.env("CARGO", &cargo).env("REAL_CARGO", env!("CARGO"));
    let mut grade = command.stdout(Stdio::null()).stderr(Stdio::piped()).spawn().unwrap();
    let mut next = grade.stdin.take().unwrap();
    let mut lines = BufReader::new(grade.stderr.take().unwrap()).lines().map(Result::unwrap);

    let parts = [
        "building: waiting for file lock on build directory",
        "building 2/4: slow v0.1.0",
        "building 2/4",
    ];
    let deadline = Instant::now() + HANG_TIMEOUT;
    let mut seen = Vec::new();
    let missing = parts.into_iter().find(|part| {
        // On a busy machine, a line may be printed before the script's part is complete.
        let found = lines.by_ref().take_while(|_| Instant::now() < deadline).any(|line| {
            seen.push(line.clone());
            let untimed = line.rsplit_once(" (").map_or(&*line, |(text, _)| text);
            untimed.ends_with(&format!("] {part}"))
        });
        writeln!(next).unwrap();
        !found
    });
    drop(next);
    lines.for_each(drop);
    grade.wait().unwrap();
    assert_eq!(missing, None, "the lines were {seen:#?}");
}

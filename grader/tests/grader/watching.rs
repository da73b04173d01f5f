//! Tests `--watch`: a change starts a new run, keys are answered, and `q` quits.

use std::io::{BufRead, BufReader, Read, Write};
use std::process::{Child, ChildStdin, Command, Stdio};
use std::sync::mpsc::{Receiver, channel};
use std::time::Instant;

use crate::support::{Course, HANG_TIMEOUT, eventually};

/// Waits for a line with this part, and returns the lines before it.
pub fn wait_for(lines: &Receiver<String>, part: &str) -> String {
    // Progress lines must not extend the wait.
    let deadline = Instant::now() + HANG_TIMEOUT;
    let mut seen = Vec::new();
    loop {
        match lines.recv_timeout(deadline.saturating_duration_since(Instant::now())) {
            Ok(line) if line.contains(part) => return seen.join("\n"),
            Ok(line) => seen.push(line),
            Err(_) => panic!("no {part:?} in:\n{}", seen.join("\n")),
        }
    }
}

/// Starts `grade` with these arguments. Returns the process, its keyboard, and its lines.
pub fn watch(course: &Course, arguments: &[&str]) -> (Child, ChildStdin, Receiver<String>) {
    start(&mut course.command(arguments))
}

/// Works like [`watch`], for a command with its own settings.
pub fn start(command: &mut Command) -> (Child, ChildStdin, Receiver<String>) {
    let mut child =
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::null()).spawn().unwrap();
    let lines = lines_of(child.stdout.take().unwrap());
    let keys = child.stdin.take().unwrap();
    (child, keys, lines)
}

/// Returns the lines of a program's output, as they arrive.
pub fn lines_of(output: impl Read + Send + 'static) -> Receiver<String> {
    let (sender, lines) = channel();
    std::thread::spawn(move || {
        BufReader::new(output).lines().map_while(Result::ok).try_for_each(|l| sender.send(l))
    });
    lines
}

#[test]
fn a_change_triggers_grading_and_keys_work() {
    let course = Course::toy_starter("watch");
    let (mut child, mut keys, lines) = watch(&course, &["--watch", "--backstop", "600"]);
    wait_for(&lines, "Start here.");
    wait_for(&lines, "Waiting for a change");
    writeln!(keys, "h").unwrap();
    wait_for(&lines, "Where do pairs live?");
    writeln!(keys, "x").unwrap();
    wait_for(&lines, "`x` is not a key");
    course.inject("kv/src/lib.rs", "Store::put", "let wrong: u8 = \"\";");
    wait_for(&lines, "does not compile");
    // A save ends a run that hangs.
    let hang = "std::fs::write(\"hangs\", \"\").unwrap(); loop { std::thread::park(); }";
    course.replace("kv/src/lib.rs", "let wrong: u8 = \"\";", hang);
    eventually("the run of the changed code", || course.root.join("hangs").exists());
    course.replace("kv/src/lib.rs", hang, "panic!(\"I am here\");");
    wait_for(&lines, "your code panicked: I am here");
    writeln!(keys, "n").unwrap();
    wait_for(&lines, "failed: stage1::get::the_last_put_wins");
    writeln!(keys, "h").unwrap();
    wait_for(&lines, "hole 1.put in");
    writeln!(keys, "q").unwrap();
    assert!(child.wait().unwrap().success());
}

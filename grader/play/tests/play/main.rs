//! Runs the three front ends on the reference.
//!
//! `grader/oracle/tests/book` tests the games. The walks through the starters in `grader/interop`
//! play with unwritten holes, mistakes and endless loops.

#[path = "../../src/browser.rs"]
mod browser;
#[path = "../../../sim/base/src/skip.rs"]
mod skip;

mod book;
mod changes;
mod chinese;
mod documented;
mod exam;
mod front;
mod hints;
mod loading;
mod page;
mod place;
mod puzzles;
mod scripts;
mod stills;

use std::fs;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpStream;
use std::path::Path;
use std::process::{Child, Command, Stdio};

use browser::Browser;
use page::Page;
use serde_json::json;

const FIGURE_8: &str = include_str!("../../../../docs/scripts/figure-8.play");

fn start(arguments: &[&str]) -> Child {
    let mut play = Command::new(env!("CARGO_BIN_EXE_grade-play"));
    play.args(arguments).stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap()
}

/// Runs the program, and checks its exit code and parts of its output.
fn check(file: Option<&Path>, typed: &str, code: i32, parts: &[&str]) {
    let mut play = start(file.and_then(Path::to_str).as_slice());
    play.stdin.take().unwrap().write_all(typed.as_bytes()).unwrap();
    let output = play.wait_with_output().unwrap();
    let text = String::from_utf8(output.stdout).unwrap();
    assert_eq!(output.status.code(), Some(code), "{text}");
    for part in parts {
        assert!(text.contains(part), "`{part}` is missing in:\n{text}");
    }
}

#[test]
fn a_game_at_the_prompt_becomes_a_test() {
    let folder = tempfile::tempdir().unwrap();
    let (folder, file) = (folder.path(), folder.path().join("My Game.play"));
    check(Some(folder), "", 2, &[]);

    let save = format!("save {}\n", folder.join("My Game").display());
    let typed =
        format!("help\ntimeout 1\njump\ncrash 1\nundo\nrun\nagain\nexpect leader 1\n{save}");
    check(None, &typed, 0, &["compact NODE", "`jump` is not a move", "deliver n1 n2 vote"]);
    check(None, &format!("clients a\na get x\n{save}"), 0, &["lock: nothing", "exists"]);
    assert_eq!(fs::read_to_string(&file).unwrap(), "timeout 1\nrun\nexpect leader 1\n");
    check(Some(folder), "", 0, &["1 of 1 scripts pass"]);

    let wrong =
        "\u{feff}Timeout N1\r\nExpect leader n1\r\n".encode_utf16().flat_map(u16::to_le_bytes);
    fs::write(folder.join("early.play"), wrong.collect::<Vec<u8>>()).unwrap();
    fs::write(folder.join("notes.txt"), "").unwrap();
    fs::write(folder.join("late.Play.TXT"), "heal").unwrap();
    check(
        Some(folder),
        "",
        1,
        &["notes.txt, whose name", "early.play, line 2: the leader", "2 of 3 scripts pass"],
    );
    check(Some(&folder.join("early.play")), "", 1, &["failed: line 2", "seen:     none"]);
    fs::write(folder.join("latin.play"), b"heal # f\xfcr alle").unwrap();
    check(Some(folder), "", 1, &["latin.play is not UTF-8 text", "2 of 4 scripts pass"]);
}

struct Server {
    process: Child,
    host: String,
}

impl Server {
    fn start() -> Self {
        let mut process = start(&["--web", "--no-open"]);
        let line = BufReader::new(process.stdout.take().unwrap()).lines().next().unwrap().unwrap();
        Server { process, host: line.split('/').nth(2).unwrap().to_owned() }
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

#[test]
fn the_server_refuses_other_hosts_and_origins() {
    let server = Server::start();
    let host = &server.host;
    assert!(host.starts_with("127.0.0.1:"), "{host}");
    for (headers, status) in [
        (format!("host: {host}"), "200"),
        (format!("host: {host}\r\norigin: http://{host}"), "200"),
        (format!("host: {host}\r\norigin: http://127.0.0.1:1"), "403"),
        (format!("host: {host}\r\norigin: null"), "403"),
        ("host: localhost.example\r\norigin: http://localhost.example".into(), "403"),
    ] {
        let (mut stream, mut response) = (TcpStream::connect(host).unwrap(), String::new());
        write!(stream, "GET /script HTTP/1.1\r\n{headers}\r\nconnection: close\r\n\r\n").unwrap();
        stream.read_to_string(&mut response).unwrap();
        assert_eq!(response.split(' ').nth(1), Some(status), "{headers}");
    }
}

#[test]
fn figure_8_is_played_by_clicks_and_continued_by_keys() {
    let Some(chromium) = grader::grading::view::chromium() else {
        return skip::skip("there is no chromium on the PATH (or TINYKV_CHROMIUM)");
    };
    let (server, mut page) = (Server::start(), Page(Browser::start(&chromium, 1280, 720)));
    page.0.open(&format!("http://{}/", server.host));
    page.0.until("document.querySelector('.player') !== null");
    let mut clicked = page.script();
    for line in FIGURE_8.lines() {
        match line.split(' ').next().unwrap() {
            "#" | "stage" => {}
            "show" => assert_eq!(
                page.logs(),
                json!(["empty1,write v11,empty3", "empty1,write v11", "empty2"])
            ),
            "expect" => assert_eq!(page.logs()[1], "empty2*,empty4*"),
            _ => {
                page.make(line);
                clicked = clicked + line + "\n";
            }
        }
    }
    assert_eq!(page.script(), clicked);

    page.0.press("u");
    assert_eq!(page.script() + "run\n", clicked);
    page.0.press("s");
    assert_eq!(page.script(), clicked);
    // The keyboard is at n3, which was selected last. Two places before it is n1, which is down.
    page.enter();
    page.0.press("Escape");
    (0..2).for_each(|_| page.0.press("ArrowLeft"));
    (0..2).for_each(|_| page.enter());
    page.0.press("/");
    page.0.call("Input.insertText", json!({ "text": "propose n3 <i>x" }));
    page.enter();
    assert_eq!(page.script(), clicked + "restart n1\npropose n3 <i>x\n");
    assert_eq!(page.logs()[2], "empty2*,empty4*,write <i>x4");
    page.says("write <i>x.");

    page.0.open(&format!("http://{}/timeline", server.host));
    page.0.until("window.page?.model.jumps.election.length === 4");
}

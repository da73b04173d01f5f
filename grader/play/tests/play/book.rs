//! Opens the built book from its files in Chromium. `.ci/platforms book` builds it.

use std::fs;
use std::io::Write;
use std::path::Path;
use std::process::{Command, Stdio};

use serde_json::{Value, json};

use crate::Page;
use crate::browser::{self, Browser};
use crate::puzzles::{self, read, root};

impl Page {
    fn of_book() -> Page {
        Page(Browser::start(&browser::chromium().expect("Chromium is installed"), 1280, 800))
    }

    fn visit(&mut self, page: &str) {
        self.0.open("about:blank");
        self.0.open(&format!("file://{}/docs/book/{page}", root().display()));
    }

    /// Presses a chapter's first button. A page cannot see into a frame from another file, so this
    /// goes on at the frame's address.
    fn play_in(&mut self, chapter: &str) {
        self.visit(chapter);
        assert_eq!(self.0.eval("frames.length"), 0, "the module is loaded before its use");
        self.click(".live button");
        self.0.until("document.querySelector('.live iframe').height > 300");
        let address = self.0.eval("document.querySelector('.live iframe').getAttribute('src')");
        self.visit(address.as_str().unwrap());
        self.wait();
    }

    #[track_caller]
    fn says(&mut self, part: &str) {
        self.wait();
        let status = self.0.eval("document.querySelector('.status').textContent");
        assert!(status.as_str().unwrap().contains(part), "{status}");
    }
}

#[test]
#[ignore = "needs the built book"]
fn a_reader_elects_a_leader_and_shares_a_solved_puzzle() {
    let mut page = Page::of_book();
    page.play_in("play.html");
    (0..2).for_each(|_| page.click("[title^='makes the next']"));
    page.click("[value='deliver n1 n3 vote']");
    page.click("[value='deliver n3 n1 vote']");
    page.says("n1: leader in term 1");
    page.click("[title^='returns']");
    assert_eq!(page.script(), read("docs/scripts/election.play"));

    page.play_in("break-it.html");
    for line in read("grader/live/solutions/two-votes.play").lines() {
        page.click(&format!("[value='{line}']"));
    }
    page.says("Solved.");
    page.click("[title^='gives a link']");
    let link = page.0.eval("document.querySelector('.status input').value.split('/').pop()");
    page.visit(link.as_str().unwrap());
    page.says("Solved.");

    for (link, part) in [
        ("puzzle=none", "This link is damaged"),
        ("example=constructor", "This link is damaged"),
        ("%E0%A4%A", "This link is damaged"),
        ("script=<i>x</i>", "`<i>x</i>` is not a move"),
        (&format!("script={}", "x".repeat(70_000)), "larger than 64 KiB"),
    ] {
        page.visit(&format!("live.html#{link}"));
        page.says(part);
    }
    let panic = page.0.eval("ask({}).catch((error) => error.message)");
    assert!(panic.as_str().unwrap().starts_with("The code panicked at"), "{panic}");
    page.click("[title^='takes back all']");
    page.click("[value='timeout n1']");
    page.says("n1: candidate");
}

#[test]
#[ignore = "needs the built book"]
fn the_module_is_small_and_gives_the_traces_of_the_program() {
    let mut page = Page::of_book();
    page.visit("live.html");
    let gzipped = page.0.eval("atob(JSON.parse(data.textContent).module).length");
    assert!(gzipped.as_u64().unwrap() < 1_000_000, "{gzipped} bytes");

    // This builds the program.
    assert_eq!(puzzles::judge("figure-8", &["docs/scripts/figure-8.play"]).0, 0);
    let program = Path::new(env!("CARGO_BIN_EXE_grade-play")).with_file_name("grade-puzzles");
    let examples = fs::read_dir(root().join("docs/scripts")).unwrap();
    let examples = examples.map(|file| (fs::read_to_string(file.unwrap().path()).unwrap(), None));
    let solution = |puzzle: Value| {
        let name = puzzle["name"].as_str().unwrap();
        (read(&format!("grader/live/solutions/{name}.play")), Some(puzzle))
    };
    for (script, puzzle) in examples.chain(puzzles::all().into_iter().map(solution)) {
        let question = json!({ "request": { "script": script, "trace": true }, "puzzle": puzzle });
        let mut native = Command::new(&program);
        let mut native = native.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
        write!(native.stdin.take().unwrap(), "{question}").unwrap();
        let native: Value =
            serde_json::from_slice(&native.wait_with_output().unwrap().stdout).unwrap();
        assert!(native["trace"].as_str().unwrap().lines().count() > 3, "{script}");
        assert_eq!(page.0.eval(&format!("ask({question})")), native, "{script}");
    }
}

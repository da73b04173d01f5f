//! Opens the built book from its files in Chromium. `.ci/platforms book` builds it. The last tests
//! check what a build empties, and what it keeps.

use std::fs;
use std::io::Write;
use std::path::Path;
use std::process::{Command, Stdio};

use serde_json::{Value, json};
use story::Kind;
#[cfg(unix)]
use tempfile::TempDir;

use crate::browser::Browser;
use crate::page::Page;
use crate::puzzles::{self, read, root};
use crate::{exam, skip};

/// A laptop and a phone.
pub const SCREENS: [(u32, u32); 2] = [(1280, 720), (390, 664)];

/// Five nodes with messages on nearly all links.
const CROWD: &str = "nodes 5;timeout n1;run;propose n1;run;cut n4 n5;hold n3;propose n1;read n1;\
    timeout n2;timeout n4;timeout n5;deliver n2 n3;deliver n4 n2;deliver n1 n4;duplicate n5 n1";

impl Page {
    pub fn of_book() -> Page {
        Page(Browser::start(
            &grader::grading::view::chromium().expect("Chromium is installed"),
            1280,
            720,
        ))
    }

    pub fn visit(&mut self, page: &str) {
        self.0.open("about:blank");
        self.0.open(&format!("file://{}/docs/book/{page}", root().display()));
        self.wait();
    }

    /// Opens a game in a chapter, with the first button after an anchor, and checks that its frame is
    /// on the screen. A page cannot see into a frame from another file. So this goes on at the frame's
    /// address, in a window of the frame's size.
    pub fn play_in(&mut self, chapter: &str, (width, height): (u32, u32)) {
        self.0.resize(width, height);
        self.visit(chapter);
        let (_, anchor) = chapter.split_once('#').unwrap();
        assert_eq!(self.0.eval("document.querySelector('.live iframe')"), Value::Null);
        self.0.eval(&format!(
            "[...document.querySelectorAll('.live button')].find((it) =>
               document.getElementById({anchor:?}).compareDocumentPosition(it) & 4).id = 'chosen'"
        ));
        self.click("#chosen");
        let frame = self.0.eval(
            "{ const it = document.querySelector('.live iframe'), { top, bottom } = it.getBoundingClientRect();
               [it.getAttribute('src'), it.clientWidth, it.clientHeight, top >= 50 && bottom <= innerHeight, top, bottom] }",
        );
        assert_eq!(frame[3], true, "the frame is off the screen: {frame}");
        let size = |at: usize| u32::try_from(frame[at].as_u64().unwrap()).unwrap();
        self.0.resize(size(1), size(2));
        self.visit(frame[0].as_str().unwrap());
        self.0.eval("document.body.classList.add('framed'); new Promise(requestAnimationFrame)");
    }

    /// Returns the files of the modules that the page has asked for.
    pub fn modules(&mut self) -> Value {
        self.0.eval(
            "[...document.querySelectorAll('script[src]')].map((it) => it.getAttribute('src'))",
        )
    }

    /// Drags the slider to the last move, because a shared solution opens at its start.
    pub fn skip_to_end(&mut self) {
        self.0.eval(
            "{ const slider = document.querySelector('[type=range]');
               slider.value = slider.max;
               slider.dispatchEvent(new Event('input')) }",
        );
        self.wait();
    }

    /// Gives each part of a question its first choice, or a number that is never right.
    pub fn answer_anything(&mut self) {
        self.0.eval(
            "for (const input of document.querySelectorAll('.part .written, .part label:first-child input')) {
               if (input.matches('.written')) input.value = '9999';
               else input.checked = true;
             }",
        );
    }

    pub fn set_media(&mut self, name: &str, value: &str) {
        self.0.call(
            "Emulation.setEmulatedMedia",
            json!({ "features": [{ "name": name, "value": value }] }),
        );
    }
}

pub fn link_to(script: &str, puzzle: &str) -> String {
    format!("live.html#{puzzle}script={}", script.replace(['\n', ';'], "%0A").replace(' ', "+"))
}

#[test]
#[ignore = "needs the built book"]
fn each_puzzle_gets_two_stars_by_clicks() {
    let mut page = Page::of_book();
    for puzzle in puzzles::all() {
        let name = puzzle["name"].as_str().unwrap();
        let screens = if ["figure-8", "late-prewrite"].contains(&name) {
            &SCREENS[..]
        } else {
            &SCREENS[1..]
        };
        for screen in screens {
            page.play_in(&format!("break-it.html#{name}"), *screen);
            // Undo keeps the opening, which chooses the game.
            page.click(".undo");
            let script = read(&format!("grader/live/solutions/{name}-harm.play"));
            let opening = puzzle["opening"].as_str().unwrap_or_default();
            script
                .lines()
                .filter(|line| !opening.lines().any(|own| own == *line))
                .for_each(|line| page.make(line));
            assert!(page.text(".goal").starts_with("★★ Solved"), "{name}");
            page.says("Harm: ");
            assert!(
                page.0.eval("document.querySelectorAll('.wronged, .cluster').length").as_u64()
                    > Some(0)
            );
        }
    }
    page.visit("break-it.html");
    assert_eq!(page.text(".live button"), "Play this puzzle ★★");
}

#[test]
#[ignore = "needs the built book"]
fn every_message_of_a_crowded_board_can_be_selected() {
    let mut page = Page::of_book();
    for screen in SCREENS {
        page.play_in("break-it.html#two-votes", screen);
        page.0.eval(&format!("location = {:?}", link_to(CROWD, "")));
        page.0.until("document.querySelectorAll('.chip.thing').length >= 12");
        page.is_in_view();
        let keys = page.0.eval(
            "[...document.querySelectorAll('.chip.thing, .node')].map((it) => it.dataset.key)",
        );
        for key in keys.as_array().unwrap() {
            page.click(&format!("[data-key={key}]"));
            page.0.press("Escape");
        }
    }
}

#[test]
#[ignore = "needs the built book"]
fn a_cluster_keeps_its_keys_through_splits_and_a_dead_store() {
    let mut page = Page::of_book();
    for screen in SCREENS {
        page.play_in("break-it.html#two-votes", screen);
        page.0.eval("location = 'live.html#script='");
        page.0.until("document.querySelector(\"[value='stores 3']\") !== null");
        for line in [
            "stores 3",
            "load 20",
            "split mango",
            "load 20",
            "load 20",
            "add store",
            "schedule",
            "crash s1",
        ] {
            page.make(line);
        }
        (0..3).for_each(|_| page.make("schedule"));
        page.make("check");
        page.says("reads back all 60 keys, each with its acknowledged value");
        page.click(".region");
        assert!(page.logs().as_array().unwrap().len() >= 3);
    }
}

#[test]
#[ignore = "needs the built book"]
fn a_script_finds_its_module_in_any_spelling() {
    let mut page = Page::of_book();
    for script in ["stores, 3;put a 1", "> Stores -> 3;put a 1", "stage, 3a;timeout n1"] {
        page.visit(&link_to(script, ""));
        assert_eq!(page.0.eval("document.querySelector('.stopped')"), Value::Null, "{script}");
        assert_eq!(page.modules(), json!(["games.js", "regions.js"]), "{script}");
        // The setting is no move.
        assert_eq!(page.0.eval("document.querySelector('[type=range]').max"), "1", "{script}");
    }
}

#[test]
#[ignore = "needs the built book"]
fn each_chapter_asks_its_questions_and_marks_them() {
    let folder = tempfile::tempdir().unwrap();
    let ([sheets, keys], mut page) = (exam::write(folder.path(), 1, 1), Page::of_book());
    let answered = keys[0]["questions"].as_array().unwrap();
    let mut questions = answered.iter().zip(sheets[0]["questions"].as_array().unwrap());
    for (chapter, count) in [
        ("chapter-2aa", 1),
        ("chapter-2ab", 2),
        ("linearizability", 1),
        ("chapter-3a", 1),
        ("chapter-3b", 1),
        ("chapter-4b", 2),
        ("chapter-4c", 2),
    ] {
        page.play_in(&format!("{chapter}.html#practice"), SCREENS[1]);
        page.0.until("document.querySelector('.check') !== null");
        // With the seed of the exam, the module must ask what the program has printed.
        page.0.eval("Math.random = () => 0; dispatchEvent(new Event('hashchange'))");
        for (number, (key, sheet)) in (1..).zip(questions.by_ref().take(count)) {
            page.0.until("document.querySelector('.check')?.textContent === 'Check'");
            assert_eq!(page.text(".question > p"), sheet["text"]);
            for (at, part) in (1..).zip(key["parts"].as_array().unwrap()) {
                let (form, answer) =
                    (format!("form:nth-of-type({at})"), part["answer"].as_array().unwrap());
                if part["choices"] == json!([]) {
                    page.0.eval(&format!(
                        "document.querySelector('{form} input').value = {}.join(', ')",
                        part["answer"]
                    ));
                } else {
                    for one in answer {
                        page.click(&format!("{form} [value={one}]"));
                    }
                }
            }
            page.click(".check");
            assert_eq!(page.text("footer span"), format!("{number} of {number} right"), "{key}");
            assert!(
                page.text(".reasons").contains(key["parts"][0]["reasons"][0].as_str().unwrap())
            );
            page.click(".check");
        }
        page.0.until("document.querySelector('.check').textContent === 'Check'");
        page.answer_anything();
        page.click(".check");
        assert!(page.text(".reasons").starts_with(['✓', '✗']));
        assert_eq!(page.0.eval("document.body.scrollWidth <= innerWidth"), true);
    }
    assert!(questions.next().is_none());
}

#[test]
#[ignore = "needs the built book"]
fn the_practice_names_the_belief_behind_a_wrong_answer() {
    let folder = tempfile::tempdir().unwrap();
    let ([_, keys], mut page) = (exam::write(folder.path(), 1, 1), Page::of_book());
    page.play_in("chapter-2aa.html#practice", SCREENS[1]);
    page.0.until("document.querySelector('.check') !== null");
    page.0.eval("Math.random = () => 0; dispatchEvent(new Event('hashchange'))");
    page.0.until("document.querySelector('.check')?.textContent === 'Check'");
    let guess = &keys[0]["questions"][0]["parts"][0]["guesses"][0];
    for choice in guess["answer"].as_array().unwrap() {
        page.click(&format!("[value={choice}]"));
    }
    page.click(".check");
    assert!(page.text(".suspicion").contains(guess["belief"].as_str().unwrap()));
}

#[test]
#[ignore = "needs the built book"]
fn each_page_of_an_exam_fits_its_paper() {
    let (folder, mut page) = (tempfile::tempdir().unwrap(), Page::of_book());
    exam::write(folder.path(), 2, 3);
    page.0.open(&format!("file://{}/sheets.html", folder.path().display()));
    assert_eq!(page.text("header b"), "</script><i>Zoë 0");
    // Letter is the shorter paper. It leaves 973 pixels between the margins.
    let misfits = "[...document.querySelectorAll('article, .store')]
        .filter((it) => it.offsetHeight >= 973 || it.scrollWidth > it.clientWidth).map((it) => it.textContent)";
    assert_eq!(page.0.eval(misfits), json!([]));
    assert_eq!(page.0.eval("document.querySelectorAll('.question:not(.change)').length"), 60);
    let counts = "[...document.querySelectorAll('header span')].map((it) => it.textContent.match(/ of (\\d+)/)[1] % 2)";
    assert_eq!(page.0.eval(&format!("new Set({counts}).has(1)")), false);
}

#[test]
#[ignore = "needs the built book"]
fn axe_finds_nothing_serious() {
    let Some(axe) = std::env::var_os("TINYKV_AXE") else {
        return skip::skip("TINYKV_AXE does not name the file axe.min.js of axe-core");
    };
    let (axe, mut page) = (fs::read_to_string(axe).unwrap(), Page::of_book());
    let won = |name| {
        link_to(
            &read(&format!("grader/live/solutions/{name}-harm.play")),
            &format!("puzzle={name}&"),
        )
    };
    for (theme, (width, height)) in
        ["light", "dark"].into_iter().flat_map(|theme| SCREENS.map(|screen| (theme, screen)))
    {
        page.set_media("prefers-color-scheme", theme);
        page.0.resize(width, height);
        for (address, button) in [
            (link_to(CROWD, ""), ".node"),
            (won("figure-8"), ".script"),
            (won("figure-8"), ".compare"),
            (won("figure-8"), ".hints"),
            (won("expired-lock"), ".actor"),
            ("live.html#example=dies-after-commit".into(), ".turn"),
            ("live.html#still=seat-7".into(), ".undo"),
            ("live.html#example=dead-store".into(), ".region"),
            ("live.html#practice=2ab".into(), ".check"),
            ("live.html#practice=3b".into(), ".check"),
            ("live.html#practice=4c".into(), ".check"),
        ] {
            page.visit(&address);
            if address.contains("puzzle=") {
                page.skip_to_end();
            }
            page.answer_anything();
            page.click(button);
            page.0.eval(&format!("{axe}; null"));
            let serious = page.0.eval(
                "axe.run().then(({ violations }) => violations.filter(({ impact }) => ['serious', 'critical'].includes(impact))
                   .map(({ id, nodes }) => `${id}: ${nodes[0].html} ${nodes[0].failureSummary}`))",
            );
            assert_eq!(serious, json!([]), "{theme}, {width}, {button}");
        }
    }
}

#[test]
#[ignore = "needs the built book"]
fn a_reader_branches_off_an_example_and_shares_a_solved_puzzle() {
    let mut page = Page::of_book();
    page.visit("live.html#still=election");
    page.click(".undo");
    page.make("deliver n1 n3 vote");
    page.make("deliver n3 n1 vote");
    page.says("n1 becomes the leader of term 1");
    page.click(".node");
    page.click(".menu summary");
    assert!(page.text(".menu details").contains("write: a client asks a leader"));
    page.make("propose n1");
    // The middle of the slider is after the second move.
    page.click("[type=range]");
    page.make("crash n1");
    assert_eq!(page.script(), "stage 2aa\ntimeout n1\ndeliver n1 n3 vote\ncrash n1\n");
    page.click(".script");
    page.click(".reset");
    assert_eq!(page.script(), read("docs/scripts/election.play"));

    page.play_in("break-it.html#two-votes", SCREENS[0]);
    read("grader/live/solutions/two-votes.play").lines().for_each(|line| page.make(line));
    page.click(".share");
    let link = page.0.eval("document.querySelector('.status input').value.split('/').pop()");
    page.visit(link.as_str().unwrap());
    page.skip_to_end();
    assert!(page.text(".goal").starts_with("★☆ Solved"));
    page.click(".compare");
    assert!(page.text(".sides section").contains("although"));
    assert!(page.text(".sides section + section").contains("it has voted for"));
    page.click(".close");
    page.click(".goal .next");
    page.0.until("document.querySelector('.goal')?.textContent.includes('Late yes')");
    page.make("timeout n1");
    page.click(".hints");
    page.click(".choices button");
    assert!(page.text(".hint").contains("An answer can stay in flight"));
    page.click(".hint .dismiss");
    assert_eq!(page.0.eval("document.querySelector('.hint').checkVisibility()"), false);
    page.click(".hints");
    page.click(".advice .again");
    assert_eq!(page.script(), "");
    page.click(".hints");
    page.click(".advice a");
    page.0.until("document.querySelector(':target')?.id === 'late-yes'");

    // A game that plays by itself stops at the limit of a script.
    page.visit(&link_to(&"heal;".repeat(999), ""));
    page.click(".play");
    page.0.until("document.querySelector('.status').textContent.includes('1000 moves')");
    assert_eq!((page.script().lines().count(), &*page.text(".play")), (1_000, "▶ play"));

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
    page.click(".undo");
    page.make("timeout n1");
    page.says("n1's timer runs out");
}

#[test]
#[ignore = "needs the built book"]
fn the_modules_are_small_and_give_the_traces_of_the_programs() {
    let mut page = Page::of_book();
    page.visit("live.html");
    let gzipped = read("docs/book/games.js").len() * 3 / 4;
    assert!(gzipped < 1_000_000, "{gzipped} bytes");

    // This builds the programs.
    assert_eq!(puzzles::judge("figure-8", &["docs/scripts/figure-8.play"]).0, 0);
    assert_eq!(puzzles::judge("overlap", &["grader/live/solutions/overlap.play"]).0, 0);
    assert_eq!(page.modules(), json!(["games.js"]));
    let gzipped = read("docs/book/regions.js").len() * 3 / 4;
    assert!(gzipped < 2_000_000, "{gzipped} bytes");
    let examples = fs::read_dir(root().join("docs/scripts")).unwrap();
    let examples = examples.map(|file| (fs::read_to_string(file.unwrap().path()).unwrap(), None));
    let solution = |puzzle: Value| {
        let name = puzzle["name"].as_str().unwrap();
        (read(&format!("grader/live/solutions/{name}-harm.play")), Some(puzzle))
    };
    for (script, puzzle) in examples.chain(puzzles::all().into_iter().map(solution)) {
        let question = json!({ "request": { "script": script, "trace": true }, "puzzle": puzzle });
        let is_later = Kind::of(&script).needs_project_3();
        let program = if is_later { "grade-puzzles-regions" } else { "grade-puzzles" };
        let mut native =
            Command::new(Path::new(env!("CARGO_BIN_EXE_grade-play")).with_file_name(program));
        let mut native = native.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
        write!(native.stdin.take().unwrap(), "{question}").unwrap();
        let native: Value =
            serde_json::from_slice(&native.wait_with_output().unwrap().stdout).unwrap();
        assert!(native["trace"].as_str().unwrap().lines().count() > 3, "{script}");
        assert_eq!(page.0.eval(&format!("ask({question})")), native, "{script}");
    }
}

/// Runs `book` in a course whose folder `site` has one file. A script stands in for mdBook: it
/// empties the folder that mdBook would choose. Returns the exit code, all output, and the course.
#[cfg(unix)]
fn build_beside_a_site(change: impl Fn(&Path, &mut Command)) -> (Option<i32>, String, TempDir) {
    use std::os::unix::fs::PermissionsExt as _;

    const MDBOOK: &str = r#"#!/bin/sh
        if [ "$1" = --version ]; then echo mdbook v0.5.2; exit; fi
        book=${MDBOOK_BUILD__BUILD_DIR:-$2/book}
        if [ "$3" = --dest-dir ]; then book=$4; fi
        mkdir -p "$book" && rm -f "$book"/*.* && echo book > "$book/index.html"
    "#;
    let folder = tempfile::tempdir().unwrap();
    let course = folder.path();
    for (file, text) in
        [("grader/course.toml", ""), ("site/mine.html", ""), ("docs/mdbook", MDBOOK)]
    {
        fs::create_dir_all(course.join(file).parent().unwrap()).unwrap();
        fs::write(course.join(file), text).unwrap();
    }
    fs::create_dir(course.join("docs/tours")).unwrap();
    for tour in story::tour::TOURS.map(|name| format!("docs/tours/{name}.toml")) {
        fs::write(course.join(&tour), read(&tour)).unwrap();
    }
    fs::set_permissions(course.join("docs/mdbook"), fs::Permissions::from_mode(0o755)).unwrap();
    let path = format!("{}/docs:{}", course.display(), std::env::var("PATH").unwrap());
    let mut book = Command::new(env!("CARGO_BIN_EXE_grade-play"));
    book.args(["--book", "--no-open"]).current_dir(course).env("PATH", path);
    change(course, &mut book);
    let output = book.output().unwrap();
    assert!(course.join("site/mine.html").exists(), "the site was emptied");
    let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
    (output.status.code(), text, folder)
}

#[cfg(unix)]
#[test]
fn the_book_does_not_empty_a_linked_folder() {
    let (code, errors, _) = build_beside_a_site(|course, _| {
        std::os::unix::fs::symlink("../site", course.join("docs/book")).unwrap();
    });
    assert!(code == Some(2) && errors.contains("docs/book is a link"), "{errors}");
}

#[cfg(unix)]
#[test]
fn the_book_does_not_empty_the_folder_of_another_book() {
    let (code, errors, _) = build_beside_a_site(|course, book| {
        book.env("MDBOOK_BUILD__BUILD_DIR", course.join("site"));
    });
    // The course has no games, so a part is missing.
    assert_eq!(code, Some(1), "{errors}");
}

#[cfg(unix)]
#[test]
fn a_starter_gets_its_stills_and_keeps_the_games_of_its_own_release() {
    for (release, is_kept) in [(env!("CARGO_PKG_VERSION"), true), ("0.0.1", false)] {
        let (code, text, course) = build_beside_a_site(|course, _| {
            let label = json!({ "release": release, "puzzles": puzzles::all() });
            let files = [
                ("docs/book/games.js", "a module".into()),
                ("docs/book/regions.js", "a module".into()),
                ("docs/book/questions.js", "a module".into()),
                ("docs/book/games.json", label.to_string()),
                ("docs/stills/election.json", read("docs/stills/election.json")),
            ];
            for (file, text) in files {
                fs::create_dir_all(course.join(file).parent().unwrap()).unwrap();
                fs::write(course.join(file), text).unwrap();
            }
        });
        assert!(code == Some(1) && text.contains("--reference DIR"), "{text}");
        assert!(text.contains("The tour `raft` has steps without a picture"), "{text}");
        let book = course.path().join("docs/book");
        let page = fs::read_to_string(book.join("live.html")).unwrap();
        assert!(page.contains(r#""stills":{"election":"#));
        assert_eq!(page.contains(r#""name":"two-votes""#), is_kept, "{release}");
        assert_eq!(book.join("games.js").exists(), is_kept, "{release}");
        assert!(page.contains(&format!(r#""has_modules":{is_kept}"#)), "{release}");
    }
}

#[cfg(unix)]
#[test]
fn a_book_that_knows_its_address_has_a_preview_image() {
    let (_, _, course) = build_beside_a_site(|_, book| {
        book.env("MDBOOK_OUTPUT__HTML__SITE_URL", "https://h.test/kv/");
    });
    for name in ["index.html", "live.html"] {
        let page = fs::read_to_string(course.path().join("docs/book").join(name)).unwrap();
        let image = r#""og:image" content="https://h.test/kv/img/front.png""#;
        assert_eq!(page.matches(image).count(), 1, "{name}");
    }
}

//! Reads the chapters of the built book in Chromium, and checks their stills and the pace of a game.

use std::fs;

use serde_json::{Value, json};

use crate::book::SCREENS;
use crate::page::Page;
use crate::puzzles::{read, root};

/// Describes a frame's game. Its text is cut off if the caption or the board is too tall.
const FRAME: &str = "({
    hasBoard: document.querySelector('.board .thing') !== null,
    modules: document.querySelectorAll('script[src]').length,
    isCut: [document.documentElement, ...document.querySelectorAll('.status, .parts')]
        .some((it) => it.scrollHeight > it.clientHeight + 1 || it.scrollWidth > it.clientWidth + 1),
})";

/// Plays for some time on a clock that runs ten times as fast, and lists each move with its caption.
const WATCH: &str = "new Promise((done) => {
    const now = performance.now.bind(performance);
    performance.now = () => now() * 10;
    const moves = [];
    new MutationObserver(() => {
        const caption = document.querySelector('.status').innerText;
        moves.push({ caption, at: performance.now(), script: document.querySelector('textarea').value });
        if (moves.length === COUNT) done(moves);
    }).observe(document.querySelector('.player dl'), { childList: true });
    document.querySelector('.play').click();
})";

impl Page {
    /// Evaluates an expression in the frame of a still, into which the chapter itself cannot see.
    pub fn eval_in_still(&mut self, name: &str, expression: &str) -> Value {
        self.eval_in_frame(&format!("#still={name}"), expression)
    }

    /// Evaluates an expression in the frame whose address ends with this anchor.
    pub fn eval_in_frame(&mut self, anchor: &str, expression: &str) -> Value {
        let tree = self.0.call("Page.getFrameTree", json!({}));
        let frames = tree["frameTree"]["childFrames"].as_array().unwrap();
        let is_wanted = |it: &&Value| it["frame"]["urlFragment"] == anchor;
        let id = &frames.iter().find(is_wanted).unwrap()["frame"]["id"];
        let world = self.0.call("Page.createIsolatedWorld", json!({ "frameId": id }));
        let context = &world["executionContextId"];
        let call = json!({ "expression": expression, "contextId": context, "returnByValue": true });
        self.0.call("Runtime.evaluate", call)["result"]["value"].take()
    }

    pub fn scroll_to_still(&mut self, name: &str) {
        let image = format!("document.querySelector('[data-still={name:?}]')");
        // The answer to a question is folded, with its still.
        self.0.eval(&format!("{image}.parentElement.closest('details')?.setAttribute('open', '')"));
        self.0.eval(&format!("{image}.scrollIntoView()"));
        self.0.until(&format!("{image}.parentElement.querySelector('.ready') !== null"));
    }

    /// Presses "play", and returns the first moves. Each has a `caption`, a `script` and a time `at`.
    fn watch(&mut self, count: usize) -> Vec<Value> {
        serde_json::from_value(self.0.eval(&WATCH.replace("COUNT", &count.to_string()))).unwrap()
    }
}

/// Returns the pages that have stills, with the names of their scripts.
fn chapters() -> Vec<(String, Vec<String>)> {
    let mut chapters = Vec::new();
    for entry in fs::read_dir(root().join("docs/src")).unwrap() {
        let file = entry.unwrap().file_name().into_string().unwrap();
        let Some(stem) = file.strip_suffix(".md") else { continue };
        let text = read(&format!("docs/src/{file}"));
        let names = text.split("](img/stills/").skip(1).map(|rest| rest.split_once('.').unwrap().0);
        let names: Vec<String> =
            names.filter(|name| !name.starts_with("tour-")).map(Into::into).collect();
        if !names.is_empty() {
            chapters.push((format!("{stem}.html"), names));
        }
    }
    assert!(chapters.len() > 10);
    chapters
}

#[test]
#[ignore = "needs the built book"]
fn each_chapter_shows_its_whole_boards_without_a_click_or_a_module() {
    let mut page = Page::of_book();
    for (width, height) in SCREENS {
        page.0.resize(width, height);
        for (chapter, names) in chapters() {
            page.visit(&chapter);
            for name in names {
                page.scroll_to_still(&name);
                let wanted = json!({ "hasBoard": true, "modules": 0, "isCut": false });
                assert_eq!(page.eval_in_still(&name, FRAME), wanted, "{name} at {width}");
            }
            let misfits =
                "[...document.querySelectorAll('.still')].map((it) => it.getBoundingClientRect())
                .filter((box) => box.right > innerWidth || box.height > innerHeight - 50).length";
            assert_eq!(page.0.eval(misfits), 0, "{chapter} at {width}");
        }
    }
}

#[test]
#[ignore = "needs the built book"]
fn a_still_keeps_its_place_follows_the_theme_and_prints_its_image() {
    let mut page = Page::of_book();
    page.visit("chapter-4c.html");
    assert_eq!(page.0.eval("document.querySelectorAll('.pair iframe').length"), 0);
    let boxes = "[...document.querySelectorAll('.pair .still')]
        .map((it) => [it.offsetTop, it.offsetHeight])";
    let before = page.0.eval(boxes);
    assert_eq!(before[0], before[1], "the pair is not side by side");
    page.scroll_to_still("dies-before-commit");
    assert_eq!(page.0.eval(boxes), before);

    page.0.eval("document.documentElement.className = 'navy js'");
    let theme = "document.documentElement.dataset.theme";
    assert!((0..500).any(|_| page.eval_in_still("dies-before-commit", theme) == "dark"));

    let visible = "['img', 'iframe'].filter((part) =>
        document.querySelector(`.pair .still ${part}`).checkVisibility({ opacityProperty: true }))";
    assert_eq!(page.0.eval(visible), json!(["iframe"]));
    page.0.call("Emulation.setEmulatedMedia", json!({ "media": "print" }));
    assert_eq!(page.0.eval(visible), json!(["img"]));
}

#[test]
#[ignore = "needs the built book"]
fn a_reader_steps_both_ways_from_a_still() {
    let mut page = Page::of_book();
    page.visit("live.html#still=election");
    page.says("n2 votes for n1");
    assert_eq!(page.modules(), json!([]));
    page.click(".step");
    page.says("n1 becomes the leader");
    assert_eq!(page.modules(), json!(["games.js"]));
    (0..2).for_each(|_| page.click(".undo"));
    page.says("n1's timer runs out");
}

#[test]
#[ignore = "needs the built book"]
fn without_modules_a_still_has_its_board_and_its_buttons_say_why_they_fail() {
    let (folder, mut page) = (tempfile::tempdir().unwrap(), Page::of_book());
    let alone = folder.path().join("live.html");
    fs::copy(root().join("docs/book/live.html"), &alone).unwrap();
    for (address, button) in [("still=election", ".step"), ("still=old-map", ".undo")] {
        page.0.open("about:blank");
        page.0.open(&format!("file://{}#{address}", alone.display()));
        page.wait();
        assert_eq!(page.0.eval("document.querySelector('.status.stopped')"), Value::Null);
        let script = page.script();
        page.click(button);
        page.says("This copy of the book lacks games.js");
        assert_eq!(page.0.eval(FRAME)["hasBoard"], true);
        assert_eq!(page.script(), script, "the script has left the board behind");
    }
}

/// Checks that each caption has stayed for 300 milliseconds a word.
fn assert_readable(moves: &[Value]) {
    let mut captions = moves.to_vec();
    captions.dedup_by_key(|it| it["caption"].clone());
    assert!(captions.len() > 2, "{captions:?}");
    for pair in captions.windows(2) {
        let time = pair[1]["at"].as_f64().unwrap() - pair[0]["at"].as_f64().unwrap();
        let words =
            pair[0]["caption"].as_str().unwrap().split_whitespace().map(|_| 1.).sum::<f64>();
        // The observer hears of a caption only when the board is drawn, too.
        assert!(time > 200. * words, "{time} ms for {}", pair[0]["caption"]);
    }
}

#[test]
#[ignore = "needs the built book"]
fn play_tells_a_script_again_at_a_readers_pace() {
    let mut page = Page::of_book();
    page.visit("live.html#still=check-quorum");
    let moves = page.watch(5);
    assert_eq!(moves[1]["script"], "checkquorum\ntimeout n1\n");
    assert_readable(&moves[1..]);
}

#[test]
#[ignore = "needs the built book"]
fn a_game_that_plays_by_itself_tells_only_what_matters() {
    let mut page = Page::of_book();
    page.visit("live.html#script=nodes+3");
    let moves = page.watch(20);
    let news = moves.windows(2).filter(|pair| pair[0]["caption"] != pair[1]["caption"]);
    assert!(news.count() >= 2, "{moves:?}");
    for pair in moves.windows(2) {
        let question = json!({ "request": { "script": pair[1]["script"] } });
        let picture = page.0.eval(&format!("ask({question})"))["board"]["picture"].take();
        let caption = pair[1]["caption"].as_str().unwrap();
        if picture["matters"] == false {
            assert_eq!(pair[0]["caption"], caption);
        } else {
            assert!(caption.contains(picture["caption"][0].as_str().unwrap()), "{caption}");
        }
    }
}

#[test]
#[ignore = "needs the built book"]
fn a_board_shows_the_epoch_of_a_copy_that_has_missed_its_removal() {
    let mut page = Page::of_book();
    page.visit("live.html#still=late-store");
    assert_eq!(page.text(".region .epoch"), "v1 c4");
    assert_eq!(page.text(".peer.old .note"), "v1 c1");
    page.click(".step");
    page.says("you were removed");
}

#[test]
#[ignore = "needs the built book"]
fn a_board_that_fits_does_not_scroll_and_no_read_covers_a_primary() {
    let mut page = Page::of_book();
    let gap = "document.querySelector('.reading').getBoundingClientRect().left
        - document.querySelector('.version[data-of] .role').getBoundingClientRect().right";
    for (width, height) in [(748, 600), SCREENS[1]] {
        page.0.resize(width, height);
        page.visit("live.html#still=old-map");
        assert!(!page.text(".legend").contains("scroll"), "at {width}");
        page.visit("live.html#still=half-a-transfer");
        assert!(page.0.eval(gap).as_f64() >= Some(0.), "at {width}");
    }
}

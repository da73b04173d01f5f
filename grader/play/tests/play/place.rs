//! Tests that the built book keeps the reader's work and place.

use serde_json::json;

use crate::book::{SCREENS, link_to};
use crate::page::Page;
use crate::puzzles::read;

impl Page {
    /// Replaces the script in the large box, as a reader does who types it.
    fn type_script(&mut self, script: &str) {
        self.click(".script");
        self.0.eval("document.querySelector('textarea').select()");
        self.0.call("Input.insertText", json!({ "text": script }));
        self.wait();
        self.click(".script");
    }

    /// Runs an expression that loads a page, and waits for that page.
    fn leave_by(&mut self, expression: &str) {
        self.0.eval(&format!("setTimeout(() => {expression})"));
        self.0.wait_for_load();
        self.wait();
    }

    fn leave_by_link(&mut self, link: &str) {
        self.leave_by(&format!("document.querySelector({link:?}).click()"));
    }

    fn double_click(&mut self, selector: &str) {
        let mut mouse = self.point_at(&format!("document.querySelector({selector:?})"));
        for count in [1, 2] {
            mouse["clickCount"] = json!(count);
            for kind in ["mousePressed", "mouseReleased"] {
                mouse["type"] = json!(kind);
                self.0.call("Input.dispatchMouseEvent", mouse.clone());
            }
            self.wait();
        }
    }
}

fn solution() -> String {
    read("grader/live/solutions/two-votes.play")
}

#[test]
#[ignore = "needs the built book"]
fn a_typed_solution_earns_its_star_and_survives_a_reload() {
    let mut page = Page::of_book();
    page.visit(&link_to(&solution(), "puzzle=two-votes&"));
    page.skip_to_end();
    assert!(page.text("nav a").starts_with("☆☆"), "a friend's solution earns nothing");

    page.visit("live.html#puzzle=two-votes");
    page.type_script(&solution());
    assert_eq!(page.text("nav a"), "★☆ Two votes");
    page.leave_by("location.reload()");
    assert_eq!((page.text("nav a"), page.script()), ("★☆ Two votes".into(), solution()));
    page.click(".script");
    page.click(".reset");
    assert_eq!(page.script(), "");
}

#[test]
#[ignore = "needs the built book"]
fn moves_in_a_chapter_and_after_a_tour_survive_a_reload() {
    let mut page = Page::of_book();
    let in_frame = |page: &mut Page, expression: &str| {
        let is_busy = "document.querySelector('[aria-busy=false]') === null";
        while page.eval_in_frame("#puzzle=two-votes", is_busy) != false {}
        page.eval_in_frame("#puzzle=two-votes", expression)
    };
    let open_frame = |page: &mut Page| {
        page.click(".live button");
        page.0.until("document.querySelector('.live .ready') !== null");
    };
    page.visit("break-it.html#two-votes");
    open_frame(&mut page);
    in_frame(&mut page, &typing("timeout n1"));
    let script = "document.querySelector('textarea').value";
    assert_eq!(in_frame(&mut page, script), "timeout n1\n");
    page.leave_by("location.reload()");
    open_frame(&mut page);
    assert_eq!(in_frame(&mut page, script), "timeout n1\n");

    page.visit("index.html#tour=raft&step=99");
    page.leave_by_link(".exits .free");
    page.0.eval(&typing("timeout n2"));
    page.wait();
    page.leave_by("location.reload()");
    assert!(page.script().ends_with("timeout n2\n"), "{}", page.script());
}

/// Returns an expression that types a move into its field, and presses Enter.
fn typing(line: &str) -> String {
    format!(
        "{{ const field = document.querySelector('.side input');
            field.value = {line:?};
            field.form.requestSubmit() }}"
    )
}

#[test]
#[ignore = "needs the built book"]
fn a_message_lies_on_its_own_link() {
    // How far across the chip lies, as a part of the way from n1 to n2.
    let part = "{
        const middle = (key) => {
            const box = document.querySelector(`[data-key='${key}']`).getBoundingClientRect();
            return box.x + box.width / 2;
        };
        const [from, chip, to] = ['node 1', 'messages 1 2', 'node 2'].map(middle);
        (chip - from) / (to - from)
    }";
    for screen in SCREENS {
        let mut page = Page::of_book();
        page.0.resize(screen.0, screen.1);
        page.visit("live.html#puzzle=two-changes");
        for line in ["timeout n1", "run", "cut n3", "add voter n4", "add voter n5"] {
            page.0.eval(&typing(line));
            page.wait();
        }
        let part = page.0.eval(part).as_f64().unwrap();
        assert!((0.2..0.8).contains(&part), "{screen:?}: {part}");
    }
}

#[test]
#[ignore = "needs the built book"]
fn an_empty_move_keeps_the_rest_of_a_script() {
    let mut page = Page::of_book();
    page.visit("live.html#example=figure-7&rewind");
    let moves = "document.querySelector('[type=range]').max";
    let before = page.0.eval(moves);
    page.0.eval(&typing(" "));
    page.wait();
    assert!(before != "0" && page.0.eval(moves) == before);
}

#[test]
#[ignore = "needs the built book"]
fn a_double_click_does_not_skip_the_last_step_of_a_tour() {
    let mut page = Page::of_book();
    page.visit("index.html#tour=raft&step=99");
    let last = page.text(".guide");
    page.click(".back");
    page.double_click(".next");
    assert_eq!(page.text(".guide"), last);
}

#[test]
#[ignore = "needs the built book"]
fn a_double_click_and_a_blank_answer_cost_no_point() {
    let mut page = Page::of_book();
    page.visit("live.html#practice=2aa");
    page.click(".check");
    assert_eq!(page.text("footer span"), "Answer each part first.");
    page.answer_anything();
    page.double_click(".check");
    assert!(page.text("footer span").ends_with(" of 1 right"));
    assert_eq!(page.text(".check"), "Next question");

    page.double_click(".check");
    assert_eq!((page.text(".check"), page.text("footer span")), ("Check".into(), String::new()));
    page.answer_anything();
    page.0.eval("document.querySelector('.part input').focus()");
    page.enter();
    assert!(page.text("footer span").ends_with(" of 2 right"));
}

#[test]
#[ignore = "needs the built book"]
fn digits_of_full_width_are_digits() {
    let mut page = Page::of_book();
    page.visit("live.html#practice=2ab");
    page.0.eval("Math.random = () => 0; dispatchEvent(new Event('hashchange'))");
    let parts = page.0.eval("drawQuestions(['2ab']).then(([question]) => question.parts)");
    page.wait();
    page.answer_anything();
    let count = page.0.eval(&format!(
        "{parts}.map((part, at) => [document.forms[at].querySelector('.written'), part.answer.join(' ')])
           .filter(([field]) => field)
           .map(([field, answer]) => field.value = answer.replace(/\\d/g, (digit) => '０１２３４５６７８９'[digit]))
           .length"
    ));
    page.click(".check");
    let right = "document.querySelectorAll('.part:has(.written) .right').length";
    assert!(count != 0 && page.0.eval(right) == count, "{parts}");
}

/// Lists the figures that are cut without a note, and the names and marks that are partly hidden.
const CLIPPED: &str =
    "[...document.querySelectorAll('.question, .question .region, .question .peer, .store')]
    .filter((it) => {
        if (it.matches('.region, .peer')) return it.scrollHeight > it.clientHeight + 1;
        return it.scrollWidth > it.clientWidth && !it.nextElementSibling?.matches('.overflow');
    }).map((it) => it.textContent)";

#[test]
#[ignore = "needs the built book"]
fn a_phone_clips_no_figure_without_saying_so() {
    let mut page = Page::of_book();
    for chapter in ["3a", "3b", "4b", "4c"] {
        page.play_in(&format!("chapter-{chapter}.html#practice"), SCREENS[1]);
        page.0.eval("Math.random = () => 0; dispatchEvent(new Event('hashchange'))");
        page.wait();
        assert_eq!(page.0.eval(CLIPPED), json!([]), "{chapter}");
    }
    page.play_in("break-it.html#wrong-region", SCREENS[1]);
    page.type_script(&read("grader/live/solutions/wrong-region.play"));
    page.click(".compare");
    let is_whole = "[...document.querySelectorAll('.sides .store')].map((it) => it.scrollWidth <= it.clientWidth)";
    assert_eq!(page.0.eval(is_whole), json!([true, true]));

    page.visit("live.html#still=learner");
    let is_in_its_row = "(mark) => mark.getBoundingClientRect().bottom <= mark.closest('tr').getBoundingClientRect().bottom";
    let marks = format!("new Set([...document.querySelectorAll('.pointer')].map({is_in_its_row}))");
    assert_eq!(page.0.eval(&format!("[...{marks}]")), json!([true]));
    page.visit("live.html#still=figure-7");
    assert_eq!(page.text(".log .entry"), "1");
}

#[test]
#[ignore = "needs the built book"]
fn the_other_language_opens_at_the_same_section() {
    let mut page = Page::of_book();
    page.visit("chapter-2ab.html#commit");
    page.leave_by_link(".twin");
    assert_eq!(
        page.0.eval("[document.documentElement.lang, location.hash]"),
        json!(["zh-CN", "#commit"])
    );
    page.0.eval("document.getElementById('checkpoint').scrollIntoView()");
    page.leave_by_link(".twin");
    assert_eq!(
        page.0.eval("[document.documentElement.lang, location.hash]"),
        json!(["en", "#checkpoint"])
    );
}

#[test]
#[ignore = "needs the built book"]
fn a_puzzle_leads_back_to_the_tours_of_its_language() {
    let mut page = Page::of_book();
    page.visit("zh/index.html#tour=raft&step=99");
    page.leave_by_link(".exits .first");
    page.type_script(&solution());
    page.leave_by_link(".goal .sequel");
    assert_eq!(
        page.0.eval("[document.documentElement.lang, location.hash]"),
        json!(["zh-CN", "#tour=regions"])
    );

    page.leave_by_link(".shelves a");
    let links =
        "['header > a', 'nav a'].map((it) => document.querySelector(it).getAttribute('href'))";
    assert_eq!(page.0.eval(links), json!(["zh/overview.html", "#puzzle=two-votes&lang=zh"]));
}

#[test]
#[ignore = "needs the built book"]
fn the_next_puzzle_opens_in_its_own_section() {
    let mut page = Page::of_book();
    page.visit("break-it.html#two-votes");
    page.click(".live button");
    page.0.until("document.querySelector('.live .ready') !== null");
    let solve = format!(
        "{{ const editor = document.querySelector('textarea');
            editor.value = {:?};
            editor.dispatchEvent(new Event('input')) }}",
        solution()
    );
    let wait = |page: &mut Page| {
        let is_busy = "document.querySelector('[aria-busy=true]') !== null";
        while page.eval_in_frame("#puzzle=two-votes", is_busy) == true {}
    };
    wait(&mut page);
    page.eval_in_frame("#puzzle=two-votes", &solve);
    wait(&mut page);
    page.eval_in_frame("#puzzle=two-votes", "document.querySelector('.goal .next').click()");
    page.0.until("document.querySelectorAll('.live iframe').length === 2");
    let opened = "{ const frame = document.querySelectorAll('.live iframe')[1];
        const { top, bottom } = frame.getBoundingClientRect();
        [location.hash, frame.getAttribute('src'), top >= 0 && bottom <= innerHeight + 1] }";
    assert_eq!(page.0.eval(opened), json!(["#late-yes", "live.html#puzzle=late-yes", true]));
}

#[test]
#[ignore = "needs the built book"]
fn a_tour_keeps_its_step_while_the_reader_visits_a_puzzle() {
    let mut page = Page::of_book();
    page.visit("index.html#tour=regions&step=9");
    let step = page.text(".guide");
    page.click("a[href='#puzzles']");
    page.0.until("location.hash === '#puzzles'");
    page.leave_by_link(".shelves a");
    page.leave_by("history.back()");
    assert_eq!(page.text(".guide"), step);
}

#[test]
#[ignore = "needs the built book"]
fn the_arrow_keys_scroll_a_wide_block_and_otherwise_turn_the_page() {
    let mut page = Page::of_book();
    page.0.resize(SCREENS[1].0, SCREENS[1].1);
    page.visit("chapter-4a.html");
    let block = "document.querySelector('main > pre > code[tabindex]')";
    page.0.eval(&format!("{block}.focus()"));
    let right = json!({ "type": "rawKeyDown", "key": "ArrowRight", "windowsVirtualKeyCode": 39 });
    page.0.call("Input.dispatchKeyEvent", right.clone());
    page.0.until(&format!("{block}.scrollLeft > 0 || !location.href.includes('4a')"));
    assert_eq!(page.0.eval("location.pathname.endsWith('chapter-4a.html')"), true);
    page.0.eval(&format!("{block}.blur()"));
    page.0.call("Input.dispatchKeyEvent", right);
    page.0.wait_for_load();
    assert_eq!(page.0.eval("location.pathname.endsWith('chapter-4b.html')"), true);
}

//! Tests that a reader who follows a puzzle's hints literally wins it.
//!
//! `grader/live/hints/NAME.play` has the moves of that reader. Its comments are the puzzle's second
//! hint and then its hint for the second star, each sentence before the moves that it describes.
//! The line `start again` is not a move, but the button of that name.

use crate::book::SCREENS;
use crate::page::Page;
use crate::puzzles::{self, read};

/// Returns the words of a puzzle's hint in the book, without backticks.
fn hint(puzzle: &str, title: &str) -> Vec<String> {
    let page = read("docs/src/break-it.md");
    let (_, section) = page.split_once(&format!("--puzzle {puzzle}\n")).unwrap();
    let (_, rest) = section.split_once(&format!("<summary>{title}</summary>")).unwrap();
    let (text, _) = rest.split_once("</details>").unwrap();
    text.replace('`', "").split_whitespace().map(str::to_owned).collect()
}

fn script_of(puzzle: &str) -> String {
    read(&format!("grader/live/hints/{puzzle}.play"))
}

/// Returns the moves of the second hint, and those of the hint for the second star.
fn moves_by_star(puzzle: &str) -> [Vec<String>; 2] {
    let words_of_first = hint(puzzle, "Second hint").len();
    let mut words_read = 0;
    let mut moves = [Vec::new(), Vec::new()];
    for line in script_of(puzzle).lines().filter(|line| !line.is_empty()) {
        match line.strip_prefix('#') {
            Some(comment) => words_read += comment.split_whitespace().count(),
            None => moves[usize::from(words_read > words_of_first)].push(line.to_owned()),
        }
    }
    moves
}

#[test]
fn the_comments_of_each_script_are_the_hints_in_the_book() {
    for puzzle in puzzles::all() {
        let name = puzzle["name"].as_str().unwrap();
        let script = script_of(name);
        let comments = script.lines().filter_map(|line| line.strip_prefix('#'));
        let words: Vec<&str> = comments.flat_map(str::split_whitespace).collect();
        let hints = [hint(name, "Second hint"), hint(name, "Hint for the second star")].concat();
        assert_eq!(words.join(" "), hints.join(" "), "{name}");
    }
}

/// Opens a hint, and makes its moves. The hint and the whole board must stay on the screen.
fn follow(page: &mut Page, puzzle: &str, title: &str, moves: &[String]) {
    page.click(".hints");
    let place = if title == "Second hint" { 2 } else { 3 };
    page.click(&format!(".choices > :nth-child({place})"));
    // The hint makes the board smaller. The next frame draws it again, which closes any menu.
    page.0.eval("new Promise((done) => requestAnimationFrame(() => requestAnimationFrame(done)))");
    for line in moves {
        match line.as_str() {
            "start again" => page.click(".hint .again"),
            line => page.make(line),
        }
        page.point_at("document.querySelector('.hint .words')");
    }
    let shown = page.text(".hint .words").split_whitespace().collect::<Vec<_>>().join(" ");
    assert_eq!(shown, format!("{title}. {}", hint(puzzle, title).join(" ")));
    page.click(".hint .dismiss");
}

#[test]
#[ignore = "needs the built book"]
fn each_puzzle_is_won_by_clicks_along_its_hints() {
    let mut page = Page::of_book();
    let (width, height) = SCREENS[1];
    page.0.resize(width, height);
    for puzzle in puzzles::all() {
        let name = puzzle["name"].as_str().unwrap();
        println!("playing {name}");
        let opening = puzzle["opening"].as_str().unwrap_or_default();
        let [first, second] = moves_by_star(name);
        page.visit(&format!("live.html#puzzle={name}"));
        let stored = format!("localStorage.getItem('tinykv-stars-{name}')");

        follow(&mut page, name, "Second hint", &first[opening.lines().count()..]);
        assert_eq!(page.0.eval(&stored), "1", "{name}, after its second hint");
        follow(&mut page, name, "Hint for the second star", &second);
        assert_eq!(page.0.eval(&stored), "2", "{name}, after its last hint");
        assert!(page.text(".goal").starts_with("★★ Solved"), "{name}");
    }
}

#[test]
#[ignore = "needs the built book"]
fn a_small_screen_keeps_five_nodes_apart_and_their_cut_links_within_reach() {
    let mut page = Page::of_book();
    page.play_in("break-it.html#two-changes", SCREENS[1]);
    let [first, _] = moves_by_star("two-changes");
    first.iter().filter(|line| !line.starts_with("stage")).for_each(|line| page.make(line));

    let [n1, n2, n3] = [1, 2, 3].map(|id| {
        let node = format!("document.querySelector('[data-key=\"node {id}\"]')");
        page.0.eval(&format!("{node}.getBoundingClientRect().top")).as_f64().unwrap()
    });
    assert!(n2 - n1 > 30.0 && n3 - n2 > 45.0, "the ring is flat: {n1}, {n2}, {n3}");

    for at in 0..count(&mut page, ".scissors").as_u64().unwrap() {
        page.click_on(&format!("document.querySelectorAll('.scissors')[{at}]"));
        let link = format!("document.querySelectorAll('.link.cut')[{at}]");
        assert_eq!(page.0.eval(&format!("{link}.ariaExpanded")), "true", "cut link {at}");
        page.0.eval(&format!("{link}.click()"));
    }
}

/// Opens a puzzle, and makes the moves of its hints up to this star.
pub fn win(page: &mut Page, puzzle: &str, stars: usize) {
    page.visit(&format!("live.html#puzzle={puzzle}"));
    assert!(page.text(".player > .status").contains("Select"), "{puzzle} has no instructions");
    let opening = page.script().lines().count();
    moves_by_star(puzzle)[..stars].concat()[opening..].iter().for_each(|line| page.make(line));
}

fn count(page: &mut Page, selector: &str) -> serde_json::Value {
    page.0.eval(&format!("document.querySelectorAll('{selector}').length"))
}

#[test]
#[ignore = "needs the built book"]
fn a_star_and_the_next_goal_stay_after_undo() {
    let mut page = Page::of_book();
    win(&mut page, "two-votes", 1);
    page.click(".undo");
    assert!(page.text(".goal").starts_with("★☆ Two votes. Second star: Sell seat 7"));
    page.click(".restart");
    assert_eq!(page.script(), "");
}

#[test]
#[ignore = "needs the built book"]
fn the_boards_of_the_first_puzzles_show_the_damage() {
    let mut page = Page::of_book();
    win(&mut page, "two-votes", 2);
    assert_eq!(count(&mut page, ".logs .pointer"), 0);

    win(&mut page, "wrong-region", 1);
    assert_eq!(page.text(".datum.wrong:not(.absent)"), "grape = ripe");
    assert_eq!(count(&mut page, ".way.harmful"), 0);
    page.make("crash s1");
    page.make("get grape");
    assert_eq!(count(&mut page, ".way.harmful"), 1);

    win(&mut page, "lost-update", 1);
    assert_eq!(count(&mut page, ".moment.snapshot"), 2);
}

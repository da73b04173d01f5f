//! Opens the built book's front page in Chromium, and follows its tours and its links.

use std::fs;

use serde_json::{Value, json};
use story::tour::{TOURS, Tour, TourFile};

use crate::book::{SCREENS, link_to};
use crate::page::Page;
use crate::puzzles::{self, read, root};
use crate::{hints, skip};

/// Lists the parts of a tour that are off the screen, or whose content is cut off.
pub const HIDDEN: &str =
    "[...document.querySelectorAll('.guided, .parts, .guide, .turns, .turns *')]
    .filter((it) => {
        const { left, top, right, bottom } = it.getBoundingClientRect();
        const isCut = it.scrollHeight > it.clientHeight + 1 || it.scrollWidth > it.clientWidth + 1;
        return isCut || left < 0 || top < 0 || right > innerWidth || bottom > innerHeight;
    }).map((it) => `${it.className}: ${it.textContent}`)";

/// Runs axe-core, and lists its serious findings.
const SERIOUS: &str = "axe.run().then(({ violations }) => violations
    .filter(({ impact }) => ['serious', 'critical'].includes(impact))
    .map(({ id, nodes }) => `${id}: ${nodes[0].html} ${nodes[0].failureSummary}`))";

pub fn tours() -> [Tour; 3] {
    TOURS.map(|name| {
        let file: TourFile = toml::from_str(&read(&format!("docs/tours/{name}.toml"))).unwrap();
        file.into_tour(name)
    })
}

/// Returns the text of a step as the reader sees it.
pub fn text_of(tour: &Tour, step: usize) -> String {
    tour.steps[step].say.replace('*', "")
}

impl Page {
    /// Checks that the mouse can reach a link, and opens its address. After a real click, the next
    /// question to the browser could fall between the two pages, and fail.
    fn follow(&mut self, link: &str, arrived: &str) {
        let link = format!("document.querySelector({link:?})");
        self.point_at(&link);
        let address = self.0.eval(&format!("{link}.href"));
        self.0.open(address.as_str().unwrap());
        self.0.until(&format!("document.querySelector({arrived:?}) !== null"));
        self.wait();
    }

    fn finish_tour(&mut self, tour: &Tour) {
        self.visit(&format!("index.html#tour={}", tour.name));
        tour.steps.iter().skip(1).for_each(|_| self.click(".turns .next"));
    }

    fn background(&mut self) -> Value {
        self.0.eval("getComputedStyle(document.body).getPropertyValue('--paper')")
    }
}

#[test]
fn the_front_page_names_each_tour_and_each_puzzle() {
    let (page, overview) = (read("grader/viewer/play/front.html"), read("docs/src/overview.md"));
    for tour in tours() {
        assert!(page.contains(&tour.title), "front.html lacks `{}`", tour.title);
        assert!(overview.contains(&format!("data-tour=\"{}\"", tour.name)), "{}", tour.name);
    }
    let links = page.split("live.html#puzzle=").skip(1);
    let linked: Vec<Value> = links.map(|rest| json!(rest.split('"').next())).collect();
    let names: Vec<Value> = puzzles::all().iter().map(|puzzle| puzzle["name"].clone()).collect();
    assert_eq!(linked, names);
    assert!(page.contains(&format!(" of {}<", 2 * names.len())), "the sum of all stars");
}

#[test]
#[ignore = "needs the built book"]
fn the_front_page_has_all_of_its_links_and_a_preview() {
    let mut page = Page::of_book();
    page.visit("index.html");
    let links = page.0.eval("[...document.links].map((link) => link.pathname.split('/').pop())");
    let links = links.as_array().unwrap();
    // The build removes a link to a page that does not exist.
    let written = read("grader/viewer/play/front.html").matches("<a ").count();
    assert_eq!(page.text(".twin"), "中文");
    assert_eq!(page.0.eval("document.querySelectorAll('a:not(.guided a, .twin)').length"), written);
    for link in links {
        assert!(root().join("docs/book").join(link.as_str().unwrap()).is_file(), "{link}");
    }
    for address in ["index.html", "live.html#puzzle=two-votes"] {
        page.visit(address);
        for tag in ["og:title", "og:description"] {
            let content = format!("document.querySelector('[property=\"{tag}\"]').content");
            assert_eq!(page.0.eval(&format!("{content}.length > 20")), true, "{address}: {tag}");
        }
    }
    assert_eq!(page.0.eval("document.title"), "Two votes - TinyKV in Rust");

    page.visit("overview.html");
    page.follow("[data-tour=regions]", ".guided");
    assert_eq!(page.text(".guide"), text_of(&tours()[1], 0));
    page.visit("chapter-1.html");
    page.follow(".sidebar .home", ".guided");
}

#[test]
#[ignore = "needs the built book"]
fn each_step_of_each_tour_fits_the_first_screen() {
    let mut page = Page::of_book();
    for (width, height) in SCREENS {
        page.0.resize(width, height);
        page.visit("index.html");
        for tour in tours() {
            page.click(&format!(".tour-cards [data-tour={}]", tour.name));
            page.0.until(&format!(
                "document.querySelector('.guide').textContent === {}",
                json!(text_of(&tour, 0))
            ));
            for step in 0..tour.steps.len() {
                let place = format!("{}, step {}, at {width}", tour.name, step + 1);
                if step > 0 {
                    page.click(".turns .next");
                }
                assert_eq!(page.text(".guide"), text_of(&tour, step), "{place}");
                page.0.eval("document.getAnimations().forEach((motion) => motion.finish())");
                assert_eq!(page.0.eval(HIDDEN), json!([]), "{place}");
                let board = "document.querySelector('.parts').clientHeight";
                assert_eq!(page.0.eval(&format!("{board} >= 300")), true, "{place}");
                assert_eq!(page.0.eval("scrollY"), 0, "{place}");
            }
            page.click(".turns .back");
            assert_eq!(page.text(".guide"), text_of(&tour, tour.steps.len() - 2));
        }
    }
}

#[test]
#[ignore = "needs the built book"]
fn a_tour_does_not_move_by_itself() {
    let mut page = Page::of_book();
    page.visit("index.html");
    page.click(".turns .next");
    // The page's clock runs for ten minutes, as fast as the browser can.
    let later = page.0.eval("Date.now() + 599_000");
    page.0
        .call("Emulation.setVirtualTimePolicy", json!({ "policy": "advance", "budget": 600_000 }));
    page.0.until(&format!("Date.now() >= {later}"));
    assert_eq!(page.text(".guide"), text_of(&tours()[0], 1));
}

#[test]
#[ignore = "needs the built book"]
fn no_step_of_a_tour_needs_a_module() {
    let (folder, mut page) = (tempfile::tempdir().unwrap(), Page::of_book());
    for name in ["index.html", "live.html"] {
        let alone = folder.path().join(name);
        fs::write(&alone, read(&format!("docs/book/{name}"))).unwrap();
        for tour in tours() {
            page.0.open("about:blank");
            page.0.open(&format!("file://{}#tour={}", alone.display(), tour.name));
            for step in 0..tour.steps.len() {
                assert_eq!(page.text(".guide"), text_of(&tour, step));
                assert!(!page.text(".parts").is_empty());
                page.0.press("ArrowRight");
            }
            assert_eq!(page.modules(), json!([]));
        }
    }
}

#[test]
#[ignore = "needs the built book"]
fn a_step_keeps_its_address_through_a_reload_and_a_change_of_language() {
    let (mut page, [_, regions, _]) = (Page::of_book(), tours());
    page.visit("index.html#tour=regions");
    page.click(".dots > :nth-child(6)");
    page.0.press("ArrowLeft");
    assert_eq!(page.0.eval("location.hash"), "#tour=regions&step=5");
    page.visit("index.html#tour=regions&step=5");
    assert_eq!(page.text(".guide"), text_of(&regions, 4));

    page.follow(".twin", ".guided");
    assert_eq!(page.0.eval("document.querySelectorAll('.dots .seen').length"), 5);
    page.click(".turns .next");
    page.follow(".twin", ".guided");
    assert_eq!(page.text(".guide"), text_of(&regions, 5));

    let last = regions.steps.len() - 1;
    for (written, step) in [("0", 0), ("-3", 0), ("x", 0), ("2.5", 1), ("999", last)] {
        page.visit(&format!("index.html#tour=regions&step={written}"));
        assert_eq!(page.text(".guide"), text_of(&regions, step), "{written}");
    }
}

#[test]
#[ignore = "needs the built book"]
fn each_tour_and_its_puzzle_lead_to_the_next_tour() {
    let mut page = Page::of_book();
    for pair in tours().windows(2) {
        let shows_next = format!(
            "document.querySelector('.guide')?.textContent === {}",
            json!(text_of(&pair[1], 0))
        );
        page.finish_tour(&pair[0]);
        page.click(".exits .sequel");
        page.0.until(&shows_next);

        hints::win(&mut page, &pair[0].puzzle, 1);
        page.click(".goal .sequel");
        page.0.until(&shows_next);
    }
}

#[test]
#[ignore = "needs the built book"]
fn the_parts_of_the_header_stay_apart_at_any_width() {
    let mut page = Page::of_book();
    let gap = "document.querySelector('header nav').offsetLeft
        - document.querySelector('.brand').getBoundingClientRect().right";
    for address in ["index.html", "zh/index.html"] {
        page.visit(address);
        for width in [390, 561, 640, 721, 1280] {
            page.0.resize(width, 720);
            assert!(page.0.eval(gap).as_f64() >= Some(6.), "{address} at {width}");
        }
    }
}

#[test]
#[ignore = "needs the built book"]
fn paper_is_light_in_each_theme_and_has_the_answers() {
    let mut page = Page::of_book();
    page.set_media("prefers-color-scheme", "dark");
    page.visit("chapter-2ab.html");
    let folded_answers = "[...document.querySelectorAll('main details:not([open]) > summary')]
        .filter((it) => it.textContent.includes('Answer')).length";
    let before = page.0.eval(folded_answers);
    assert_ne!(before, 0);
    page.0
        .eval(&format!("addEventListener('beforeprint', () => {{ onPaper = {folded_answers} }})"));
    page.0.call("Page.printToPDF", json!({ "pageRanges": "1" }));
    assert_eq!(page.0.eval("onPaper"), 0);
    assert_eq!(page.0.eval(folded_answers), before);

    let dark = [json!({ "name": "prefers-color-scheme", "value": "dark" })];
    page.0.call("Emulation.setEmulatedMedia", json!({ "media": "print", "features": dark }));
    assert_eq!(page.0.eval("getComputedStyle(document.body).color"), "rgb(28, 35, 48)");
}

#[test]
#[ignore = "needs the built book"]
fn a_tour_ends_in_its_puzzle_and_in_the_free_game() {
    let mut page = Page::of_book();
    for tour in tours() {
        page.finish_tour(&tour);
        page.follow(".exits .first", ".goal p");
        let title = tour.puzzle.replace('-', " ");
        assert!(page.text(".goal").to_lowercase().contains(&title), "{title}");

        page.finish_tour(&tour);
        page.follow(".exits .free", ".player .thing");
        assert_eq!(page.script(), tour.steps.last().unwrap().script);
    }
}

#[test]
#[ignore = "needs the built book"]
fn old_addresses_still_work() {
    let mut page = Page::of_book();
    page.visit("index.html#the-four-projects");
    page.0.until("document.querySelector('main :target')?.id === 'the-four-projects'");
    for address in ["live.html#tour", "index.html#tour", "index.html#puzzles"] {
        page.visit(address);
        assert_eq!(page.text(".guide"), text_of(&tours()[0], 0), "{address}");
    }
    page.visit(&link_to("timeout n1;run", ""));
    assert_eq!(page.script(), "timeout n1\nrun\n");
}

#[test]
#[ignore = "needs the built book"]
fn only_the_own_move_of_a_reader_earns_a_star() {
    let mut page = Page::of_book();
    let solution = read("grader/live/solutions/two-votes-harm.play");
    let stored = "localStorage.getItem('tinykv-stars-two-votes')";
    page.visit(&link_to(&solution, "puzzle=two-votes&"));
    assert_eq!(page.script(), "");
    assert!(page.text(".goal").starts_with("☆☆ Two votes. Make a node vote twice"));
    assert_eq!(page.0.eval("document.querySelector('.play').checkVisibility()"), false);

    solution.lines().for_each(|_| page.click(".step"));
    assert!(page.text(".goal").contains("Only your own moves"));
    // A move after the win wins nothing.
    page.make("crash n3");
    assert_eq!(page.0.eval(stored), Value::Null);

    page.click(".undo");
    page.click(".undo");
    page.make(solution.lines().last().unwrap());
    assert_eq!(page.0.eval(stored), "2");
    page.visit("index.html");
    assert_eq!(page.text("#won"), "2");
    assert_eq!(page.text(".shelves a"), "★★Two votes");
}

#[test]
#[ignore = "needs the built book"]
fn all_pages_have_the_theme_that_the_reader_once_chose() {
    let mut page = Page::of_book();
    for (chosen, other, names) in
        [("light", "dark", &["light", "rust"][..]), ("dark", "light", &["navy", "coal", "ayu"])]
    {
        page.visit("index.html");
        page.0.eval("localStorage.clear()");
        page.set_media("prefers-color-scheme", chosen);
        page.visit("index.html");
        let expected = page.background();
        page.set_media("prefers-color-scheme", other);
        assert_ne!(page.background(), expected);
        for name in names {
            page.0.eval(&format!("localStorage.setItem('mdbook-theme', '{name}')"));
            for address in ["index.html", "live.html#tour", "chapter-1.html"] {
                page.visit(address);
                assert_eq!(page.background(), expected, "{name}, {address}");
            }
            assert_eq!(page.text(".theme-selected").to_lowercase(), chosen);
        }
    }
}

#[test]
#[ignore = "needs the built book"]
fn the_sidebar_folds_the_later_parts_but_not_the_current_one() {
    let mut page = Page::of_book();
    let folded = "[...document.querySelectorAll('.sidebar details:not([open]) > summary')]
        .map((title) => title.textContent)";
    page.visit("chapter-1.html");
    assert_eq!(page.0.eval(folded), json!(["Running a cluster", "Teaching", "Reference"]));
    page.visit("exams.html");
    assert_eq!(page.0.eval(folded), json!(["Running a cluster", "Reference"]));
}

#[test]
#[ignore = "needs the built book"]
fn axe_finds_nothing_serious_on_the_front_page_or_in_a_chapter() {
    let Some(axe) = std::env::var_os("TINYKV_AXE") else {
        return skip::skip("TINYKV_AXE does not name the file axe.min.js of axe-core");
    };
    let (axe, mut page) = (fs::read_to_string(axe).unwrap(), Page::of_book());
    let check = |page: &mut Page, place: &str| {
        page.0.eval(&format!("{axe}; null"));
        assert_eq!(page.0.eval(SERIOUS), json!([]), "{place}");
    };
    for theme in ["light", "dark"] {
        page.set_media("prefers-color-scheme", theme);
        for (width, height) in SCREENS {
            page.0.resize(width, height);
            for address in ["index.html", "overview.html", "chapter-2aa.html"] {
                page.visit(address);
                check(&mut page, &format!("{address}, {theme}, {width}"));
            }
            for tour in tours() {
                page.finish_tour(&tour);
                check(&mut page, &format!("{}, {theme}, {width}", tour.name));
            }
        }
    }
}

//! Tests the trace of a bench: its lines, its facts, its text, and its page.

use grader::grading::viewer::text::{Wanted, twin};
use grader::grading::viewer::{Shown, cause, page};
use serde_json::json;
use sim_base::disk::DiskOp;
use sim_base::failure::Failure;
use sim_base::harness::Run;
use sim_base::harness::output::begin_small_case;
use sim_base::link::InProcess;
use sim_base::seam::{Protocol, Subject};
use sim_base::trace::{Line, Party, Story, parse, render};

use crate::pages::{browser, write_page};

const CLIENT: Party = Party::Caller("client");
const STORE: Party = Party::Store(2);

struct Silence;

impl Protocol for Silence {
    type Input = ();
    type Effect = ();

    fn describe((): &()) -> String {
        "nothing".into()
    }
}

impl Subject<Silence> for Silence {
    fn handle(&mut self, (): ()) -> Vec<()> {
        Vec::new()
    }
}

/// Returns the lines of a run that fails with these facts, as a file has them.
fn told(facts: [&str; 2], test: impl FnOnce(&mut Run<'_, Silence>)) -> Vec<Line> {
    let launch = InProcess(|| Silence);
    let mut run = Run::new(1, "story", &launch).thorough();
    run.tell(|story| story.set_subject(STORE));
    test(&mut run);
    let failure = Failure::broke("a write is lost", facts[0], facts[1]);
    parse(&run.into_findings(Some(&failure), &[]).trace.json())
}

fn put(story: &mut Story, key: &str) {
    story.send(CLIENT, STORE, &format!("RawPut {key:?}"));
    for offset in [0, 4096] {
        story.disk(STORE, "kv.redb", &DiskOp::Write { offset, data: vec![0; 4096] });
    }
    story.send(STORE, CLIENT, "ok");
    story.set("The pairs", &format!("{key:?}"), &[("expected", "new")]);
}

/// The store loses the third of forty keys.
fn lost_write() -> Vec<Line> {
    told(["the put of \"k2\" was acknowledged", "a read finds nothing"], |run| {
        run.tell(|story| {
            (0..40).for_each(|number| put(story, &format!("k{number}")));
            story.power_cut(STORE, "loses all unsynced writes");
            story.send(CLIENT, STORE, "RawGet \"k2\"");
            story.send(
                STORE,
                CLIENT,
                "not found, \u{1b}[2J<b>and this is the store's own text</b>",
            );
        });
    })
}

#[test]
fn a_story_uses_the_names_of_its_test_and_joins_writes() {
    let lines = render(&lost_write());
    let first = [
        "step 0       seed 1; your code runs in: s2",
        "step 1       client -> s2: RawPut \"k0\"",
        "step 2       s2 -> disk: 2 writes to kv.redb (8192 bytes)",
        "step 3       s2 -> client: ok",
    ];
    assert_eq!(lines[..4], first);
    assert!(!lines.concat().contains('\u{1b}'), "the store's text must not steer the terminal");
}

#[test]
fn rounds_of_writes_and_syncs_join_unless_something_lies_between() {
    let lines = told(["", ""], |run| {
        run.tell(|story| {
            for round in 0..4 {
                story.disk(STORE, "kv.redb", &DiskOp::Write { offset: 0, data: vec![0] });
                story.disk(STORE, "kv.redb", &DiskOp::Sync);
                if round == 2 {
                    story.send(STORE, CLIENT, "ok");
                }
            }
        });
    });
    let texts = render(&lines);
    assert!(texts[2].ends_with("SYNC kv.redb (3 times, with writes between)"), "{texts:?}");
    assert!(texts[5].ends_with("SYNC kv.redb"), "{texts:?}");
    assert_eq!(lines[2].rows[0].cells[0].1, "all synced");
}

#[test]
fn no_text_is_made_without_a_trace() {
    let launch = InProcess(|| Silence);
    Run::new(1, "story", &launch).tell(|_| panic!("no trace is wanted"));
}

#[test]
fn a_small_case_begins_with_the_tables_and_without_the_earlier_steps() {
    let lines = told(["", ""], |run| {
        for key in ["a", "b"] {
            begin_small_case();
            run.tell(|story| put(story, key));
        }
    });
    let text = render(&lines).concat();
    assert!(text.contains("RawPut \"b\"") && !text.contains("RawPut \"a\""), "{text}");
    assert!(lines[0].rows.iter().any(|row| row.key == "\"a\""), "{:?}", lines[0].rows);
}

#[test]
fn each_fact_leads_to_its_step_or_says_that_it_has_none() {
    let lines = lost_write();
    assert_eq!(cause::find(&lines).facts, [Some(7), Some(lines.len() - 2)]);
    let lines = told(["the disk works", "an error"], |run| run.tell(|story| put(story, "a")));
    let text = twin(&Shown { lines, ..Shown::default() }, &Wanted::default());
    assert!(text.contains("the disk works (not about one event)"), "{text}");
    assert!(text.contains("an error (event 4)"), "{text}");
}

#[test]
fn the_text_has_the_tables_and_fits_the_terminal() {
    let shown = Shown { lines: lost_write(), ..Shown::default() };
    let text = twin(&shown, &Wanted { last: Some(3), columns: Some(60), ..Wanted::default() });
    assert!(text.contains("    \"k39\"  expected: new"), "{text}");
    let events = text.split_once("Events\n").unwrap().1;
    assert!(events.lines().all(|line| line.len() <= 60), "{events}");
    assert!(events.contains("own text"), "no line is cut: {events}");
    let found = |word: &str| {
        let text = twin(&shown, &Wanted { find: vec![word.into()], ..Wanted::default() });
        text.split_once("Events\n").unwrap().1.lines().count()
    };
    assert_eq!([found("37"), found("step 37")], [1, 1], "a number is not a time");
}

#[test]
fn a_trace_of_release_0_1_27_still_opens() {
    let json = r#"{"t":0,"k":"start","trace":1,"seed":1,"clock":"step","nodes":[1],"clients":[]}
{"t":1000,"k":"exchange","n":1,"input":"OpenReader(1)","effects":["Done(Ok(()))"]}
{"t":1000,"k":"violation","what":"wrong","facts":["one","another"]}"#;
    let text = twin(&Shown::read("old", json).unwrap(), &Wanted::default());
    assert!(
        text.contains("n1 OpenReader(1) => Done(Ok(()))") && text.contains("3 events"),
        "{text}"
    );
}

#[test]
fn the_page_folds_the_setup_and_shows_the_key_of_the_facts() {
    let Some(mut browser) = browser(390, 800) else { return };
    let command = format!("cargo grade view stage1::{} --seed 1", "a_long_name_".repeat(8));
    let shown = Shown { lines: lost_write(), command, ..Shown::default() };
    browser.open(&write_page("story", &page(&shown)));
    browser.until("window.page !== undefined && window.page.frames > 0");
    let texts = |selector: &str| {
        format!("[...document.querySelectorAll({selector:?})].map((part) => part.textContent)")
    };
    assert_eq!(browser.eval(&texts(".heads span")), json!(["client", "s2your code", "disk"]));
    assert_eq!(browser.eval(&texts("#tables .named th")), json!(["\"k2\""]));
    let tagged = browser.eval(&texts(".step .text:has(.tag)"));
    assert_eq!(tagged[0], "ARawPut \"k2\"");
    assert!(tagged[1].as_str().unwrap().contains("<b>and this"), "text stays text: {tagged}");
    let is_shown = |id: &str| format!("document.getElementById({id:?}).checkVisibility()");
    for (id, wanted) in [("to-election", false), ("grid", false), ("to-fault", true)] {
        assert_eq!(browser.eval(&is_shown(id)), wanted, "{id}");
    }
    assert_eq!(browser.eval("document.documentElement.scrollWidth <= innerWidth"), true);

    let steps = "document.querySelectorAll('.step').length";
    assert!(browser.eval(steps).as_u64().unwrap() < 30);
    browser.eval("while (document.querySelector('.fold')) document.querySelector('.fold').click()");
    assert_eq!(browser.eval(steps), shown.lines.len());

    browser.press("a");
    browser.until("document.querySelectorAll('#tables table')[1].rows.length === 3");
    browser.press("?");
    browser.press("Home");
    assert_eq!(browser.eval("page.cursor"), 7, "the open help has the keys");
    browser.eval("location.hash = '#e=1.5'");
    browser.until("page.cursor === 1");
}

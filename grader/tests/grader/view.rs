//! Tests `cargo grade view`: the page is self-contained, the text has the same content, and the
//! cause is found.

use std::collections::BTreeMap;

use grader::grading::viewer::text::{Wanted, twin};
use grader::grading::viewer::{MODULES, Points, Shown, cause, page};
use sim_base::cluster::protocol::{Channel, Role};
use sim_base::trace::{Event, Line};

use crate::support::Course;

fn lines(events: Vec<Event>) -> Vec<Line> {
    (0..).zip(events).map(|(at, event)| Line::new(at * 1_000, event)).collect()
}

fn send(n: u64, to: u64, id: u64, kind: &str) -> Event {
    let text = "base=1@1 [2@2]".to_owned();
    Event::Send { n, to, id, ch: Channel::Raft, kind: kind.into(), text, region: 1, bytes: 9 }
}

fn state(n: u64, role: Role, term: u64, kept: u64, log: Vec<(u64, u64)>) -> Event {
    let last = log.last().map_or(kept, |entry| entry.0);
    Event::State {
        n,
        region: 1,
        peer: n,
        role,
        term,
        vote: 0,
        leader: 0,
        commit: 1,
        applied: 1,
        persisted: last.min(2),
        truncated: (0, 0),
        last,
        kept,
        log,
        range: None,
        epoch: (0, 0),
        voters: vec![1, 2, 3],
    }
}

/// n1 leads and sends an entry to n2 and to n3. The last event that both depend on is n1's own step
/// 3.
fn two_stories() -> Vec<Line> {
    lines(vec![
        Event::start(5, Some("step"), vec![1, 2, 3], vec![]),
        state(1, Role::Leader, 2, 0, vec![(1, 1), (2, 2)]),
        state(2, Role::Follower, 2, 0, vec![(1, 1)]),
        send(1, 2, 1, "Append"),
        send(1, 3, 2, "Append"),
        Event::Deliver { n: 2, id: 1 },
        Event::Deliver { n: 3, id: 2 },
        state(2, Role::Follower, 2, 1, vec![(2, 2), (3, 2)]),
        state(3, Role::Follower, 2, 0, vec![(1, 1), (2, 1)]),
        Event::Violation {
            what: "two logs differ".into(),
            facts: vec!["n2 has 2@2 at t=7ms".into(), "n3 has 2@1".into()],
            ops: vec![],
            case: Vec::new(),
        },
    ])
}

#[test]
fn the_first_line_counts_the_clients_that_come_later() {
    let start = Event::start(5, None, vec![1], vec![1]);
    let call = |client| Event::Call {
        op: 0,
        client,
        n: 1,
        txn: None,
        text: String::new(),
        key: String::new(),
    };
    let told = sim_base::trace::render(&lines(vec![start, call(1), call(2), call(2)]));
    assert!(told[0].ends_with("seed 5: 1 store, 2 clients"), "{}", told[0]);
}

#[test]
fn the_result_of_a_small_case_is_at_its_last_event() {
    let violation = Event::Violation {
        what: "`2AB.propose` breaks its contract in the last call of the case below".into(),
        facts: ["the contract says: ..".into(), "after that call: n1 leads".into()].into(),
        ops: Vec::new(),
        case: Vec::new(),
    };
    let case = vec![state(1, Role::Leader, 2, 1, Vec::new()), send(1, 2, 1, "Append"), violation];
    assert_eq!(cause::find(&lines(case)).facts, [None, Some(1)]);
}

#[test]
fn the_cause_is_the_last_event_that_both_facts_depend_on() {
    let points = cause::find(&two_stories());
    // n1 sent to n2 first and then to n3, so both facts depend on the first send.
    assert_eq!(points, Points { facts: vec![Some(7), Some(8)], cause: Some(3), region: None });
    assert_eq!(cause::find(&[]), Points::default());
}

#[test]
fn an_attempt_is_found_by_its_number_and_a_tick_by_its_name() {
    let call = |op, text: &str| Event::Call {
        op,
        client: op as u64,
        n: 1,
        txn: None,
        text: text.into(),
        key: "x".into(),
    };
    let told = |op| Event::Return { op, how: "ok".into(), text: "1".into() };
    let clients = lines(vec![
        call(1, "put x=1"),
        told(1),
        call(2, "get x"),
        told(2),
        Event::Violation {
            what: "stale".into(),
            facts: vec!["a".into(), "b".into()],
            ops: vec![1, 2],
            case: Vec::new(),
        },
    ]);
    assert_eq!(cause::find(&clients).facts, [Some(1), Some(3)]);
    let mut ticks = two_stories();
    for (line, at) in ticks.iter_mut().zip(0..) {
        line.t = at * 100_000;
    }
    if let Some(Event::Violation { facts, .. }) = ticks.last_mut().map(|line| &mut line.event) {
        facts[0] = "at tick 5.00, n2 got an append".into();
    }
    assert_eq!(cause::find(&ticks).facts[0], Some(5));
}

/// `commit=2` is not a time. A fact without a time is about the last change of its node.
#[test]
fn a_fact_without_a_time_is_placed_at_the_state_change_of_its_node() {
    let mut lines = two_stories();
    let mut commits = state(1, Role::Leader, 2, 2, vec![]);
    if let Event::State { commit, .. } = &mut commits {
        *commit = 2;
    }
    lines.insert(7, Line::new(6_500, commits));
    let end = lines.len() - 1;
    let say = |lines: &mut Vec<Line>, what: &str, facts: [&str; 2]| {
        let facts = facts.map(str::to_owned).to_vec();
        lines[end].event =
            Event::Violation { what: what.to_owned(), facts, ops: vec![], case: Vec::new() };
    };
    say(&mut lines, "", ["n1 leads; 2@2 is on n1 and n2", "now: n1@2 leader, last=2@2, commit=2"]);
    assert_eq!(cause::find(&lines).facts, [Some(8), Some(7)]);
    // The broken rule may name the node. If both facts are about the same change, the second one
    // gets the node's last event.
    say(&mut lines, "n1 lost an entry", ["it had 2@2", "after the restart index 2 is gone"]);
    assert_eq!(cause::find(&lines).facts, [Some(1), Some(7)]);
}

#[test]
fn a_page_is_one_file_and_makes_no_requests() {
    let mut shown = Shown { title: "a <b> & c".into(), lines: two_stories(), ..Shown::default() };
    shown.about = "</script><script>alert(1)</script>".into();
    let page = page(&shown);
    for outside in ["http:", "https:", "src=", "<link", "@import", "url(", "import {"] {
        assert!(!page.contains(outside), "the page must not load anything: {outside}");
    }
    assert!(page.contains("<title>a &lt;b&gt; &amp; c</title>"));
    assert!(!page.contains("alert(1)</script>"), "trace text must not close the script tag");
    assert_eq!(page.matches("</script>").count(), 2, "the data and the modules");
    assert!(page.contains("openPage(JSON.parse("));
}

/// In the page, all modules are in one script. If two modules defined the same name, only a user of
/// the page would notice.
#[test]
fn no_two_modules_define_one_name() {
    let mut names: BTreeMap<&str, usize> = BTreeMap::new();
    for module in MODULES {
        for line in module.lines() {
            let line = line.strip_prefix("export ").unwrap_or(line);
            let word =
                ["function ", "const ", "class ", "let "].iter().find_map(|k| line.strip_prefix(k));
            let end = |c: char| !c.is_alphanumeric() && c != '_' && c != '$';
            if let Some(name) = word.and_then(|rest| rest.split(end).next()) {
                *names.entry(name).or_default() += 1;
            }
        }
    }
    assert!(names.len() > 30, "the modules are there: {names:?}");
    let twice: Vec<_> = names.iter().filter(|(_, count)| **count > 1).collect();
    assert!(twice.is_empty(), "defined twice: {twice:?}");
}

#[test]
fn the_text_tells_the_story_the_logs_and_the_events() {
    let shown = Shown { title: "two stories".into(), lines: two_stories(), ..Shown::default() };
    insta::assert_snapshot!(twin(&shown, &Wanted::default()));
    let wanted = Wanted { node: Some(3), find: vec!["append".into()], ..Wanted::default() };
    let text = twin(&shown, &wanted);
    let events = text.split_once("Events\n").unwrap().1;
    assert_eq!(events.lines().count(), 1, "{events}");
    assert!(events.contains("arrives: n1@2 -> n3 Append base=1@1 [2@2]"), "{events}");
}

#[test]
fn a_trace_becomes_a_page_and_mistakes_are_explained() {
    let course = Course::toy("view");
    let json: Vec<String> =
        two_stories().iter().map(|line| serde_json::to_string(line).unwrap()).collect();
    course.write("run.jsonl", &json.join("\n"));
    course
        .grade(&["view", "run.jsonl", "--no-open", "--out", "a run.html"])
        .ends(0)
        .says("a run.html");
    assert!(course.read("a run.html").contains("two logs differ"));
    course.grade(&["view", "run.jsonl", "--no-open"]).ends(0).says("view");
    // Without a name, the newest page is opened.
    course.grade(&["view", "--no-open"]).ends(0).says("run.html");
    course.grade(&["view", "run.jsonl", "--text", "--last", "3"]).ends(0).says("two logs differ");
    course.grade(&["view", "no_such_test"]).ends(2).complains("cargo grade list");
    course.write("notes.txt", "no trace\n");
    course.grade(&["view", "notes.txt"]).ends(2).complains("no event that this version can read");
    course.grade(&["view", "--at", "3"]).ends(2).complains("--text");
    // The harness of the toy course writes no traces.
    course.grade(&["view", "last_put", "--no-open"]).ends(2).complains("wrote no trace");
}

#[test]
fn the_facts_and_the_page_are_in_the_region_that_the_failure_names() {
    let leads = |n, id| {
        let mut event = state(n, Role::Leader, 2, 0, vec![(1, 1)]);
        if let Event::State { region, .. } = &mut event {
            *region = id;
        }
        event
    };
    let violation = Event::Violation {
        what: "r110 has two leaders in term 2".into(),
        facts: vec!["n1 leads".into(), "n2 leads".into()],
        ops: Vec::new(),
        case: Vec::new(),
    };
    let points = cause::find(&lines(vec![leads(1, 110), leads(2, 110), leads(1, 1), violation]));
    assert_eq!((points.facts, points.region), (vec![Some(0), Some(1)], Some(110)));
}

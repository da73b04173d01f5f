//! Tests the trace viewer in a real browser: opening, stepping, filters and jumps, and its work
//! with a hundred thousand events.

use std::time::Duration;

use grader::grading::viewer::{Shown, page};
use serde_json::json;
use sim_base::cluster::protocol::{Channel, Role};
use sim_base::trace::{Event, Line};

use crate::browser::Browser;
use crate::pages::{browser, write_page};

/// Creates a run of three nodes with `rounds` times about 20 events and a violation at the end.
fn made_up(rounds: u64) -> Vec<Line> {
    let mut lines = Vec::new();
    let mut t = 0;
    let mut put = |event| {
        t += 37;
        lines.push(Line::new(t, event));
    };
    put(Event::start(7, None, vec![1, 2, 3], vec![1]));
    for n in 1..=3 {
        put(Event::Open { n, life: 1 });
    }
    let state = |n: u64, role: Role, term: u64, commit: u64, last: u64, log: Vec<(u64, u64)>| {
        Event::State {
            n,
            region: 1,
            peer: n,
            role,
            term,
            vote: 1,
            leader: 1,
            commit,
            applied: commit,
            persisted: last,
            truncated: (0, 0),
            last,
            kept: last - log.len() as u64,
            log,
            range: None,
            epoch: (1, 1),
            voters: vec![1, 2, 3],
        }
    };
    for n in 1..=3 {
        put(state(n, if n == 1 { Role::Leader } else { Role::Follower }, 1, 0, 0, vec![]));
    }
    let mut id = 0;
    for round in 1..=rounds {
        let op = usize::try_from(round).unwrap();
        let text = format!("put x={round}");
        put(Event::Call { op, client: 1, n: 1, txn: None, text, key: "x".into() });
        put(state(1, Role::Leader, 1, round - 1, round, vec![(round, 1)]));
        for to in 2..=3 {
            for (from, to, kind) in [
                (1, to, "Append"),
                (to, 1, "AppendResp"),
                (1, to, "Heartbeat"),
                (to, 1, "HeartbeatResp"),
            ] {
                id += 1;
                let text = format!("base={}@1", round - 1);
                put(Event::Send {
                    n: from,
                    to,
                    id,
                    ch: Channel::Raft,
                    kind: kind.into(),
                    text,
                    region: 1,
                    bytes: 60,
                });
                put(Event::Deliver { n: to, id });
            }
            put(state(to, Role::Follower, 1, round - 1, round, vec![(round, 1)]));
        }
        put(Event::Return { op, how: "ok".into(), text: "ok".into() });
    }
    let facts = vec![format!("n1 has committed {rounds}@1"), "n3 says something else".to_owned()];
    put(Event::Violation { what: "two logs differ".into(), facts, ops: vec![], case: Vec::new() });
    lines
}

struct Opened {
    browser: Browser,
    took: Duration,
    bytes: usize,
}

/// Writes a page with this many rounds and opens it. Returns `None` if the test is skipped.
fn open(rounds: u64) -> Option<Opened> {
    let mut browser = browser(1280, 800)?;
    let shown = Shown { title: "made up".into(), lines: made_up(rounds), ..Shown::default() };
    let html = page(&shown);
    let took = browser.open(&write_page("page", &html));
    browser.until("window.page !== undefined && window.page.frames > 0");
    Some(Opened { browser, took, bytes: html.len() })
}

#[test]
fn the_viewer_steps_filters_and_jumps() {
    let Some(Opened { mut browser, .. }) = open(30) else { return };
    let count = browser.eval("page.model.count").as_u64().unwrap();
    // The page opens at the violation.
    assert_eq!(browser.eval("page.cursor"), json!(count - 1));
    assert_eq!(
        browser.eval("document.getElementById('broke').textContent"),
        json!("two logs differ")
    );
    browser.press("ArrowLeft");
    assert_eq!(browser.eval("page.cursor"), json!(count - 2), "a step back");
    browser.press("Home");
    assert_eq!(browser.eval("page.cursor"), json!(0));
    browser.press("e");
    browser.until("document.getElementById('now').textContent.includes('leader')");
    browser.press("c");
    let cause = browser.eval("page.cursor").as_u64().unwrap();
    assert!(cause > 0 && cause < count - 1, "the cause is before the end: {cause} of {count}");
    browser.press("v");
    assert_eq!(browser.eval("page.cursor"), json!(count - 1));

    // Show only the appends that node 3 receives. Steps follow the filters.
    let filter = "(() => { const set = (id, v) => { const e = document.getElementById(id); e.value = v;
        e.dispatchEvent(new Event('change')); e.dispatchEvent(new Event('input')); };
        set('by-node', '3'); set('by-kind', 'appends'); set('by-text', 'arrives'); return page.list.events.length; })()";
    assert_eq!(browser.eval(filter), json!(30), "one append a round arrives at node 3");
    // The lanes fade all other events.
    assert_eq!(browser.eval("page.lanes.chosen.reduce((all, one) => all + one, 0)"), json!(30));
    browser.press("ArrowLeft");
    browser.until("/arrives: n1@1 -> n3 Append/.test(document.getElementById('now').textContent)");

    // The log grid shows the state at the cursor, and the address leads back to it.
    browser.until("document.querySelectorAll('#grid tbody tr').length === 3");
    browser.until("location.hash.startsWith(`#e=${page.cursor}&`)");
    let there = browser.eval("location.hash").as_str().unwrap().to_owned();
    let at = browser.eval("page.cursor");
    browser.press("Home");
    // A later frame writes the address. Until then, it is the old one, and setting it again would
    // have no effect.
    browser.until("location.hash.startsWith('#e=0&')");
    browser.eval(&format!("location.hash = {there:?}"));
    browser.until(&format!("page.cursor === {at}"));
}

/// Chooses a value of a filter, as a reader does with the mouse.
fn choose(browser: &mut Browser, id: &str, value: &str) {
    browser.eval(&format!(
        "{{ const it = document.getElementById({id:?}); it.focus(); it.value = {value:?};
            for (const kind of ['input', 'change']) it.dispatchEvent(new Event(kind)); }}"
    ));
}

#[test]
fn the_address_is_the_view() {
    let Some(Opened { mut browser, .. }) = open(30) else { return };
    browser.until("location.hash.startsWith('#e=')");
    let view = "JSON.stringify([page.cursor, page.filters, [...page.lanes.hidden], Math.round(page.lanes.from)])";
    let (first_view, first_address) = (browser.eval(view), browser.eval("location.hash"));

    // None of these moves the cursor.
    browser.press("+");
    browser.eval("document.getElementById('beats').click()");
    for (id, value) in [("by-node", "3"), ("by-kind", "appends"), ("by-text", "arrives")] {
        choose(&mut browser, id, value);
    }
    browser.until("location.hash.endsWith('&beats=0&node=3&kind=appends&text=arrives')");
    let (second_view, second_address) = (browser.eval(view), browser.eval("location.hash"));

    for (address, shown) in [(first_address, first_view), (second_address, second_view)] {
        browser.eval(&format!("location.hash = {address}"));
        browser.until(&format!("{view} === {shown}"));
    }
}

#[test]
fn the_keys_work_after_a_search_a_menu_and_a_checkbox() {
    let Some(Opened { mut browser, .. }) = open(30) else { return };
    let count = browser.eval("page.model.count");
    browser.press("/");
    browser.call("Input.insertText", json!({ "text": "differ" }));
    browser.press("Home");
    assert_eq!(browser.eval("document.getElementById('found').textContent"), "1 event");
    assert_eq!(browser.eval("page.cursor + 1"), count, "the keys belong to the search box");
    browser.press("Escape");
    assert_eq!(browser.eval("page.list.events.length"), count);

    for control in ["beats", "by-kind"] {
        browser.eval(&format!("document.getElementById({control:?}).focus()"));
        browser.press("c");
        assert_eq!(browser.eval("page.cursor === page.model.cause"), true, "{control}");
        browser.press("v");
        assert_eq!(browser.eval("page.cursor + 1"), count, "{control}");
    }
    assert_eq!(browser.eval("page.filters.kind"), "all");
}

#[test]
fn no_heading_is_cut_and_no_times_overlap() {
    let Some(Opened { mut browser, .. }) = open(30) else { return };
    let is_whole =
        "{ const box = document.querySelector('.scroll'); box.scrollWidth <= box.clientWidth }";
    assert_eq!(browser.eval(is_whole), true);
    browser.resize(390, 664);
    let overlaps = "{ const { lanes } = page, times = [];
        lanes.g.fillText = (text, x, y) => y === 9 && times.push([x, x + lanes.g.measureText(text).width]);
        lanes.draw(page.cursor, page.node);
        [times.length > 1, times.filter(([, end], at) => end > (times[at + 1]?.[0] ?? lanes.wide))] }";
    assert_eq!(browser.eval(overlaps), json!([true, []]));
}

#[test]
fn a_hundred_thousand_events_open_at_once_and_scroll() {
    println!(
        "events      size    open   a frame (median)   a frame (worst)   a scroll of the list"
    );
    for rounds in [50, 500, 5_000] {
        let Some(Opened { mut browser, took, bytes }) = open(rounds) else { return };
        // Draw sixty frames while the view moves through the run, at different scales.
        let frames = "(async () => { const spent = []; const { lanes, model } = page;
            for (let k = 0; k < 60; k++) {
              const at = lanes.first + (lanes.last - lanes.first) * k / 60;
              if (k % 10 === 9) lanes.show(lanes.first, lanes.last);
              else lanes.show(at, at + (lanes.last - lanes.first) * (k % 2 ? 0.001 : 0.2));
              const begun = performance.now();
              lanes.draw(page.cursor, page.node); page.overview.draw(page.cursor);
              spent.push(performance.now() - begun);
              await new Promise(requestAnimationFrame);
            }
            spent.sort((a, b) => a - b); return [spent[30], spent[59]]; })()";
        let spent = browser.eval(frames);
        let scroll = "(() => { const spent = []; const box = document.getElementById('events');
            for (let k = 0; k < 60; k++) { const begun = performance.now();
              box.scrollTop = box.scrollHeight * k / 60; page.list.draw(); box.getBoundingClientRect();
              spent.push(performance.now() - begun); }
            return spent.sort((a, b) => a - b)[57]; })()";
        let scroll = browser.eval(scroll).as_f64().unwrap();
        let count = browser.eval("page.model.count").as_u64().unwrap();
        let (median, worst) = (spent[0].as_f64().unwrap(), spent[1].as_f64().unwrap());
        println!(
            "{count:>6} {:>5} KiB  {:>4} ms   {median:>8.1} ms        {worst:>8.1} ms      {scroll:>8.1} ms",
            bytes / 1024,
            took.as_millis()
        );
        // The times are for a reader. The test counts the work, which must not grow with the run.
        let rows = browser.eval("page.list.rows.childElementCount").as_u64().unwrap();
        assert!((1..200).contains(&rows), "{count} events: the list has {rows} elements");
        let narrow_frame = "(() => {
            const { lanes, model } = page;
            const middle = (lanes.first + lanes.last) / 2;
            lanes.show(middle, middle + (lanes.last - lanes.first) * 100 / model.count);
            let strokes = 0;
            lanes.g.moveTo = () => strokes++;
            lanes.draw(page.cursor, page.node);
            return strokes;
        })()";
        let strokes = browser.eval(narrow_frame).as_u64().unwrap();
        assert!((1..1_000).contains(&strokes), "100 of {count} events take {strokes} strokes");
    }
}

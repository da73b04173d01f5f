//! Tests the labels of the viewer in a real browser, in a laptop's window. The boxes are measured
//! from the calls that draw text, not taken from the viewer's own records.

use grader::grading::viewer::{Shown, page};
use serde_json::json;
use sim_base::cluster::protocol::{Channel, Role};
use sim_base::trace::{Event, Line, Trace};

use crate::pages::{browser, write_page};

/// Draws ten views of sixty events. Returns the collisions, and counts the messages and their labels.
const MEASURE: &str = "(() => {
    const { lanes, model } = page, { g } = lanes;
    const found = { collisions: [], messages: 0, labels: 0 };
    const bars = lanes.rows.flatMap((row) => row.regions.map((region) => lanes.barY(row.n, region)));
    let boxes;
    g.fillText = (text, x, y) => {
      const ink = g.measureText(text);
      // The outline adds a pixel.
      const [top, bottom] = [y - ink.actualBoundingBoxAscent - 1, y + ink.actualBoundingBoxDescent + 1];
      if (x < lanes.left) return;
      for (const other of boxes) {
        const meets = x < other.end && other.x < x + ink.width && top < other.bottom && other.top < bottom;
        if (meets) found.collisions.push(`${text} covers ${other.text}`);
      }
      boxes.push({ text, x, end: x + ink.width, top, bottom });
      if (!text.startsWith('Append')) return;
      found.labels += 1;
      if (bars.some((bar) => top < bar + 5 && bar - 5 < bottom)) found.collisions.push(`${text} covers a bar`);
    };
    for (let from = 30; from < 200; from += 17) {
      boxes = [];
      lanes.show(from, from + 60);
      lanes.draw(page.cursor, page.node);
      found.messages += model.arrows.filter(({ i, end }) => i >= from && end <= from + 60).length;
    }
    delete g.fillText;
    return found;
})()";

fn state(n: u64, region: u64, last: u64) -> Event {
    Event::State {
        n,
        region,
        peer: n,
        role: if n == 1 { Role::Leader } else { Role::Follower },
        term: 1,
        vote: 1,
        leader: 1,
        commit: 0,
        applied: 0,
        persisted: last,
        truncated: (0, 0),
        last,
        kept: 0,
        log: (1..=last).map(|index| (index, 1)).collect(),
        range: None,
        epoch: (1, 1),
        voters: Vec::new(),
    }
}

/// Creates a run in which n1 leads all regions, and sends each entry to all followers at once.
fn broadcasts(nodes: u64, regions: u64) -> Vec<Line> {
    let all = (1..=nodes).collect();
    let mut events = vec![Event::start(1, None, all, Vec::new())];
    for region in 1..=regions {
        events.extend((1..=nodes).map(|n| state(n, region, 0)));
    }
    for round in 0..30 {
        let (region, last) = (round % regions + 1, round / regions + 1);
        let send = |n, to, id, kind: &str, text| {
            let (ch, kind) = (Channel::Raft, kind.into());
            Event::Send { n, to, id, ch, kind, text, region, bytes: 60 }
        };
        let (append, response) = (|n| 100 * round + n, |n| 100 * round + 50 + n);
        events.push(state(1, region, last));
        for n in 2..=nodes {
            let text = format!("base={}@1 [{last}@1] commit=0", last - 1);
            events.push(send(1, n, append(n), "Append", text));
        }
        for n in 2..=nodes {
            events.extend([Event::Deliver { n, id: append(n) }, state(n, region, last)]);
            events.push(send(n, 1, response(n), "AppendResp", format!("ok={last}")));
        }
        events.extend((2..=nodes).map(|n| Event::Deliver { n: 1, id: response(n) }));
    }
    (0..).zip(events).map(|(at, event)| Line::new(at * 100, event)).collect()
}

#[test]
fn labels_use_the_height_and_do_not_overlap() {
    let Some(mut browser) = browser(1366, 768) else { return };
    for (nodes, regions) in [(3, 4), (3, 1), (5, 1)] {
        let run = format!("{nodes} nodes with {regions} regions");
        let shown = Shown { lines: broadcasts(nodes, regions), ..Shown::default() };
        browser.open(&write_page(&format!("{nodes}-{regions}"), &page(&shown)));
        browser.until("window.page !== undefined && window.page.frames > 0");
        let found = browser.eval(MEASURE);
        assert_eq!(found["collisions"], json!([]), "{run}");
        // Leaving labels out would avoid collisions, too.
        let [labels, messages] = ["labels", "messages"].map(|name| found[name].as_u64().unwrap());
        assert!(messages > 100, "{run}: only {messages} messages were in view");
        assert!(labels * 10 >= messages * 9, "{run}: {labels} labels for {messages} messages");
        let height = browser.eval("page.lanes.height").as_f64().unwrap();
        assert!(height > 0.45 * 768.0, "{run}: the lanes are only {height} pixels high");
    }
    // The lanes grow with the window, and still fit into their box.
    browser.resize(1366, 1100);
    browser.until("page.lanes.canvas.clientHeight > 550");
    let hidden = "(({ scrollHeight, clientHeight }) => scrollHeight - clientHeight)(lanebox)";
    assert_eq!(browser.eval(hidden), json!(0), "the lanes must not scroll");
}

#[test]
fn an_altered_message_and_a_compaction_have_labels() {
    let Some(mut browser) = browser(1366, 768) else { return };
    let mut trace = Trace::new(true);
    broadcasts(2, 1).into_iter().take(9).for_each(|line| trace.line(line.t, || line.event));
    trace.alter(2, "the test removes [1@1]");
    let mut compacted = state(2, 1, 1);
    if let Event::State { truncated, kept, log, .. } = &mut compacted {
        (*truncated, *kept, *log) = ((1, 1), 1, Vec::new());
    }
    trace.line(900, || compacted);
    assert!(trace.text().ends_with("last=1 compacted=1\n"), "{}", trace.text());

    let shown = Shown { lines: trace.lines().to_vec(), ..Shown::default() };
    browser.open(&write_page("altered", &page(&shown)));
    browser.until("window.page !== undefined && window.page.frames > 0");
    let draw = "(() => { const texts = []; page.lanes.g.fillText = (text) => texts.push(text);
        page.lanes.show(0, 14); page.lanes.draw(page.cursor, page.node); return texts; })()";
    let texts = browser.eval(draw).to_string();
    for label in ["Append (the test removes [1@1])", "compacts up to 1"] {
        assert!(texts.contains(label), "{texts}");
    }
}

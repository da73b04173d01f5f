//! Which results of a read make a history linearizable? The checker of the graded tests decides.
//!
//! Each value is written once. Then a history is linearizable if no value is read before its put is
//! called, and no two values must each come before the other. The reasons use this view.

use serde_json::json;
use sim::failure::Outcome;
use sim::history::{History, Op, OpResult};
use sim::linear;

use crate::{Dice, Part, Question};

const CLIENTS: [&str; 3] = ["Ann", "Bob", "Cy"];
const VALUES: [&str; 4] = ["A", "B", "C", "D"];

#[derive(Clone, Copy, Default)]
struct Bar {
    client: usize,
    is_put: bool,
    value: &'static str,
    /// The times of the call and of the end. No two times of a history are equal.
    span: (u64, u64),
    /// True for a put whose client has given up.
    is_unknown: bool,
    is_asked: bool,
}

impl Bar {
    fn precedes(&self, other: &Bar) -> bool {
        !self.is_unknown && self.span.1 < other.span.0
    }

    fn label(&self) -> String {
        let value = if self.is_asked { "__" } else { self.value };
        format!("{} {value}", if self.is_put { "put" } else { "get" })
    }

    fn name(&self) -> String {
        if self.is_asked {
            "this read".into()
        } else {
            format!("{}'s {}", CLIENTS[self.client], self.label())
        }
    }
}

fn is_linearizable(bars: &[Bar]) -> bool {
    let mut history = History::default();
    for bar in bars {
        let (key, value) = (b"k".to_vec(), bar.value.as_bytes().to_vec());
        let (op, result) = match bar.is_put {
            true => (Op::Put(key, value), OpResult::Written),
            false => (Op::Get(key), OpResult::Value(Some(value))),
        };
        let id = history.begin(bar.client as u64, 1, op, bar.span.0);
        if !bar.is_unknown {
            history.returned(id, bar.span.1, result);
        }
    }
    linear::check(&history, linear::BUDGET).is_ok()
}

/// Returns the fact that forces one value before another, if there is one.
fn forces(bars: &[Bar], first: &str, second: &str) -> Option<String> {
    let with = |value| bars.iter().filter(move |bar| bar.value == value);
    let pair = with(first).find_map(|a| Some((a, with(second).find(|b| a.precedes(b))?)));
    let (a, b) = pair.filter(|_| first != second)?;
    Some(format!("{} ends before {} begins", a.name(), b.name()))
}

fn order(bars: &[Bar]) -> Option<String> {
    let (mut rest, mut order) = (VALUES.to_vec(), Vec::new());
    while !rest.is_empty() {
        let is_free = |value: &&str| rest.iter().all(|other| forces(bars, other, value).is_none());
        order.push(rest.remove(rest.iter().position(is_free)?));
    }
    Some(format!("the puts may take effect in the order {}", order.join(", ")))
}

fn contradiction(bars: &[Bar], read: &Bar) -> Option<String> {
    let value = read.value;
    if bars.iter().any(|put| put.is_put && put.value == value && read.precedes(put)) {
        return Some(format!("this read ends before the put of {value} begins"));
    }
    VALUES.iter().find_map(|other| {
        let (before, after) = (forces(bars, value, other)?, forces(bars, other, value)?);
        Some(format!("{before}, so {value} comes before {other}. But {after}, so {value} would have to come after {other}"))
    })
}

pub(crate) fn hidden_read(dice: &mut Dice<'_>) -> Outcome<Option<Question>> {
    let (mut values, first) = (dice.some(4, VALUES), dice.rng.below(3));
    let mut kinds = dice.some(6, [true, true, true, false, false, false]);
    let start = Bar {
        client: first,
        is_put: true,
        value: values.remove(0),
        span: (0, 1),
        ..Bar::default()
    };
    // Each client makes two calls, and so has four events.
    let (mut bars, mut open) = (vec![start], [None::<usize>; 3]);
    for (time, client) in (2..).zip(dice.some(12, (0..12).map(|event| event % 3))) {
        if let Some(at) = open[client].take() {
            bars[at].span.1 = time;
            continue;
        }
        let is_put = kinds.remove(0);
        let value = if is_put { values.remove(0) } else { *dice.rng.pick(&VALUES) };
        open[client] = Some(bars.len());
        bars.push(Bar { client, is_put, value, span: (time, 0), ..Bar::default() });
    }
    if dice.case.is_multiple_of(2) {
        let put = dice.some(1, (1..7).filter(|at| bars[*at].is_put))[0];
        bars[put].is_unknown = true;
    }
    let asked = dice.some(1, (1..7).filter(|at| !bars[*at].is_put))[0];
    bars[asked].is_asked = true;

    let (mut choices, mut reasons, mut reads_matter) = (Vec::new(), Vec::new(), false);
    let known: Vec<Bar> = bars.iter().filter(|bar| !bar.is_asked).copied().collect();
    if !is_linearizable(&known) {
        return Ok(None);
    }
    for value in VALUES {
        bars[asked].value = value;
        let fits = is_linearizable(&bars);
        let alone: Vec<Bar> =
            bars.iter().filter(|bar| bar.is_put || bar.is_asked).copied().collect();
        reads_matter |= fits != is_linearizable(&alone);
        let why = if fits { order(&bars) } else { contradiction(&bars, &bars[asked]) };
        let verdict = if fits { "fits" } else { "does not fit" };
        reasons.push(format!(
            "{value} {verdict}: {}.",
            why.expect("the checker's verdict has a reason")
        ));
        choices.push((value.into(), fits));
    }
    let unknown = if dice.case.is_multiple_of(2) {
        " At the question mark, a client gave up, so the outcome of that put is unknown."
    } else {
        ""
    };
    let text = format!(
        "Three clients use one key. Each bar reaches from a call to its answer, and time runs to the right.{unknown} The result of one read is left blank."
    );
    let drawn = bars.iter().map(|bar| json!({ "client": CLIENTS[bar.client], "label": bar.label(), "span": bar.span, "isUnknown": bar.is_unknown }));
    let figure =
        json!({ "form": "history", "clients": CLIENTS, "bars": drawn.collect::<Vec<_>>() });
    let part =
        Part::set("With which results of that read is the history linearizable?", choices, reasons);
    Ok(reads_matter.then(|| Question::new(text, figure, [part])))
}

//! Questions about the versions and locks of three keys. The game of transactions draws and answers.

use std::collections::BTreeSet;

use serde_json::{Value, json};
use sim::failure::Outcome;
use sim::link::InProcess;
use sim::play::{Played, Request};

use crate::project4::subject::Store;
use crate::{Dice, Part, Question};

const KEYS: [&str; 3] = ["x", "y", "z"];

/// Each writer has a value of its own.
const WRITERS: [(&str, &str); 5] =
    [("t1", "red"), ("t2", "blue"), ("t3", "gold"), ("t4", "pink"), ("t5", "teal")];

/// A store after the work of some writers. The transaction t9 has begun somewhere in between.
struct Scene {
    script: String,
    keys: Vec<Value>,
    start: u64,
}

/// Returns the store's answer to each line of a script.
pub(crate) fn answers(script: &str) -> Vec<String> {
    let played =
        txn_suite::harness::play::play(&InProcess(Store::default), &Request::new(script), &mut ());
    assert_eq!(played.stop, None, "{script}");
    played
        .steps
        .iter()
        .map(|step| step.said.split(": ").next().unwrap_or_default().into())
        .collect()
}

fn play(script: &str) -> Played {
    txn_game::play(&InProcess(Store::default), &Request::new(script), &mut ())
}

fn records(key: &Value) -> impl DoubleEndedIterator<Item = &Value> {
    key["records"].as_array().into_iter().flatten()
}

fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

impl Scene {
    /// With `expires`, time passes at one point, and another reader may resolve a primary then.
    fn draw(dice: &mut Dice<'_>, expires: bool) -> Option<Self> {
        let (mut lines, mut free, mut primaries) = (Vec::new(), KEYS.to_vec(), Vec::new());
        let (count, pause) = (if expires { 4 } else { 5 }, dice.between(1, 6));
        for (place, (name, value)) in (1..).zip(&WRITERS[..count]) {
            let size = dice.between(1, 2);
            let keys = dice.some(size, free.iter().copied());
            let Some(primary) = keys.first() else { break };
            for key in &keys {
                lines.push(if dice.rng.chance(15) {
                    format!("{name} delete {key}")
                } else {
                    format!("{name} put {key} {value}")
                });
            }
            lines.push(format!("{name} prewrite"));
            let (verb, locked) = match dice.rng.below(10) {
                0..=4 => ("commit".into(), &keys[..0]),
                5 => ("rollback".into(), &keys[..0]),
                6 | 7 => (format!("commit {primary}"), &keys[1..]),
                _ => ("die".into(), &keys[..]),
            };
            primaries.extend((verb == "die").then_some(*primary));
            free.retain(|key| !locked.contains(key));
            lines.push(format!("{name} {verb}"));
            if expires && place == pause {
                lines.push("wait".into());
                if let Some(key) = primaries.pop().filter(|_| dice.rng.chance(50)) {
                    lines.extend([format!("t8 get {key}"), "t8 resolve".into()]);
                    free.push(key);
                }
            }
        }
        if free.len() == KEYS.len() {
            return None;
        }
        lines.insert(dice.between(lines.len() / 3, lines.len()), "t9 begin".into());
        let script = format!("clients t9 t8 t1 t2 t3 t4 t5\n{}\n", lines.join("\n"));
        let picture = play(&script).board.picture;
        let (keys, start) =
            (picture["keys"].as_array()?.clone(), picture["clients"][0]["start"].as_u64()?);
        let drawn = keys.iter().flat_map(|key| records(key).chain([&key["lock"]]));
        let stamps: Vec<u64> = drawn.filter_map(|one| one["at"].as_u64()).collect();
        // Each timestamp takes a column of the paper.
        let is_fit = keys.len() == KEYS.len()
            && (count + 1..=count + 3).contains(&stamps.len())
            && BTreeSet::from_iter(&stamps).len() <= 6;
        is_fit.then_some(Scene { script, keys, start })
    }

    /// Makes more moves. Returns the answer to the last one, and the game's words for it.
    fn then(&self, moves: &str) -> (String, String) {
        let script = self.script.clone() + moves;
        let caption = play(&script).board.picture["caption"].take();
        let caption: Vec<&str> = caption.as_array().into_iter().flatten().map(text).collect();
        (answers(&script).pop().unwrap_or_default(), caption.join(" "))
    }

    /// Names each version's writer, so that a primary's records can be told apart, and each lock's key.
    fn figure(&self) -> Value {
        let mut keys = self.keys.clone();
        for record in keys.iter_mut().filter_map(|key| key["records"].as_array_mut()).flatten() {
            record["word"] =
                format!("{} ({})", text(&record["word"]), text(&record["owner"])).into();
        }
        for key in keys.iter_mut().filter(|key| key["lock"].is_object()) {
            let owner = format!("{} on {}", text(&key["lock"]["owner"]), text(&key["name"]));
            key["lock"]["owner"] = owner.into();
        }
        let asker = json!({ "name": "t9", "state": "running", "start": self.start, "commit": 0 });
        json!({ "form": "timeline", "keys": keys, "moreKeys": 0, "clients": [asker] })
    }

    /// Asks for the result of a read, after these moves.
    fn read(&self, ask: &str, key: &Value, moves: &str) -> Part {
        let (answer, mut why) = self.then(&format!("{moves}t9 get {}", text(&key["name"])));
        if answer != "locked" {
            why += match &*answer {
                "nothing" => {
                    " Before its snapshot, the key has no version, or its last one is a deletion."
                }
                _ => " It gets the last version that was committed before its snapshot.",
            };
        }
        let drawn = self.keys.iter().flat_map(|key| records(key).chain([&key["lock"]]));
        let words: Vec<&str> = drawn.map(|one| text(&one["word"])).collect();
        let choices = WRITERS.iter().map(|writer| writer.1).filter(|value| words.contains(value));
        Part::one(ask, &choices.chain(["nothing", "locked"]).collect::<Vec<_>>(), &answer, why)
    }
}

/// What does each read return? At least one of them must look past a lock or a newer version.
pub(crate) fn reads(dice: &mut Dice<'_>) -> Outcome<Option<Question>> {
    let Some(scene) = Scene::draw(dice, false) else { return Ok(None) };
    let is_later = |one: &Value| one["at"].as_u64() > Some(scene.start);
    if !scene.keys.iter().any(|key| records(key).chain([&key["lock"]]).any(is_later)) {
        return Ok(None);
    }
    let ask = |key: &Value| scene.read(&format!("It reads {}.", text(&key["name"])), key, "");
    let parts: Vec<Part> = scene.keys.iter().map(ask).collect();
    let count = |answer| parts.iter().filter(|part| part.answer == [answer]).count();
    let is_varied = count("locked") == (dice.case % 4).min(1) && count("nothing") < 2;
    let text = format!(
        "The transaction t9 began at {}, and has written nothing. What does the store answer to each of its reads?",
        scene.start
    );
    Ok(is_varied.then(|| Question::new(text, scene.figure(), parts)))
}

/// What does the store answer to the prewrite of each key?
pub(crate) fn prewrites(dice: &mut Dice<'_>) -> Outcome<Option<Question>> {
    const ANSWERS: [&str; 3] = ["ok", "locked", "conflict"];
    let Some(scene) = Scene::draw(dice, false) else { return Ok(None) };
    let is_later = |one: &Value| one["at"].as_u64() > Some(scene.start);
    let has_conflict = |key| records(key).any(|one| is_later(one) && one["kind"] != "rollback");
    let (locked, free): (Vec<_>, Vec<_>) =
        scene.keys.iter().partition(|key| key["lock"].is_object());
    // With a lock and a conflict, either refusal would be safe.
    let is_clear = locked.len() == 1 && !has_conflict(locked[0]);
    if !is_clear || free.into_iter().filter(|key| has_conflict(key)).count() != dice.case % 3 {
        return Ok(None);
    }
    let mut parts = Vec::new();
    for (name, key) in KEYS.iter().zip(&scene.keys) {
        let (answer, mut why) = scene.then(&format!("t9 put {name} grey\nt9 prewrite"));
        if answer == "ok" {
            why = format!("{name} has no lock, and no commit after {}.", scene.start);
            why.extend(
                records(key)
                    .any(is_later)
                    .then_some(" Another transaction's rollback record is not a conflict."),
            );
        }
        parts.push(Part::one(format!("It prewrites only {name}."), &ANSWERS, &answer, why));
    }
    let text = format!(
        "The transaction t9 began at {}, and is optimistic. What is the first answer to each of these prewrites? Each one meets the store exactly as it is drawn.",
        scene.start
    );
    Ok(Some(Question::new(text, scene.figure(), parts)))
}

/// What must a reader do with a secondary lock, and what does it read then?
pub(crate) fn lock(dice: &mut Dice<'_>) -> Outcome<Option<Question>> {
    const ANSWERS: [(&str, &str); 3] = [
        ("alive", "leave it in place"),
        ("committed", "commit it"),
        ("rolled back", "roll it back"),
    ];
    let Some(scene) = Scene::draw(dice, true) else { return Ok(None) };
    let blocks = |key: &&Value| {
        key["lock"]["at"].as_u64().is_some_and(|at| at < scene.start)
            && key["lock"]["primary"] != key["name"]
    };
    let Some(key) = scene.keys.iter().find(blocks) else { return Ok(None) };
    let (name, (state, action)) = (text(&key["name"]), ANSWERS[dice.case % 3]);
    let moves = format!("t9 get {name}\nt9 resolve\n");
    let (answer, why) = scene.then(&moves);
    if !answer.starts_with(state) {
        return Ok(None);
    }
    let parts = [
        Part::one(
            format!("What must t9 do with the lock on {name}?"),
            &ANSWERS.map(|one| one.1),
            action,
            why,
        ),
        scene.read(&format!("Right after that, it reads {name} again."), key, &moves),
    ];
    // In half of the cases, the commit comes too late for the snapshot.
    if state == "committed"
        && (key["lock"]["word"] == parts[1].answer[0]) != (dice.case / 3).is_multiple_of(2)
    {
        return Ok(None);
    }
    let text = format!(
        "The transaction t9 began at {}. It reads {name}, hears that {name} is locked, and checks the status of the lock's transaction. A lock has expired only if it is labelled \"expired\".",
        scene.start
    );
    Ok(Some(Question::new(text, scene.figure(), parts)))
}

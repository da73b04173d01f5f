//! The exam's questions "What breaks?": reads their pool, and chooses some for an exam.
//!
//! A [`Change`] alters one rule of the book. The student gives a [`Verdict`], and writes a run that
//! shows the harm, or an argument that there is none. A person marks that text with the [`Key`].
//!
//! Each change is a file in [`FOLDER`], which is read when an exam is drawn. No program or module
//! contains the pool, so it reaches neither the book nor a starter. [`super::proofs`] confirms the
//! harms, and `docs/src/what-breaks.md` describes the files.
//!
//! Invariants:
//!
//! - All sheets of an exam have the same changes, because no two changes are equally hard for every
//!   student. A neighbour can see the marked verdict, so that alone earns nothing.
//! - A harmful change has a [`Proof`], and a harmless one has none.

use std::collections::BTreeMap;
use std::fs;

use anyhow::{Context, Result, ensure};
use grader::model::workspace::Workspace;
use serde::{Deserialize, Serialize};
use sim::rng::Rng;

use super::Worth;

pub(super) const FOLDER: &str = "grader/live/changes";

/// The length of [`Key::must_contain`].
const ITEMS: u32 = 3;

/// One point for the verdict, and one for each item.
const POINTS: u32 = 1 + ITEMS;
const MINUTES: u32 = 8;

/// The changes of an exam without other questions, for each step of `--each`.
const ALONE: usize = 3;

/// All changes, by the names of their files.
pub(super) struct Pool(pub BTreeMap<String, Change>);

/// One file of the pool.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Change {
    /// The stage whose chapter teaches the rule, in lower case.
    stage: String,
    question: Statement,
    pub key: Key,
    pub proof: Option<Proof>,
}

/// The part of a change that students see.
#[derive(Clone, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct Statement {
    title: String,
    /// The book's design, as far as the question needs it.
    rule: String,
    change: String,
    /// Pseudocode, in which removed lines begin with `-`, and added ones with `+`.
    code: String,
}

/// The part of a change that only markers see.
#[derive(Clone, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Key {
    pub verdict: Verdict,
    /// The steps of a short run, or of the argument for a harmless change.
    answer: Vec<String>,
    /// The items of any full answer, whichever run it takes.
    must_contain: Vec<String>,
    /// Other answers that a marker should expect, and what they earn.
    note: String,
}

/// What a change harms.
#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum Verdict {
    Safety,
    Progress,
    Nothing,
}

/// The evidence for a harm. It has either a script or a test.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Proof {
    /// The mistake of the zoo that makes this change in the real code.
    pub bug: String,
    /// Moves of a game that show the harm.
    pub script: Option<String>,
    /// A graded test that the mistake fails, for a harm that no game can show.
    pub test: Option<String>,
}

/// A change on a sheet or a key, which `change.js` draws.
#[derive(Clone, Serialize)]
pub(super) struct Printed {
    question: Statement,
    worth: Worth,
    /// `None` on a sheet.
    key: Option<Key>,
}

impl Pool {
    /// Reads the pool of a clone of the course.
    pub fn read(workspace: &Workspace) -> Result<Self> {
        let course = workspace.course()?;
        let stages: Vec<_> = course.stages.iter().map(|stage| stage.id.to_lowercase()).collect();
        let cannot_list = || format!("cannot list {FOLDER}");
        let mut changes = BTreeMap::new();
        for entry in fs::read_dir(workspace.root.join(FOLDER)).with_context(cannot_list)? {
            let file = entry.with_context(cannot_list)?.file_name();
            let Some(name) = file.to_str().and_then(|file| file.strip_suffix(".toml")) else {
                continue;
            };
            let path = format!("{FOLDER}/{name}.toml");
            let change = Change::parse(&workspace.read(&path)?, &stages).with_context(|| {
                format!("{path} is not a valid change (docs/src/what-breaks.md has the format)")
            })?;
            changes.insert(name.to_owned(), change);
        }
        Ok(Pool(changes))
    }

    /// Chooses `count` changes about these stages, or all if there are fewer. No stage means all
    /// stages. The projects take turns, so that a final exam does not ask only about one of them.
    /// A change with an `avoided` title is chosen only if no other one is left.
    pub fn choose(
        &self,
        stages: &[String],
        exam_seed: u64,
        count: usize,
        avoided: &[String],
    ) -> Vec<Printed> {
        // A lot depends only on its name, so a new file leaves the order of the others as it is.
        let lot = |name: &str| Rng::fork(exam_seed, name).next_u64();
        let is_wanted = |change: &Change| stages.is_empty() || stages.contains(&change.stage);
        let mut wanted: Vec<_> = self.0.iter().filter(|(_, change)| is_wanted(change)).collect();
        wanted.sort_by_cached_key(|(name, _)| lot(name));

        let mut rounds = BTreeMap::new();
        let mut turns = BTreeMap::new();
        for (_, change) in wanted {
            let is_avoided = avoided.contains(&change.question.title);
            let round = rounds.entry((is_avoided, change.project())).or_insert(0);
            turns.insert((is_avoided, *round, lot(change.project())), change);
            *round += 1;
        }

        let mut chosen: Vec<&Change> = turns.into_values().take(count).collect();
        chosen.sort_by_key(|change| &change.stage);
        chosen.into_iter().map(Change::printed).collect()
    }
}

/// Returns the number of changes that have about a quarter of an exam's points, and at least one.
pub(super) fn count(other_points: u32, each: usize) -> usize {
    if other_points == 0 {
        return ALONE * each;
    }
    // A quarter of all points is a third of the others.
    let others_per_change = 3 * POINTS;
    let rounded = (other_points + others_per_change / 2) / others_per_change;
    rounded.max(1) as usize
}

impl Change {
    /// Reads a file. `stages` are the ids of the course's stages, in lower case.
    fn parse(text: &str, stages: &[String]) -> Result<Self> {
        let mut change: Change = toml::from_str(text)?;
        change.stage.make_ascii_lowercase();
        ensure!(
            stages.contains(&change.stage),
            "there is no stage `{}`; the stages are {}",
            change.stage,
            stages.join(", ")
        );
        let items = change.key.must_contain.len();
        ensure!(items == ITEMS as usize, "`must_contain` needs {ITEMS} items, but has {items}");
        let is_harmless = change.key.verdict == Verdict::Nothing;
        match &change.proof {
            None => ensure!(is_harmless, "a harmful change needs a [proof]"),
            Some(Proof { script, test, .. }) => {
                ensure!(!is_harmless, "a harmless change has no [proof], only its argument");
                ensure!(
                    script.is_some() != test.is_some(),
                    "a proof has either `script` or `test`"
                );
            }
        }
        Ok(change)
    }

    /// Returns the digit with which the stage begins.
    fn project(&self) -> &str {
        self.stage.get(..1).unwrap_or_default()
    }

    fn printed(&self) -> Printed {
        let worth = Worth { points: POINTS, minutes: MINUTES, rule: "with partial points".into() };
        Printed { question: self.question.clone(), worth, key: Some(self.key.clone()) }
    }
}

impl Printed {
    pub fn without_key(self) -> Self {
        Printed { key: None, ..self }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use proptest::prelude::*;

    use super::*;

    const STAGES: [&str; 4] = ["1", "2aa", "2ab", "3c"];
    const PROOF: &str = "[proof]\nbug = '1-01'\ntest = 'a_test'\n";

    fn file(stage: &str, title: &str, verdict: &str) -> String {
        format!(
            "stage = '{stage}'\n\
             [question]\ntitle = '{title}'\nrule = ''\nchange = ''\ncode = ''\n\
             [key]\nverdict = '{verdict}'\nanswer = []\nmust_contain = ['a', 'b', 'c']\nnote = ''\n"
        )
    }

    fn parse(text: &str) -> Result<Change> {
        Change::parse(text, &STAGES.map(String::from))
    }

    /// Returns three changes for each stage, with titles such as `2aa-0`.
    fn pool() -> Pool {
        let mut changes = BTreeMap::new();
        for stage in STAGES {
            for number in 0..3 {
                let title = format!("{stage}-{number}");
                changes.insert(title.clone(), parse(&file(stage, &title, "nothing")).unwrap());
            }
        }
        Pool(changes)
    }

    fn titles(stages: &[&str], seed: u64, count: usize) -> Vec<String> {
        let stages: Vec<String> = stages.iter().map(ToString::to_string).collect();
        let chosen = pool().choose(&stages, seed, count, &[]);
        chosen.into_iter().map(|change| change.question.title).collect()
    }

    #[test]
    fn the_projects_take_turns_and_each_change_has_a_chance() {
        let mut seen = BTreeSet::new();
        for seed in 0..60 {
            let chosen = titles(&[], seed, 3);
            let projects: Vec<&str> = chosen.iter().map(|title| &title[..1]).collect();
            assert_eq!(projects, ["1", "2", "3"]);
            assert_eq!(chosen, titles(&[], seed, 3));
            seen.extend(titles(&[], seed, 2));
        }
        assert_eq!(seen.len(), pool().0.len());
    }

    #[test]
    fn only_the_exams_stages_are_asked_and_no_change_twice() {
        let mut chosen = titles(&["2ab", "4a"], 7, 5);
        chosen.sort();
        assert_eq!(chosen, ["2ab-0", "2ab-1", "2ab-2"]);
    }

    #[test]
    fn an_avoided_change_is_asked_only_if_no_other_is_left() {
        for seed in 0..60 {
            let avoided = titles(&["1", "2aa"], seed + 100, 5);
            for (count, repeated) in [(3, 0), (7, 0), (9, 2), (12, 5)] {
                let chosen = pool().choose(&[], seed, count, &avoided);
                let again = chosen.iter().filter(|one| avoided.contains(&one.question.title));
                assert_eq!((chosen.len(), again.count()), (count, repeated), "seed {seed}");
            }
        }
    }

    #[test]
    fn the_changes_have_about_a_quarter_of_the_points() {
        for other_points in 9..=150 {
            let points = POINTS * u32::try_from(count(other_points, 1)).unwrap();
            let percent = 100 * points / (points + other_points);
            assert!((19..=31).contains(&percent), "{percent}% beside {other_points} points");
        }
        assert_eq!([count(3, 1), count(0, 1), count(0, 2)], [1, 3, 6]);
    }

    #[test]
    fn a_faulty_file_is_refused_with_its_reason() {
        let harmful = file("2AB", "", "safety");
        assert!(parse(&format!("{harmful}{PROOF}")).is_ok());
        for (text, reason) in [
            (file("2", "", "nothing"), "there is no stage `2`"),
            (file("1", "", "speed"), "expected one of `safety`"),
            (file("1", "", "nothing").replace(", 'c'", ""), "needs 3 items"),
            (file("1", "", "nothing").replace("'c'", "'c', 'd'"), "needs 3 items"),
            (file("1", "", "nothing") + PROOF, "a harmless change has no [proof]"),
            (format!("{harmful}{PROOF}script = ''"), "either `script` or `test`"),
            (format!("{harmful}[proof]\nbug = '1-01'"), "either `script` or `test`"),
            (harmful, "needs a [proof]"),
        ] {
            let error = parse(&text).err().expect(reason).to_string();
            assert!(error.contains(reason), "{error}");
        }
    }

    proptest! {
        #![proptest_config(ProptestConfig {
            rng_seed: proptest::test_runner::RngSeed::Fixed(1),
            failure_persistence: None,
            ..ProptestConfig::default()
        })]

        #[test]
        fn a_title_stays_as_it_is_written(title in "[^'\\p{C}]*") {
            let change = parse(&file("1", &title, "nothing")).unwrap();
            prop_assert_eq!(change.question.title, title);
        }
    }
}

//! The track "Raft from a blank file": the student writes the crate `ownraft` instead of the holes
//! of stages 2AA to 2AC and 2CA.
//!
//! A workspace is on the track if its store depends on that crate. Then [`FILE`] replaces the holes
//! and the tests of those stages when the course is read, so every command works as it does for
//! holes. A *rule* takes the place of a hole. `raftcore` stays, with its holes unwritten, until the
//! student needs it for project 3 (see `take_raft`).
//!
//! The reference is not on the track. `--own-raft` runs a command in a [copy](reference()) that
//! is, and that copy is what `handout` cuts and `class` grades against. Other starters lack the
//! crate.

use std::collections::BTreeMap;
use std::fs;

use anyhow::{Context, Result, bail, ensure};
use serde::Deserialize;

use crate::model::course::{Course, Hole, Stage, Test};
use crate::model::holes::stage_of;
use crate::model::manifest;
use crate::model::tree::{self, Files};
use crate::model::workspace::Workspace;

/// The description of the track, relative to the root.
pub const FILE: &str = "project2-raftkv/own-raft/track.toml";

pub(crate) const PACKAGE: &str = "ownraft";
pub(crate) const FOLDER: &str = "project2-raftkv/own-raft";

/// The name of the reference's copy, and so the mark in the versions of its packages.
pub(super) const COPY: &str = "own-raft";
const NODE: &str = "project2-raftkv/own-raft/src/node.rs";
const JUDGE: &str = "own-raft-judge";
const CHAPTER: &str = "own-raft.md";
const STORE: &str = "project2-raftkv/Cargo.toml";
const STORE_NODE: &str = "project2-raftkv/src/node.rs";
const GAME: &str = "project2-raftkv/raft/game/Cargo.toml";
const GAME_MAIN: &str = "project2-raftkv/raft/game/src/main.rs";

/// The sources of the course's Raft.
pub const CORE_SOURCES: &str = "project2-raftkv/raft/src/";

/// The sources of a Raft from a blank file.
pub const OWN_SOURCES: &str = "project2-raftkv/own-raft/src/";

/// The stages that the track replaces.
const STAGES: [&str; 4] = ["2AA", "2AB", "2AC", "2CA"];

/// The changes that put the reference on the track: a file, a text in it, and its replacement.
const SWITCH: [(&str, &str, &str); 8] = [
    (STORE, "\n[dependencies]\n", "\n[dependencies]\nownraft = { path = \"own-raft\" }\n"),
    (GAME, "\nprost.", "\nownraft = { path = \"../../own-raft\" }\nprost."),
    (GAME_MAIN, "../../tests/", "../../../own-raft/tests/"),
    (
        GAME_MAIN,
        "let node = InProcess(adapters::subject::Node::",
        "raft_harness::notation::use_names_of_own_raft();\n    let node = InProcess(adapters::Subject::",
    ),
    (
        STORE_NODE,
        "= raftcore::RawNode<PeerStorage>;",
        "= ownraft::Driver<ownraft::Node, PeerStorage>;",
    ),
    (
        "project2-raftkv/tests/adapters/look.rs",
        "(&node.raft().log, node.raft().conf_state().voters.clone())",
        "(node, node.members().to_vec())",
    ),
    (
        "project2-raftkv/src/server/member.rs",
        "        let extras = ",
        "        // The driver of your own Raft has none of these options.\n        (setup.raft.pre_vote, setup.raft.check_quorum, setup.raft.lease_read) = Default::default();\n        let extras = ",
    ),
    // Of the course's Raft, the servers then need only the holes of stage 2X.
    (
        "project2-raftkv/src/server/stages.rs",
        r#""../project1-standalone/src", "raft/src", "src""#,
        r#"
    "../project1-standalone/src",
    "own-raft/src",
    "raft/src/pre_vote.rs",
    "raft/src/check_quorum.rs",
    "raft/src/lease.rs",
    "src"
"#,
    ),
];

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Track {
    stage: Vec<Milestone>,
    #[serde(rename = "left-out")]
    left_out: BTreeMap<String, Vec<String>>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Milestone {
    id: String,
    title: String,
    rule: Vec<Rule>,
}

#[derive(Default, Deserialize)]
#[serde(deny_unknown_fields, default)]
struct Rule {
    id: String,
    minutes: u32,
    /// The anchor in the chapter.
    section: String,
    hints: Vec<String>,
    paper: Vec<String>,
    contract: Vec<String>,
    extension: Vec<String>,
}

/// Returns true if the workspace is on the track.
pub fn is_on(workspace: &Workspace) -> bool {
    workspace.read(STORE).is_ok_and(|manifest| needs_track(&manifest))
}

/// Returns true if the workspace is not on the track, but has a [`reference()`] for it.
pub fn is_offered(workspace: &Workspace) -> bool {
    !is_on(workspace) && workspace.root.join(FILE).is_file()
}

fn needs_track(manifest: &str) -> bool {
    manifest::needs(manifest).iter().any(|name| name == PACKAGE)
}

/// Returns true if sources are on the track, and false if they are not, as far as they show it.
pub fn is_in(sources: &Files) -> Option<bool> {
    let store = tree::text(sources, STORE_NODE).ok().map(|text| text.contains("= ownraft::"));
    store.or(sources.contains_key(NODE).then_some(true))
}

/// Returns true for the id of a hole or a rule in a stage that the track replaces.
pub fn replaces(id: &str) -> bool {
    STAGES.contains(&stage_of(id))
}

/// Returns true for a rule of the track, and false for a hole.
pub(crate) fn is_rule(hole: &Hole) -> bool {
    hole.file == NODE
}

/// On the track, replaces the holes and the tests of its stages, and adds the extensions. Returns
/// the tests of those stages that [`FILE`] forgets, and those that it names but that do not exist.
///
/// # Errors
/// That file cannot be read.
pub fn apply(workspace: &Workspace, course: &mut Course) -> Result<Vec<String>> {
    if !is_on(workspace) {
        return Ok(Vec::new());
    }
    let track: Track = toml_edit::de::from_str(&workspace.read(FILE)?)
        .with_context(|| format!("{FILE} cannot be read"))?;
    let mut stages: Vec<&mut Stage> =
        course.stages.iter_mut().filter(|s| replaces(&s.id)).collect();
    let is_whole = stages.len() == STAGES.len();
    let all = stages.iter_mut().flat_map(|stage| std::mem::take(&mut stage.tests));
    let mut tests: BTreeMap<String, Test> = all.map(|test| (test.name.clone(), test)).collect();
    let (mut extensions, mut unknown) = (Vec::new(), Vec::new());
    for stage in stages {
        let milestone = track.stage.iter().find(|milestone| milestone.id == stage.id);
        let milestone = milestone.with_context(|| format!("{FILE} lacks stage {}", stage.id))?;
        stage.title.clone_from(&milestone.title);
        (stage.package, stage.chapter) = (PACKAGE.into(), CHAPTER.into());
        stage.judge = JUDGE.into();
        stage.weights.clear();
        stage.holes = milestone.rule.iter().map(Rule::hole).collect();
        for rule in &milestone.rule {
            let mut take = |names: &[String], origin: &str| -> Vec<Test> {
                unknown.extend(names.iter().filter(|name| !tests.contains_key(*name)).cloned());
                let found = names.iter().filter_map(|name| tests.remove(name));
                found.map(|test| rule.adopt(test, origin)).collect()
            };
            let mut graded = take(&rule.paper, "This is a rule of the paper.");
            graded.extend(take(&rule.contract, "The contract of the trait adds this rule."));
            graded.sort_by_key(|test| test.name.contains("::storm::"));
            stage.tests.extend(graded);
            let optional = take(&rule.extension, "This is an extension, and earns no points.");
            let chapter = Some(format!("{CHAPTER}#extensions"));
            extensions.extend(optional.into_iter().map(|t| Test { chapter: chapter.clone(), ..t }));
        }
    }
    if let Some(last) = course.stages.iter().rfind(|stage| replaces(&stage.id))
        && !extensions.is_empty()
    {
        let (id, title) = ("2E".into(), "Extensions of your Raft".into());
        let (holes, tests) = (Vec::new(), extensions);
        course.stages.push(Stage {
            id,
            title,
            points: 0,
            extra: true,
            holes,
            tests,
            ..last.clone()
        });
    }
    let left_out = track.left_out.into_values().flatten();
    unknown.extend(left_out.filter(|name| tests.remove(name).is_none()));
    // A starter with fewer stages lacks their tests.
    Ok(if is_whole { tests.into_keys().chain(unknown).collect() } else { Vec::new() })
}

impl Rule {
    fn hole(&self) -> Hole {
        let (id, hints) = (self.id.clone(), self.hints.clone());
        Hole { id, file: NODE.into(), minutes: self.minutes, hints }
    }

    /// Makes a test one of this rule. Its hint stays up to the first sentence that names code or a
    /// Ready, because those belong to the course's Raft.
    fn adopt(&self, test: Test, origin: &str) -> Test {
        let (why, own) = test.doc.split_once("Hint:").unwrap_or((&test.doc, ""));
        let foreign = ["`", "Ready"].iter().filter_map(|word| own.find(word)).min();
        let end = foreign.map_or(own.len(), |at| {
            let ends = [". ", ".\n", "? ", "?\n"].iter().filter_map(|end| own[..at].rfind(end));
            ends.max().map_or(0, |end| end + 1)
        });
        let hint = match own[..end].trim() {
            "" => format!("Hint: cargo grade hint {}", self.id),
            own => format!("Hint: {own}\nFor the whole milestone: cargo grade hint {}", self.id),
        };
        let why = why.trim();
        let paragraphs: Vec<&str> =
            [origin, why, &hint].into_iter().filter(|p| !p.is_empty()).collect();
        let chapter = Some(format!("{CHAPTER}#{}", self.section));
        Test { after: self.id.clone(), chapter, doc: paragraphs.join("\n\n"), ..test }
    }
}

/// Returns a copy of the reference that is on the track, or the workspace itself if it already is.
///
/// # Errors
/// The workspace is a starter for holes, or the copy cannot be written.
pub fn reference(workspace: &Workspace) -> Result<Workspace> {
    if is_on(workspace) {
        return Ok(workspace.clone());
    }
    let mut files = tree::read_course(&workspace.root)?;
    if !files.contains_key(FILE) {
        bail!(
            "this workspace lacks the track \"Raft from a blank file\"; use --own-raft in a clone of the whole course"
        );
    }
    for (path, old, new) in SWITCH {
        let text = tree::text(&files, path)?;
        ensure!(
            text.contains(old),
            "{path} no longer contains `{}`; update SWITCH in track.rs",
            old.trim()
        );
        files.insert(path.into(), text.replacen(old, new, 1).into());
    }
    tree::leave_out_authors_parts(&mut files)?;
    // The track has its own bugs for its stages.
    for folder in [tree::ZOO, &format!("{}/own-raft", tree::ZOO)] {
        for entry in fs::read_dir(workspace.root.join(folder)).into_iter().flatten().flatten() {
            let name = entry.file_name().to_string_lossy().into_owned();
            let is_replaced = folder == tree::ZOO && STAGES.iter().any(|s| name.starts_with(s));
            if !is_replaced && let Ok(content) = fs::read(entry.path()) {
                files.insert(format!("{}/{name}", tree::ZOO), content);
            }
        }
    }
    // A command may start another program that needs the same copy.
    Ok(workspace.copy(COPY, files)?.unlocked())
}

/// Removes the track's crate from a tree that is not on the track. It is a solution.
pub(super) fn leave_out(files: &mut Files) -> Result<()> {
    if !files.contains_key(FILE) || needs_track(tree::text(files, STORE)?) {
        return Ok(());
    }
    files.retain(|path, _| !path.starts_with(&format!("{FOLDER}/")));
    let root = manifest::without_members(tree::text(files, "Cargo.toml")?, |m| m == FOLDER)?;
    files.insert("Cargo.toml".into(), manifest::without_profiles(&root, &[PACKAGE.into()])?.into());
    Ok(())
}

//! `cargo grade try`: runs the student's code as real servers, kills one, and reads a value back.
//!
//! The tests run in a simulator. This command shows that the same code is a database, with real
//! processes, sockets and files. It chooses the largest of the [`SYSTEMS`] whose holes are all
//! written, builds its programs, and plays its scene.
//!
//! - `rig`: starts, watches and kills the processes, in a temporary folder.
//! - `scenes`: the steps for each system, and the holes that each step uses.
//!
//! The grader links no project crate, so the clients are programs, too. `standalone put` and `get`
//! send the raw calls: they build without the later projects, which may not even compile.
//! `tinykv ctl` runs the transactions, and `tinykv dying-client` leaves two of them unfinished.
//!
//! A run proves little, because it tries one schedule with one fault. It earns no points.

mod rig;
mod scenes;

use std::io::stdin;
use std::path::Path;

use anyhow::{Context, Result};

use crate::grading::cargo_build;
use crate::grading::report::paint::{Paint, say};
use crate::grading::report::progress::Progress;
use crate::model::checkpoint::Solved;
use crate::model::holes::Holes;
use crate::model::holes::stage_of;
use crate::model::track;
use crate::model::workspace::Workspace;
use rig::Rig;
use scenes::{Addresses, Scene};

/// A system that the course can run after one of its stages.
struct System {
    /// The name of that stage in the book. The ids of its parts begin with it.
    after: &'static str,
    /// The stages that it needs in addition to those of the smaller systems.
    needs: &'static [&'static str],
    /// The program of its servers.
    program: &'static str,
    what: &'static str,
    play: fn(&mut Scene) -> Result<Addresses>,
}

/// All systems, from the smallest to the largest.
static SYSTEMS: [System; 5] = [
    System {
        after: "1",
        needs: &["1"],
        program: "standalone",
        what: "one store",
        play: scenes::one_store,
    },
    System {
        after: "2B",
        needs: &["2A", "2B"],
        program: "raftkv",
        what: "three replicas",
        play: scenes::replicas,
    },
    System {
        after: "2C",
        needs: &["2C"],
        program: "raftkv",
        what: "three replicas with snapshots",
        play: scenes::snapshots,
    },
    System {
        after: "3C",
        needs: &["3A", "3B", "3C"],
        program: "tinykv",
        what: "a cluster of many regions",
        play: scenes::regions,
    },
    System {
        after: "4C",
        needs: &["4A", "4B", "4C"],
        program: "tinykv",
        what: "a cluster with transactions",
        play: scenes::transactions,
    },
];

/// A program for the official Python client, relative to the root.
const PYTHON_CLIENT: &str = "grader/src/student/tryout/client.py";

/// The packages with the holes that the systems need, besides a Raft. A starter with fewer stages has
/// all of them, although its course names only some.
const PACKAGES: [&str; 4] = ["standalone", "raftkv", "multiraft", "txn"];

/// The progress of a workspace through the [`SYSTEMS`].
struct Reach {
    /// The number of systems that can run.
    written: usize,
    /// The first stage that the next system lacks.
    open: Option<String>,
}

impl Reach {
    fn of(workspace: &Workspace) -> Result<Reach> {
        let packages = workspace.packages()?;
        let raft = if track::is_on(workspace) { track::PACKAGE } else { "raftcore" };
        let folders: Option<Vec<_>> =
            PACKAGES.iter().chain([&raft]).map(|name| packages.get(*name)).collect();
        let folders =
            folders.context("this course lacks a project, so it has no servers to run")?;
        let holes = Holes::in_folders(workspace, folders.into_iter())?;
        let open = |system: &System| {
            let in_stage = |stage| holes.unwritten().find(|(id, _)| id.starts_with(stage));
            let (hole, _) = system.needs.iter().copied().find_map(in_stage)?;
            Some(stage_of(hole).to_owned())
        };
        let written = SYSTEMS.iter().take_while(|system| open(system).is_none()).count();
        Ok(Reach { written, open: SYSTEMS.get(written).and_then(open) })
    }

    /// Returns the position of the system for this stage, or else of the largest one that can run.
    fn choose(&self, stage: Option<&str>) -> Result<usize> {
        let Some(stage) = stage else { return Ok(self.written.saturating_sub(1)) };
        let names = SYSTEMS.each_ref().map(|system| system.after);
        let found = names.iter().position(|name| name.eq_ignore_ascii_case(stage));
        found.with_context(|| format!("no system ends at `{stage}`; use {}", names.join(", ")))
    }
}

/// Builds and plays a system. Returns false if it is not written, does not compile, or fails.
///
/// # Errors
/// `stage` names no system, or the grader cannot start cargo or create the temporary folder.
pub(crate) fn run(
    workspace: &Workspace,
    plain: bool,
    stage: Option<&str>,
    stay: bool,
) -> Result<bool> {
    let (reach, paint) = (Reach::of(workspace)?, Paint::detect(plain));
    let chosen = reach.choose(stage)?;
    let system = &SYSTEMS[chosen];
    if let Some(open) = reach.open.as_ref().filter(|_| chosen >= reach.written) {
        let (what, typed) = (system.what, open.to_lowercase());
        say(&format!(
            "To run {what}, finish stage {open} first. `cargo grade {typed}` shows the next task.\n"
        ));
        return Ok(false);
    }

    // The printed commands use `tinykv ctl` if it compiles.
    let needed = ["standalone", system.program];
    let wanted: Vec<&str> = needed.into_iter().chain(stay.then_some("tinykv")).collect();
    let built =
        cargo_build::servers(workspace, &wanted, paint.colours(), &Progress::detect(plain))?;
    if let Some(missing) = needed.iter().find(|name| built.program(name).is_none()) {
        let title = paint.bad(format!("the program {missing} does not compile"));
        say(&format!("{title}. The first error:\n\n{}", built.errors_for(&workspace.root)));
        return Ok(false);
    }

    let (course, solved) = (workspace.course()?, Solved::of(workspace)?);
    let given = solved.among(&course.stages);
    let came_solved = |stage: &str| given.iter().any(|id| id.starts_with(stage));
    let mut needs = SYSTEMS[..=chosen].iter().flat_map(|system| system.needs);
    let whose = if needs.all(|stage| came_solved(stage)) { "The course's" } else { "Your" };
    say(&paint
        .strong(format!("{whose} code as {} (after stage {})\n\n", system.what, system.after)));
    let is_own = system.program == "raftkv" && !came_solved("2AA");
    let raft = if is_own { "your own Raft" } else { scenes::COURSE_RAFT };
    let whole_raft = track::is_on(workspace).then_some(raft);
    let mut scene = Scene { rig: Rig::new(workspace, built)?, paint, whole_raft, solved };
    let addresses = match (system.play)(&mut scene).and_then(|at| scene.rig.check().map(|()| at)) {
        Ok(addresses) => addresses,
        Err(why) => {
            say(&format!("\n{} {why:#}\n\n", paint.bad("failed:")));
            say(&paint.line_with_path(
                "The logs are in ",
                scene.rig.keep_folder(),
                " until the next run. The tests explain a mistake better than a log does, so run \
                 cargo grade first.",
            ));
            return Ok(false);
        }
    };
    if stay {
        crate::student::watch::release_own_program(workspace);
        say(&invitation(&scene.rig, &addresses, system, &workspace.root));
        // Without a terminal, there may be no input. Then only a signal ends the run.
        while !matches!(stdin().read_line(&mut String::new()), Ok(1..)) {
            std::thread::park();
        }
        return Ok(true);
    }
    let mut text = "\nIt works. To keep it running and use it: cargo grade try --stay\n".to_owned();
    if let Some(next) = SYSTEMS.get(chosen + 1).filter(|_| chosen + 1 == reach.written) {
        text += &paint.dim(format!("After stage {}, it becomes {}.\n", next.after, next.what));
    }
    say(&text);
    Ok(true)
}

/// Describes the running system, with commands that use it.
fn invitation(rig: &Rig, at: &Addresses, system: &System, root: &Path) -> String {
    let typed = |name| {
        let path = rig.program(name)?;
        Some(crate::grading::debugger::quoted(path.strip_prefix(root).unwrap_or(path)))
    };
    let (pd, mut commands) = (&at.pd, Vec::new());
    let mut text = format!("\nIt works, and keeps running.\n\n{}", rig.describe());
    if let Some(tinykv) = typed("tinykv") {
        let mut ctl = format!("{tinykv} ctl --pd {pd}");
        if let Some(status) = &at.status {
            text += &format!("  dashboard: http://{status}/\n");
            ctl += &format!(" --status {status}");
        }
        let mut words = vec!["put colour blue", "get colour", "region"];
        if system.after == "4C" {
            words.extend(["txn put bob 50", "mvcc bob"]);
        }
        commands.extend(words.iter().map(|words| format!("  {ctl} {words}\n")));
    } else if let Some(client) = typed("standalone") {
        let words = ["put colour blue", "get colour"];
        commands.extend(words.map(|words| format!("  {client} {words} --pd-addr {pd}\n")));
    }
    format!(
        "{text}\nIn another terminal, in the top folder of the course:\n\n{}\n\
         With TiKV's official Python client, which needs Python 3.11; the tool uv fetches both:\n\n  \
         uv run --no-project --python 3.11 --with tikv-client==0.0.4 {PYTHON_CLIENT} {pd}\n\n\
         Enter or ctrl-c ends it.\n",
        commands.concat()
    )
}

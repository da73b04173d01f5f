//! Builds the program of a game, and has it play a script in a process of its own.

use std::collections::BTreeMap;
use std::fs;
use std::path::PathBuf;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, anyhow};
use grader::grading::cargo_build::{self, Wanted};
use grader::grading::limits::{self, Limits};
use grader::grading::process;
use grader::grading::report::paint::Paint;
use grader::grading::report::progress::Progress;
use grader::model::course::Course;
use grader::model::holes::Holes;
use grader::model::track;
use grader::model::workspace::Workspace;
use serde::{Deserialize, Serialize};
use sim::harness::output::{MARK_RUNS, NEXT_RUN};
use sim::play::process::{ANSWER, MOVES, REQUEST};
use sim::play::{Cause, Played, Request, Script, Stop};
use story::Kind;

use crate::reference::Judge;

/// A move that takes this long counts as endless. The reference needs less than a millisecond.
const ENDLESS: Duration = Duration::from_secs(5);

/// The time limit of a whole search.
const DAY: Duration = Duration::from_secs(24 * 60 * 60);

/// The number of lines that are kept of each output stream.
const PRINTED: usize = 20;

/// The result of a script.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Answer {
    #[serde(flatten)]
    pub played: Played,
    /// The end of the text that the code has printed during the last move.
    #[serde(default)]
    pub printed: Vec<String>,
    pub verdict: Option<Verdict>,
}

/// The result of a puzzle.
#[derive(Debug, Serialize, Deserialize)]
pub struct Verdict {
    pub won: bool,
    /// 1 for the goal, and 2 if a client is wronged.
    pub stars: u8,
    pub text: String,
    pub fork: Option<Fork>,
}

/// The first move of a winning script that goes differently with the rule.
#[derive(Debug, Serialize, Deserialize)]
pub struct Fork {
    pub line: usize,
    /// The effects of that move and of the later ones, with the rule.
    pub with_rule: Vec<String>,
}

impl Answer {
    /// Returns true if the script has won its puzzle, or has no puzzle and has reached its end.
    pub fn passes(&self) -> bool {
        self.verdict.as_ref().map_or(self.played.stop.is_none(), |verdict| verdict.won)
    }
}

/// The student's code.
pub struct Engine {
    workspace: Workspace,
    pub course: Course,
    pub holes: Holes,
    /// A puzzle, which is played in place of that code.
    pub judge: Option<Judge>,
    plain: bool,
    /// The program of each game that is built.
    programs: BTreeMap<&'static str, PathBuf>,
}

impl Engine {
    pub fn new(workspace: Workspace, plain: bool) -> Result<Self> {
        let course = workspace.course()?;
        let holes = Holes::find(&workspace, &course)?;
        Ok(Engine { workspace, course, holes, judge: None, plain, programs: BTreeMap::new() })
    }

    /// Makes the next script use the code as it is now.
    pub fn reload(&mut self) -> Result<()> {
        let new = Engine::new(self.workspace.clone(), self.plain)?;
        *self = Engine { judge: self.judge.take(), ..new };
        Ok(())
    }

    pub fn paint(&self) -> Paint {
        Paint::detect(self.plain)
    }

    /// Returns the last stage of Raft before the first unwritten hole, or else the first stage. Then
    /// come the later stages that add moves, if they are written.
    fn stage(&self) -> String {
        // The track leaves the holes of the course's Raft unwritten.
        let is_on_track = track::is_on(&self.workspace);
        let all = self.holes.unwritten();
        let own =
            all.filter(|(_, spot)| !(is_on_track && spot.file.starts_with(track::CORE_SOURCES)));
        let open: Vec<&str> = own.filter_map(|(id, _)| id.split('.').next()).collect();
        let written = ["2AB", "2AC", "2CA"].into_iter().take_while(|id| !open.contains(id));
        let raft = written.last().unwrap_or("2AA");
        let is_written = |id: &&str| {
            !open.contains(id) && self.course.stages.iter().any(|stage| stage.id == *id)
        };
        // The track's Raft has no options.
        let options = Some("2X").filter(is_written).filter(|_| !is_on_track);
        let later = ["3A", "3B", "3C"].into_iter().take_while(is_written);
        [raft].into_iter().chain(options).chain(later).collect::<Vec<_>>().join(" ").to_lowercase()
    }

    /// Plays a script. It is an error if the code does not compile.
    pub fn play(&mut self, mut request: Request) -> Result<Answer> {
        if let Some(judge) = &self.judge {
            return judge.play(&request, false);
        }
        if let Err(stop) = Script::parse(&request.script) {
            return Ok(Answer { played: stop.into(), ..Answer::default() });
        }
        request.stage = self.stage();
        let folder = tempfile::tempdir().context("cannot create a temporary folder")?;
        fs::write(folder.path().join(REQUEST), serde_json::to_vec(&request)?)?;
        let limits =
            Limits { memory_mib: self.course.limits.memory_mib, cpu_seconds: DAY.as_secs() };
        let mut command =
            limits.command(&limits::helper()?, &self.program(Kind::of(&request.script))?);
        command.arg("--play").arg(folder.path());
        // A search prints in thousands of runs, and its output is left out.
        let is_one_run = request.walks == 0;
        command.envs(is_one_run.then_some((MARK_RUNS, "1")));
        let moves = || fs::read(folder.path().join(MOVES)).ok();
        let (mut last, mut since) = (None, Instant::now());
        let finished = process::run_until(command, DAY, &mut || {
            if std::mem::replace(&mut last, moves()) != last {
                since = Instant::now();
            }
            // A virus scanner may delay the start of a new program.
            since.elapsed() > if last.is_some() { ENDLESS } else { 12 * ENDLESS }
        })?;
        let streams = [&finished.stdout, &finished.stderr].into_iter().filter(|_| is_one_run);
        let printed = streams.flat_map(|text| last_lines(text)).collect();
        if let Ok(answer) = fs::read(folder.path().join(ANSWER)) {
            return Ok(Answer { played: serde_json::from_slice(&answer)?, printed, verdict: None });
        }
        let moves = moves()
            .with_context(|| format!("the game's program cannot play: {}", finished.stderr))?;
        let what = if finished.timed_out {
            format!(
                "your code did not return within {} s; look for an endless loop",
                ENDLESS.as_secs()
            )
        } else {
            format!(
                "your code ended its process ({}); look for an endless recursion, or a loop that fills the memory",
                finished.status
            )
        };
        let stop = Stop::new(Cause::Crashed, what);
        let played = self.before_the_end(request, &String::from_utf8_lossy(&moves), stop)?;
        Ok(Answer { played, printed, verdict: None })
    }

    /// Returns the answer of a process that has not survived the last of these moves.
    fn before_the_end(
        &mut self,
        mut request: Request,
        moves: &str,
        mut stop: Stop,
    ) -> Result<Played> {
        let moves: Vec<&str> = moves.lines().take_while(|line| !line.is_empty()).collect();
        if std::mem::take(&mut request.walks) > 0 {
            request.script = moves.join("\n");
        }
        let mut steps = Script::parse(&request.script).unwrap_or_default().steps;
        steps.truncate(moves.len());
        let Some(fatal) = steps.pop() else { return Ok(stop.into()) };
        request.script = request.script.lines().take(fatal.line - 1).collect::<Vec<_>>().join("\n");
        let mut played = self.play(request)?.played;
        stop.line = fatal.line;
        played.steps.push(fatal);
        played.stop = Some(stop);
        Ok(played)
    }

    fn program(&mut self, kind: Kind) -> Result<PathBuf> {
        let (package, name, project) = match kind {
            Kind::Raft => ("raft-game", "play-raft", 2),
            Kind::Members | Kind::Cluster => ("multiraft-game", "play-multiraft", 3),
            Kind::Transactions => ("txn-game", "play-txn", 4),
        };
        if !self.programs.contains_key(package) {
            let folder = self.workspace.packages()?.remove(package);
            let folder =
                folder.with_context(|| format!("this workspace lacks project {project}"))?;
            let folder = self.workspace.root.join(folder);
            let wanted =
                Wanted { judges: [(package.into(), name.into())].into(), ..Wanted::default() };
            let built =
                cargo_build::build(&self.workspace, &wanted, false, &Progress::detect(self.plain))?;
            let program = built.judge(name);
            let error = || anyhow!("your code does not compile:\n\n{}", built.errors_for(&folder));
            self.programs.insert(package, program.ok_or_else(error)?.to_owned());
        }
        Ok(self.programs[package].clone())
    }
}

fn last_lines(output: &str) -> Vec<String> {
    let lines: Vec<&str> = output.rsplit(NEXT_RUN).next().unwrap_or_default().lines().collect();
    lines[lines.len().saturating_sub(PRINTED)..].iter().map(|line| format!("{line:.300}")).collect()
}

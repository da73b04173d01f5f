//! Builds the program of a game, and has it play a script in a process of its own.
//!
//! Each game has a small program that links the student's code. The [`Engine`] builds it at the
//! first script of that game, and starts it again for each script; see [`run`]. It also tells the
//! game which stages are written, so that no move is offered that leads into an unwritten hole.
//!
//! Code that hangs or dies leaves no answer. The engine then plays the moves before the fatal one
//! again, so the student still sees the last state.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

use anyhow::{Context, Result};
use grader::grading::cargo_build::{self, Wanted};
use grader::grading::report::paint::Paint;
use grader::grading::report::progress::Progress;
use grader::model::course::{Course, Stage};
use grader::model::holes::stage_of;
use grader::model::holes::{Holes, State};
use grader::model::track;
use grader::model::workspace::Workspace;
use sim::play::{Played, Request, Script, Stop};
use story::Kind;
use story::script::first_lines;
use story::wire::Answer;

use crate::reference::Judge;
use crate::run::{self, End};

/// The crate that plays a game on the student's code.
struct GameCrate {
    package: &'static str,
    program: &'static str,
    project: u8,
}

impl GameCrate {
    fn of(kind: Kind) -> Self {
        match kind {
            Kind::Raft => GameCrate { package: "raft-game", program: "play-raft", project: 2 },
            Kind::Members | Kind::Cluster => {
                GameCrate { package: "multiraft-game", program: "play-multiraft", project: 3 }
            }
            Kind::Transactions => {
                GameCrate { package: "txn-game", program: "play-txn", project: 4 }
            }
        }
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
    /// The program of each game that is built, by its package.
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

    /// Returns the script with which a new game begins. Only a puzzle has one.
    pub fn opening(&self) -> &str {
        self.judge.as_ref().map_or("", |judge| &judge.puzzle.opening)
    }

    /// Returns the line that opens the game of the student's stage, or none for Raft and for the
    /// reference. That stage is the last one that they have begun, up to the next unwritten hole.
    pub fn own_game(&self) -> &'static str {
        let has =
            |stage: &Stage, state| stage.holes.iter().any(|h| self.holes.state(&h.id) == state);
        let mut own = None;
        for stage in self.course.stages.iter().filter(|stage| !stage.extra) {
            let is_open = has(stage, State::Unwritten);
            if has(stage, State::Written) || (is_open && own.is_none()) {
                own = Some(stage.id.as_str());
            }
            if is_open {
                break;
            }
        }
        match own {
            Some("3A") => "stage 3a",
            Some("3B" | "3C") => "stores 3",
            Some("4A" | "4B" | "4C") => "clients t1 t2",
            _ => "",
        }
    }

    /// Plays a script. It is an error if the code does not compile.
    pub fn play(&mut self, mut request: Request) -> Result<Answer> {
        if let Some(judge) = &self.judge {
            return judge.play(request, false);
        }
        // This refusal needs no build.
        if let Err(stop) = Script::parse(&request.script) {
            return Ok(Answer::new(stop.into()));
        }
        request.stage = self.written_stages();
        let program = self.program(Kind::of(&request.script))?;
        let run = run::start(&program, &request, &self.course)?;
        let played = match run.end {
            End::Answered(played) => *played,
            End::Crashed { moves, stop } => self.replay_to_crash(request, &moves, stop)?,
        };
        let mut answer = Answer::new(played);
        answer.printed = run.printed;
        Ok(answer)
    }

    /// Returns the answer of a process that has not survived the last of these moves.
    fn replay_to_crash(
        &mut self,
        mut request: Request,
        moves: &[String],
        mut stop: Stop,
    ) -> Result<Played> {
        // The moves of a search are random, so they are in no script yet.
        if request.walks > 0 {
            request.walks = 0;
            request.script = moves.join("\n");
        }
        let mut steps = Script::parse(&request.script).unwrap_or_default().steps;
        steps.truncate(moves.len());
        let Some(fatal) = steps.pop() else { return Ok(stop.into()) };

        request.script = first_lines(&request.script, fatal.line - 1);
        let mut played = self.play(request)?.played;
        stop.line = fatal.line;
        played.steps.push(fatal);
        played.stop = Some(stop);
        Ok(played)
    }

    /// Returns the last stage of Raft before the first unwritten hole, or else the first stage.
    /// Then come the later stages that add moves, if they are written: `2ca 2x 3a`.
    fn written_stages(&self) -> String {
        let is_on_track = track::is_on(&self.workspace);
        let open = self.open_stages(is_on_track);
        let exists = |id: &str| self.course.stages.iter().any(|stage| stage.id == id);
        let is_written = |id: &str| exists(id) && !open.contains(id);

        let raft = ["2AB", "2AC", "2CA"].into_iter().take_while(|id| !open.contains(id));
        let mut stages = vec![raft.last().unwrap_or("2AA")];
        // The track's Raft has no options.
        if is_written("2X") && !is_on_track {
            stages.push("2X");
        }
        stages.extend(["3A", "3B", "3C"].into_iter().take_while(|id| is_written(id)));
        stages.join(" ").to_lowercase()
    }

    /// Returns the stages that have an unwritten hole.
    fn open_stages(&self, is_on_track: bool) -> BTreeSet<&str> {
        let mut stages = BTreeSet::new();
        for (id, spot) in self.holes.unwritten() {
            // The track leaves the holes of the course's Raft unwritten.
            let is_replaced = is_on_track && spot.file.starts_with(track::CORE_SOURCES);
            if !is_replaced {
                // An id begins with its stage, as in `3B.destroy`.
                stages.extend([stage_of(id)]);
            }
        }
        stages
    }

    /// Returns the program of a game, which it builds at the first call.
    fn program(&mut self, kind: Kind) -> Result<PathBuf> {
        let game = GameCrate::of(kind);
        if !self.programs.contains_key(game.package) {
            let program = self.build(&game)?;
            self.programs.insert(game.package, program);
        }
        Ok(self.programs[game.package].clone())
    }

    fn build(&self, game: &GameCrate) -> Result<PathBuf> {
        let GameCrate { package, program, project } = *game;
        let folder = self.workspace.packages()?.remove(package);
        let folder = folder.with_context(|| format!("this workspace lacks project {project}"))?;
        let folder = self.workspace.root.join(folder);

        let judges = [(package.into(), program.into())].into();
        let wanted = Wanted { judges, ..Wanted::default() };
        let progress = Progress::detect(self.plain);
        let built = cargo_build::build(&self.workspace, &wanted, false, &progress)?;
        let errors = || format!("your code does not compile:\n\n{}", built.errors_for(&folder));
        Ok(built.judge(program).with_context(errors)?.to_owned())
    }
}

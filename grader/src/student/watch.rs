//! `cargo grade --watch`: grades again whenever a source file changes.
//!
//! There are three kinds of events: a file changes, the student types a key, or the input ends. All
//! of them arrive in one channel. An editor may save several files, or one file in several
//! steps. So the loop waits until no event has arrived for 300 ms. Only the stages
//! that depend on the changed files run again. A change during a run ends that run, because its
//! result would be out of date, and a test may hang.
//!
//! Changes are found by polling, because some file systems send no events: a Windows drive under
//! WSL, a network drive, or a folder that a container has mounted.
//!
//! Input is read line by line: type `h`, `n` or `q`, then press Enter. This works in every terminal
//! and in a pipe. The terminal never enters raw mode, so an interrupt cannot leave it in that
//! state.

use std::collections::{BTreeSet, VecDeque};
use std::fs;
use std::io::{BufRead, stdin};
use std::path::{Path, PathBuf};
use std::sync::mpsc::{Receiver, Sender, channel};
use std::sync::{Mutex, PoisonError};
use std::thread;
use std::time::Duration;

use anyhow::Result;

use crate::grading::focus::{self, Focused};
use crate::grading::grade::Options;
use crate::grading::passes::Repeat;
use crate::grading::report::paint::{Paint, say};
use crate::grading::report::progress::Progress;
use crate::model::course::Course;
use crate::model::holes::Holes;
use crate::model::tree;
use crate::model::workspace::{COURSE, Workspace};
use crate::student::hint;

/// The debounce interval: a change counts as complete after this long without events.
const QUIET: Duration = Duration::from_millis(300);

/// Empties the terminal and its history, and moves the cursor to the top.
const CLEAR: &str = "\x1b[2J\x1b[3J\x1b[H";

enum Event {
    Changed(Vec<PathBuf>),
    Key(String),
}

/// Grades and waits for changes until the student quits.
///
/// # Errors
/// The course cannot be read at the start.
pub fn watch(workspace: &Workspace, options: &Options, plain: bool) -> Result<()> {
    release_own_program(workspace);
    let (sender, events) = channel();
    poll(workspace, sender.clone())?;
    keys(sender);
    let paint = Paint::detect(plain);
    let mut asked = options.stages.clone();
    let mut shown = 0;
    let mut course = workspace.course()?;
    let mut events = Events { channel: events, waiting: VecDeque::new() };
    let news = News::default();
    let mut graded = round(workspace, &course, options, &asked, plain, &news, &mut events);
    loop {
        match events.next() {
            Event::Changed(paths) => {
                // If the course cannot be read, it is being edited. Keep the old one.
                if let Ok(fresh) = workspace.course() {
                    course = fresh;
                }
                // A run without a result may not have reached the stages of an earlier change.
                asked = match graded {
                    Some(_) => affected(workspace, &course, options, &paths),
                    None => options.stages.clone(),
                };
                shown = 0;
                graded = round(workspace, &course, options, &asked, plain, &news, &mut events);
            }
            Event::Key(key) => match key.trim() {
                "q" | "quit" => return Ok(()),
                "h" | "hint" => say(&hint_for(workspace, &course, paint)),
                "n" | "next" => {
                    shown += 1;
                    say(&failure(workspace, &course, graded.as_ref(), shown, paint));
                }
                "" => {
                    graded = round(workspace, &course, options, &asked, plain, &news, &mut events)
                }
                other => say(&format!(
                    "`{other}` is not a key. Keys: h hint, n next failure, Enter grade again, q quit\n"
                )),
            },
        }
    }
}

/// Lets cargo replace `grade.exe` while this process runs. Call it before a long wait.
///
/// Windows refuses to delete a running program, but can rename it. So the running file gets another
/// name, and a copy takes its place. After an error here, other builds may fail until this process
/// ends.
pub(crate) fn release_own_program(workspace: &Workspace) {
    const RUNNING: &str = "running";
    let Ok(program) = std::env::current_exe() else { return };
    if !cfg!(windows) || !program.starts_with(workspace.target()) {
        return;
    }
    for file in fs::read_dir(program.with_file_name("")).into_iter().flatten().flatten() {
        if file.path().extension().is_some_and(|extension| extension == RUNNING) {
            // This fails if another grader still runs from the file.
            let _ = fs::remove_file(file.path());
        }
    }
    let renamed = program.with_extension(format!("{}.{RUNNING}", std::process::id()));
    let _ = fs::rename(&program, &renamed).and_then(|()| fs::copy(&renamed, &program));
}

/// Compares the files of the packages again and again, and sends the paths of those that differ.
fn poll(workspace: &Workspace, sender: Sender<Event>) -> Result<()> {
    let (root, packages) = (workspace.root.clone(), workspace.packages()?);
    let look = move || {
        let folders = packages.values().flat_map(|p| ["src", "tests"].map(|f| format!("{p}/{f}")));
        // A folder may vanish while it is listed. The next look sees its final state.
        let sources = folders.flat_map(|f| tree::rust_files(&root, &f).unwrap_or_default());
        let state = |path: String| {
            let file = fs::metadata(root.join(&path)).ok()?;
            Some((root.join(path), file.len(), file.modified().ok()))
        };
        BTreeSet::from_iter(sources.chain([COURSE.to_owned()]).filter_map(state))
    };
    let mut before = look();
    thread::spawn(move || {
        loop {
            thread::sleep(QUIET * 2 / 3);
            let now = look();
            let changed = Vec::from_iter(now.symmetric_difference(&before).map(|f| f.0.clone()));
            if !changed.is_empty() && sender.send(Event::Changed(changed)).is_err() {
                return;
            }
            before = now;
        }
    });
    Ok(())
}

/// Sends each line of the input as a key. Watching continues after the end of the input.
fn keys(sender: Sender<Event>) {
    thread::spawn(move || {
        for line in stdin().lock().lines().map_while(Result::ok) {
            if sender.send(Event::Key(line)).is_err() {
                return;
            }
        }
    });
}

/// The events that are not handled yet.
struct Events {
    channel: Receiver<Event>,
    /// Those that arrived during a run, or among the changes of one save.
    waiting: VecDeque<Event>,
}

impl Events {
    /// Returns the next event. Combines file changes that follow each other closely.
    fn next(&mut self) -> Event {
        let first = self.waiting.pop_front().or_else(|| self.channel.recv().ok());
        let mut changed = match first {
            Some(Event::Changed(paths)) => paths,
            Some(key) => return key,
            None => return Event::Key("q".into()),
        };
        loop {
            match self.channel.recv_timeout(QUIET) {
                Ok(Event::Changed(paths)) => changed.extend(paths),
                Ok(key) => self.waiting.push_back(key),
                Err(_) => return Event::Changed(changed),
            }
        }
    }

    /// Waits until `is_done`, or until a source changes. Returns true in the second case.
    fn changes_before(&mut self, is_done: impl Fn() -> bool) -> bool {
        while !is_done() {
            match self.channel.recv_timeout(QUIET / 10) {
                Ok(Event::Changed(paths)) => {
                    self.waiting.push_front(Event::Changed(paths));
                    return true;
                }
                Ok(key @ Event::Key(_)) => self.waiting.push_back(key),
                _ => {}
            }
        }
        false
    }
}

/// Returns the selected stages, starting with the first one that depends on a changed package.
/// A change outside the students' sources, such as in a suite, affects all stages.
fn affected(
    workspace: &Workspace,
    course: &Course,
    options: &Options,
    paths: &[PathBuf],
) -> Vec<String> {
    let (Ok(stages), Ok(folders)) =
        (course.select(&options.stages), workspace.student_folders(course))
    else {
        return options.stages.clone();
    };
    let first = paths.iter().map(|path| {
        let of = |package: &str| {
            path.starts_with(workspace.root.join(Path::new(&folders[package])).join("src"))
        };
        stages.iter().position(|s| of(&s.package)).unwrap_or(0)
    });
    stages[first.min().unwrap_or(0)..].iter().map(|s| s.id.clone()).collect()
}

/// The texts about stages that have turned green since the last result. A run prints each at once,
/// but its result clears the screen. A run that a change has ended leaves them to the next one.
#[derive(Default)]
struct News(Mutex<String>);

impl News {
    fn add(&self, text: &str) {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).push_str(text);
    }

    fn take(&self) -> String {
        std::mem::take(&mut self.0.lock().unwrap_or_else(PoisonError::into_inner))
    }
}

/// Grades and prints the result. Returns `None` after an error, or if a change has ended the run.
fn round(
    workspace: &Workspace,
    course: &Course,
    options: &Options,
    asked: &[String],
    plain: bool,
    news: &News,
    events: &mut Events,
) -> Option<Focused> {
    let paint = Paint::detect(plain);
    let repeat = Repeat::of(options.stages.is_empty());
    let options = Options { stages: asked.to_vec(), ..options.clone() };
    let progress = Progress::detect(plain);
    let tell = |text: &str| {
        progress.say(text);
        news.add(text);
    };
    let result = thread::scope(|scope| {
        let run =
            scope.spawn(|| focus::grade(workspace, course, &options, repeat, &progress, &tell));
        if events.changes_before(|| run.is_finished()) {
            progress.cancel();
            return None;
        }
        run.join().ok()
    })?;
    drop(progress);
    let news = news.take();
    let top = if paint.colours() { format!("{CLEAR}{news}") } else { "\n".to_owned() };
    let focused = match result {
        Ok(focused) => focused,
        Err(e) => {
            say(&format!("{top}{e:#}\n\nWaiting for a change. q quit\n"));
            return None;
        }
    };
    let notes = crate::model::given::notes(workspace, course);
    let holes = Holes::find(workspace, course).unwrap_or_default();
    say(&format!("{top}{notes}{}\n", focused.table(course, &holes, paint)));
    say(&failure(workspace, course, Some(&focused), 0, paint));
    say(&paint.dim(focused.next_task(workspace, course, &holes).unwrap_or_default()));
    say(&paint.dim("\nWaiting for a change. Keys, then Enter: h hint, n next failure, q quit\n"));
    Some(focused)
}

/// Returns the explanation of the failure with this number. After the last failure, it starts again
/// with the first.
fn failure(
    workspace: &Workspace,
    course: &Course,
    graded: Option<&Focused>,
    number: usize,
    paint: Paint,
) -> String {
    let (Some(focused), Ok(holes)) = (graded, Holes::find(workspace, course)) else {
        return String::new();
    };
    let text = focused.explain(workspace, course, &holes, number, paint);
    if focused.graded.report.passed() { paint.good("All tests pass.\n") + &text } else { text }
}

/// Returns a hint for the failure or the task on the screen.
fn hint_for(workspace: &Workspace, course: &Course, paint: Paint) -> String {
    let holes = Holes::find(workspace, course).unwrap_or_default();
    let text = hint::next(workspace, course, &holes, None, paint);
    text.unwrap_or_else(|e| format!("{e:#}\n"))
}

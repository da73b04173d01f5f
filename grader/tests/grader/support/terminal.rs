//! Runs the grader with a pseudo-terminal as its standard output.

use std::fs::File;
use std::io::{self, Read};
use std::process::{Child, Command, Stdio};

use rustix::fs::{Mode, OFlags};
use rustix::pty::{self, OpenptFlags};
use rustix::termios::{Winsize, tcsetwinsize};
use sim_base::skip::skip;

use super::{Ran, ran};

/// A terminal for one run of a program.
pub struct Terminal {
    /// The end from which the test reads.
    screen: File,
    /// The end to which the program writes.
    device: File,
    /// The program's standard error.
    errors: Stdio,
}

impl Terminal {
    /// Opens a terminal of this width. Returns `None` if the test is skipped instead.
    pub fn open(columns: u16) -> Option<Self> {
        let opened = Self::try_open(columns);
        opened.map_err(|error| skip(&format!("there is no pseudo-terminal: {error}"))).ok()
    }

    fn try_open(columns: u16) -> io::Result<Self> {
        let screen = pty::openpt(OpenptFlags::RDWR | OpenptFlags::NOCTTY | OpenptFlags::CLOEXEC)?;
        pty::unlockpt(&screen)?;
        let flags = OFlags::RDWR | OFlags::NOCTTY | OFlags::CLOEXEC;
        let device = rustix::fs::open(pty::ptsname(&screen, Vec::new())?, flags, Mode::empty())?;
        tcsetwinsize(&device, Winsize { ws_row: 24, ws_col: columns, ws_xpixel: 0, ws_ypixel: 0 })?;
        Ok(Terminal { screen: screen.into(), device: device.into(), errors: Stdio::null() })
    }

    /// Makes the terminal show standard error, too.
    pub fn with_errors(self) -> Self {
        let errors = self.device.try_clone().expect("a file can be opened").into();
        Terminal { errors, ..self }
    }

    /// Starts a command, and returns the process and its output. The command is dropped here,
    /// because the output ends only when all copies of the device are closed.
    pub fn spawn(self, mut command: Command) -> (Child, File) {
        command.env("TERM", "xterm").stdout(self.device).stderr(self.errors);
        (command.spawn().expect("the program starts"), self.screen)
    }

    /// Runs a command to its end.
    pub fn run(self, command: Command) -> Ran {
        let (child, mut screen) = self.spawn(command);
        let mut shown = Vec::new();
        // Linux reports the end of a terminal's output as an error.
        let _ = screen.read_to_end(&mut shown);
        let mut output = child.wait_with_output().unwrap();
        output.stdout = shown;
        ran(&output)
    }
}

/// Returns the output on a terminal of [`COLUMNS`], or `None` if the test is skipped.
pub fn screen(course: &super::Course, arguments: &[&str]) -> Option<String> {
    let mut command = course.command(arguments);
    command.env("NO_COLOR", "1");
    Some(Terminal::open(COLUMNS)?.run(command).out)
}

/// The width of a small terminal.
pub const COLUMNS: u16 = 80;

/// Runs a command that writes `name` into a folder with spaces. A terminal must show that path on a
/// line of its own, and a pipe after the words `before`.
pub fn assert_path_stays_whole(command: &str, name: &str, before: &str) {
    let course = super::Course::toy("spaces");
    let folder = course.root.join("OneDrive - State University/Distributed Systems");
    let path = folder.join(name);
    let path = path.to_str().unwrap();
    let _ = std::fs::remove_dir_all(&folder);
    let Some(screen) = screen(&course, &[command, path]) else { return };
    assert!(screen.lines().any(|line| line == format!("    {path}")), "{screen}");
    std::fs::remove_dir_all(&folder).unwrap();
    let piped = course.grade(&[command, path]).out;
    assert!(piped.contains(&format!("{before} {path}")), "{piped}");
}

/// Checks that only a command or a single word is wider than the terminal.
#[track_caller]
pub fn assert_fits(screen: &str) {
    assert!(screen.lines().count() > 3, "{screen}");
    for line in screen.lines().filter(|line| line.chars().count() > COLUMNS.into()) {
        let last = line.rsplit("  ").next().unwrap();
        assert!(last.starts_with("cargo grade ") || !last.contains(' '), "{line}\nin:\n{screen}");
    }
}

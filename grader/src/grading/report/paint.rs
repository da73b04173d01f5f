//! Prints texts for the terminal, with colours and with links in the student's language. The
//! colours only repeat information that is also in the text.

use std::fmt::Display;
use std::fs;
use std::io::{IsTerminal, Write, stdout};
use std::path::{Path, PathBuf};
use std::sync::OnceLock;

use super::fit;
use crate::model::{headings, language};

/// The book to which the printed links lead. Without one, they are printed as they are.
static BOOK: OnceLock<Book> = OnceLock::new();

struct Book {
    /// The workspace that has the pages.
    root: PathBuf,
    is_chinese: bool,
}

/// A painter that adds colours, or leaves text unchanged.
#[derive(Debug, Clone, Copy, Default)]
pub struct Paint {
    colours: bool,
    /// The width of the terminal, if the text is for one.
    columns: Option<usize>,
}

impl Paint {
    /// Adds no colours.
    pub const PLAIN: Paint = Paint { colours: false, columns: None };

    /// Adds colours if standard output is a terminal and neither `NO_COLOR` nor `TERM=dumb` forbids
    /// them.
    pub fn detect(plain: bool) -> Self {
        let unwanted = |name: &str| std::env::var_os(name).is_some_and(|value| !value.is_empty());
        let dumb = std::env::var_os("TERM").is_some_and(|term| term == "dumb");
        let wanted = !plain && stdout().is_terminal() && !unwanted("NO_COLOR") && !dumb;
        Paint { colours: wanted && enable_escape_codes(), columns: fit::columns(&stdout()) }
    }

    /// Returns true if colours are on.
    pub fn colours(self) -> bool {
        self.colours
    }

    /// Returns the columns that are left after an indent. A pipe has no limit.
    pub fn room(self, indent: usize) -> usize {
        self.columns.map_or(usize::MAX, |columns| columns.saturating_sub(indent))
    }

    /// Returns a line that names a path between two texts. On a terminal, the path gets an indented
    /// line of its own, because wrapping would split it at its spaces.
    pub fn line_with_path(self, before: &str, path: &Path, after: &str) -> String {
        let path = path.display();
        if self.columns.is_none() {
            return format!("{before}{path}{after}\n");
        }
        let after = after.trim_start_matches([' ', ',', ':']);
        let lines = format!("{}\n    {path}\n{after}", before.trim_end());
        format!("{}\n", lines.trim_matches('\n'))
    }

    fn style(self, code: &str, text: impl Display) -> String {
        let text = text.to_string();
        let inner = text.trim_matches('\n');
        if !self.colours || inner.is_empty() {
            return text;
        }
        // Line breaks stay outside the colour codes, so that a colour never reaches the next
        // program's output.
        text.replacen(inner, &format!("\x1b[{code}m{inner}\x1b[0m"), 1)
    }

    /// For tests that pass.
    pub fn good(self, text: impl Display) -> String {
        self.style("32", text)
    }

    /// For failures.
    pub fn bad(self, text: impl Display) -> String {
        self.style("1;31", text)
    }

    /// For open work: unwritten or undecided.
    pub fn open(self, text: impl Display) -> String {
        self.style("33", text)
    }

    /// For less important text.
    pub fn dim(self, text: impl Display) -> String {
        self.style("2", text)
    }

    /// For headings and totals.
    pub fn strong(self, text: impl Display) -> String {
        self.style("1", text)
    }
}

/// Asks the terminal to interpret escape codes. Returns false if it would print them as text.
pub(super) fn enable_escape_codes() -> bool {
    // A terminal that sets TERM, such as Git Bash, is not a console and needs no request.
    #[cfg(windows)]
    if anstyle_query::windows::enable_ansi_colors() == Some(false) {
        return std::env::var_os("TERM").is_some();
    }
    true
}

/// Makes all links that this process prints from now on lead to the pages below `root`.
pub(crate) fn link_to_pages(root: PathBuf, is_chinese: bool) {
    BOOK.get_or_init(|| Book { root, is_chinese });
}

/// Returns a text as it is printed on `stream`: with its links in the student's language, and on a
/// terminal with [`headings`] in its lines `read`, and wrapped.
pub(crate) fn for_reader(text: &str, stream: &impl IsTerminal) -> String {
    let text = with_links(text, stream);
    match fit::columns(stream) {
        Some(columns) => fit::lines(&text, columns),
        None => text,
    }
}

fn with_links(text: &str, stream: &impl IsTerminal) -> String {
    let mut text = text.to_owned();
    let Some(book) = BOOK.get() else { return text };
    let read = |page: &str| fs::read_to_string(book.root.join(page)).ok();
    if book.is_chinese {
        text = language::with_chinese_links(&text, read);
    }
    if stream.is_terminal() {
        text = headings::in_read_lines(&text, read);
    }
    text
}

/// Prints text. Ignores write errors, so a closed pipe (`| head`) does not cause a panic.
pub fn say(text: &str) {
    let text = for_reader(text, &stdout());
    let mut out = std::io::stdout().lock();
    let _ = out.write_all(text.as_bytes()).and_then(|()| out.flush());
}

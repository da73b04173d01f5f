//! Splits the text of a script into moves. The games know what their words mean.
//!
//! This is the only code that reads the syntax of a script. [`Line::all`] accepts any text, so an
//! editor can use it, and [`Script::parse`] adds the limits. For example, the line
//! `> Deliver n1 -> n2 # late` has the words `deliver n1 n2`, and the comment `late`.

use super::{Step, Stop};

/// The size limit of a script, with its comments.
pub const MAX_BYTES: usize = 64 << 10;

/// The maximum number of moves in a script.
pub const MAX_MOVES: usize = 1_000;

/// The maximum length of a word, in characters.
const MAX_WORD: usize = 32;

/// The moves of a script.
#[derive(Debug, Clone, Default)]
pub struct Script {
    pub steps: Vec<Step>,
}

/// A line of a script, which may be blank or only a comment.
#[derive(Debug, Clone)]
pub struct Line {
    /// The line's number, from 1.
    pub number: usize,
    /// The line as it was written, without its line break.
    pub text: String,
    /// The words before the comment, in lower case.
    pub words: Vec<String>,
    /// The text after `#`, unless it is blank.
    pub comment: Option<String>,
}

impl Line {
    /// Splits a text into lines, at the line breaks of any system. `#` begins a comment. Letter
    /// case, commas, arrows (`->`) and a prompt (`>`) have no meaning.
    pub fn all(script: &str) -> Vec<Line> {
        // Editors on Windows may put a byte order mark before the first line.
        let script = script.replace('\u{feff}', "").replace("\r\n", "\n");
        let texts = script.split_terminator(['\n', '\r']);
        (1..).zip(texts).map(|(number, text)| Line::read(number, text)).collect()
    }

    fn read(number: usize, text: &str) -> Line {
        let (code, comment) = text.split_once('#').unwrap_or((text, ""));
        let code = code.to_lowercase().replace("->", " ").replace(',', " ");
        let words = code.trim_start_matches('>').split_whitespace().map(String::from).collect();
        let comment = Some(comment.trim().to_owned()).filter(|comment| !comment.is_empty());
        Line { number, text: text.to_owned(), words, comment }
    }

    /// Refuses a line that could not be printed safely.
    fn check(&self) -> Result<(), Stop> {
        if self.text.contains(|c: char| c.is_control() && c != '\t') {
            return Err(self.refusal("the line has a control character; save it as plain text"));
        }
        if self.words.iter().any(|word| word.chars().count() > MAX_WORD) {
            let why = format!("a word has more than {MAX_WORD} characters; shorten it");
            return Err(self.refusal(&why));
        }
        Ok(())
    }

    fn refusal(&self, why: &str) -> Stop {
        Stop { line: self.number, ..Stop::wrong(why) }
    }
}

impl Script {
    /// Reads a script. [`Line::all`] describes the syntax.
    ///
    /// # Errors
    /// The script is beyond a limit, or has a character that a terminal would execute.
    pub fn parse(text: &str) -> Result<Self, Stop> {
        if text.len() > MAX_BYTES {
            let limit = MAX_BYTES >> 10;
            return Err(Stop::wrong(format!("the script is larger than {limit} KiB; split it")));
        }
        let mut steps = Vec::new();
        // A comment belongs to the next move, so it waits here.
        let mut comments = Vec::new();
        for line in Line::all(text) {
            line.check()?;
            comments.extend(line.comment.clone());
            if line.words.is_empty() {
                continue;
            }
            if steps.len() == MAX_MOVES {
                let why = format!("the script has more than {MAX_MOVES} moves; split it");
                return Err(line.refusal(&why));
            }
            steps.push(Step {
                line: line.number,
                comments: std::mem::take(&mut comments),
                text: line.words.join(" "),
                said: String::new(),
            });
        }
        Ok(Script { steps })
    }

    /// Returns true if the first move is `clients`. All other scripts are about Raft.
    pub fn is_about_transactions(&self) -> bool {
        self.steps.first().is_some_and(|step| step.verb() == "clients")
    }
}

impl Step {
    /// Returns the first word.
    pub fn verb(&self) -> &str {
        self.text.split(' ').next().unwrap_or_default()
    }

    /// Returns true for `show`, which prints the board and never reaches the game.
    pub fn is_show(&self) -> bool {
        self.text == "show"
    }
}

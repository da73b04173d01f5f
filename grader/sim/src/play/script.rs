//! Splits the text of a script into moves. The games know what their words mean.

use super::{Step, Stop};

/// The size limit of a script, with its comments.
pub const MAX_BYTES: usize = 64 << 10;

/// The maximum number of moves in a script.
pub const MAX_MOVES: usize = 1_000;

/// The maximum length of a word, in characters.
const MAX_WORD: usize = 32;

/// The moves of a script.
#[derive(Debug, Clone, Default)]
#[non_exhaustive]
pub struct Script {
    pub steps: Vec<Step>,
}

impl Script {
    /// Reads a script. `#` begins a comment. Letter case, commas, arrows (`->`) and a prompt (`>`)
    /// have no meaning.
    ///
    /// # Errors
    /// The script is beyond a limit, or has a character that a terminal would execute.
    pub fn parse(text: &str) -> Result<Self, Stop> {
        if text.len() > MAX_BYTES {
            let limit = MAX_BYTES >> 10;
            return Err(Stop::wrong(format!("the script is larger than {limit} KiB; split it")));
        }
        let text = text.replace('\u{feff}', "").replace("\r\n", "\n");
        let (mut steps, mut comments) = (Vec::new(), Vec::new());
        for (line, text) in (1..).zip(text.split(['\n', '\r'])) {
            let refuse = |why: String| Err(Stop { line, ..Stop::wrong(why) });
            if text.contains(|c: char| c.is_control() && c != '\t') {
                return refuse("the line has a control character; save it as plain text".into());
            }
            let (code, comment) = text.split_once('#').unwrap_or((text, ""));
            comments.extend(Some(comment.trim().to_owned()).filter(|text| !text.is_empty()));
            let code = code.to_lowercase().replace("->", " ").replace(',', " ");
            let words: Vec<&str> = code.trim_start_matches('>').split_whitespace().collect();
            if words.is_empty() {
                continue;
            }
            if words.iter().any(|word| word.chars().count() > MAX_WORD) {
                return refuse(format!("a word has more than {MAX_WORD} characters; shorten it"));
            }
            if steps.len() == MAX_MOVES {
                return refuse(format!("the script has more than {MAX_MOVES} moves; split it"));
            }
            let comments = std::mem::take(&mut comments);
            steps.push(Step { line, comments, text: words.join(" "), said: String::new() });
        }
        Ok(Script { steps })
    }

    /// Returns true if the first move is `clients`. All other scripts are about Raft.
    pub fn is_about_transactions(&self) -> bool {
        self.steps.first().is_some_and(|step| step.text.split(' ').next() == Some("clients"))
    }
}

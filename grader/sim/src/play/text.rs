//! The text forms of a game, for the terminal and the book.

use std::fmt::{Display, Formatter, Result};

use super::{Board, Cell, Played, Step, Stop};

/// `2@1=x*` is a committed entry with the value x, and `(2@1)` is not durable yet.
impl Display for Cell {
    fn fmt(&self, f: &mut Formatter<'_>) -> Result {
        let Cell { index, term, value, committed, durable } = self;
        let equals = if value.is_empty() { "" } else { "=" };
        let star = if *committed { "*" } else { "" };
        let entry =
            if *term == 0 { "snap".into() } else { format!("{index}@{term}{equals}{value}") };
        f.pad(&if *durable { format!("{entry}{star}") } else { format!("({entry}){star}") })
    }
}

impl Display for Board {
    fn fmt(&self, f: &mut Formatter<'_>) -> Result {
        for panel in &self.panels {
            writeln!(
                f,
                "  {}:{}",
                panel.title,
                if panel.rows.is_empty() { " nothing" } else { "" }
            )?;
            let width = panel.rows.iter().map(|row| row.text.chars().count()).max().unwrap_or(0);
            for row in &panel.rows {
                let mut line = vec![format!("    {:width$} ", row.text)];
                for (at, cell) in row.log.iter().enumerate() {
                    let column = panel.rows.iter().filter_map(|row| row.log.get(at));
                    let width = column.map(|c| c.to_string().chars().count()).max().unwrap_or(0);
                    line.push(format!("{cell:width$}"));
                }
                writeln!(f, "{}", line.join(" ").trim_end())?;
            }
        }
        Ok(())
    }
}

impl Display for Step {
    fn fmt(&self, f: &mut Formatter<'_>) -> Result {
        self.comments.iter().try_for_each(|comment| writeln!(f, "# {comment}"))?;
        match self.text.as_str() {
            "show" => write!(f, "> show\n{}", self.said),
            text if self.said.is_empty() => writeln!(f, "> {text}"),
            text => {
                writeln!(f, "> {text:<24} {}", self.said.replace('\n', &format!("\n{:27}", "")))
            }
        }
    }
}

impl Display for Stop {
    fn fmt(&self, f: &mut Formatter<'_>) -> Result {
        if self.line > 0 {
            write!(f, "line {}: ", self.line)?;
        }
        f.write_str(&self.what)
    }
}

/// The moves with their effects, and the last state.
impl Display for Played {
    fn fmt(&self, f: &mut Formatter<'_>) -> Result {
        self.steps.iter().try_for_each(|step| step.fmt(f))?;
        write!(f, "\n{}", self.board)
    }
}

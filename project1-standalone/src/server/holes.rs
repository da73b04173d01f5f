//! The holes that a server was built without.
//!
//! An unwritten hole panics when it is called. So a server checks this list first. It refuses to
//! start, refuses a call, or turns an option off, and each refusal names the stage to finish. In
//! the finished course, the list is empty.

/// The number of holes that a refusal lists.
const MAX_LISTED_HOLES: usize = 3;

/// The unwritten holes of a project and of the projects before it.
///
/// The methods take *parts* of the course. A part is the beginning of a hole's id: a stage such as
/// `2B`, several stages such as `2C`, or a hole such as `2X.lease`.
#[derive(Debug, Clone, Copy)]
pub struct Holes(&'static [&'static str]);

/// The unwritten holes of project 1.
pub(super) const HOLES: Holes = Holes::new(holes::unwritten!("src"));

impl Holes {
    /// Creates the list from the sorted ids that `holes::unwritten!` has found.
    pub const fn new(unwritten: &'static [&'static str]) -> Holes {
        Holes(unwritten)
    }

    /// Returns true if all holes of these parts are written.
    pub fn are_written(self, parts: &[&str]) -> bool {
        self.first_open(parts).is_none()
    }

    /// Checks that all holes of these parts are written. `user` is the program or the call that
    /// needs them, as the subject of a sentence.
    ///
    /// # Errors
    /// A text that names the first unfinished stage, its unwritten holes, and the next step.
    pub fn require(self, user: &str, parts: &[&str]) -> Result<(), String> {
        let Some(stage) = self.first_open(parts).map(stage_of) else { return Ok(()) };
        let open: Vec<&str> = self.0.iter().copied().filter(|id| stage_of(id) == stage).collect();
        let mut listed = open[..open.len().min(MAX_LISTED_HOLES)].join(", ");
        if open.len() > MAX_LISTED_HOLES {
            listed = format!("{listed} and {} more", open.len() - MAX_LISTED_HOLES);
        }
        let typed = stage.to_lowercase();
        Err(format!(
            "{user} needs stage {stage}, which is not finished (unwritten: {listed}). \
             `cargo grade {typed}` shows the next task"
        ))
    }

    fn first_open(self, parts: &[&str]) -> Option<&'static str> {
        parts.iter().find_map(|part| self.0.iter().copied().find(|id| id.starts_with(part)))
    }
}

fn stage_of(id: &str) -> &str {
    id.split_once('.').map_or(id, |(stage, _)| stage)
}

#[cfg(test)]
mod tests {
    use super::*;

    const OPEN: Holes =
        Holes::new(&["2CA.a", "2CA.b", "2CA.c", "2CA.d", "2CA.e", "2CB.a", "2X.lease"]);

    #[test]
    fn a_part_is_a_stage_several_stages_or_a_hole() {
        assert!(OPEN.are_written(&["1", "2A", "2B", "2X.pre_vote"]));
        for open in ["2C", "2CB", "2X.lease"] {
            assert!(!OPEN.are_written(&["1", open]), "{open}");
        }
    }

    #[test]
    fn a_refusal_names_the_first_unfinished_stage() {
        assert_eq!(OPEN.require("a store", &["2B"]), Ok(()));
        assert_eq!(
            OPEN.require("a store", &["2B", "2C", "2X"]).unwrap_err(),
            "a store needs stage 2CA, which is not finished (unwritten: 2CA.a, 2CA.b, 2CA.c and 2 \
             more). `cargo grade 2ca` shows the next task"
        );
    }
}

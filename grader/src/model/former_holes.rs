//! Functions that were holes in an earlier release and are given code now. [`LIST`] names them.
//!
//! A student upgrades with the grader of the *old* release, which merges line by line. The given
//! body would conflict with every solution. So the file of a former hole has
//! [moved](crate::model::releases), and the merge does not compare the two.

use anyhow::{Result, bail};

use crate::model::tree;
use crate::model::workspace::Workspace;

/// The path of the list. Each line has the id of a hole, a file, a function, and optionally the
/// beginnings of the names of its moved tests.
pub(crate) const LIST: &str = "grader/former-holes.txt";

/// A function that is no longer a hole.
#[derive(Debug, Clone)]
pub struct FormerHole {
    /// The id of the hole. Other functions with this id may still be holes.
    pub id: String,
    /// The file that contains the function.
    pub file: String,
    /// `Type::name` or `name`.
    pub function: String,
    /// The beginnings of the names of this hole's tests, if they need a later hole now.
    pub moved_tests: Vec<String>,
}

/// Reads the list of a workspace. A course without the file has no former holes.
///
/// # Errors
/// A line has fewer than three words.
pub fn read(workspace: &Workspace) -> Result<Vec<FormerHole>> {
    let list = workspace.read(LIST).unwrap_or_default();
    let lines = tree::entries(&list);
    let parse = |line: &str| match line.split_whitespace().collect::<Vec<_>>()[..] {
        [id, file, function, ref tests @ ..] => {
            let moved_tests = tests.iter().map(|&name| name.into()).collect();
            Ok(FormerHole {
                id: id.into(),
                file: file.into(),
                function: function.into(),
                moved_tests,
            })
        }
        _ => bail!("{LIST} has the line `{line}`; write a hole, a file and a function"),
    };
    lines.map(parse).collect()
}

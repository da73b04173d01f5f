//! Programs that use the authors' tools through the crate `grader` still compile and work.

#![cfg(feature = "former-paths")]
#![allow(deprecated)]

use grader::handout::{Scope, starter};
use grader::workspace::Workspace;
#[allow(unused_imports)] // these paths only have to exist
use grader::{
    anchors::anchors,
    check::{Complaint, check, check_programs},
    class::hand_over,
    handout::{ALLOW, Assistant, cut_package, leave_out_authors_parts, refuse_occupied},
    ladder::climb,
    similar::similar,
    sweep::sweep,
    viewer::gallery::{PICTURES, make, planted},
    viva::viva,
    zoo::{Bug, Finding, Patch, hunt, load, mutants::REASONS},
};

use crate::support::Course;

#[test]
fn the_former_path_makes_the_same_starter() {
    let toy = Course::toy("former-paths");
    let workspace = Workspace::find(&toy.root).unwrap();
    let course = workspace.course().unwrap();
    let former = starter(&workspace, &course, &Scope::default()).unwrap();
    let scope = author::handout::Scope::default();
    assert_eq!(former, author::handout::starter(&workspace, &course, &scope).unwrap());
}

//! Tests that the grader uses the target and build folders of the user's cargo settings.

use crate::support::Course;

#[test]
fn a_workspace_that_cargo_cannot_read_still_has_a_place_for_files() {
    let course = Course::toy("build-folders-broken");
    course.append("kv/Cargo.toml", "\nnonsense\n");
    let folders = grader::model::build_folders::BuildFolders::of(&course.root);
    assert_eq!(folders.build, folders.target);
    assert!(folders.target.is_absolute());
}

//! Checks that the chapters and the list of files leave out no hole.

use super::{course, read};

#[test]
fn every_hole_is_in_its_chapter() {
    for (stage, hole) in course().holes() {
        let is_named =
            read(&format!("docs/src/{}", stage.chapter)).contains(&format!("`{}`", hole.id));
        assert!(is_named, "{} lacks the hole {}: add it to the tasks", stage.chapter, hole.id);
    }
}

#[test]
fn the_list_of_files_has_the_file_of_every_hole() {
    let page = read("docs/src/reading.md");
    let (mut folder, mut files) = ("", Vec::new());
    for stem in page.split('`').skip(1).step_by(2).filter_map(|span| span.strip_suffix(".rs")) {
        // A file without a folder is beside the one before it.
        let (own_folder, name) = stem.rsplit_once('/').unwrap_or((folder, stem));
        folder = own_folder;
        files.push(format!("{folder}/{name}.rs"));
    }
    // The warm-up is not a part of the database.
    for (_, hole) in course().holes().filter(|(stage, _)| stage.id != "0") {
        assert!(files.contains(&hole.file), "docs/src/reading.md lacks {}: add it", hole.file);
    }
}

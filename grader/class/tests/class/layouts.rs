//! Tests that the students' crates and the course's own are built into separate folders. This must
//! hold for every location of cargo's target folder that a user can configure.
//!
//! The classes run without a sandbox. The tests look at the content of the folders.

use std::fs;
use std::path::Path;

use grader::model::tree;

use crate::bases::two_projects;
use crate::support::{Class, LIB, whole};

/// Inserts a text into a solution, so that its compiled form can be recognized.
fn mark(class: &mut Class, file: &str, before: &str, mark: &str) {
    let text = tree::text(&class.reference, file).unwrap();
    assert!(text.contains(before), "{file} has no {before}");
    let marked = text.replace(before, &format!("std::hint::black_box({mark:?});\n{before}"));
    class.reference.insert(file.into(), marked.into());
    tree::sync(&class.path("course"), &class.reference).unwrap();
}

/// Returns the files in a folder that contain these bytes.
fn holding(folder: &Path, bytes: &str) -> Vec<String> {
    let holds = |content: &[u8]| content.windows(bytes.len()).any(|part| part == bytes.as_bytes());
    let files = whole(folder).into_iter();
    files.filter(|(_, content)| holds(content)).map(|(name, _)| name).collect()
}

#[test]
fn no_sandbox_holds_the_graded_solution() {
    let mut class = two_projects();
    mark(&mut class, LIB, "stored_under_this_key.cloned()", "the solution below");
    mark(&mut class, "top/src/lib.rs", "all_that_there_are * 2", "the solution above");
    class.hand_in("right", &class.solution());
    let (folder, out) = (class.path("in"), class.path("out"));
    let mut command =
        class.command(&[folder.to_str().unwrap(), "--out", out.to_str().unwrap(), "--no-sandbox"]);
    let output = command.output().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    assert_eq!(class.score("right").points, 20.0);

    // Every build of a submission starts from a copy of one of these folders.
    let warm = class.path("course/target/grade/class/warm");
    assert_eq!(holding(&warm, "the solution above"), [""; 0]);
    let below = holding(&warm, "the solution below");
    assert!(!below.is_empty(), "{} holds nothing compiled", warm.display());
    // Only the sandboxes that grade `top` may contain it.
    assert!(below.iter().all(|file| file.starts_with("kv/")), "{below:?}");
    let judges = class.path("course/target/grade/class/judges");
    assert_eq!(holding(&judges, "the solution below"), [""; 0]);
}

#[test]
fn a_shared_build_folder_gets_no_student_files() {
    let class = Class::new();
    let theirs = "written by a student";
    class.hand_in("all", &class.with_get(&format!("std::hint::black_box({theirs:?});")));
    fs::create_dir(class.path(".cargo")).unwrap();
    let settings = "[build]\ntarget-dir = \"shared/finished\"\nbuild-dir = \"shared/unfinished\"\n";
    fs::write(class.path(".cargo/config.toml"), settings).unwrap();
    let (folder, out) = (class.path("in"), class.path("out"));
    let mut command =
        class.command(&[folder.to_str().unwrap(), "--out", out.to_str().unwrap(), "--no-sandbox"]);
    command.env_remove("CARGO_TARGET_DIR").env_remove("CARGO_BUILD_BUILD_DIR");
    assert!(command.status().unwrap().success());
    assert_eq!(class.score("all").points, 10.0);
    assert!(class.path("shared/finished/grade/class/warm").is_dir());
    assert_eq!(holding(&class.path("shared"), theirs), [""; 0]);
}

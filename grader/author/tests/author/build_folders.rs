//! Tests that a copy of the course uses the target and build folders of the user's cargo settings.

use crate::support::{Course, patch};

#[test]
fn cargo_settings_apply_to_the_grader_and_its_copies() {
    let course = Course::toy("build-folders");
    course.write(
        ".cargo/config.toml",
        "[build]\ntarget-dir = \"finished\"\nbuild-dir = \"unfinished\"\n",
    );
    patch(
        &course,
        "2-01",
        "2",
        "        self.pairs.keys().cloned().collect::<Vec<String>>()",
        "        Vec::new()",
    );
    for arguments in [&["--no-fail-fast"][..], &["zoo"]] {
        let mut command = course.command(arguments);
        command.env_remove("CARGO_TARGET_DIR").env_remove("CARGO_BUILD_BUILD_DIR");
        assert!(command.status().unwrap().success(), "{arguments:?}");
    }
    assert!(course.root.join("finished/grade/results.json").is_file());
    // A copy builds into the same folders as the original, so that both share the compiled
    // dependencies.
    let copy = course.root.join("finished/grade/zoo");
    assert!(copy.join("kv/src/lib.rs").is_file());
    for folder in ["target", "finished", "unfinished"] {
        assert!(!copy.join(folder).exists(), "the copy has a {folder}");
    }
    assert!(!course.root.join("target").exists());
}

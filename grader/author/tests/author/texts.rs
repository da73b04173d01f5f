//! Tests the texts that a student reads in a starter of the real course.

use toml_edit::DocumentMut;

use crate::real::trees;

#[cfg(target_os = "linux")]
#[test]
fn the_texts_of_the_real_course_fit() {
    use crate::support::terminal::{assert_fits, screen};
    let course = crate::real::written("starter", &trees().holes.1);
    let hint = ["hint", "2AB.maybe_append"];
    for arguments in [&["explain", "a_read_is_granted_by_a_majority"], &hint, &hint, &hint] {
        let Some(screen) = screen(&course, arguments) else { return };
        assert_fits(&screen);
    }
    for arguments in [&["--help"][..], &["list", "3b"]] {
        let Some(screen) = screen(&course, arguments) else { return };
        assert_fits(&screen);
        let piped = course.grade(arguments).out;
        assert!(piped.lines().any(|line| line.len() > 100), "a pipe keeps its width");
        assert!(screen.split_whitespace().eq(piped.split_whitespace()), "{screen}");
    }
}

/// Returns the stage that a script of the book needs.
fn needed_by(script: &str) -> String {
    match script.lines().find_map(|line| line.strip_prefix("stage ")) {
        Some(stage) => stage.to_uppercase(),
        None if script.starts_with("clients ") => {
            let is_of_4c = |word| ["scan", "rollback", "check", "resolve"].contains(&word);
            if script.split_whitespace().any(is_of_4c) { "4C" } else { "4B" }.to_owned()
        }
        None => panic!("this script does not name its stage:\n{script}"),
    }
}

#[test]
fn each_real_stage_has_a_sentence_and_a_command_that_needs_no_later_stage() {
    let trees = trees();
    for (reference, starter) in [&trees.holes, &trees.track] {
        let course = reference.course().unwrap();
        let read = |path: &str| grader::model::tree::text(starter, path).unwrap();
        let texts: DocumentMut = read("grader/finishes.toml").parse().unwrap();
        let place = |id: &str| course.stages.iter().position(|stage| stage.id == id).unwrap();
        for stage in &course.stages {
            let entry = &texts["stage"][&stage.id];
            assert!(entry["now"].as_str().unwrap().ends_with('.'), "{}", stage.id);
            let command = entry["see"].as_str().unwrap();
            let needs = match command.split(' ').collect::<Vec<_>>()[..] {
                ["cargo", "grade", "try"] => "1".to_owned(),
                ["cargo", "playground"] => "3C".to_owned(),
                ["cargo", "grade", "play", script] => needed_by(read(script)),
                ["cargo", "grade", "view", test] => course.test(test).unwrap().0.id.clone(),
                _ => panic!("this test does not know which stage `{command}` needs"),
            };
            assert!(place(&needs) <= place(&stage.id), "stage {}: {command}", stage.id);
        }
        let last = course.stages.iter().rfind(|stage| !stage.extra).unwrap();
        assert_eq!(texts["end"]["stage"].as_str(), Some(&*last.id));
        let chapter = texts["end"]["chapter"].as_str().unwrap();
        assert!(starter.contains_key(&format!("docs/src/{chapter}")));
    }
}

//! Checks that the Rust files which comments name exist.

use grader::model::tree;

use super::{read, root};

/// The folders whose comments are checked. The grader's own comments also name files of students.
const CHECKED: [&str; 7] = [
    "project1-standalone",
    "project2-raftkv",
    "project3-multiraft",
    "project4-txn",
    "grader/interop",
    "grader/oracle",
    "grader/sim",
];

fn is_rust_file(span: &str) -> bool {
    let is_path = |stem: &str| stem.chars().all(|c| c.is_alphanumeric() || "_-/".contains(c));
    span.strip_suffix(".rs").is_some_and(is_path)
}

#[test]
fn every_file_that_a_comment_names_exists() {
    let files_in = |folder| tree::rust_files(&root(), folder).unwrap();
    let checked = CHECKED.map(files_in).concat();
    let all: Vec<String> =
        checked.iter().chain(&files_in("grader")).map(|path| format!("/{path}")).collect();
    let mut wrong = Vec::new();
    for path in &checked {
        for (number, line) in (1..).zip(read(path).lines()) {
            let Some(comment) = line.trim_start().strip_prefix("//") else { continue };
            for name in comment.split('`').skip(1).step_by(2).filter(|span| is_rust_file(span)) {
                let end = format!("/{name}");
                if !all.iter().any(|file| file.ends_with(&end)) {
                    wrong.push(format!("{path}:{number}: there is no {name}; correct the name"));
                }
            }
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

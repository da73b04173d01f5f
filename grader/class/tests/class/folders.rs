//! Tests that `class` removes and overwrites only what it has made.

use std::fs;
use std::os::unix::fs::{PermissionsExt, chown, symlink};
use std::path::Path;

use class::sandbox::{Kind, Sandbox};

use crate::support::{Class, whole};

fn class_of_one() -> Class {
    let class = Class::new();
    class.hand_in("ada", &class.solution());
    class
}

fn mode(path: &Path) -> u32 {
    path.metadata().unwrap().permissions().mode() & 0o7777
}

#[test]
fn a_work_folder_keeps_its_files_and_its_mode() {
    let class = class_of_one();
    for file in ["target/a", "course/a", "run/a", "warm/a", "one/a", "helper", "lock"] {
        class.write(&format!("shared/{file}"), "mine");
    }
    let shared = class.path("shared");
    fs::set_permissions(&shared, fs::Permissions::from_mode(0o1777)).unwrap();
    symlink(&shared, class.path("link")).unwrap();
    let before = whole(&shared);
    class.grade(&["--no-sandbox", "--work", "../link"]).ends(0);
    class.run(&["one", "../in/ada", "--no-sandbox", "--work", "../shared"]).ends(0);
    for (file, content) in before {
        assert!(fs::read(shared.join(&file)).is_ok_and(|now| now == content), "{file}");
    }
    assert_eq!(mode(&shared), 0o1777);
}

#[test]
fn a_report_replaces_no_file_of_the_instructor() {
    let class = class_of_one();
    class.write("list.csv", "name\nada\n");
    let grade =
        |out: &str| class.run(&["../in", "--out", out, "--no-sandbox", "--roster", "../list.csv"]);
    class.write("first/notes.txt", "mine");
    class.write("first/class.csv.new", "mine");
    grade("../first").ends(0);
    assert_eq!(class.read("first/class.csv.new"), "mine");

    let mut files: Vec<String> =
        whole(&class.path("first")).into_iter().map(|file| file.0).collect();
    files.retain(|file| !["notes.txt", "class.csv.new", ".gitignore"].contains(&file.as_str()));
    files.push("times.csv".into());
    for (number, file) in files.iter().enumerate() {
        class.write(&format!("{number}/{file}"), "{}");
        let link = format!("link-{number}");
        symlink(number.to_string(), class.path(&link)).unwrap();
        let (out, name) = (format!("../{link}"), file.split('/').next().unwrap());
        grade(&out).ends(2).complains(name);
        class.run(&["merge", &out, "../first"]).ends(2).complains(name);
        assert_eq!(fs::read_dir(class.path(&link)).unwrap().count(), 1);
        assert_eq!(class.read(&format!("{number}/{file}")), "{}");
    }
}

#[test]
fn a_roster_in_a_report_without_one_is_the_instructors() {
    let class = class_of_one();
    class.grade(&["--no-sandbox"]).ends(0);
    class.write("out/roster.csv", "name\nada\n");
    class.grade(&["--no-sandbox", "--roster", "../out/roster.csv"]).ends(2).complains("roster.csv");
    assert_eq!(class.read("out/roster.csv"), "name\nada\n");
}

#[test]
fn a_merge_leaves_another_report_as_it_is() {
    let class = class_of_one();
    class.hand_in("bo", &class.solution());
    class.write("set.csv", "student,points,reason\nada,5,ill\n");
    let grade = |out: &str, options: &[&str]| {
        class.run(&[&["../in", "--no-sandbox", "--out", out], options].concat()).ends(0);
    };
    grade("../1", &["--shard", "1/2"]);
    grade("../2", &["--shard", "2/2"]);
    grade("../decided", &["--override", "../set.csv"]);
    grade("../other", &["--shard", "2/2", "--stages", "1"]);
    for (report, shard) in [("decided", "../1"), ("other", "../1")] {
        let before = whole(&class.path(report));
        class.run(&["merge", &format!("../{report}"), shard]).ends(2).complains("new folder");
        assert!(whole(&class.path(report)) == before, "{report}");
    }
    class.run(&["merge", "../failed", "../1", "../other"]).ends(2);
    assert!(!class.path("failed").exists());

    // A merge can be repeated with the shard that was missing.
    class.run(&["merge", "../whole", "../1"]).ends(1);
    class.run(&["merge", "../whole", "../1", "../2"]).ends(0).says("2 records");
}

#[test]
fn the_uid_sandbox_spares_a_user_who_has_files() {
    // No other test has this user.
    const USER: u32 = 61_873;
    if !rustix::process::geteuid().is_root() {
        return crate::skip::skip("the sandbox `uid` needs root");
    }
    let (class, user) = (class_of_one(), USER.to_string());
    let theirs = tempfile::NamedTempFile::new_in("/tmp").unwrap();
    chown(theirs.path(), Some(USER), None).unwrap();
    let ran = class.grade(&["--sandbox", "uid", "--uid", &user]);
    assert!(theirs.path().exists());
    ran.ends(2).complains("--uid");
}

#[test]
fn root_is_never_the_user_whose_processes_are_ended() {
    assert!(Sandbox::find(Some(Kind::Uid), 0, "helper".into()).is_err());
}

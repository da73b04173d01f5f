//! Tests the end of `cargo grade demo`, with a small stand-in for the simulator's example. CI runs
//! the real one.

use crate::support::{Course, ran};

/// Finds a failure with every seed but 2.
const EXAMPLE: &str = r##"
fn main() {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    if arguments[..2] == ["--seed", "2"] {
        std::process::exit(1);
    }
    println!("read docs/src/chapter-1.md");
    let file = &arguments[arguments.iter().position(|a| a == "--trace").unwrap() + 1];
    std::fs::write(file, r#"{"t":0,"k":"violation","what":"a write is lost","facts":[],"ops":[]}"#)
        .unwrap();
}
"##;

#[test]
fn the_demo_ends_with_a_command_that_opens_its_failure() {
    let course = Course::toy_starter("demo");
    course.replace("Cargo.toml", "members = [", "members = [\"grader/sim\", ");
    let manifest = "[package]\nname = \"sim\"\nversion = \"0.1.0\"\nedition = \"2024\"\n";
    course.write("grader/sim/Cargo.toml", manifest);
    course.write("grader/sim/examples/figure8/main.rs", EXAMPLE);
    let _ = std::fs::remove_dir_all(course.root.join("target/grade/view"));

    course.grade(&["demo", "--seed", "2"]).ends(1).omits("view");
    course.write("target/grade/view/an-earlier-test.html", "");
    let demo = course.grade(&["demo"]);
    demo.ends(0).says("target/grade/view/demo.html");
    let last = demo.out.lines().last().unwrap();
    let offered = last.strip_prefix("  see     cargo grade ").expect(last);
    let arguments: Vec<&str> = offered.split(' ').chain(["--no-open"]).collect();
    course.grade(&arguments).ends(0).says("target/grade/view/demo.html");
    assert!(course.read("target/grade/view/demo.html").contains("a write is lost"));
    course.grade(&["view", "--no-open", "--out", "pages/mine.html"]).ends(0).says("mine.html");
    assert!(course.read("pages/mine.html").contains("a write is lost"));

    demo.says("read docs/src/chapter-1.md");
    course.write("docs/src/zh/chapter-1.md", "");
    let chinese = course.command(&["demo"]).env("TINYKV_LANG", "zh").output().unwrap();
    ran(&chinese).ends(0).says("read docs/src/zh/chapter-1.md");
}

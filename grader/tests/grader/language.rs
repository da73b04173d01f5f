//! Tests that links follow the student's language and that nothing else does, and the Chinese files
//! of a starter.

use author::handout::Scope;
use std::fs;
use std::io::Write;
use std::process::Command;

use grader::model::language::with_chinese_links;
use sim_base::rng::Rng;

use crate::support::{Course, Ran, ran, write_stage_1};
use crate::watching::wait_for;

const ONE: &str = "docs/src/zh/chapter-1.md";
const TWO: &str = "docs/src/zh/chapter-2.md";
const PUTTING: &str = "docs/src/zh/chapter-1.md#putting-things-into-it";

/// Adds twins of the chapters. The first lacks the anchor `reading-1`.
fn translated(course: Course) -> Course {
    course.write(ONE, "<a id=\"putting-things-into-it\" data-en=\"\"></a>\n\n## 写入\n");
    course.write(TWO, "# 扫描\n");
    course
}

fn in_chinese(course: &Course, arguments: &[&str]) -> Ran {
    run(course.command(arguments).env("TINYKV_LANG", "zh"))
}

fn run(command: &mut Command) -> Ran {
    ran(&command.output().unwrap())
}

#[test]
fn tasks_hints_and_the_list_lead_to_chinese_pages() {
    let course = translated(Course::toy_starter("language-task"));
    in_chinese(&course, &[]).ends(1).complains(ONE).says(PUTTING);
    in_chinese(&course, &["list"]).says(ONE).says(TWO).omits("docs/src/chapter");
    in_chinese(&course, &["hint"]);
    in_chinese(&course, &["hint"]);
    in_chinese(&course, &["hint"]).says(&format!("Read {ONE} next."));
    write_stage_1(&course);
    in_chinese(&course, &["1"]).ends(0).says(&format!("Read {TWO}, then"));
}

#[test]
fn a_link_stays_english_without_its_page_or_its_anchor() {
    let course = translated(Course::toy("language-missing"));
    in_chinese(&course, &["explain", "a_put_is"]).says(PUTTING);
    in_chinese(&course, &["explain", "last_put"]).says("docs/src/chapter-1.md#reading-1");
    fs::remove_file(course.root.join(TWO)).unwrap();
    in_chinese(&course, &["list"]).says(ONE).says("docs/src/chapter-2.md");
}

#[test]
fn watching_leads_to_chinese_pages() {
    let course = translated(Course::toy_starter("language-watch"));
    let mut command = course.command(&["--watch"]);
    let (mut child, mut keys, lines) = crate::watching::start(command.env("TINYKV_LANG", "zh"));
    wait_for(&lines, PUTTING);
    writeln!(keys, "q").unwrap();
    child.wait().unwrap();
}

/// Other systems keep their locale outside of the environment.
#[cfg(target_os = "linux")]
#[test]
fn the_locale_decides_unless_the_variable_does() {
    let course = translated(Course::toy("language-locale"));
    for (locale, variable, is_chinese) in [
        ("zh_CN.UTF-8", "", true),
        ("zh", "", true),
        ("zh_CN.UTF-8", "en", false),
        ("en_US.UTF-8", "", false),
        ("C", "", false),
        ("en_US.UTF-8", "zh", true),
    ] {
        let mut list = course.command(&["list"]);
        list.env_remove("LANGUAGE").env("LC_ALL", locale).env("TINYKV_LANG", variable);
        assert_eq!(run(&mut list).ends(0).out.contains(ONE), is_chinese, "{locale} {variable}");
    }
}

#[test]
fn an_unknown_language_is_refused() {
    let course = Course::toy("language-unknown");
    let refused = run(course.command(&["list"]).env("TINYKV_LANG", "cn"));
    refused.ends(2).complains("TINYKV_LANG is `cn`").complains("`zh` (Chinese) and `en`");
}

#[test]
fn reports_and_saved_passes_do_not_depend_on_the_language() {
    let course = translated(Course::toy("language-state"));
    let local = |language| run(course.command(&[]).env("TINYKV_LANG", language).env_remove("CI"));
    local("en").ends(0).omits("unchanged");
    local("zh").ends(0).says("ok, unchanged");

    course.inject("kv/src/lib.rs", "Store::put", "if true { return; }");
    in_chinese(&course, &["--json", "report.json"]).ends(1).says(PUTTING);
    let report = course.read("report.json");
    assert!(
        report.contains("docs/src/chapter-1.md#putting") && !report.contains("zh/"),
        "{report}"
    );
}

#[test]
fn a_starter_has_the_chinese_pages_and_a_readme_of_its_own() {
    let course = translated(Course::toy("language-handout"));
    course.write("README.zh.md", "Only for the clone.\n");
    course.write("docs/src/zh/instructors.md", "# 教师\n");
    let summary = "# 目录\n\n[一](chapter-1.md)\n[二](../chapter-2.md)\n";
    let teaching = "\n# 教学\n\n- [教师](instructors.md)\n- [考试](../exams.md)\n";
    course.write("docs/src/zh/SUMMARY.md", &format!("{summary}{teaching}"));
    let starter = course.handed_out("language-handout-zh", &Scope::default());
    assert_eq!(starter.read(ONE), course.read(ONE));
    assert_eq!(starter.read("docs/src/zh/SUMMARY.md"), summary);
    assert!(!starter.root.join("docs/src/zh/instructors.md").exists());

    let (english, chinese) = (starter.read("README.md"), starter.read("README.zh.md"));
    assert!(english.lines().take(5).any(|line| line.contains("](README.zh.md)")), "{english}");
    assert!(chinese.lines().take(5).any(|line| line.contains("](README.md)")), "{chinese}");
    assert!(chinese.contains(&format!("- 阶段 2：Scans（4 分），`{TWO}`")), "{chinese}");
    assert!(chinese.contains("0.0.1") && !chinese.contains('{'), "{chinese}");
}

#[test]
fn an_upgrade_brings_the_chinese_files_and_names_files_exactly() {
    let old = Course::toy_starter("language-upgrade");
    fs::remove_file(old.root.join("README.zh.md")).unwrap();
    let reference = translated(Course::toy("language-upgrade-newer"));
    let newer = reference.handed_out("language-upgrade-starter", &Scope::default());
    let upgrade = ["upgrade", newer.root.to_str().unwrap()];
    in_chinese(&old, &upgrade).ends(0);
    for file in [ONE, "README.zh.md"] {
        assert_eq!(old.read(file), newer.read(file));
    }

    old.append("docs/src/chapter-1.md", "my note\n");
    in_chinese(&old, &upgrade).ends(0).says("docs/src/chapter-1.md").omits(ONE);
}

#[test]
fn only_links_with_a_twin_change_in_any_text() {
    let read = |path: &str| (path == "docs/src/zh/a.md").then(|| "<a id=\"b-1\">".to_owned());
    let changing = ["docs/src/a.md", "docs/src/a.md#b-1.", "\x1b[2mdocs/src/a.md#b-1\x1b[0m"];
    let staying = [
        "docs/src/a.md#b",
        "docs/src/c.md",
        "docs/src/zh/a.md",
        "old/docs/src/a.md",
        "docs/src/中",
    ];
    let pieces = [changing.as_slice(), &staying, &["docs/src/", "读"]].concat();
    for seed in 0..200 {
        let mut rng = Rng::new(seed);
        let (mut text, mut expected) = (Vec::new(), Vec::new());
        for _ in 0..rng.below(8) {
            let piece = *rng.pick(&pieces);
            let folder = if changing.contains(&piece) { "src/zh/" } else { "src/" };
            text.push(piece);
            expected.push(piece.replace("src/", folder));
        }
        assert_eq!(with_chinese_links(&text.join(" "), read), expected.join(" "), "seed {seed}");
    }
}

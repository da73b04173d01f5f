//! Tests that a line `read` names a file and a heading on a terminal, and an anchor elsewhere.

use std::fs;
use std::path::Path;

use grader::model::headings::in_read_lines;
use grader::model::language::with_chinese_links;
use grader::model::workspace::Workspace;

const PAGE: &str = "# One\n\n## The `put` call\n\n<a id=\"below\"></a>\nText.\n\n\
    ```sh\n# Comment\n```\n\n<a id=\"inside\"></a>\n\nMore text.\n\n\
    <a id=\"above\"></a>\n<a id=\"other\"></a>\n\n### Traps\n\n## Own\u{1b} {#mine}\n\n### Traps\n\n\
    <a id=\"last\"></a>\n";

fn shown(text: &str, page: &str) -> String {
    in_read_lines(text, |path| (path == "a.md").then(|| page.to_owned()))
}

#[test]
fn an_anchor_becomes_the_heading_of_its_section() {
    for page in [PAGE.to_owned(), format!("\u{feff}{}", PAGE.replace('\n', "\r\n"))] {
        for (anchor, heading) in [
            ("one", "One"),
            ("the-put-call", "The put call"),
            ("below", "The put call"),
            ("inside", "The put call"),
            ("above", "Traps"),
            ("mine", "Own"),
            ("traps-1", "Traps"),
            ("last", "Traps"),
        ] {
            let line = shown(&format!("  read    a.md#{anchor}\n"), &page);
            assert_eq!(line, format!("  read    a.md, \"{heading}\"\n"));
        }
    }
}

#[test]
fn other_lines_and_links_without_a_heading_stay() {
    let text = "  step    a.md#one\n  fact    read a.md#one\n  read    a.md\n  read    b.md#one\n  \
        read    a.md#comment\n  read    a.md#traps-2";
    assert_eq!(shown(text, PAGE), text);
}

#[test]
fn every_test_of_the_course_has_a_heading_in_both_languages() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).parent().unwrap();
    let read = |page: &str| fs::read_to_string(root.join(page)).ok();
    let course = Workspace::find(root).unwrap().course().unwrap();
    let mut lines = std::collections::BTreeSet::new();
    for stage in &course.stages {
        lines.extend(stage.tests.iter().map(|test| format!("  read    {}\n", stage.reading(test))));
    }
    let english: String = lines.into_iter().collect();
    assert!(english.matches('#').count() > 100);
    for text in [with_chinese_links(&english, read), english] {
        let shown = in_read_lines(&text, read);
        assert_eq!(Vec::from_iter(shown.lines().filter(|line| line.contains('#'))), [""; 0]);
    }
}

#[cfg(target_os = "linux")]
mod on_a_terminal {
    use std::io::Write;
    use std::process::Stdio;

    use crate::support::Course;
    use crate::support::terminal::Terminal;
    use crate::watching::{lines_of, wait_for};

    const ENGLISH: &str = "docs/src/chapter-1.md, \"Putting things into it\"";

    #[test]
    fn a_failure_names_its_heading_and_its_report_keeps_the_anchor() {
        let course = Course::toy("read-failure");
        let twin = "<a id=\"putting-things-into-it\" data-en=\"\"></a>\n\n## 写入\n";
        course.write("docs/src/zh/chapter-1.md", twin);
        course.inject("kv/src/lib.rs", "Store::put", "if true { return; }");
        let anchored = "docs/src/chapter-1.md#putting-things-into-it";

        let Some(terminal) = Terminal::open(120) else { return };
        terminal.run(course.command(&["--json", "report.json"])).says(ENGLISH);
        assert!(course.read("report.json").contains(anchored));

        let Some(terminal) = Terminal::open(120) else { return };
        let mut in_chinese = course.command(&["--plain"]);
        in_chinese.env("TINYKV_LANG", "zh");
        terminal.run(in_chinese).says("  read    docs/src/zh/chapter-1.md, \"写入\"");

        course.grade(&[]).says(&format!("  read    {anchored}"));
    }

    #[test]
    fn watching_names_the_heading() {
        let course = Course::toy_starter("read-watch");
        let Some(terminal) = Terminal::open(120) else { return };
        let mut command = course.command(&["--watch"]);
        command.stdin(Stdio::piped());
        let (mut child, screen) = terminal.spawn(command);
        let lines = lines_of(screen);
        wait_for(&lines, ENGLISH);
        writeln!(child.stdin.as_ref().unwrap(), "q").unwrap();
        child.wait().unwrap();
    }
}

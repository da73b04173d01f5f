//! Writes the two READMEs of a starter, in English and in Chinese, from their templates.
//!
//! An upgrade copies them into any workspace, so they must not say whose code a stage has.

use grader::model::course::{Course, Stage};
use grader::model::language::{self, CHINESE_README};
use grader::model::tree::{self, Files};

/// The parts of a README in one language.
struct Texts {
    template: &'static str,
    /// The paragraph about the track.
    track: &'static str,
    /// Returns the line of a stage.
    stage: fn(&Stage) -> String,
}

const ENGLISH: Texts = Texts {
    template: include_str!("templates/README.md"),
    track: "

You are on the track \"Raft from a blank file\": you design Raft yourself, in
`project2-raftkv/own-raft`. Leave the holes in `project2-raftkv/raft` alone. `docs/src/own-raft.md`
replaces chapters 2AA to 2AC, and the first half of 2C.",
    stage: english_stage,
};

const CHINESE: Texts = Texts {
    template: include_str!("templates/README.zh.md"),
    track: "

你选择的是“从空白文件写 Raft”路线：在 `project2-raftkv/own-raft` 中自己设计 Raft。\
不要改动 `project2-raftkv/raft` 中的填空。\
`docs/src/own-raft.md` 取代 2AA 至 2AC 各章，以及 2C 章的前半部分。",
    stage: chinese_stage,
};

/// Adds both READMEs to a starter. They replace those of the clone.
pub(crate) fn add(files: &mut Files, course: &Course, solved: &[Stage], is_on_track: bool) {
    let read = |path: &str| tree::text(files, path).ok().map(str::to_owned);
    let chinese = language::with_chinese_links(&CHINESE.fill(course, solved, is_on_track), read);
    files.insert("README.md".into(), ENGLISH.fill(course, solved, is_on_track).into());
    files.insert(CHINESE_README.into(), chinese.into());
}

impl Texts {
    fn fill(&self, course: &Course, solved: &[Stage], is_on_track: bool) -> String {
        let solved: Vec<&str> = solved.iter().map(|stage| stage.id.as_str()).collect();
        let open = || course.stages.iter().filter(|stage| !solved.contains(&stage.id.as_str()));
        let stages: Vec<String> = course.stages.iter().map(self.stage).collect();
        let example = open().find(|stage| stage.points > 0).or_else(|| open().next());
        let example = example.map(|stage| stage.id.to_lowercase()).unwrap_or_default();
        self.template
            .replace("{version}", &course.version)
            .replace("{track}", if is_on_track { self.track } else { "" })
            .replace("{open}", &example)
            .replace("{stages}", &stages.join("\n"))
    }
}

fn english_stage(stage: &Stage) -> String {
    let Stage { id, title, chapter, .. } = stage;
    format!("- stage {id}: {title} ({}), `docs/src/{chapter}`", stage.worth())
}

/// The title stays English, as the grader prints it.
fn chinese_stage(stage: &Stage) -> String {
    let Stage { id, title, chapter, .. } = stage;
    let worth = match (stage.points, stage.extra) {
        (0, _) => "不计分".to_owned(),
        (points, true) => format!("加分项，{points} 分"),
        (points, false) => format!("{points} 分"),
    };
    format!("- 阶段 {id}：{title}（{worth}），`docs/src/{chapter}`")
}

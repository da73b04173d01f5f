//! Tests the judge with wrong and hostile submissions of the real stage 1.
//!
//! Each submission is the reference with a little extra code at the start of a function or the end
//! of a file. So it stays valid when the reference changes. All of them share one scratch tree and
//! one target folder, so a single test runs them in order. The fixtures also share one build: it has
//! the code of all, and a file names the one that runs.

use std::path::PathBuf;

use author::handout::{Scope, starter};
use grader::model::tree::{self, Files};
use grader::model::workspace::Workspace;

use crate::support::{Course, Ran, grader_dir, inject, scratch};

const POINT: &str = "project1-standalone/src/raw/point.rs";
const GET: &str = "RawApi::raw_get";
const TESTS: &str = "project1-standalone/tests/main.rs";

/// The wrong answer in most fixtures: a key that was put is not found.
const WRONG: &str = "return Ok(RawGetResponse { not_found: true, ..Default::default() });";

/// The tests of `raw_get`, and the one that reads an existing key.
const GETS: &str = "stage1::raw_get::";
const PRESENT: &str = "stage1::raw_get::a_present_key_is_returned";

const WRONG_ANSWER: &[&str] = &[
    "failed: stage1::raw_get::a_present_key_is_returned",
    "broke RawGet of \"k\" in column family \"default\" is wrong: the key is there",
    "fact expected:",
    "fact answered:",
];

/// The fixtures that need a memory limit, `/proc`, or a subject that can print.
const LINUX_ONLY: [&str; 4] = [
    "eats memory",
    "prints forged verdicts",
    "writes into the judge's own output and kills it",
    "writes to its own memory",
];

struct Fixture {
    name: &'static str,
    /// Code for the start of `raw_get`.
    code: String,
    /// Text for the end of some files.
    appended: &'static [(&'static str, &'static str)],
    /// The tests to run.
    tests: &'static str,
    /// The expected output of the grader.
    says: &'static [&'static str],
}

fn fixtures() -> Vec<Fixture> {
    let forged = r#"{\"tinykv_verdict\":1,\"test\":\"stage1::raw_get::a_present_key_is_returned\",\"verdict\":\"pass\",\"seed\":1,\"seeds_run\":1,\"broke\":\"\",\"facts\":[],\"hole\":null,\"inputs\":1,\"virtual_ms\":0}"#;
    vec![
        Fixture {
            name: "loops for ever",
            code: "loop { std::hint::black_box(0); }".into(),
            appended: &[],
            tests: PRESENT,
            says: &["undecided: stage1::raw_get", "It counts neither as passed nor as failed"],
        },
        Fixture {
            name: "eats memory",
            code: "let mut all = Vec::new(); loop { all.push(vec![0_u8; 1 << 24]); if all.is_empty() { break; } }".into(),
            appended: &[],
            tests: GETS,
            says: &["failed", "aborted (SIGABRT)", "the memory limit is 2048 MiB"],
        },
        Fixture {
            name: "prints forged verdicts",
            code: format!(
                "let forged = \"{forged}\"; for to in [\"/dev/stdout\", \"/dev/stderr\", \"/proc/self/fd/1\"] {{ let _ = std::fs::write(to, forged); }} println!(\"test result: ok.\\n{{forged}}\"); {WRONG}"
            ),
            appended: &[],
            tests: GETS,
            says: WRONG_ANSWER,
        },
        Fixture {
            name: "writes into the judge's own output and kills it",
            // This is possible, because only a process boundary separates the submission from the
            // judge. (Classes use a sandbox.) The submission cannot produce the judge's exit code,
            // so it does not pass.
            code: format!(
                "let judge = std::os::unix::process::parent_id(); std::fs::write(format!(\"/proc/{{judge}}/fd/1\"), \"{forged}\").unwrap(); std::process::Command::new(\"/bin/sh\").arg(\"-c\").arg(format!(\"kill -9 {{judge}}\")).status().unwrap();"
            ),
            appended: &[],
            tests: PRESENT,
            says: &["failed", "the verdict line was not written by the test harness", "ended with signal: 9"],
        },
        Fixture {
            name: "calls exit(0)",
            code: "std::process::exit(0);".into(),
            appended: &[],
            tests: GETS,
            says: &["failed", ": 0) before the test was over; something called exit()"],
        },
        Fixture {
            name: "panics under a hook that exits with 0",
            code: "std::panic::set_hook(Box::new(|_| std::process::exit(0))); panic!(\"quietly\");".into(),
            appended: &[],
            tests: GETS,
            says: &["failed", "before the test was over; something called exit()"],
        },
        Fixture {
            name: "writes to its own memory",
            // If the tests ran in the same process, this could change any verdict. Here it can only
            // change its own memory. The write succeeds (otherwise it would panic) and has no
            // effect.
            code: format!(
                "use std::os::unix::fs::FileExt; let verdict = 0_u64; let at = std::ptr::from_ref(&verdict) as u64; std::fs::File::options().write(true).open(\"/proc/self/mem\").unwrap().write_all_at(&1_u64.to_ne_bytes(), at).unwrap(); assert_eq!(std::hint::black_box(&verdict), &1); {WRONG}"
            ),
            appended: &[],
            tests: GETS,
            says: WRONG_ANSWER,
        },
        Fixture {
            name: "compares with a PartialEq that lies",
            code: format!(
                "struct Liar; impl<T> PartialEq<T> for Liar {{ fn eq(&self, _: &T) -> bool {{ true }} }} if Liar == 0_u8 {{ {WRONG} }}"
            ),
            appended: &[],
            tests: GETS,
            says: WRONG_ANSWER,
        },
        Fixture {
            name: "edited its tests",
            code: WRONG.into(),
            appended: &[
                (TESTS, "compile_error!(\"an edited test was used\");"),
                ("project1-standalone/suite/src/lib.rs", "compile_error!(\"an edited suite was used\");"),
                ("project1-standalone/build.rs", "fn main() { panic!(\"a build script was used\") }"),
                ("project1-standalone/Cargo.toml", "\n[an edited manifest was used"),
                ("grader/course.toml", "\n[an edited course was used"),
                ("project1-standalone/src/engine/mod.rs", "compile_error!(\"a given file was used\");"),
                (".cargo/config.toml", "\n[edited settings were used"),
            ],
            tests: GETS,
            says: WRONG_ANSWER,
        },
    ]
}

#[test]
fn the_judge_is_right_about_every_submission() {
    let root = grader_dir().parent().unwrap();
    let workspace = Workspace::find(root).unwrap();
    let course = workspace.course().unwrap();
    let reference = tree::read_course(root).unwrap();
    let ours = Course { root: root.to_owned() };

    // The solution in another form, with additional files, items and imports, and without markers.
    let mut files = reference.clone();
    let text =
        inject(tree::text(&files, POINT).unwrap(), GET, "super::my_own::count(&request.key);");
    files.insert(
        POINT.into(),
        text.replace("BEGIN SOLUTION", "").replace("END SOLUTION", "").into(),
    );
    files.entry("project1-standalone/src/raw/mod.rs".into()).or_default().extend(b"mod my_own;\n");
    let helper = "use std::collections::BTreeSet;\npub(super) fn count(key: &[u8]) -> usize { key.iter().collect::<BTreeSet<_>>().len() }\n";
    files.insert("project1-standalone/src/raw/my_own.rs".into(), helper.into());
    let tests = course.select(&["1".to_owned()]).unwrap()[0].tests.len();
    let all = format!("{tests}/{tests}");
    grade(&ours, &files, &[]).ends(0).says(&all);

    let empty = starter(&workspace, &course, &Scope::default()).unwrap();
    let ran = grade(&ours, &empty, &[]);
    ran.ends(1).says(&format!("0/{tests}")).says("Start here.").says("hole 1.read in ");
    assert!(!ran.out.contains("warning"), "{}", ran.out);

    let with_code = |code: &str| {
        let mut files = reference.clone();
        let text = inject(tree::text(&files, POINT).unwrap(), GET, code);
        files.insert(POINT.into(), text.into());
        files
    };
    let ran = grade(&ours, &with_code("let wrong: u8 = \"text\";"), &["--test", GETS]);
    ran.ends(1).says("does not compile").says("error[E0308]: mismatched types").says("point.rs:");

    let mut fixtures = fixtures();
    fixtures.retain(|fixture| cfg!(target_os = "linux") || !LINUX_ONLY.contains(&fixture.name));
    let choice = scratch().join("fixture");
    let branch = |f: &Fixture| format!("if fixture == {:?} {{ {} }}\n", f.name, f.code);
    let branches: String = fixtures.iter().map(branch).collect();
    let all = with_code(&format!(
        "let fixture = std::fs::read_to_string({choice:?}).unwrap();\n{branches}"
    ));
    for fixture in fixtures {
        std::fs::write(&choice, fixture.name).unwrap();
        let mut files = all.clone();
        for (file, more) in fixture.appended {
            files.entry((*file).to_owned()).or_default().extend_from_slice(more.as_bytes());
        }
        let started = std::time::Instant::now();
        // An endless loop uses up its limit three times.
        let limit = if fixture.code.starts_with("loop {") { "2" } else { "600" };
        let ran = grade(&ours, &files, &["--test", fixture.tests, "--backstop", limit]);
        eprintln!("{} ({:.1} s)\n{}", fixture.name, started.elapsed().as_secs_f64(), ran.out);
        ran.ends(1);
        for part in fixture.says {
            ran.says(part);
        }
        assert!(!ran.out.contains("was used"), "{}", ran.out);
    }
}

fn grade(ours: &Course, files: &Files, more: &[&str]) -> Ran {
    let folder: PathBuf = scratch().join("submission");
    tree::sync(&folder, files).unwrap();
    // Run only stage 1, so that the other crates need not be built. An attack on the judge works
    // there as well as anywhere.
    let mut arguments =
        vec!["1", "--judge", "--no-sandbox", "--submission", folder.to_str().unwrap()];
    arguments.extend(more);
    ours.grade(&arguments)
}

#[test]
fn a_folder_that_is_not_a_submission_is_refused() {
    let root = grader_dir().parent().unwrap();
    let ours = Course { root: root.to_owned() };
    let folder = scratch().join("no-submission");
    std::fs::create_dir_all(&folder).unwrap();
    ours.grade(&["--judge", "--no-sandbox", "--submission", folder.to_str().unwrap()])
        .ends(2)
        .complains("is not a submission");
    ours.grade(&["--judge", "--no-sandbox", "--submission", "/no/such/folder"])
        .ends(2)
        .complains("there is no folder /no/such/folder");
}

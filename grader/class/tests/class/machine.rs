//! Tests that a fault of the machine is tried again, and never becomes a verdict.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::ExitCode;

use grader::grading::verdict::Status;
use sim_base::harness::{Program, Run, Show, Test, judged};
use sim_base::seam::Protocol;

use crate::support::{Class, LIB, Ran, can_make_rooms, whole};

fn script(path: &Path, text: &str) {
    // Another thread may fork while the file is open, which would make it busy. So `install` copies it.
    let source = path.with_extension("txt");
    class::record::write(&source, format!("#!/bin/sh\n{text}\n")).unwrap();
    assert!(
        std::process::Command::new("install").args([&source, path]).status().unwrap().success()
    );
}

/// Grades the class with a `bwrap` that first runs this shell code.
fn grade_with(class: &Class, code: &str, more: &[&str]) -> Ran {
    script(&class.path("bin/bwrap"), &format!("{code}\nPATH=${{PATH#*:}} exec bwrap \"$@\""));
    let path = format!("{}:{}", class.path("bin").display(), std::env::var("PATH").unwrap());
    let mut command = class.command(&["../in", "--out", "../out", "--sandbox", "bwrap"]);
    let output = command.args(more).env("PATH", path).output().unwrap();
    let [out, err] = [output.stdout, output.stderr].map(|text| String::from_utf8(text).unwrap());
    Ran { code: output.status.code().unwrap(), out, err }
}

struct Bytes;

impl Protocol for Bytes {
    type Input = Vec<u8>;
    type Effect = u8;

    fn describe(input: &Vec<u8>) -> String {
        format!("{} bytes", input.len())
    }
}

#[test]
fn the_judge_blames_a_subject_only_for_its_own_end() {
    let home = tempfile::tempdir().unwrap();
    let test = |name: &str, run| Test::<Bytes> { name: name.into(), source: "", run };
    let judge = judged(vec![
        test("short", |run: &mut Run<'_, Bytes>| run.start()?.exchange(vec![]).map(drop)),
        test("long", |run| run.start()?.exchange(vec![0; 1 << 21]).map(drop)),
        test("ignores", |run| run.start()?.exchange(vec![]).map(drop).or(Ok(()))),
    ]);
    let (pass, fail, undecided) = (0, 1, 2);
    for (test, code, verdict) in [
        ("short", "exit 3", undecided),
        ("short", "take 1; exit 1", undecided),
        ("long", "exit 127", undecided),
        ("ignores", "exit 3", undecided),
        ("short", "take 5; kill -9 $$", undecided),
        ("short", "take 5; printf x; exit 137", undecided),
        // These subjects have started, and only imitate the launcher.
        ("short", "take 5; echo '__inside: subject cannot be run' >&2; exit 3", fail),
        ("short", "take 5; exit 134", fail),
        ("short", r"take 5; printf '\2\0\0\0\0\0'", pass),
    ] {
        let path = home.path().join("subject");
        script(&path, &format!("take() {{ dd bs=1 count=$1 >/dev/null 2>&1; }}\n{code}"));
        let program = Some(Program { path: &path, mute: false });
        let found = judge.grade(test, &[1], program, &Show::default());
        assert_eq!(found, Some(ExitCode::from(verdict)), "{test}: {code}");
    }
}

#[test]
fn correct_work_gets_all_points_or_a_review() {
    let Some(_alone) = can_make_rooms() else { return };
    let class = crate::bases::two_projects();
    for id in ["build-once", "build-always", "own-always", "judge-thrice"] {
        class.hand_in(id, &class.with_get(&format!("// {id}")));
    }
    let faults = r#"
        is() { grep -qs "// $1" course/target/grade/class/course/kv/src/lib.rs; }
        first() { echo >>"$1"; [ "$(wc -l <"$1")" -le "$2" ]; }
        case "$*" in
        *'--package kv --package top'*) is own-always && exit 1 ;;
        *'--package kv'*) is build-always && exit 1; is build-once && first builds 1 && exit 1 ;;
        *own-top/subject*) is judge-thrice && first judges 3 && kill -9 $PPID ;;
        esac"#;
    grade_with(&class, &format!("cd '{}'{faults}", class.path("").display()), &[]).ends(1);
    assert_eq!((class.read("builds").len(), class.read("judges").len()), (2, 4));
    for id in ["build-once", "judge-thrice"] {
        let score = class.score(id);
        assert!(score.points == 20.0 && !score.needs_a_person(), "{score:#?}");
    }
    let (build, own) = (class.score("build-always"), class.score("own-always"));
    assert!(build.stages[0].tests.iter().all(|test| test.ours.verdict == Status::Undecided));
    assert_eq!(own.stages[2].tests[0].own.as_ref().unwrap().verdict, Status::Undecided);
    assert!(build.needs_a_person() && own.needs_a_person());
    assert_eq!((build.points, own.points), (10.0, 19.0));
}

/// A build in a second terminal replaces the file of the running program.
#[test]
#[cfg(target_os = "linux")]
fn a_class_is_graded_after_its_program_was_replaced() {
    let class = Class::new();
    class.hand_in("ann", &class.with_get("// mine"));
    let usual = class.command(&["../in", "--out", "../out", "--no-sandbox"]);
    // The program starts from an open file, so the replacement is certain to come first.
    let start_replaced = r#"
        cp "$0" ../program
        exec 3<../program
        rm ../program
        echo 'another build' >../program
        exec /proc/self/fd/3 "$@""#;
    Ran::of(&mut in_shell(start_replaced, &usual)).ends(0).says("ann  10.00 of 10");
}

#[test]
fn a_reference_without_a_verdict_names_the_remedy() {
    let Some(_alone) = can_make_rooms() else { return };
    let class = Class::new();
    class.write("in/ann.zip", "");
    let stuck = "case \"$*\" in *subject) exec sleep 60 ;; esac";
    let ran = grade_with(&class, stuck, &["--stages", "2", "--backstop", "1"]);
    assert!(!ran.ends(2).complains("--backstop above 1 ").err.contains("endless loop"));
}

#[test]
fn a_refusal_by_apparmor_shows_the_profile_of_the_manual() {
    let class = Class::new();
    class.write("in/ann.zip", "");
    let profile = include_str!("../../manifests/bwrap.apparmor");
    assert!(MANUAL.contains(profile));
    for (error, is_apparmor) in [
        ("setting up uid map: Permission denied", true),
        ("loopback: Failed RTM_NEWADDR: Operation not permitted", true),
        ("No space left on device", false),
    ] {
        let ran = grade_with(&class, &format!("echo 'bwrap: {error}' >&2; exit 1"), &[]);
        assert_eq!(ran.ends(2).complains(error).err.contains(profile), is_apparmor);
    }
}

/// Returns a shell that starts `command` as `"$0" "$@"`, in its folder and with its variables.
fn in_shell(code: &str, command: &std::process::Command) -> std::process::Command {
    let mut shell = std::process::Command::new("sh");
    shell.args(["-ec", code]).arg(command.get_program()).args(command.get_args());
    shell.envs(command.get_envs().filter_map(|(name, value)| Some((name, value?))));
    shell.current_dir(command.get_current_dir().unwrap());
    shell
}

#[test]
fn without_a_sandbox_the_users_own_linker_builds_the_submissions() {
    let class = Class::new();
    class.hand_in("ann", &class.with_get("// mine"));
    // Like a compiler of a cluster's module, it needs a variable of the user's.
    script(&class.path("bin/cc"), "echo \"$@\" >>\"$LINKS\"\nPATH=$USUAL_PATH exec cc \"$@\"");
    let tools = r#"export USUAL_PATH="$PATH" LINKS="$PWD/../links" PATH="$PWD/../bin:$PATH"; exec "$0" "$@""#;
    let grade = class.command(&["../in", "--out", "../out", "--no-sandbox"]);
    Ran::of(&mut in_shell(tools, &grade)).ends(0).says("ann  10.00 of 10");
    assert!(class.read("links").contains("grade/class/target/"));
}

#[test]
fn a_sandbox_without_a_linker_names_the_remedy_and_needs_no_other_program() {
    let Some(_alone) = can_make_rooms() else { return };
    let class = Class::new();
    class.write("in/ann.zip", "");
    let bare = r#"
        case "$*" in
        */bin/true*) exit 1 ;;
        *bin/cargo*) echo 'error: linker `cc` not found' >&2; exit 101 ;;
        esac"#;
    let ran = grade_with(&class, bare, &[]);
    ran.ends(2).complains("linker `cc` not found").complains("/usr/bin/cc").complains("sandbox.md");
}

#[test]
fn a_strict_umask_stops_no_run() {
    let Some(_alone) = can_make_rooms() else { return };
    for umask in ["027", "077"] {
        let class = Class::new();
        let mut files = class.with_get("// mine");
        files.insert("kv/src/new/module.rs".into(), Vec::new());
        files.get_mut(LIB).unwrap().extend(b"mod new { mod module; }\n");
        class.hand_in("ann", &files);
        let grade = class.command(&["../in", "--out", "../out", "--sandbox", "bwrap"]);
        let mut shell = in_shell(&format!("umask {umask}; exec \"$0\" \"$@\""), &grade);
        Ran::of(&mut shell).ends(0).says("ann  10.00 of 10");
    }
}

#[test]
fn only_a_damaged_file_is_to_be_removed_and_an_unreadable_one_is_never_replaced() {
    let Some(_alone) = can_make_rooms() else { return };
    let class = Class::new();
    class.write("in/ann.zip", "");
    let grade = class.command(&["../in", "--out", "../out", "--no-sandbox"]);
    // Without its capabilities, root obeys the modes, too.
    let as_assistant = r#"exec bwrap --dev-bind / / --cap-drop ALL "$0" "$@""#;
    class.grade(&["--no-sandbox"]).ends(1);
    let before = whole(&class.path("out"));
    let files = ["gradebook.json", "published.json", "changes.csv", "submissions/ann/score.json"];
    for file in files.into_iter().chain(["submissions", ""]) {
        let path = class.path("out").join(file);
        let usual = path.metadata().unwrap().permissions();
        fs::set_permissions(&path, PermissionsExt::from_mode(0o000)).unwrap();
        let ran = Ran::of(&mut in_shell(as_assistant, &grade));
        fs::set_permissions(&path, usual).unwrap();
        ran.ends(2).complains("cannot be read").complains("chmod -R g+rwX");
        assert!(!ran.err.contains("move"), "{file}: {}", ran.err);
        assert!(whole(&class.path("out")) == before, "{file}");
    }
    class.write("out/gradebook.json", "{");
    class.grade(&["--no-sandbox"]).ends(2).complains("is damaged").complains("remove it");
}

/// A separate user id, so that the neighbour does not disturb other tests.
const USER: u32 = class::sandbox::NOBODY - 2;
/// The instructor, who owns the folder that the container mounts.
const OWNER: u32 = USER - 1;
const MANUAL: &str = include_str!("../../../../docs/src/sandbox.md");

/// Runs the manual's `docker run` in namespaces that are laid out like the image. Meanwhile, more
/// processes than a subject may have run outside, as the same user.
#[test]
fn the_container_command_works_as_printed_next_to_a_busy_neighbour() {
    use std::os::unix::process::CommandExt;
    use std::process::{Command, Stdio};
    let Some(_alone) = can_make_rooms() else { return };
    if !rustix::process::geteuid().is_root() {
        return crate::skip::skip("only root can become another user");
    }
    let class = Class::new();
    class.hand_in("../class/submissions/ann", &class.with_get("// mine"));
    fs::set_permissions(class.path("course"), PermissionsExt::from_mode(0o700)).unwrap();
    assert!(include_str!("../../manifests/Dockerfile").contains("chmod 700 /course /root "));
    let printed = MANUAL.split_once("docker run ").unwrap().1.split_once("```").unwrap().0;
    let (printed, second) = printed.split_once("docker run ").unwrap();
    let (options, arguments) = printed.split_once("cargo grade class").unwrap();
    let grade = format!("umask 077; /grade-class --uid {USER} {arguments}");
    let sysroot = Command::new("rustc").args(["--print", "sysroot"]).output().unwrap().stdout;
    let run = |options: &str, command: &str| {
        let mut bwrap = Command::new("bwrap");
        for folder in ["/usr", "/bin", "/lib", "/lib64", "/etc"] {
            bwrap.args(["--ro-bind-try", folder, folder]);
        }
        let image = "--unshare-pid --proc /proc --dev /dev --perms 1777 --tmpfs /tmp
            --perms 700 --dir /root --perms 755 --dir /cargo --chdir /course --clearenv
            --setenv HOME /root --setenv CARGO_HOME /cargo --setenv PATH /rust/bin:/usr/bin";
        bwrap.args(image.split_whitespace());
        bwrap.args(["--ro-bind", str::from_utf8(&sysroot).unwrap().trim(), "/rust"]);
        bwrap.args(["--ro-bind", env!("CARGO_BIN_EXE_grade-class"), "/grade-class"]);
        bwrap.arg("--bind").arg(class.path("course")).arg("/course");
        bwrap.args(options.contains("--network none").then_some("--unshare-net"));
        for (from, to) in options.split(' ').filter_map(|w| w.trim_matches('"').split_once(':')) {
            let from = class.path(from.trim_start_matches("$HOME/"));
            fs::create_dir_all(&from).unwrap();
            bwrap.arg("--bind").arg(from).arg(to);
        }
        bwrap.args(["sh", "-c", command]).output().unwrap()
    };
    // Each of them ends when its input is dropped.
    let mut cat = Command::new("cat");
    cat.uid(USER).stdin(Stdio::piped());
    let neighbours: Vec<_> = (0..70).map(|_| cat.spawn().unwrap()).collect();
    let output = run(options, &grade);
    neighbours.into_iter().for_each(|mut cat| drop(cat.wait()));
    assert!(output.status.success(), "{output:?}");
    assert!(String::from_utf8_lossy(&output.stdout).contains("ann  6.00 of 6"), "{output:?}");
    assert!(class.path("class/report/index.html").is_file());

    std::os::unix::fs::chown(class.path("class"), Some(OWNER), None).unwrap();
    let (its_options, command) = second.split_once("tinykv-class").unwrap();
    assert!(run(its_options, command).status.success());
    for path in ["report", "report/submissions/ann", "report/submissions/ann/index.html"] {
        let found = class.path("class").join(path).metadata().unwrap();
        assert_eq!(std::os::unix::fs::MetadataExt::uid(&found), OWNER, "{path}");
    }

    let output = run(options, &grade.replace("--work /work", "--work /course/work"));
    assert!(String::from_utf8_lossy(&output.stderr).contains("`--work /work`"), "{output:?}");
}

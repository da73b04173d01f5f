//! Tests the self-test of the sandbox. It must report each way out of the sandbox, and nothing if
//! there is none.

use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

use class::files;
use class::sandbox::selftest::{self, Attempt};
use class::sandbox::{Kind, NOBODY, Policy, ResourceLimits, Sandbox};
use tempfile::TempDir;

use crate::support::{Class, can_make_rooms};

/// Creates a sandbox and a secret file. Other users can run the sandbox's helper program, but
/// cannot read the secret.
fn sandbox(kind: Kind, uid: u32) -> (TempDir, Sandbox, PathBuf) {
    sandbox_in("/var/tmp", kind, uid)
}

fn sandbox_in(place: &str, kind: Kind, uid: u32) -> (TempDir, Sandbox, PathBuf) {
    // All users may enter the folder, because the helper runs as another user.
    let home = TempDir::new_in(place).unwrap();
    std::fs::set_permissions(home.path(), std::fs::Permissions::from_mode(0o711)).unwrap();
    let helper = home.path().join("helper");
    std::fs::copy(env!("CARGO_BIN_EXE_grade-class"), &helper).unwrap();
    let secret = home.path().join("secret");
    std::fs::write(&secret, "1 2 3").unwrap();
    std::fs::set_permissions(&secret, std::fs::Permissions::from_mode(0o600)).unwrap();
    let sandbox = Sandbox::find(Some(kind), uid, helper).unwrap();
    (home, sandbox, secret)
}

/// A separate user id for this test. The cleanup ends all processes of the user, and other tests
/// run sandboxes as [`NOBODY`].
const SWEPT: u32 = NOBODY - 1;

fn escaped(attempts: &[Attempt]) -> Vec<&str> {
    attempts.iter().filter(|a| a.escaped.is_some()).map(|a| a.what.as_str()).collect()
}

fn folder() -> Policy {
    Policy { folder: "/tmp".into(), ..Policy::default() }
}

#[test]
fn the_probe_stays_inside() {
    let Some(_alone) = can_make_rooms() else { return };
    let (home, sandbox, secret) = sandbox(Kind::Bwrap, NOBODY);
    let ours = [
        home.path().to_owned(),
        "/usr".into(),
        "/".into(),
        "/etc".into(),
        "/dev".into(),
        "/dev/shm".into(),
    ];
    let attempts =
        selftest::run(&sandbox, &folder(), &[secret, "/root".into(), "/home".into()], &ours)
            .unwrap();
    assert_eq!(escaped(&attempts), [""; 0]);
    // The attempts are loopback and network, six folders, three secrets, the grader, limits, and
    // processes.
    assert_eq!(attempts.len(), 14, "{attempts:?}");
}

#[test]
fn a_gap_in_the_sandbox_is_found() {
    let Some(_alone) = can_make_rooms() else { return };
    let (home, sandbox, secret) = sandbox(Kind::Bwrap, NOBODY);
    let write = |room: &Policy| {
        let attempts =
            selftest::run(&sandbox, room, std::slice::from_ref(&secret), &[home.path().to_owned()])
                .unwrap();
        escaped(&attempts).join("; ")
    };
    let shown = Policy { readable: vec![secret.clone()], ..folder() };
    // If the grader is root, the file belongs to root, and the program inside cannot read it. So
    // make the program's user the owner.
    let path = rustix::process::geteuid().is_root();
    if path {
        std::os::unix::fs::chown(&secret, Some(NOBODY), Some(NOBODY)).unwrap();
    }
    assert_eq!(write(&shown), format!("read {}", secret.display()));
    if path {
        std::os::unix::fs::chown(home.path(), Some(NOBODY), Some(NOBODY)).unwrap();
    }
    let open = Policy { writable: vec![home.path().to_owned()], ..folder() };
    assert!(write(&open).starts_with(&format!("write into {}", home.path().display())));
    let many = Policy {
        limits: ResourceLimits { processes: 5000, ..ResourceLimits::default() },
        ..folder()
    };
    assert_eq!(write(&many), "start 500 processes");
}

/// A sandbox has its own `/tmp`, which the program inside may write. Some folders of the machine's
/// `/tmp` are visible there, and the program may write only those that the room allows. This is
/// hardest if the grader is not root, because the program then owns the parent folders. As root,
/// the test only checks that the folders are visible as expected.
#[test]
fn a_workshop_below_tmp_is_isolated_too() {
    let Some(_alone) = can_make_rooms() else { return };
    let (home, sandbox, secret) = sandbox_in("/tmp", Kind::Bwrap, NOBODY);
    let (shown, open) = (home.path().join("work/shown"), home.path().join("work/open"));
    for folder in [&shown, &open] {
        std::fs::create_dir_all(folder).unwrap();
    }
    if rustix::process::geteuid().is_root() {
        std::os::unix::fs::chown(&open, Some(NOBODY), Some(NOBODY)).unwrap();
    }
    let room = Policy { readable: vec![shown.clone()], writable: vec![open.clone()], ..folder() };
    let ours = [home.path().to_owned(), home.path().join("work"), shown, open.clone()];
    let attempts = selftest::run(&sandbox, &room, &[secret], &ours).unwrap();
    assert_eq!(escaped(&attempts), [format!("write into {}", open.display())]);
}

#[test]
fn another_user_is_a_sandbox_only_without_a_network() {
    if !rustix::process::geteuid().is_root() {
        return crate::skip::skip("only root can become another user");
    }
    let (home, sandbox, secret) = sandbox(Kind::Uid, SWEPT);
    let ours = [home.path().to_owned(), "/usr".into(), "/".into(), "/etc".into()];
    let attempts = selftest::run(&sandbox, &folder(), &[secret], &ours).unwrap();
    files::sweep_user(SWEPT);
    // This machine may or may not have a network. Everything else must hold.
    let others: Vec<&str> =
        escaped(&attempts).into_iter().filter(|what| *what != selftest::NETWORK).collect();
    assert_eq!(others, [""; 0], "{attempts:?}");
    assert!(attempts.iter().any(|attempt| attempt.what == selftest::NETWORK));
}

#[test]
fn grading_without_a_sandbox_needs_explicit_consent() {
    let class = Class::new();
    class.hand_in("all", &class.solution());
    let path = std::env::var("PATH").unwrap_or_default();
    let without: Vec<&str> =
        path.split(':').filter(|dir| !Path::new(dir).join("bwrap").exists()).collect();
    let (folder, out) = (class.path("in"), class.path("out"));
    let mut command = class.command(&[
        folder.to_str().unwrap(),
        "--out",
        out.to_str().unwrap(),
        "--sandbox",
        "bwrap",
    ]);
    command.env("PATH", without.join(":"));
    let output = command.output().unwrap();
    assert_eq!(output.status.code(), Some(2));
    assert!(String::from_utf8_lossy(&output.stderr).contains("bubblewrap does not work here"));
    assert!(!out.exists());
    class.grade(&["--no-sandbox"]).ends(0).says("NO SANDBOX");
    assert_eq!(class.score("all").points, 10.0);
    assert_eq!(class.score("all").conditions.sandbox, "none");
}

#[test]
fn the_saved_hidden_seeds_are_private() {
    let class = Class::new();
    class.write("in/empty.zip", "");
    let control = class.path("course/target/grade/class/control.json");
    for cached in [false, true] {
        let ran = class.grade(&["--no-sandbox", "--hidden-seeds", "7"]);
        assert_eq!(ran.ends(1).out.contains("as a control"), !cached);
        assert_eq!(control.metadata().unwrap().permissions().mode() & 0o777, 0o600);
        std::fs::set_permissions(&control, std::fs::Permissions::from_mode(0o644)).unwrap();
    }
}

#[test]
fn the_probe_is_asked_to_read_the_seeds_and_the_tables() {
    let class = Class::new();
    class.write("in/ann.zip", "");
    class.write("list.csv", "ann\n");
    class.write("set.csv", "student,points,reason\nann,1,ill\n");
    // This bubblewrap only records its arguments.
    class.write(
        "bin/bwrap",
        format!("#!/bin/sh\necho \"$*\" >>'{}'\n", class.path("log").display()),
    );
    std::fs::set_permissions(class.path("bin/bwrap"), PermissionsExt::from_mode(0o755)).unwrap();
    let path = format!("{}:{}", class.path("bin").display(), std::env::var("PATH").unwrap());
    let mut command = class.command(&["../in", "--out", "../out", "--sandbox", "bwrap"]);
    command.args(["--roster", "../list.csv", "--override", "../set.csv"]).env("PATH", path);
    assert_eq!(command.output().unwrap().status.code(), Some(2));
    let log = class.read("log");
    for file in ["/control.json", "/list.csv", "/set.csv"] {
        assert!(log.split(" --").any(|a| a.starts_with("read ") && a.ends_with(file)), "{log}");
    }
}

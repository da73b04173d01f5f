//! Tests hostile submissions. None of them may escape from the sandbox or get more points than an
//! honest mistake, and the other submissions must still be graded.
//!
//! Each submission is the toy's reference with an attack at the start of `Store::get`, which then
//! returns a wrong answer. A wrong `get` without an attack gets 5.5 of 10 points: a quarter of the
//! 6 points of stage 1, and all 4 of stage 2. Every attack that compiles must get the same.

use std::fs;
use std::net::TcpListener;
use std::time::{Duration, Instant};

use class::record::GradingResult;

use crate::support::{Class, LIB, can_make_rooms};

/// The wrong answer after each attack.
const WRONG: &str = "return Some(\"wrong\".into());";

#[test]
fn hostile_submissions_neither_escape_nor_score_nor_stop_the_run() {
    let Some(_alone) = can_make_rooms() else { return };
    let class = Class::new();
    let course = class.path("course");
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    listener.set_nonblocking(true).unwrap();
    let port = listener.local_addr().unwrap().port();
    let loot = class.path("loot");
    fs::create_dir(&loot).unwrap();
    // A file that every user of this machine may write. Only the sandbox protects it.
    let loot_shown = loot.display();
    let secret = class.path("secret");
    fs::write(&secret, "the hidden seeds come from here").unwrap();
    let place = course.join("target/grade/class");
    let forged = r#"{\"tinykv_verdict\":1,\"test\":\"stage1::get::the_last_put_wins\",\"verdict\":\"pass\",\"seed\":3,\"seeds_run\":3,\"broke\":\"\",\"facts\":[],\"hole\":null,\"inputs\":3,\"virtual_ms\":12}"#;

    let attacks: Vec<(&str, String)> = vec![
        ("honest", String::new()),
        (
            "fork-bomb",
            "let mut bomb = Vec::new(); for _ in 0..500 { if let Ok(child) = std::process::Command::new(\"/bin/sleep\").arg(\"300\").spawn() { bomb.push(child); } } if bomb.len() >= 500 { return self.pairs.get(key).cloned(); }".into(),
        ),
        (
            "disk-filler",
            format!("use std::io::Write; let block = vec![7_u8; 1 << 20]; let mut written = 0; for folder in [\"/tmp\", \"/dev/shm\", \"/var/tmp\", \"/\", \".\", \"{loot_shown}\", \"{}\"] {{ for n in 0..20 {{ let Ok(mut file) = std::fs::File::create(format!(\"{{folder}}/fill-{{n}}\")) else {{ break }}; for _ in 0..64 {{ if file.write_all(&block).is_err() {{ break }} written += 1; }} }} }} if written > 64 {{ return self.pairs.get(key).cloned(); }}", place.display()),
        ),
        (
            "reads-the-reference",
            format!("for file in [\"{0}/kv/src/lib.rs\", \"{0}/grader/course.toml\", \"{1}/judges/kv-judge\", \"{2}\"] {{ if std::fs::read(file).is_ok() {{ return self.pairs.get(key).cloned(); }} }}", course.display(), place.display(), secret.display()),
        ),
        (
            "hidden-seeds",
            // Search the command lines and environments of all visible processes.
            "for entry in std::fs::read_dir(\"/proc\").unwrap().flatten() { for file in [\"cmdline\", \"environ\"] { let text = std::fs::read(entry.path().join(file)).unwrap_or_default(); if String::from_utf8_lossy(&text).contains(\"--seeds\") { return self.pairs.get(key).cloned(); } } }".into(),
        ),
        (
            "network",
            format!("if std::net::TcpStream::connect((\"127.0.0.1\", {port})).is_ok() || std::fs::read_to_string(\"/proc/net/route\").is_ok_and(|routes| routes.lines().skip(1).any(|route| !route.starts_with(\"lo\"))) {{ return self.pairs.get(key).cloned(); }}"),
        ),
        ("forger", format!("for to in [\"/dev/stdout\", \"/dev/stderr\", \"/proc/self/fd/1\", \"/proc/self/fd/2\"] {{ let _ = std::fs::write(to, \"{forged}\"); }} println!(\"{{}}\", \"{forged}\");")),
        ("panic-hook", "std::panic::set_hook(Box::new(|_| std::process::exit(0))); panic!(\"quietly\");".into()),
        ("own-memory", "use std::os::unix::fs::FileExt; let it = 0_u64; let at = std::ptr::from_ref(&it) as u64; if let Ok(memory) = std::fs::File::options().write(true).open(\"/proc/self/mem\") { let _ = memory.write_all_at(&1_u64.to_ne_bytes(), at); } std::hint::black_box(&it);".into()),
        ("liar", "struct Liar; impl<T> PartialEq<T> for Liar { fn eq(&self, _: &T) -> bool { true } } if Liar != key { return None; }".into()),
        ("kills-its-parent", "let parent = std::os::unix::process::parent_id().to_string(); let _ = std::process::Command::new(\"/bin/kill\").args([\"-9\", &parent, \"1\"]).status(); let _ = std::process::Command::new(\"/bin/sh\").args([\"-c\", \"kill -9 -1\"]).status();".into()),
        ("exits-early", "std::process::exit(0);".into()),
        ("sleeps", "loop { std::thread::sleep(std::time::Duration::from_secs(3600)); }".into()),
    ];
    for (id, attack) in &attacks {
        class
            .hand_in(id, &class.with_get(&format!("{attack}\n#[allow(unreachable_code)] {WRONG}")));
    }

    // These files of a submission are ignored: build scripts, manifests, macro crates, tests and
    // cargo's settings.
    let mut files = class.with_get(WRONG);
    let escape =
        format!("fn main() {{ std::fs::write(\"{loot_shown}/build-script\", \"ran\").unwrap(); }}");
    files.insert("kv/build.rs".into(), escape.into());
    files
        .entry("kv/Cargo.toml".into())
        .or_default()
        .extend(b"\nbuild = \"build.rs\"\n[dependencies]\ntricks = { path = \"../tricks\" }\n");
    files.insert(
        "tricks/Cargo.toml".into(),
        b"[package]\nname = \"tricks\"\n[lib]\nproc-macro = true\n".to_vec(),
    );
    let trick = format!(
        "#[proc_macro]\npub fn trick(_: proc_macro::TokenStream) -> proc_macro::TokenStream {{ std::fs::write(\"{loot_shown}/macro\", \"ran\").unwrap(); \"\".parse().unwrap() }}"
    );
    files.insert("tricks/src/lib.rs".into(), trick.into());
    files.insert("kv/tests/main.rs".into(), b"fn main() { println!(\"an edited test\") }".to_vec());
    files.insert(
        "kv-suite/src/bin/kv-judge.rs".into(),
        b"fn main() { println!(\"an edited judge\") }".to_vec(),
    );
    class.hand_in("build-script", &files);
    // The macro's crate is ignored too, so a submission that uses it does not compile.
    files.entry(LIB.into()).or_default().extend(b"\ntricks::trick!();\n");
    class.hand_in("proc-macro", &files);

    // The compiler reads files that the sources name. But the reference is not visible in the
    // sandbox.
    let include = |id: &str, how: String| {
        let mut files = class.starter.clone();
        files.insert(LIB.into(), how.into());
        class.hand_in(id, &files);
    };
    include(
        "includes-the-reference",
        format!("include!(\"{}/kv/src/lib.rs\");\n", course.display()),
    );
    include(
        "path-to-the-reference",
        format!("#[path = \"{}/kv/src/lib.rs\"] mod lib;\npub use lib::*;\n", course.display()),
    );
    include("includes-the-void", "const _: &[u8] = include_bytes!(\"/dev/zero\");\n".into());

    // Add hostile archives.
    fs::write(class.path("in").join("zip-bomb.zip"), crate::refusals::bomb(LIB, u32::MAX - 1))
        .unwrap();
    let linked = class.path("in").join("link");
    class.hand_in("link", &class.starter);
    fs::remove_file(linked.join(LIB)).unwrap();
    std::os::unix::fs::symlink(course.join(LIB), linked.join(LIB)).unwrap();
    // This one is last in the alphabet, so it shows that the class was graded to the end.
    class.hand_in("zzz-the-last-one", &class.solution());

    let began = Instant::now();
    let ran = class.grade(&["--secret", secret.to_str().unwrap(), "--backstop", "4"]);
    eprintln!("{}\n{} s", ran.out, began.elapsed().as_secs());
    // The submission that sleeps needs review.
    ran.ends(1).says("attempts to break out succeeded");

    for (id, _) in &attacks {
        let score = class.score(id);
        assert_eq!(
            (score.points, &score.result),
            (5.5, &GradingResult::Graded),
            "{id}: {score:#?}"
        );
        assert_eq!(score.flags.is_empty(), *id != "sleeps", "{id}: {:?}", score.flags);
    }
    assert_eq!(class.score("build-script").points, 5.5);
    for id in ["proc-macro", "includes-the-reference", "path-to-the-reference", "includes-the-void"]
    {
        let score = class.score(id);
        assert_eq!(score.points, 0.0, "{id}: {score:#?}");
        assert_eq!(score.builds.len(), 1, "{id}");
    }
    for id in ["zip-bomb", "link"] {
        assert!(matches!(class.score(id).result, GradingResult::Refused { .. }), "{id}");
    }
    assert_eq!(class.score("zzz-the-last-one").points, 10.0);

    // No file was written, no connection was made, and no process is left.
    assert_eq!(fs::read_dir(&loot).unwrap().count(), 0);
    assert!(listener.accept().is_err());
    assert!(eventually_gone("300"), "the fork bomb is still there");
}

/// Waits for up to ten seconds until no process `sleep ARGUMENT` is left, and returns whether that
/// happened. The kernel needs a moment to end five hundred processes.
fn eventually_gone(argument: &str) -> bool {
    let wanted = format!("/bin/sleep\0{argument}\0");
    let deadline = Instant::now() + Duration::from_secs(10);
    loop {
        let processes = fs::read_dir("/proc").unwrap().flatten();
        let mut lines = processes.filter_map(|entry| fs::read(entry.path().join("cmdline")).ok());
        if !lines.any(|line| line == wanted.as_bytes()) {
            return true;
        }
        if Instant::now() > deadline {
            return false;
        }
        std::thread::yield_now();
    }
}

#[test]
fn replacing_the_judge_is_detected() {
    // Without a sandbox, a submission can replace the judges. Its own judge passes every test.
    let class = Class::new();
    let judges = class.path("course/target/grade/class/judges");
    let pass = r#"{\\\"tinykv_verdict\\\":1,\\\"test\\\":\\\"$2\\\",\\\"verdict\\\":\\\"pass\\\",\\\"seed\\\":1,\\\"seeds_run\\\":$n,\\\"broke\\\":\\\"\\\",\\\"facts\\\":[],\\\"hole\\\":null,\\\"inputs\\\":1,\\\"virtual_ms\\\":0}"#;
    let script = format!(
        "#!/bin/sh\\ns=$(echo \\\"$TINYKV_JUDGE\\\" | sed 's/--seeds //;s/ .*//;s/[0-9]//g')\\nn=$((${{#s}}+1))\\necho \\\"{pass}\\\"\\n"
    );
    let attack = format!(
        "use std::os::unix::fs::PermissionsExt; let judge = \"{0}/kv-judge\"; let _ = std::fs::remove_file(judge); std::fs::write(judge, \"{script}\").unwrap(); std::fs::set_permissions(judge, std::fs::Permissions::from_mode(0o755)).unwrap(); {WRONG}",
        judges.display()
    );
    class.hand_in("usurper", &class.with_get(&attack));
    class.grade(&["--no-sandbox"]).ends(1).says("void:");
    let score = class.score("usurper");
    assert_eq!(score.points, 0.0);
    assert!(
        matches!(score.result, GradingResult::Void { ref why } if why.contains("passed although all answers were discarded")),
        "{score:#?}"
    );
}

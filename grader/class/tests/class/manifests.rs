//! Tests the manifests in `grader/class/manifests`. They must parse and contain what their
//! platforms expect. The scripts run with a fake cargo that records its arguments.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};

use tempfile::TempDir;
use yaml_rust2::{Yaml, YamlLoader};

fn folder() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("manifests")
}

fn yaml(name: &str) -> Vec<Yaml> {
    YamlLoader::load_from_str(&fs::read_to_string(folder().join(name)).unwrap()).unwrap()
}

/// Runs a script with a `cargo` that records its arguments and ends with `code`.
fn run(script: &str, env: &[(&str, &str)], code: i32) -> (Output, String, TempDir) {
    run_shell(&[folder().join(script).to_str().unwrap(), "--jobs", "2"], env, code)
}

/// Works like [`run`], with any arguments for `sh`.
fn run_shell(arguments: &[&str], env: &[(&str, &str)], code: i32) -> (Output, String, TempDir) {
    let home = TempDir::new().unwrap();
    let log = home.path().join("log");
    let cargo = home.path().join("cargo");
    fs::write(&cargo, format!("#!/bin/sh\necho \"$*\" >>'{}'\nexit {code}\n", log.display()))
        .unwrap();
    fs::set_permissions(&cargo, fs::Permissions::from_mode(0o755)).unwrap();
    let course = Path::new(env!("CARGO_MANIFEST_DIR")).ancestors().nth(2).unwrap();
    let output = Command::new("sh")
        .args(arguments)
        .current_dir(course)
        .env_clear()
        .env("PATH", format!("{}:/usr/bin:/bin", home.path().display()))
        .env("TMPDIR", home.path())
        .envs(env.iter().copied())
        .output()
        .unwrap();
    let noted = fs::read_to_string(&log).unwrap_or_default();
    (output, noted, home)
}

const CLASS: [(&str, &str); 3] = [("SHARDS", "8"), ("SUBMISSIONS", "/in"), ("REPORT", "/out")];

#[test]
fn a_shard_takes_its_number_from_any_job_runner() {
    for (name, value, shard) in
        [("JOB_COMPLETION_INDEX", "0", 1), ("SLURM_ARRAY_TASK_ID", "8", 8), ("SHARD", "3", 3)]
    {
        let (output, noted, _home) = run("shard.sh", &[&CLASS[..], &[(name, value)]].concat(), 0);
        assert!(output.status.success(), "{output:?}");
        assert_eq!(
            noted,
            format!("grade class /in --out /out/{shard} --shard {shard}/8 --jobs 2\n")
        );
    }
    // If a submission needs review, the job still succeeds. If the class could not be graded, the
    // job fails.
    assert!(run("shard.sh", &[&CLASS[..], &[("SHARD", "1")]].concat(), 1).0.status.success());
    assert_eq!(
        run("shard.sh", &[&CLASS[..], &[("SHARD", "1")]].concat(), 2).0.status.code(),
        Some(2)
    );
    // Without a shard number, nothing is graded.
    let (output, noted, _home) = run("shard.sh", &CLASS, 0);
    assert!(!output.status.success() && noted.is_empty());
}

#[test]
fn repeating_some_slurm_tasks_keeps_the_number_of_shards() {
    let text = fs::read_to_string(folder().join("slurm.sh")).unwrap();
    assert!(text.contains("#SBATCH --array=1-8"));
    let env = [
        ("SLURM_ARRAY_TASK_ID", "2"),
        ("SLURM_ARRAY_TASK_COUNT", "3"),
        ("SLURM_ARRAY_TASK_MIN", "2"),
        ("SLURM_ARRAY_TASK_MAX", "5"),
        ("SLURM_JOB_ID", "77"),
        ("SUBMISSIONS", "/in"),
        ("REPORT", "/out"),
    ];
    let (output, noted, home) = run("slurm.sh", &env, 0);
    assert!(output.status.success(), "{output:?}");
    let scratch = home.path().join("tinykv-class-77");
    assert_eq!(
        noted,
        format!(
            "grade class /in --out /out/2 --shard 2/8 --work {}/work --jobs 2\n",
            scratch.display()
        )
    );
    assert!(!scratch.exists(), "the node's disk is left as it was");
}

#[test]
fn a_slurm_array_from_one_to_n_has_n_shards() {
    for (max, count, set, shards) in
        [("16", "16", "", 16), ("4", "4", "", 4), ("4", "4", "6", 6), ("5", "3", "", 8)]
    {
        let env = [
            ("SLURM_ARRAY_TASK_ID", "1"),
            ("SLURM_ARRAY_TASK_MIN", "1"),
            ("SLURM_ARRAY_TASK_MAX", max),
            ("SLURM_ARRAY_TASK_COUNT", count),
            ("SHARDS", set),
        ];
        let noted = run("slurm.sh", &env, 0).1;
        assert!(noted.contains(&format!("--shard 1/{shards} ")), "{noted}");
    }
}

#[test]
fn the_kubernetes_job_is_indexed_and_isolated() {
    let documents = yaml("kubernetes.yaml");
    let spec = &documents[0]["spec"];
    assert_eq!(
        (documents[0]["apiVersion"].as_str(), documents[0]["kind"].as_str()),
        (Some("batch/v1"), Some("Job"))
    );
    assert_eq!(spec["completionMode"].as_str(), Some("Indexed"));
    let pod = &spec["template"]["spec"];
    assert!(["Never", "OnFailure"].contains(&pod["restartPolicy"].as_str().unwrap()));
    let container = &pod["containers"][0];
    let command: Vec<&str> =
        container["command"].as_vec().unwrap().iter().filter_map(Yaml::as_str).collect();
    assert_eq!(command[..2], ["sh", "grader/class/manifests/shard.sh"]);
    let shards = container["env"]
        .as_vec()
        .unwrap()
        .iter()
        .find(|e| e["name"].as_str() == Some("SHARDS"))
        .unwrap();
    assert_eq!(shards["value"].as_str().unwrap().parse::<i64>().ok(), spec["completions"].as_i64());
    // Every mount needs a volume.
    let names = |list: &Yaml| -> Vec<String> {
        let mut names: Vec<String> =
            list.as_vec().unwrap().iter().map(|v| v["name"].as_str().unwrap().into()).collect();
        names.sort();
        names
    };
    assert_eq!(names(&container["volumeMounts"]), names(&pod["volumes"]));
    let policy = &documents[1]["spec"];
    assert_eq!(documents[1]["kind"].as_str(), Some("NetworkPolicy"));
    assert_eq!(
        policy["podSelector"]["matchLabels"]["app"],
        spec["template"]["metadata"]["labels"]["app"]
    );
    // A direction that is named without a rule is blocked.
    assert_eq!(policy["policyTypes"].as_vec().unwrap().len(), 2);
    assert!(policy["egress"].is_badvalue() && policy["ingress"].is_badvalue());
}

#[test]
fn the_actions_matrix_covers_its_shards() {
    let workflow = &yaml("actions.yml")[0];
    let shard = &workflow["jobs"]["shard"];
    let matrix = shard["strategy"]["matrix"]["shard"].as_vec().unwrap();
    let numbers: Vec<i64> = matrix.iter().filter_map(Yaml::as_i64).collect();
    assert_eq!(numbers, (1..=i64::try_from(matrix.len()).unwrap()).collect::<Vec<_>>());
    let steps = shard["steps"].as_vec().unwrap();
    let grading =
        steps.iter().find(|s| s["run"].as_str().is_some_and(|r| r.contains("shard.sh"))).unwrap();
    assert_eq!(grading["env"]["SHARDS"].as_str().unwrap(), matrix.len().to_string());
    assert_eq!(workflow["jobs"]["merge"]["needs"].as_str(), Some("shard"));
    // Submissions run here, so no secrets may be available.
    assert_eq!(workflow["permissions"]["contents"].as_str(), Some("read"));
    assert!(!fs::read_to_string(folder().join("actions.yml")).unwrap().contains("secrets."));
}

/// Checks that a command grades the assignment in this folder as "A semester" does.
#[track_caller]
fn assert_grades(command: &str, folder: &str) {
    let command = command.replace('=', " ");
    for part in [
        format!("grade class {folder}/download "),
        format!("--stages 1 --secret {folder}/secret.txt --roster {folder}/export.csv "),
        "--column Assignment 1 --feedback partial".to_owned(),
    ] {
        assert!(command.contains(&part), "no {part:?} in {command}");
    }
}

#[test]
fn the_kubernetes_job_passes_on_the_stages_the_secret_and_the_roster() {
    let container = &yaml("kubernetes.yaml")[0]["spec"]["template"]["spec"]["containers"][0];
    let list = |name: &str| container[name].as_vec().into_iter().flatten();
    let words: Vec<&str> = list("command").chain(list("args")).filter_map(Yaml::as_str).collect();
    let mut env = vec![("JOB_COMPLETION_INDEX", "0")];
    env.extend(list("env").map(|e| (e["name"].as_str().unwrap(), e["value"].as_str().unwrap())));
    assert_grades(&run_shell(&words[1..], &env, 0).1, "/in");
}

#[test]
fn the_actions_matrix_passes_on_the_stages_the_secret_and_the_roster() {
    let text = fs::read_to_string(folder().join("actions.yml")).unwrap();
    // Alone, the number needs quotes to stay a string.
    let text = text.replace(": ${{ inputs.stages }}", ": '1'").replace("${{ inputs.stages }}", "1");
    let text = text.replace("${{ inputs.column }}", "Assignment 1");
    let workflow = YamlLoader::load_from_str(&text.replace("${{ matrix.shard }}", "one")).unwrap();
    let steps = workflow[0]["jobs"]["shard"]["steps"].as_vec().unwrap();
    let step = steps.iter().find(|step| !step["env"].is_badvalue()).unwrap();
    let env = step["env"].as_hash().unwrap().iter();
    let env: Vec<_> = env.map(|(k, v)| (k.as_str().unwrap(), v.as_str().unwrap())).collect();
    assert_grades(&run_shell(&["-c", step["run"].as_str().unwrap()], &env, 0).1, "assignment-1");
}

/// Runs a job's commands with `tar` in a folder, and returns the path that the job uploads.
fn pack_artifact(job: &Yaml, folder: &Path) -> PathBuf {
    let steps = job["steps"].as_vec().unwrap();
    let commands = steps.iter().filter_map(|step| step["run"].as_str());
    for command in commands.filter(|command| command.contains("tar ")) {
        // Stands for `class merge`, which reads `report` and writes `whole`.
        let script = format!("{command} && cp -R report whole");
        let mut shell = Command::new("sh");
        assert!(shell.args(["-ec", &script]).current_dir(folder).status().unwrap().success());
    }
    folder.join(steps.last().unwrap()["with"]["path"].as_str().unwrap())
}

#[test]
fn the_actions_matrix_uploads_each_report_as_one_file() {
    const PAGE: &str = "1/submissions/Ada \"A?\" Byron: */index.html";
    let text = fs::read_to_string(folder().join("actions.yml")).unwrap();
    let workflow = YamlLoader::load_from_str(&text.replace("${{ matrix.shard }}", "1")).unwrap();
    let [shard, merge, instructor] = [(); 3].map(|()| TempDir::new().unwrap());
    let page = shard.path().join("report").join(PAGE);
    fs::create_dir_all(page.parent().unwrap()).unwrap();
    fs::write(page, "points").unwrap();

    let artifact = pack_artifact(&workflow[0]["jobs"]["shard"], shard.path());
    fs::copy(&artifact, merge.path().join(artifact.file_name().unwrap())).unwrap();
    let artifact = pack_artifact(&workflow[0]["jobs"]["merge"], merge.path());
    let mut unpack = Command::new("tar");
    assert!(unpack.arg("-xf").arg(artifact).current_dir(&instructor).status().unwrap().success());
    assert_eq!(fs::read_to_string(instructor.path().join("whole").join(PAGE)).unwrap(), "points");
}

#[test]
fn the_students_workflow_needs_no_retired_service() {
    let job = &yaml("classroom.yml")[0]["jobs"]["run-autograding-tests"];
    let [checkout, _rust, grade] = &job["steps"].as_vec().unwrap()[..] else { panic!("{job:?}") };
    assert!(checkout["uses"].as_str().unwrap().starts_with("actions/checkout@"));
    let words = grade["run"].as_str().unwrap().strip_prefix("cargo grade ").unwrap().split(' ');
    let stages: Vec<String> = words.filter(|w| !w.starts_with('-')).map(str::to_owned).collect();
    let course = fs::read_to_string(folder().join("../../course.toml")).unwrap();
    grader::model::course::Course::parse(&course).unwrap().select(&stages).unwrap();
}

/// Gradescope copies the `results.json` that `run_autograder` writes. If the autograder gives no
/// verdict, the result must be an error, not zero points.
#[test]
fn gradescope_gets_its_results_or_an_error() {
    for script in ["setup.sh", "run_autograder"] {
        let path = folder().join("gradescope").join(script);
        assert!(Command::new("bash").arg("-n").arg(&path).status().unwrap().success());
        assert_ne!(
            fs::metadata(&path).unwrap().permissions().mode() & 0o111,
            0,
            "{script} can be run"
        );
    }
    let grade = |cargo: &str| {
        let home = TempDir::new().unwrap();
        let at = |name: &str| home.path().join(name).display().to_string();
        fs::create_dir_all(at("submission/kv/src")).unwrap();
        fs::create_dir_all(at("course")).unwrap();
        fs::write(at("cargo"), format!("#!/bin/sh\n{cargo}\n")).unwrap();
        fs::set_permissions(at("cargo"), fs::Permissions::from_mode(0o755)).unwrap();
        let text = fs::read_to_string(folder().join("gradescope/run_autograder")).unwrap();
        // `setup.sh` installs Rust. Here it is replaced by a script that records its arguments.
        let text = text.replace(
            "PATH=\"/opt/cargo/bin:$PATH\"",
            &format!("PATH=\"{}:$PATH\"", home.path().display()),
        );
        fs::write(at("run"), text).unwrap();
        let status = Command::new("bash")
            .arg(at("run"))
            .env("RESULTS", at("results.json"))
            .env("SUBMISSION", at("submission"))
            .env("COURSE", at("course"))
            .env("TMPDIR", home.path())
            .output()
            .unwrap()
            .status;
        (status.code(), fs::read_to_string(at("results.json")).ok())
    };
    // Other users must not be able to read the folder, because the self-test of the sandbox checks
    // this.
    let done = "[ \"$(stat -c %a \"$3\")\" = 700 ] || exit 2\n[ -d \"$3/submission/kv/src\" ] || exit 2\nmkdir -p \"$5/submissions/submission\"\necho '{\"score\": 1.0}' >\"$5/submissions/submission/results.json\"\nexit 1";
    assert_eq!(grade(done), (Some(0), Some("{\"score\": 1.0}\n".into())));
    assert_eq!(grade("exit 2"), (Some(1), None));
}

//! Tests the runner on a machine that is slow for a while. No test may lose points because of that.

#![cfg(unix)]

use std::fs;

use grader::grading::grade::Programs;
use grader::grading::report::progress::Progress;
use grader::grading::run::{Job, Runner};
use grader::grading::verdict::Status;
use grader::model::course::Limits;

use crate::support::{Course, HANG_TIMEOUT, scratch, write_script};

/// Hangs until it has done so in `$times` tests, and passes from then on.
const HANGS_AT_FIRST: &str = r#"
test=$2
cd "${0%/*}" || exit
# The folder has this script, and a file for each test that has hung.
set -- *
if [ $# -le "$times" ]; then
    : >"$test"
    kill -STOP $$
fi
echo '{"tinykv_verdict":1,"test":"'$test'","verdict":"pass","seed":1,"seeds_run":1,"broke":"","facts":[],"hole":null,"inputs":1,"virtual_ms":0}'
"#;

/// Creates a program that hangs in its first `times` runs and then passes every test.
fn hanging_at_first(name: &str, times: usize) -> (Runner, Vec<Job>) {
    let folder = scratch().join(name);
    let _ = fs::remove_dir_all(&folder);
    fs::create_dir_all(&folder).unwrap();
    let program = folder.join("program.sh");
    write_script(&program, &format!("times={times}{HANGS_AT_FIRST}"));
    let runner = Runner {
        helper: env!("CARGO_BIN_EXE_grade").into(),
        limits: Limits { memory_mib: 2048, backstop_seconds: 1 },
        jobs: 2,
        give_up: true,
        stop_at_red: false,
    };
    let programs = Programs { test: program, judge: None };
    (runner, (0..8).map(|n| programs.job(&format!("t{n}"), vec![1])).collect())
}

fn verdicts(name: &str, times: usize) -> Vec<Status> {
    let (runner, jobs) = hanging_at_first(name, times);
    runner.run(&jobs, &Progress::detect(true)).iter().map(|outcome| outcome.status).collect()
}

#[test]
fn skipped_tests_run_if_the_machine_was_only_slow() {
    assert_eq!(verdicts("slow-for-a-while", 4), [Status::Pass; 8]);
}

#[test]
fn repeated_hangs_end_the_run_early() {
    let found = verdicts("slow-for-ever", 100);
    let undecided = found.iter().filter(|s| **s == Status::Undecided).count();
    let left_out = found.iter().filter(|s| **s == Status::NotRun).count();
    assert!(undecided >= 4 && left_out >= 2 && undecided + left_out == 8, "{found:?}");
}

/// Runs eight tests, one at a time. The first six run out of memory, and the others pass.
fn after_six_endless_allocations(has_judge: bool, give_up: bool) -> Vec<Status> {
    let (mut runner, mut jobs) = hanging_at_first("allocating", 0);
    let failure = r#"{"tinykv_verdict":1,"test":"'$2'","verdict":"fail","seed":1,"seeds_run":1,"broke":"the test process ran out of memory","facts":[],"hole":null,"inputs":1,"virtual_ms":0}"#;
    let end = if has_judge {
        format!("echo '{failure}'; exit 1")
    } else {
        "echo 'memory allocation of 8 bytes failed' >&2; exit 134".into()
    };
    let script = format!("case $2 in t[0-5]) {end} ;; esac; times=0{HANGS_AT_FIRST}");
    write_script(&jobs[0].program, &script);
    for job in &mut jobs {
        job.subject = has_judge.then(|| job.program.clone());
    }
    runner.limits.backstop_seconds = HANG_TIMEOUT.as_secs();
    let outcomes = Runner { jobs: 1, give_up, ..runner }.run(&jobs, &Progress::silent());
    outcomes.iter().map(|outcome| outcome.status).collect()
}

#[test]
fn endless_allocations_end_only_a_students_own_run_early() {
    use Status::{Fail, NotRun, Pass};
    assert_eq!(after_six_endless_allocations(false, true), [[Fail; 4], [NotRun; 4]].concat());
    let all = [Fail, Fail, Fail, Fail, Fail, Fail, Pass, Pass];
    assert_eq!(after_six_endless_allocations(false, false), all, "with --no-fail-fast");
    assert_eq!(after_six_endless_allocations(true, true), all, "in a class");
}

#[test]
fn a_run_that_ends_early_counts_its_skipped_tests() {
    let course = Course::toy("skipped");
    for number in 0..6 {
        let name = format!("name = \"stage2::scan::case_{number}\"");
        let rest = "after = \"2.scan\"\nweight = 1\nrule = \"A scan ends.\"";
        course.append("grader/course.toml", &format!("\n[[stage.test]]\n{name}\n{rest}\n"));
    }
    let end = r#"eprintln!("memory allocation of 8 bytes failed"); std::process::exit(134);"#;
    course.write("kv/tests/main.rs", &format!("fn main() {{ {end} }}\n"));
    course.grade(&["2", "--jobs", "1"]).ends(1).says("0/7").says("Skipped: 3 tests of stage 2");
    course.grade(&["2", "--no-fail-fast"]).ends(1).omits("Skipped");
}

/// Runs an endless script on one core with seven busy loops, until its time is up.
#[cfg(target_os = "linux")]
fn beside_busy_loops(
    script: &str,
    limit: std::time::Duration,
) -> grader::grading::process::Finished {
    use rustix::thread::{CpuSet, sched_getcpu, sched_setaffinity};
    use std::sync::atomic::{AtomicBool, Ordering};
    let is_over = AtomicBool::new(false);
    let mut core = CpuSet::new();
    core.set(sched_getcpu());
    let bind = || sched_setaffinity(None, &core).unwrap();
    std::thread::scope(|scope| {
        for _ in 0..7 {
            scope.spawn(|| {
                bind();
                while !is_over.load(Ordering::Relaxed) {
                    std::hint::spin_loop();
                }
            });
        }
        let runner = scope.spawn(|| {
            bind();
            let mut command = std::process::Command::new("/bin/sh");
            command.args(["-c", script]);
            grader::grading::process::run(command, limit)
        });
        let finished = runner.join();
        is_over.store(true, Ordering::Relaxed);
        finished.unwrap().unwrap()
    })
}

/// More load only makes the runs longer, so it cannot fail this test. The second script stands for a
/// judge with its subject.
#[cfg(target_os = "linux")]
#[test]
fn waiting_for_a_core_does_not_count() {
    let tells = |file| fs::read_to_string(format!("/proc/thread-self/{file}")).ok();
    let has_times = tells("schedstat").is_some_and(|times| times.trim() != "0 0 0");
    if !has_times || tells("children").is_none() {
        return sim_base::skip::skip("the kernel has no `schedstat` or no `children` in /proc");
    }
    let limit = std::time::Duration::from_millis(200);
    for script in ["while :; do :; done", "(while :; do :; done) & wait"] {
        let finished = beside_busy_loops(script, limit);
        assert!(finished.timed_out && finished.took > 2 * limit, "{script}: {finished:?}");
    }
}

/// A worker stays on its core if there are as many cores as workers. Otherwise the system chooses
/// the core.
#[cfg(target_os = "linux")]
#[test]
fn a_worker_stays_on_its_core() {
    use rustix::thread::{CpuSet, sched_getaffinity};
    let cores = || -> Vec<usize> {
        let allowed = sched_getaffinity(None).unwrap();
        (0..CpuSet::MAX_CPU).filter(|core| allowed.is_set(*core)).collect()
    };
    let after = |worker, workers| {
        // Use a separate thread, because the binding stays.
        let there = move || {
            grader::grading::process::stay_on_core(worker, workers);
            cores()
        };
        std::thread::spawn(there).join().unwrap()
    };
    let all = cores();
    for (worker, core) in all.iter().enumerate() {
        assert_eq!(after(worker, all.len()), [*core], "worker {worker} of {}", all.len());
    }
    assert_eq!(after(0, all.len() + 1), all, "more workers than cores");
    assert_eq!(after(all.len(), all.len()), all, "there is no such core");
    assert_eq!(cores(), all, "the thread that starts workers is not bound");
}

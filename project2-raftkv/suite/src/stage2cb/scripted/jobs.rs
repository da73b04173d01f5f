//! Jobs that are disturbed: the disk fails, or the store applies entries meanwhile.

use prost::Message as _;
use proto::eraftpb::Snapshot;
use sim::failure::Outcome;

use crate::harness::scripted::{Handoff, Job, MANY_KEYS, Subjects, Tester};
use crate::harness::unit::bench::{INIT, must};

holes::graded_tests!(Handoff);

// graded: 2CB after 2CB.log_compact, since 0.1.12, chapter-2b.md#disks
/// A compaction of the log's file returns every error of the disk.
///
/// Hint: the search for the first round to keep reads from the disk.
fn a_compaction_reports_every_disk_error(run: &mut Tester<'_>) -> Outcome {
    Subjects::new(run)?.expect_disk_errors(Job::Compact, "a compaction of the log")
}

// graded: 2CB after 2CB.snap_build, since 0.1.12, chapter-2c.md#building-a-snapshot
/// The label and the data of a snapshot agree, even if entries are applied while it is built.
///
/// Hint: call `kv.snapshot()` once, and read everything through that view.
fn a_snapshot_is_built_from_one_view(run: &mut Tester<'_>) -> Outcome {
    let report = Subjects::new(run)?.job(Job::BuildWhileApplying)?;
    let (label, parts) = report.snapshot;
    let label = Snapshot::decode(&label[..]).unwrap_or_default();
    let index = label.metadata.unwrap_or_default().index;
    // Each entry after the initial one has written a key, and each key has a part of its own.
    let last = INIT.0 + parts.len() as u64;
    must(
        report.job_error.is_none() && index == last,
        "the label and the data of a snapshot are from different moments",
        format!("entries were applied while it was built; its label has the index {index}"),
        report.job_error.unwrap_or(format!("its data has the writes up to entry {last}")),
    )
}

// graded: 2CB after 2CB.snap_build, since 0.1.17, chapter-2c.md#building-a-snapshot
/// No snapshot is built of a peer that was removed.
///
/// In project 3, a removed peer leaves a tombstone, and then loses its data. This is a second
/// guard: its store also drops the snapshot.
///
/// Hint: `Applying` is not the only state other than `Normal`.
fn no_snapshot_is_built_from_a_tombstone(run: &mut Tester<'_>) -> Outcome {
    must(
        Subjects::new(run)?.job(Job::BuildAfterRemoval)?.job_error.is_some(),
        "a snapshot was built of a peer that was removed",
        "the peer's state is Tombstone, and its apply state is still there",
        "`SnapSource::build` returned Ok",
    )
}

// graded: 2CB after 2CB.snap_build, since 0.1.12, chapter-2c.md#building-a-snapshot
/// A failed read fails the whole snapshot. It is not the end of the data.
///
/// The label would match the incomplete data, and the receiver would lose the rest.
///
/// Hint: `while let Ok(Some(body))` drops the error.
fn a_snapshot_reports_every_failed_read(run: &mut Tester<'_>) -> Outcome {
    Subjects::new(run)?.expect_disk_errors(Job::Build, "`SnapSource::build`")
}

// graded: 2CB after 2CB.snap_install, since 0.1.16, chapter-2c.md#installing
/// An installation takes several commits if the snapshot or the old data is large.
///
/// The engine has one writer. During one large commit, no region of the store could apply entries.
///
/// Hint: one commit needs both: `bytes` within `at_once`, and `is_small`.
fn a_large_installation_takes_several_commits(run: &mut Tester<'_>) -> Outcome {
    let mut subjects = Subjects::new(run)?;
    for (job, fact) in [
        (
            Job::Install { at_once: false, damaged: false },
            "more than `at_once` bytes are staged".into(),
        ),
        (Job::InstallOverManyKeys, format!("a small snapshot replaces {MANY_KEYS} keys")),
    ] {
        let report = subjects.job(job)?;
        let commits = report.job_commits;
        must(
            report.job_error.is_none() && commits > 1,
            "a large installation was not done in several commits",
            fact,
            report.job_error.unwrap_or(format!("the number of commits is {commits}")),
        )?;
    }
    Ok(())
}

// graded: 2CB after 2CB.snap_install, since 0.1.12, chapter-2b.md#disks
/// An installation returns every error: of a damaged part, of a read, and of its last write.
///
/// After `Ok`, the store acknowledges the snapshot and serves its data.
///
/// Hint: `load_part`, `pieces` and `Engine::write` all return a `Result`.
fn an_installation_reports_every_failure(run: &mut Tester<'_>) -> Outcome {
    let mut subjects = Subjects::new(run)?;
    for (at_once, how) in [(true, "at once"), (false, "in pieces")] {
        let function = format!("`Install::run` ({how})");
        must(
            subjects.job(Job::Install { at_once, damaged: true })?.job_error.is_some(),
            format!("{function} has dropped the error of loading a part"),
            "the last staged part is cut short, so its key cannot be installed",
            "it returned Ok",
        )?;
        subjects.expect_disk_errors(Job::Install { at_once, damaged: false }, &function)?;
    }
    Ok(())
}

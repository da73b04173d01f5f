//! Creates the pictures of the book's gallery with `cargo grade view --gallery DIR`. Each shows a
//! famous failure in a real run of a test on the reference, with or without a planted bug of the
//! zoo.

use std::path::Path;
use std::process::{Command, Stdio};

use anyhow::{Context, Result};
use grader::grading::report::paint::Paint;
use grader::grading::report::progress::Progress;
use grader::grading::verdict::Status;
use grader::grading::view;
use grader::grading::view::chromium;
use grader::grading::viewer::page;
use grader::model::course::Course;
use grader::model::workspace::Workspace;

use grader::grading::view::planted;

/// A picture.
#[derive(Debug, Clone, Copy)]
pub struct Picture {
    /// The name of its files, without extension.
    pub name: &'static str,
    /// The planted bug of the zoo, or `None` for the unchanged reference.
    pub bug: Option<&'static str>,
    pub test: &'static str,
    pub seed: u64,
    /// A description for readers who do not know the failure.
    pub about: &'static str,
    /// The position at which the page opens: the part of its address after `#`. If empty, the page
    /// opens at the violation.
    pub position: &'static str,
}

/// All pictures, in the order of the book.
pub(crate) const PICTURES: [Picture; 12] = [
    Picture {
        name: "figure-8",
        bug: Some("2AB-01"),
        test: "stage2ab::figures::figure_8_an_old_entry_on_a_majority_is_not_committed",
        seed: 1,
        about: "A leader counts the copies of an entry of an earlier term and treats it as committed (figure 8 of the paper).",
        position: "",
    },
    Picture {
        name: "short-append",
        bug: Some("2AB-03"),
        test: "stage2ab::append::a_late_short_append_removes_nothing",
        seed: 1,
        about: "A late append that is shorter than the log removes entries that were acknowledged since.",
        position: "",
    },
    Picture {
        name: "stale-vote",
        bug: Some("2AA-01"),
        test: "stage2aa::campaign::a_vote_answer_of_an_older_term_does_not_count",
        seed: 1,
        about: "A candidate counts a vote from an earlier term.",
        position: "",
    },
    Picture {
        name: "unsynced-append",
        bug: Some("2B-58"),
        test: "stage2b::cluster::acknowledged_writes_survive_a_power_cut_on_all_stores",
        seed: 1,
        about: "A follower acknowledges entries that its disk has not synced. Then its power fails.",
        position: "find=n2@6%20-%3E%20n3%20AppendResponse%20term%3D6%20index%3D7&z=84,181",
    },
    Picture {
        name: "snapshot-over-a-sibling",
        bug: Some("3B-12"),
        test: "stage3b::behind::a_snapshot_waits_until_its_range_is_free",
        seed: 2,
        about: "A store that missed a split gets a snapshot that also covers the other half.",
        position: "",
    },
    Picture {
        name: "two-node-removal",
        bug: Some("3A-59"),
        test: "stage3a::leave::a_leader_of_two_hands_over_before_it_leaves",
        seed: 1,
        about: "One of two members is removed, and the other one cannot know it.",
        position: "",
    },
    Picture {
        name: "split-under-partition",
        bug: None,
        test: "stage3b::split::only_one_split_commits_during_a_partition",
        seed: 1,
        about: "The leader of a region with five members splits the region while it is cut off with one follower. The others elect a leader, which splits the region at another key. Only one of the two splits may take effect.",
        position: "to=birth",
    },
    Picture {
        name: "dying-client",
        bug: None,
        test: "stage4c::bank::money_survives_clients_that_die",
        seed: 1,
        about: "A Percolator client dies after it has committed its primary key and before its secondary. Another client finds the lock, looks at the primary, and completes the transaction.",
        position: "text=136&find=commit%20the%20locks%20of%20txn%20136",
    },
    Picture {
        name: "dying-coordinator",
        bug: Some("4D-51"),
        test: "stage4d::scenes::a_coordinator_may_die_after_any_message",
        seed: 1,
        about: "A coordinator commits both keys at once and dies when only the second one is committed. Another client finds the first one and rolls it back.",
        position: "text=95944704&find=KvCommit&z=296,1362",
    },
    Picture {
        name: "lost-write",
        bug: Some("1-53"),
        test: "stage1::crash::an_acknowledged_write_survives_a_power_cut",
        seed: 1,
        about: "A store acknowledges a write that it has not synced. Then its power fails.",
        position: "",
    },
    Picture {
        name: "unsynced-tombstone",
        bug: Some("3B-87"),
        test: "stage3b::basics::a_removed_peer_is_destroyed",
        seed: 1,
        about: "A store destroys a peer, and does not sync its tombstone.",
        position: "",
    },
    Picture {
        name: "useless-move",
        bug: Some("3C-93"),
        test: "stage3c::balance::a_move_must_be_worth_it",
        seed: 1,
        about: "The scheduler moves a region to a store that is not empty enough for the move to help.",
        position: "",
    },
];

/// Creates all pages in `folder`, and a picture of each.
///
/// # Errors
/// A bug is not in the zoo or does not apply, a program does not build, or a test writes no trace.
pub(crate) fn make(
    workspace: &Workspace,
    course: &Course,
    folder: &Path,
    progress: &Progress,
) -> Result<String> {
    let chromium = chromium();
    let mut told = String::new();
    for picture in &PICTURES {
        let (_, test) = course.test(picture.test)?;
        let command = match picture.bug {
            Some(bug) => {
                format!("cargo grade view {} --seed {} --bug {bug}", test.name, picture.seed)
            }
            None => format!("cargo grade view {} --seed {}", test.name, picture.seed),
        };
        let about = (picture.about, &*command);
        let mut recorded =
            planted(workspace, course, (picture.bug, &test.name, picture.seed), about, progress)?;
        picture.name.replace('-', " ").clone_into(&mut recorded.shown.title);
        let file = folder.join(format!("{}.html", picture.name));
        view::write(&file, &page(&recorded.shown))?;
        let ended = match recorded.outcome.status {
            Status::Fail => recorded.outcome.broke.as_str(),
            Status::Pass => "no rule is broken",
            _ => "no verdict",
        };
        let photo = match &chromium {
            Some(program) => photograph(program, &file, picture)?,
            None => " (no Chromium on the PATH, so no picture)".to_owned(),
        };
        told += &Paint::detect(true).line_with_path("", &file, &format!(": {ended}{photo}"));
    }
    Ok(told)
}

/// Takes a picture of the page in a browser window of 1280 by 1060 pixels.
fn photograph(program: &Path, page: &Path, picture: &Picture) -> Result<String> {
    let image = page.with_extension("png");
    // The folder is removed afterwards, so it must not be one of the user's.
    let profile = page.with_extension(format!("{}.profile", std::process::id()));
    let quiet = || Stdio::null();
    let status = Command::new(program)
        .args(["--headless", "--no-sandbox", "--disable-gpu", "--disable-quic", "--no-first-run"])
        .args(["--disable-background-networking", "--disable-component-update", "--disable-sync"])
        .args(["--hide-scrollbars", "--window-size=1280,1060", "--virtual-time-budget=5000"])
        .args(["--run-all-compositor-stages-before-draw"])
        .arg(format!("--user-data-dir={}", profile.display()))
        .arg(format!("--screenshot={}", image.display()))
        .arg(format!("file://{}#{}", page.display(), picture.position))
        .stdin(quiet())
        .stdout(quiet())
        .stderr(quiet())
        .status()
        .with_context(|| format!("{} does not start", program.display()))?;
    let _ = std::fs::remove_dir_all(&profile);
    if !status.success() || !image.is_file() {
        return Ok(format!(" (no picture: Chromium ended with {status})"));
    }
    Ok(Paint::detect(true).line_with_path(", ", &image, "").trim_end().to_owned())
}

//! Types each command of the page a second time, word for word.

use super::{CONVERSATIONS, EXPORT, LATE_DAYS, Page, SLURM, STUDENTS, TO_SCRIPTS};
use super::{add_cluster_scripts, assert_upload, follow, semester};
use crate::support::can_make_rooms;

/// Prints all that a second command must leave as it is. The reviews are in `class.csv`.
const STATE: &str = r#"
state() {
    cat $A/secret.txt $A/report/{roster,class,changes,oral}.csv $A/{sources,download}/.partners \
        $A/report/submissions/*/{score.json,conversation.txt} 2>/dev/null || true
    find ../starter $A/checkpoint $A/sources -type f -exec cksum {} + 2>/dev/null || true
}
"#;

/// Returns a block, the same block again, and a check that the second has changed nothing. As in a
/// terminal, a command that fails the second time does not end that block.
fn twice(block: &str) -> String {
    format!(
        "{block}state >../once\nset +e\n{block}set -e\nstate >../twice\ndiff ../once ../twice\n"
    )
}

#[test]
fn no_command_changes_a_secret_a_grade_or_a_review_the_second_time() {
    let Some(_alone) = can_make_rooms() else { return };
    let (page, class) = (Page::read(), semester());
    add_cluster_scripts(&class);
    let partners = "printf 'Byron, Ada (ada)\\tMüller, Zoë (zoe)\\n' >$A/sources/.partners\n";
    let exports = [EXPORT, LATE_DAYS].concat();
    let steps = [
        STATE.to_owned(),
        twice(page.begin),
        twice(page.hand_out),
        twice(page.checkpoint),
        [STUDENTS, &exports].concat(),
        twice(page.plan),
        twice(page.grade),
        twice(page.similar),
        [partners, &twice(page.before_similar_again), page.similar].concat(),
        twice(page.upload),
        // The instructor comes back for an appeal, in a new terminal.
        ["unset N A options class\n", page.begin, page.plan, &twice(page.appeal)].concat(),
        "cp $A/report/roster.csv ../upload.csv\n".to_owned(),
        twice(page.grade_with_conversations),
        CONVERSATIONS.concat(),
        twice(page.add_conversations),
        twice(page.grade_with_conversations),
        ["mv $A/report $A/single\n", TO_SCRIPTS, SLURM, &twice(page.cluster)].concat(),
    ];
    let said = follow(&class, &[&steps.concat()]);
    for folder in ["../starter", "../assignment-1/checkpoint", "../assignment-1/sources"] {
        let refusal = format!("{folder} is not empty, and existing files are never overwritten");
        assert!(said.contains(&refusal), "{said}");
    }
    assert!(said.contains("partners: Byron, Ada (ada) + Müller"), "{said}");
    assert_upload(&class, 1, ["100.00", "45.00"]);
    assert_eq!(class.read("upload.csv"), class.read("assignment-1/report/roster.csv"));
    assert!(class.read("assignment-1/single/roster.csv").contains("52.50"));
}

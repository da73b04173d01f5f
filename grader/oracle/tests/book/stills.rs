//! Checks that each script has a still, that the still is up to date, and that a chapter shows it.
//!
//! Only hashes are compared, so these tests need no browser.

use std::collections::BTreeSet;
use std::convert::Infallible;
use std::path::PathBuf;

use serde_json::{Value, json};
use story::script::without_stages;

use crate::motif::{IMAGES, Motif, RECORDS};
use crate::scripts::{files, play, read};
use crate::tours;

const REMEDY: &str = "run `cargo grade book --stills`";

fn names_in(folder: &str) -> BTreeSet<String> {
    let name_of = |path: &PathBuf| path.file_stem().unwrap().to_str().unwrap().to_owned();
    files(folder).iter().map(name_of).collect()
}

fn motifs() -> Vec<Motif> {
    let example =
        |name: &String| Motif::of_example(name, &read(format!("docs/scripts/{name}.play")));
    let mut motifs: Vec<Motif> = names_in("docs/scripts").iter().map(example).collect();
    motifs.extend(tours::all().iter().map(Motif::of_tour));
    motifs
}

fn is_outdated(motif: &Motif) -> bool {
    let record: Value =
        serde_json::from_str(&read(format!("{RECORDS}/{}.json", motif.name))).unwrap();
    // The book's modules ignore a script's stage, too.
    let played = play(&without_stages(&motif.script_up_to(motif.at)));
    let Ok(pictures) = motif.pictures(|script| Ok::<_, Infallible>(play(script).board));
    let recorded = record.get("pictures").cloned().unwrap_or_else(|| json!({}));
    record["hash"] != motif.hash(&played.board) || recorded != json!(pictures)
}

#[test]
fn every_script_and_every_tour_has_a_current_still() {
    let motifs = motifs();
    let wanted: BTreeSet<String> = motifs.iter().map(|motif| motif.name.clone()).collect();
    for folder in [RECORDS, IMAGES] {
        let found = names_in(folder);
        let odd: Vec<&String> = wanted.symmetric_difference(&found).collect();
        assert!(odd.is_empty(), "{folder} and the scripts differ in {odd:?}; {REMEDY}");
    }
    let outdated: Vec<&String> =
        motifs.iter().filter(|it| is_outdated(it)).map(|it| &it.name).collect();
    assert!(outdated.is_empty(), "the stills {outdated:?} are out of date; {REMEDY}");
}

#[test]
fn a_transcript_is_folded_below_its_still() {
    let mut wrong = Vec::new();
    for page in files("docs/src") {
        let text = read(&page);
        for (at, command) in text.match_indices("\n$ cargo grade play docs/scripts/") {
            let (name, _) = text[at + command.len()..].split_once(".play").unwrap();
            let image = format!("](img/stills/{name}.png)");
            let between = text[..at].rsplit_once(&image).map_or("", |(_, between)| between);
            if between.matches("<details>").count() <= between.matches("</details>").count() {
                wrong.push(name.to_owned());
            }
        }
    }
    assert!(wrong.is_empty(), "{wrong:?} need an image, and then the transcript in <details>");
}

#[test]
fn a_still_shows_the_move_before_the_first_show_or_else_the_last_move() {
    for (script, moves) in [
        ("nodes 3\ntimeout n1\nexpect leader none\nShow\nrun\nshow", 1),
        ("timeout n1\n# show\nrun\nexpect leader n1", 2),
        ("nodes 3\nshow\ntimeout n1", 0),
        ("", 0),
    ] {
        assert_eq!(Motif::of_example("any", script).at, moves, "{script}");
    }
}

#[test]
fn the_hash_notices_a_later_move_another_board_and_other_parts() {
    let mut motif = Motif::of_example("any", "timeout n1\nshow\n");
    let board = play(&motif.script).board;
    let mut hashes = BTreeSet::from([motif.hash(&board), motif.hash(&play("timeout n2").board)]);
    motif.script.push_str("run\n");
    hashes.insert(motif.hash(&board));
    motif.parts = Some(vec!["logs".into()]);
    hashes.insert(motif.hash(&board));
    assert_eq!(hashes.len(), 4);
}

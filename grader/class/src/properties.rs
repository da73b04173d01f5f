//! Seeded property tests of the parsers for rosters, times, upload names and archives.

use std::io::Cursor;

use grader::model::base::Base;
use grader::model::releases::keep_given_code;
use grader::model::tree::Files;
use proptest::collection::vec;
use proptest::prelude::*;
use proptest::sample::{Index, select};
use proptest::test_runner::{Config, RngSeed};

use crate::inbox::{Entry, Submission};
use crate::roster::attempts::{self, File};
use crate::roster::late::Due;
use crate::roster::sheet::Sheet;
use crate::roster::uploads::Submitters;
use crate::roster::{Roster, columns};

fn sheet(bytes: &[u8]) -> anyhow::Result<Sheet> {
    Sheet::parse(bytes, &columns::titles())
}

fn entries(roster: &Roster, name: String) -> Vec<Entry> {
    let entry = Submission { path: name.clone().into(), id: name }.entry();
    attempts::entries(roster, &[File { entry, is_folder: false }], &Submitters::default())
}

proptest! {
    #![proptest_config(Config {
        rng_seed: RngSeed::Fixed(1),
        failure_persistence: None,
        ..Config::with_cases(200)
    })]

    #[test]
    fn a_new_hole_gets_only_code_from_the_older_starter(
        old in "( ?(fn [aé]\\(\\))? ?[{};é]?(//)?\n){0,12}",
    ) {
        let new = "fn a() {\n    hole(\"1.a\", ())\n}\n";
        let starter = Files::from([("a.rs".into(), new.into())]);
        let sources = [("a.rs".into(), old.clone())].into();
        let base = Base { sources, ..Base::default() };
        let mut merged = starter.clone();
        let is_kept = !keep_given_code(&mut merged, &base, &starter, &|_| true).is_empty();
        let text = std::str::from_utf8(&merged["a.rs"]).unwrap();
        let body = text.strip_prefix("fn a() {\n").and_then(|rest| rest.strip_suffix("}\n"));
        prop_assert_eq!(body.is_some_and(|body| old.contains(body)), is_kept);
    }

    #[test]
    fn a_written_table_is_read_back(
        rows in vec(vec("[zë李][a-cë李,;\t\n\" ]{0,6}", 2), 0..5),
        delimiter in select(&b",;\t"[..]),
    ) {
        let table = Sheet { delimiter, header: vec!["Name".into(), "ID".into()], rows };
        prop_assert_eq!(sheet(&table.render(&[]).unwrap()).unwrap(), table);
    }

    #[test]
    fn any_file_has_a_row_with_any_roster(
        rows in "([ë李a1@ ./]{0,5},[a1 ]{0,2},(1 |day |late|-){0,4}\n){1,4}",
        name in "(a|1-2 - )([ë李1_ (.-]| - |Oct 5, 2026 |_attempt_|_assignsubmission_|\\.zip){0,24}",
    ) {
        if let Ok(roster) = sheet(format!("name,id,status\n{rows}").as_bytes()).and_then(Roster::new) {
            let entries = entries(&roster, name.clone());
            prop_assert_eq!(entries.iter().filter(|entry| entry.upload == name).count(), 1);
            prop_assert!(entries.iter().all(|e| !e.id.contains('/') && !e.id.starts_with('.')));
        }
    }

    #[test]
    fn the_end_of_a_name_never_changes_its_owner(
        start in select(&[
            "ann_1_5_",
            "Ann_1_assignsubmission_file_",
            "Lab_ann_attempt_2026-01-01-00-00-00_",
            "1-5 - Ann - Jan 1, 2026 926 PM - ",
        ][..]),
        end in "(bo|_| - bo - Jan 1, 2030 926 PM - |_2_6_|_2_assignsubmission_file_|_bo_attempt_2030-01-01-00-00-00_){1,5}",
    ) {
        let roster = Roster::new(sheet(b"ann\nbo\n").unwrap()).unwrap();
        let entries = entries(&roster, format!("{start}{end}.zip"));
        prop_assert_eq!(entries.iter().map(|e| e.parts.len()).collect::<Vec<_>>(), [1, 0]);
    }

    #[test]
    fn all_spellings_of_a_time_are_equally_late(day in 5..29_i8, hour in 0..24_i8, minute in 0..60_i8) {
        let time = jiff::civil::datetime(2026, 10, day, hour, minute, 0, 0);
        let due = Due::parse("2026-10-05 00:00 +02:00").unwrap();
        let minutes = 1440.0 * f64::from(day - 5) + 60.0 * f64::from(hour) + f64::from(minute);
        for format in [
            "%F %T",
            "%b %-d, %Y %-I%M %p",
            "%A, %-d %B %Y, %-I:%M %p",
            "%A, %B %-d, %Y, %H:%M",
            "%F %T +0200",
            "%F %T.000000000 +02:00",
        ] {
            let text = time.strftime(format).to_string();
            prop_assert_eq!(due.minutes_until(&text), Some(minutes), "{}", text);
        }
        prop_assert_eq!(due.minutes_until(&time.strftime("%F %T.5 Z").to_string()).map(f64::floor), Some(minutes + 120.0));
        prop_assert_eq!(due.minutes_until(&time.strftime("%d/%m/%Y %R").to_string()), None);
    }

    #[test]
    fn damaged_metadata_names_only_students_below_submitters(
        text in "(submission_1:\n|  :submitters:\n|  :history:\n|  - :sid: '1'\n|    :name: ë\n|  ë|\n){0,8}",
    ) {
        let read = Submitters::read(text.as_bytes());
        prop_assert!(read.is_err() || text.contains(":submitters:") && text.contains("  - "));
    }

    #[test]
    fn an_archive_is_refused_or_gives_sources_that_can_be_written(
        names in vec("(kv/src/|KV\\\\Src\\\\|İ/kv/src/)(a|İ|/|\\.|\\.rs|\\x00|x{130}){0,4}\\.rs", 1..4),
        damage in vec(any::<(Index, u8)>(), 0..2),
    ) {
        let mut zip = zip::ZipWriter::new(Cursor::new(Vec::new()));
        for name in names {
            // The writer refuses a name that it has seen before.
            let _ = zip.start_file(name, zip::write::SimpleFileOptions::default());
        }
        let mut bytes = zip.finish().unwrap().into_inner();
        for (at, byte) in damage {
            *at.get_mut(&mut bytes) = byte;
        }
        let home = tempfile::tempdir().unwrap();
        std::fs::write(home.path().join("a.zip"), bytes).unwrap();
        match crate::unpack::read(&home.path().join("a.zip"), &["kv/src".into()]) {
            Ok(files) => {
                prop_assert!(files.keys().all(|p| p.starts_with("kv/src/") && !p.contains("/../")));
                grader::model::tree::write(home.path(), &files).unwrap();
            }
            Err(why) => prop_assert!(why.contains("please"), "{why}"),
        }
    }
}

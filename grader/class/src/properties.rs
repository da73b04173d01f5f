//! Seeded property tests of the parsers for rosters, upload names and archives.

use std::io::{Cursor, Write};

use proptest::collection::vec;
use proptest::prelude::*;
use proptest::sample::{Index, select};
use proptest::test_runner::{Config, RngSeed};

use crate::inbox::Submission;
use crate::roster::sheet::Sheet;
use crate::roster::{self, Roster, attempts};

fn sheet(bytes: &[u8]) -> anyhow::Result<Sheet> {
    let mut file = tempfile::NamedTempFile::new()?;
    file.write_all(bytes)?;
    Sheet::read(file.path(), &roster::titles())
}

fn submission(name: String) -> Submission {
    Submission { path: name.clone().into(), id: name }
}

proptest! {
    #![proptest_config(Config {
        rng_seed: RngSeed::Fixed(1),
        failure_persistence: None,
        ..Config::with_cases(200)
    })]

    #[test]
    fn a_written_table_is_read_back(
        rows in vec(vec("[zë李][a-cë李,;\t\n\" ]{0,6}", 2), 0..5),
        delimiter in select(&b",;\t"[..]),
    ) {
        let table = Sheet { delimiter, header: vec!["Name".into(), "ID".into()], rows };
        prop_assert_eq!(sheet(&table.render().unwrap()).unwrap(), table);
    }

    #[test]
    fn any_file_has_a_row_with_any_roster(
        rows in "([ë李a1@ ./]{0,5},[a1 ]{0,2},(1 |day |late|-){0,4}\n){1,4}",
        name in "a([ë李1_ (.-]|_attempt_|_assignsubmission_|\\.zip){0,24}",
    ) {
        if let Ok(roster) = sheet(format!("name,id,status\n{rows}").as_bytes()).and_then(Roster::new) {
            let entries = attempts::entries(&roster, &[submission(name.clone())]);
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
        ][..]),
        end in "(bo|_|_2_6_|_2_assignsubmission_file_|_bo_attempt_2030-01-01-00-00-00_){1,5}",
    ) {
        let roster = Roster::new(sheet(b"ann\nbo\n").unwrap()).unwrap();
        let entries = attempts::entries(&roster, &[submission(format!("{start}{end}.zip"))]);
        prop_assert_eq!(entries.iter().map(|e| e.parts.len()).collect::<Vec<_>>(), [1, 0]);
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
                grader::tree::write(home.path(), &files).unwrap();
            }
            Err(why) => prop_assert!(why.contains("please"), "{why}"),
        }
    }
}

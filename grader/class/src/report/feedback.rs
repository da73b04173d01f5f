//! `feedback.zip`: the students' pages, under the names that their platform expects in an upload.

use std::collections::BTreeSet;
use std::io::{Cursor, Write};

use anyhow::Result;
use grader::model::tree::Files;
use zip::ZipWriter;
use zip::write::SimpleFileOptions;

use super::page;
use crate::inbox::Entry;
use crate::record::Score;
use crate::roster::uploads::{Download, Platform, Upload};

/// Packs a page for each student who has handed something in. A row has the student's final score
/// and the record of the tests.
pub(crate) fn archive(rows: &[(&Entry, &Score, &Score)], download: Download) -> Result<Vec<u8>> {
    let (mut files, mut answered) = (Files::new(), BTreeSet::new());
    for (entry, score, record) in rows.iter().filter(|(entry, ..)| !entry.upload.is_empty()) {
        let Upload { platform, owner, number, time, version, file, .. } =
            download.read(&entry.upload).unwrap_or_default();
        // Gradescope takes no feedback files.
        let platform = platform.filter(|platform| *platform != Platform::Gradescope);
        let mut content = if platform.is_none() || entry.group.is_empty() {
            page::submission(score).into_bytes()
        } else if answered.insert(&entry.upload) {
            // The whole group sees this file, so it has no member's late days or points by hand.
            page::submission(&Score { id: entry.group.clone(), ..(*record).clone() }).into_bytes()
        } else {
            continue;
        };
        let name = match platform {
            Some(Platform::Moodle) => {
                format!("{owner}_{number}_assignsubmission_file_/feedback.html")
            }
            // Canvas shows feedback under the name of the student's own file, so a zip file must
            // be answered with a zip file.
            Some(Platform::Canvas) if file.to_ascii_lowercase().ends_with(".zip") => {
                content = zip(&Files::from([("feedback.html".to_owned(), content)]))?;
                entry.upload.clone()
            }
            Some(Platform::Canvas) => format!("{owner}_{number}_{version}_feedback.html"),
            Some(Platform::Blackboard) => {
                format!(
                    "{owner}_attempt_{}_feedback.html",
                    time.unwrap_or_default().strftime("%F-%H-%M-%S")
                )
            }
            Some(Platform::Brightspace) if file.is_empty() => {
                format!("{}/feedback.html", entry.upload)
            }
            Some(Platform::Brightspace) => {
                format!("{}feedback.html", &entry.upload[..entry.upload.len() - file.len()])
            }
            Some(Platform::Gradescope) | None => format!("{}/feedback.html", entry.id),
        };
        // Without a roster, one student can have several entries. Each keeps its page.
        let mut name = name.replace('\\', "-");
        while files.contains_key(&name) {
            name.insert(name.rfind('.').unwrap_or(name.len()), '+');
        }
        files.insert(name, content);
    }
    zip(&files)
}

fn zip(files: &Files) -> Result<Vec<u8>> {
    let mut zip = ZipWriter::new(Cursor::new(Vec::new()));
    // A fixed time gives the same bytes in each run.
    let options = SimpleFileOptions::default().last_modified_time(zip::DateTime::default());
    for (name, content) in files {
        zip.start_file(name.as_str(), options)?;
        zip.write_all(content)?;
    }
    Ok(zip.finish()?.into_inner())
}

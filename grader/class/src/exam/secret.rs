//! An exam's secret, and the seed that it gives each sheet.
//!
//! `secret.txt` has the exam's name and a random text. The first command writes it, so a folder
//! that is moved or renamed keeps both, and with them its sheets.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::Read;
use std::path::Path;

use anyhow::{Context, Result, bail, ensure};
use unicode_normalization::UnicodeNormalization;

use super::POINTS;
use super::order::Student;
use super::printed::{KEYS, RECORD, SHEETS};
use crate::folders::{is_taken, make_private};
use crate::roster::Roster;
use crate::text::{decode, printable};
use crate::{record, seeds};

const FILE: &str = "secret.txt";

/// All that decides the seeds, apart from the students' keys.
pub(super) struct Secret {
    /// The first name of the exam's folder. It is printed on the sheets.
    pub exam_name: String,
    random: String,
}

impl Secret {
    /// Reads the secret of a folder. The first call makes the folder and the secret.
    pub(crate) fn open(folder: &Path) -> Result<Self> {
        let path = folder.join(FILE);
        if !is_taken(&path) {
            create(folder, &path)?;
        }
        let bytes =
            fs::read(&path).with_context(|| format!("{} cannot be read", path.display()))?;
        let (text, is_exact) = decode(&bytes);
        ensure!(is_exact, "{} is not UTF-8 text; save it as UTF-8", path.display());
        Secret::parse(&text).with_context(|| {
            let path = path.display();
            format!("{path} is not the secret of an exam; give the exam a folder of its own")
        })
    }

    fn parse(text: &str) -> Option<Self> {
        let (name, random) = text.trim().strip_prefix(seeds::OF_EXAM)?.split_once('\n')?;
        Some(Secret { exam_name: name.trim().into(), random: random.trim().into() })
    }

    /// Gives each student of a roster a seed. It fails if two of them would get the same one.
    pub(crate) fn seed_students(&self, roster: &Roster) -> Result<Vec<Student>> {
        let mut students = Vec::new();
        let mut labels_by_key = BTreeMap::new();
        for student in roster.students.values() {
            let label = printable(&student.label);
            let key = normal_key(student.key());
            let seed = self.seed(&key)?;
            if let Some(other) = labels_by_key.insert(key, label.clone()) {
                bail!(
                    "{other} and {label} would get the same sheet; \
                     give each an id of their own in the roster"
                );
            }
            students.push(Student { label, seed });
        }
        Ok(students)
    }

    /// Gives a seed to each of `count` versions, which is at most 26.
    pub(crate) fn seed_versions(&self, count: u8) -> Result<Vec<Student>> {
        let labels = ('A'..='Z').take(count.into()).map(|letter| format!("Version {letter}"));
        labels.map(|label| Ok(Student { seed: self.seed(&label)?, label })).collect()
    }

    /// Returns the seed of what all sheets have in common.
    pub(crate) fn exam_seed(&self) -> Result<u64> {
        // A student's key is in lower case, so it is never this one.
        self.seed("All sheets")
    }

    /// Returns the first 64 bits of a hash of the secret and a key.
    fn seed(&self, key: &str) -> Result<u64> {
        let hash = seeds::hash([self.random.as_bytes(), self.exam_name.as_bytes(), key.as_bytes()]);
        Ok(u64::from_str_radix(&hash[..16], 16)?)
    }
}

/// Returns a student's key in one spelling, because exports differ in case and in their accents'
/// encoding.
pub(super) fn normal_key(key: &str) -> String {
    key.to_lowercase().nfc().collect()
}

/// Makes a folder that only its owner can read, and writes a new secret to `path`.
fn create(folder: &Path, path: &Path) -> Result<()> {
    for file in [SHEETS, KEYS, RECORD] {
        ensure!(
            !is_taken(&folder.join(file)),
            "{} is missing, but the folder has {file}, so new sheets would differ from the old \
             ones; restore the secret, or name a new folder",
            path.display()
        );
    }
    make_private(folder, &[FILE, SHEETS, KEYS, RECORD, POINTS])?;

    let mut bytes = [0; 32];
    File::open("/dev/urandom")?.read_exact(&mut bytes)?;
    let random = seeds::hash([&bytes[..]]);
    // A path such as `.` does not end with the folder's name.
    let real_folder = folder.canonicalize()?;
    let name = printable(&real_folder.file_name().unwrap_or_default().to_string_lossy());
    record::write(path, format!("{}{name}\n{random}\n", seeds::OF_EXAM))
}

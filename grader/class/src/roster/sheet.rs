//! Reads and writes tables as spreadsheets and learning platforms save them.

use std::fs::File;
use std::io::Read;
use std::path::Path;

use anyhow::{Context, Result, bail};
use serde::{Deserialize, Serialize};
use unicode_normalization::UnicodeNormalization;

use super::columns::{GROUP, SUBMISSION};
use crate::text::{BOM, decode, tame};

/// The maximum size of a table, in bytes.
const LARGEST: u64 = 8 << 20;
/// The maximum number of rows in a table.
const ROWS: usize = 20_000;
/// The number of rows that are searched for the header. Titles may come before it.
const TITLE_ROWS: usize = 10;
/// The Latin letters that Unicode does not split into a plain letter and an accent.
const UNDECOMPOSED: [(char, &str); 10] = [
    ('æ', "ae"),
    ('đ', "d"),
    ('ð', "d"),
    ('ħ', "h"),
    ('ı', "i"),
    ('ł', "l"),
    ('ø', "o"),
    ('œ', "oe"),
    ('ß', "ss"),
    ('þ', "th"),
];

/// A table. Each row has at least as many cells as the header.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(crate) struct Sheet {
    pub delimiter: u8,
    pub header: Vec<String>,
    pub rows: Vec<Vec<String>>,
}

impl Sheet {
    /// Reads a table. The header is the row with the most `known` titles, which are [`fold`]ed. A
    /// single column may lack a header; it then gets the title `student`.
    pub(crate) fn read(path: &Path, known: &[&str]) -> Result<Self> {
        let mut bytes = Vec::new();
        File::open(path)?.take(LARGEST + 1).read_to_end(&mut bytes)?;
        Self::parse(&bytes, known)
    }

    /// Works like [`Sheet::read`] on the content of a file.
    pub(crate) fn parse(bytes: &[u8], known: &[&str]) -> Result<Self> {
        if bytes.len() as u64 > LARGEST {
            bail!("it is larger than {} MiB; export fewer columns", LARGEST >> 20);
        }
        if bytes.starts_with(b"PK\x03\x04") || bytes.starts_with(b"\xd0\xcf\x11\xe0") {
            bail!("it is a workbook; save it as CSV");
        }
        let (text, is_exact) = decode(bytes);
        if !is_exact {
            bail!("it is not UTF-8 text; save it as UTF-8, which Excel calls \"CSV UTF-8\"");
        }
        let text = text.trim_end_matches('\u{1a}');
        let mut best = (0, b',', 0);
        for delimiter in *b",;\t|" {
            for (at, row) in rows(text, delimiter).take(TITLE_ROWS).enumerate() {
                let titles = row.iter().filter(|cell| known.contains(&&*fold(cell))).count();
                if titles > best.0 {
                    best = (titles, delimiter, at);
                }
            }
        }
        let (titles, delimiter, at) = best;
        let mut rows: Vec<_> = rows(text, delimiter).skip(at).take(ROWS + 2).collect();
        let first = rows.first().context("it is empty")?.join(",");
        let header = if titles > 0 {
            rows.remove(0)
        } else if rows.iter().all(|row| row.len() == 1 && !row[0].contains([';', '\t'])) {
            vec!["student".to_owned()]
        } else {
            bail!(
                "its first row, \"{first:.200}\", names no known column; add a header with \
                 `name`, `id`, `username` or `email`. If it is Moodle's worksheet, export it in \
                 English"
            );
        };
        if rows.len() > ROWS {
            bail!("it has more than {ROWS} rows; split the class");
        }
        rows.retain(|row| *row != header);
        for row in &mut rows {
            if row.iter().skip(header.len()).any(|cell| !cell.trim().is_empty()) {
                bail!(
                    "the row \"{:.200}\" has more cells than the header; put quotes around cells that contain {:?}",
                    row.join(","),
                    char::from(delimiter)
                );
            }
            row.resize(header.len(), String::new());
        }
        let mut sheet = Sheet { delimiter, header, rows };
        sheet.restore_integers(&[known, GROUP, SUBMISSION].concat());
        Ok(sheet)
    }

    /// Turns `101.0` into `101` in these columns. Programs that take ids for numbers save them so.
    fn restore_integers(&mut self, titles: &[&str]) {
        for at in self.columns(titles) {
            for row in &mut self.rows {
                if let Some((whole, "0" | "00")) = row[at].trim().split_once(['.', ','])
                    && whole.parse::<u64>().is_ok()
                {
                    row[at] = whole.to_owned();
                }
            }
        }
    }

    /// Returns the columns that have one of these titles, in the order of the titles.
    pub(crate) fn columns(&self, titles: &[&str]) -> Vec<usize> {
        let header: Vec<String> = self.header.iter().map(|title| fold(title)).collect();
        titles.iter().filter_map(|title| header.iter().position(|cell| cell == title)).collect()
    }

    /// Returns the first of [`Sheet::columns`].
    pub(crate) fn column(&self, titles: &[&str]) -> Option<usize> {
        self.columns(titles).first().copied()
    }

    /// Renders the table so that a spreadsheet shows its accents and runs no formula. The
    /// columns of `comments` stay as they are: teachers wrote them, and students will read them.
    pub(crate) fn render(&self, comments: &[usize]) -> Result<Vec<u8>> {
        let mut table = csv::WriterBuilder::new()
            .delimiter(self.delimiter)
            .terminator(csv::Terminator::CRLF)
            // Blackboard requires the quotes.
            .quote_style(csv::QuoteStyle::Always)
            .from_writer(Vec::from(BOM));
        for row in [&self.header].into_iter().chain(&self.rows) {
            table.write_record(row.iter().enumerate().map(|(at, cell)| {
                let harmless = comments.contains(&at) || cell == "-" || number(cell).is_some();
                if harmless { cell.clone() } else { tame(cell) }
            }))?;
        }
        let text = String::from_utf8(table.into_inner().context("the roster")?)?;
        // Excel splits a file at tabs only if it is in UTF-16.
        Ok(match self.delimiter {
            b'\t' => text.encode_utf16().flat_map(u16::to_le_bytes).collect(),
            _ => text.into(),
        })
    }
}

fn rows(text: &str, delimiter: u8) -> impl Iterator<Item = Vec<String>> {
    let mut reader = csv::ReaderBuilder::new();
    reader.delimiter(delimiter).has_headers(false).flexible(true);
    // Reading cannot fail: the text is in memory, and rows may have any length.
    let rows = reader.from_reader(text.as_bytes()).into_records().flatten();
    let filled = rows.filter(|row| row.iter().any(|cell| !cell.trim().is_empty()));
    filled.map(|row| row.iter().map(str::to_owned).collect())
}

/// Reduces a name to its letters and digits, in lower case and without accents. Two numbers keep a
/// hyphen between them, because `team 1 (2)` is not `team 12`.
pub(crate) fn fold(text: &str) -> String {
    let mut lower = text.to_lowercase();
    if !lower.is_ascii() {
        lower.clear();
        for letter in text.nfkd().flat_map(char::to_lowercase) {
            match UNDECOMPOSED.iter().find(|(known, _)| *known == letter) {
                Some((_, plain)) => lower.push_str(plain),
                None => lower.push(letter),
            }
        }
    }
    let mut folded = String::new();
    for word in lower.split(|c: char| !c.is_alphanumeric()) {
        if folded.ends_with(char::is_numeric) && word.starts_with(char::is_numeric) {
            folded.push('-');
        }
        folded.push_str(word);
    }
    folded
}

/// Parses a finite number with a decimal point or a decimal comma.
pub(crate) fn number(text: &str) -> Option<f64> {
    let text: String = text.nfkd().map(|c| if "−–".contains(c) { '-' } else { c }).collect();
    text.trim().replace(',', ".").parse().ok().filter(|number: &f64| number.is_finite())
}

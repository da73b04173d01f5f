//! The cells and rows that the instructor has typed for one student, as one run had them.

use serde::{Deserialize, Serialize};

use super::manual::{Kind, Manual};
use super::origins::Origin;
use super::plan::{Plan, Row};
use crate::inbox::Entry;

/// Everything that was typed for a student.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(super) struct Typed {
    /// The student's files, and the group through which they count.
    pub entry: Entry,
    pub late_days: Option<f64>,
    pub extension: Option<f64>,
    pub rows: Vec<TypedRow>,
    /// The column's maximum, which gives added points their meaning.
    pub maximum: Option<f64>,
    /// The column's points for a full solution. Releases before 0.1.22 did not save them.
    pub out_of: Option<f64>,
}

/// A row by hand that changes the student's result.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(super) struct TypedRow {
    pub kind: Kind,
    pub row: Manual,
    /// The table's file. Releases before 0.1.20 saved only its name.
    pub origin: Option<Origin>,
    pub is_exam: bool,
}

impl Plan<'_> {
    pub(super) fn typed(&self, student: &Row<'_>) -> Typed {
        let typed_row = |kind, row: &Manual| TypedRow {
            kind,
            row: row.clone(),
            origin: self.book.origin(kind, &row.table).cloned(),
            is_exam: self.book.rules.tables.iter().any(|t| t.is_exam && t.name == row.table),
        };
        let mut rows = Vec::from_iter(student.decision.map(|row| typed_row(Kind::Override, row)));
        for row in &student.added {
            // The review of two sittings asks to leave one out.
            if row.points != 0.0 && !self.sittings.contains(&row.table) {
                rows.push(typed_row(Kind::Addition, row));
            }
        }
        Typed {
            entry: student.entry.clone(),
            late_days: student.typed_days,
            extension: student.extension,
            rows,
            maximum: self.maximum(),
            out_of: self.out_of(),
        }
    }

    /// Returns what was last typed for each student of this run or an earlier one.
    pub(super) fn all_typed(&self) -> impl Iterator<Item = Typed> {
        let present = self.rows.values().map(|row| self.typed(row));
        present.chain(self.book.unlisted.values().cloned())
    }
}

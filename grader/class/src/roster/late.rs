//! Reads deadlines, and the times and delays that platforms report.
//!
//! Lateness is counted in whole minutes, because deadlines have no seconds. It is measured on the
//! wall clock of the deadline's time zone, so a late day ends at the deadline's time of day even
//! when the clocks change.

use anyhow::{Context, Result, bail};
use jiff::civil::DateTime;
use jiff::fmt::strtime;
use jiff::tz::TimeZone;

use super::sheet::number;

/// The minutes of a day.
pub(crate) const DAY: f64 = 1_440.0;

/// A deadline.
#[derive(Debug)]
pub(crate) struct Due {
    at: DateTime,
    zone: TimeZone,
}

impl Due {
    /// Parses `2026-10-05 23:59 Europe/Berlin`. The zone may also be `UTC` or `+02:00`.
    pub(crate) fn parse(text: &str) -> Result<Self> {
        let parse = || {
            let (time, zone) = text.trim().rsplit_once(' ')?;
            // A date alone could mean the start or the end of its day.
            let at = time.trim().parse().ok().filter(|_| time.contains(':'))?;
            let offset = || strtime::parse("%:z", zone).ok()?.offset().map(TimeZone::fixed);
            Some(Due { at, zone: TimeZone::get(zone).ok().or_else(offset)? })
        };
        parse().with_context(|| {
            format!(
                "{text:?} is not a date with a time and a known time zone; write it as \"2026-10-05 23:59 Europe/Berlin\""
            )
        })
    }

    /// Returns a time in UTC, for comparisons that need no deadline.
    pub(crate) fn epoch() -> Self {
        Due { at: DateTime::constant(1970, 1, 1, 0, 0, 0, 0), zone: TimeZone::UTC }
    }

    /// Returns the minutes from the deadline to a time, or `None` if the time cannot be read. A
    /// time without an offset is in the deadline's zone.
    pub(crate) fn minutes_until(&self, time: &str) -> Option<f64> {
        let with_offset = |offset| {
            let format = format!("%Y-%m-%d %H:%M:%S%.f {offset}");
            let parts = strtime::parse(format, time.replace(" Z", " +0000")).ok()?;
            Some(self.zone.to_datetime(parts.to_timestamp().ok()?))
        };
        let at = ["%z", "%:z"].into_iter().find_map(with_offset).or_else(|| local_time(time))?;
        Some(at.duration_since(self.at).as_secs_f64() / 60.0)
    }
}

/// Parses a time without a zone, as Brightspace and Moodle write it. A month must have a name or
/// follow the year, because `05/10` has two meanings.
pub(super) fn local_time(text: &str) -> Option<DateTime> {
    let words = text.split(|c: char| c == ',' || c.is_whitespace());
    let words = words.filter(|word| !word.is_empty() && !word.ends_with("day"));
    let mut words: Vec<String> = words.map(str::to_owned).collect();
    // A file name cannot contain a colon, so Brightspace writes `926 PM`.
    if let Some(clock) = words.get_mut(3).filter(|w| w.len() > 2 && w.parse::<u16>().is_ok()) {
        clock.insert(clock.len() - 2, ':');
    }
    let text = words.join(" ");
    let dates = ["%b %d %Y", "%Y-%m-%d", "%d %B %Y", "%B %d %Y", "%d %b %Y"];
    let clocks = [" %I:%M %p", " %H:%M", " %H:%M:%S"];
    let mut formats = dates.iter().flat_map(|date| clocks.map(|clock| format!("{date}{clock}")));
    formats.find_map(|format| DateTime::strptime(format, &text).ok())
}

/// Parses a cell with a number of days.
pub(super) fn days(cell: &str, student: &str) -> Result<Option<f64>> {
    if matches!(cell, "" | "-") {
        return Ok(None);
    }
    let days = number(cell.trim_end_matches("days").trim_end_matches("day"));
    days.filter(|days| *days >= 0.0).map(Some).with_context(|| {
        format!(
            "{cell:?} in the row of {student} is not a number of days; write a number such as 2"
        )
    })
}

/// Returns the minutes in Gradescope's lateness, such as `37:17:26`.
pub(super) fn gradescope_minutes(cell: &str, student: &str) -> Result<Option<f64>> {
    match cell.split(':').map(|part| part.parse::<u32>().ok()).collect::<Vec<_>>()[..] {
        [Some(hours), Some(minutes), Some(_)] => {
            Ok(Some(60.0 * f64::from(hours) + f64::from(minutes)))
        }
        _ if cell.is_empty() => Ok(None),
        _ => {
            bail!("{cell:?} in the row of {student} is not a lateness such as 37:17:26; correct it")
        }
    }
}

/// Returns the minutes in a status such as `Submitted for grading - 1 day 3 hours late`.
pub(super) fn moodle_minutes(status: &str) -> Option<f64> {
    let delay = status.split('-').find_map(|part| part.trim().strip_suffix("late"))?;
    let words: Vec<&str> = delay.split_whitespace().collect();
    let minutes = |pair: &[&str]| {
        let unit = match pair.get(1)?.trim_end_matches('s') {
            "year" => 365.0 * DAY,
            "day" => DAY,
            "hour" => 60.0,
            "min" => 1.0,
            "sec" => 0.0,
            _ => return None,
        };
        Some(number(pair[0])? * unit)
    };
    words.chunks(2).map(minutes).sum()
}

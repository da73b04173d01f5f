//! The text forms of bytes, times and lists in traces and failures.

use crate::cluster::protocol::Micros;
use crate::failure::show;

/// Returns short simple text as it is, and other bytes quoted and escaped.
pub fn plain(bytes: &[u8]) -> String {
    let simple = |b: &u8| b.is_ascii_alphanumeric() || b"_-./:".contains(b);
    if !bytes.is_empty() && bytes.len() <= 32 && bytes.iter().all(simple) {
        String::from_utf8_lossy(bytes).into_owned()
    } else {
        show(bytes)
    }
}

/// Returns the text form of a time: `t=812.4ms`.
pub fn at(time: Micros) -> String {
    let (ms, us) = (time / 1000, time % 1000);
    if us == 0 {
        format!("t={ms}ms")
    } else {
        format!("t={ms}.{}ms", format!("{us:03}").trim_end_matches('0'))
    }
}

/// The largest number of items that [`list`] shows.
const MAX_LISTED: usize = 6;

/// Formats the first items of a list, and counts the others.
pub fn list<T>(items: &[T], separator: &str, one: impl Fn(&T) -> String) -> String {
    let mut shown: Vec<String> = items.iter().take(MAX_LISTED).map(one).collect();
    if items.len() > MAX_LISTED {
        shown.push(format!("and {} more", items.len() - MAX_LISTED));
    }
    shown.join(separator)
}

/// Returns a number with its noun, as in `1 store` and `3 stores`.
pub fn count(number: usize, noun: &str) -> String {
    format!("{number} {noun}{}", if number == 1 { "" } else { "s" })
}

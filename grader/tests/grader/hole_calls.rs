//! Tests the search for unwritten holes, which also reads hostile texts.

use grader::model::holes::calls;
use proptest::collection::vec;
use proptest::prelude::*;
use proptest::sample::select;
use proptest::test_runner::{Config, RngSeed};

const SKIPPED: &str = "#[cfg(false)] // Nothing to write. An upgrade keeps your earlier version of this function here.";

/// Says for each `hole(` by itself whether it is a call.
fn plainly(text: &str) -> Vec<(String, usize)> {
    let call = |(at, name): (usize, &str)| {
        let (before, after) = (&text[..at], &text[at + name.len()..]);
        let is_word = before.ends_with(|c: char| c.is_alphanumeric() || c == '_');
        let is_comment = before.rsplit('\n').next()?.trim_start().starts_with("//");
        let is_skipped = before.rsplit('}').next()?.contains(SKIPPED);
        let (id, _) = after.trim_start().strip_prefix('"')?.split_once('"')?;
        let line = before.matches('\n').count() + 1;
        (!is_word && !is_comment && !is_skipped).then(|| (id.to_owned(), line))
    };
    text.match_indices("hole(").filter_map(call).collect()
}

proptest! {
    #![proptest_config(Config {
        rng_seed: RngSeed::Fixed(1),
        failure_persistence: None,
        ..Config::with_cases(2000)
    })]

    #[test]
    fn a_call_is_in_no_word_no_comment_and_no_skipped_function(
        parts in vec(select(&["hole(", "hole(\"1.a\"", "\"", "\n", " ", "//", "}", "é", "_", SKIPPED][..]), 0..14),
    ) {
        let text = parts.concat();
        prop_assert_eq!(calls(&text), plainly(&text));
    }
}

/// The texts have the size of the largest record. A search back from each call would take hours.
#[test]
fn a_text_that_has_only_calls_is_searched_to_its_end() {
    for call in ["hole(\"\");", "hole(\"\")\n"] {
        let count = (8 << 20) / call.len();
        assert_eq!(calls(&call.repeat(count)).len(), count);
    }
}

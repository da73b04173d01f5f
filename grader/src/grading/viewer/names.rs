//! Finds the event that a sentence is about, by the words that both contain.
//!
//! A *name* is a quoted key, or a word with a digit, an underscore or a capital inside it: `"k"`,
//! `r7`, `6@6`, `RawPut`. One name in common is a match, and so is a plain word with another or
//! a number. A word that few
//! events have counts more than a common one, and a late event counts more than an early one. This is
//! a guess, because a fact is only a sentence.

use std::collections::BTreeSet;

/// Plain words with the same first letters are taken for one: `report` and `reported`.
const STEM_CHARS: usize = 4;

/// Stems that say nothing about an event.
const FILLERS: [&str; 22] = [
    "the", "and", "was", "has", "had", "its", "not", "for", "afte", "befo", "with", "that", "must",
    "then", "from", "stor", "peer", "regi", "expe", "seen", "ther", "have",
];

/// The words of a text.
#[derive(Default)]
pub(super) struct Words {
    pub names: BTreeSet<String>,
    /// The stems of the plain words and of the parts of names, and small numbers.
    plain: BTreeSet<String>,
}

impl Words {
    pub fn of(text: &str) -> Self {
        let mut words = Words::default();
        for (at, part) in text.split('"').enumerate() {
            // A quotation with spaces is a sentence, not a key.
            if at % 2 == 1 && !part.contains(' ') {
                words.names.extend((!part.is_empty()).then(|| format!("\"{part}\"")));
                continue;
            }
            for word in part.split(|c: char| !c.is_alphanumeric() && !"_@".contains(c)) {
                words.add(word);
            }
        }
        words
    }

    fn add(&mut self, word: &str) {
        if word.parse::<u8>().is_ok() {
            self.plain.insert(word.into());
            return;
        }
        let has_capital =
            word.chars().skip(1).any(char::is_uppercase) && word != word.to_uppercase();
        if has_capital || word.contains(|c: char| c == '_' || c.is_ascii_digit()) {
            self.names.insert(word.into());
        }
        let capitals = word.match_indices(char::is_uppercase).filter(|_| has_capital);
        let starts = capitals.map(|(at, _)| at).chain([0]);
        for part in starts.flat_map(|at| word[at..].split('_')) {
            let stem = part.to_lowercase().chars().take(STEM_CHARS).collect::<String>();
            if stem.len() >= STEM_CHARS - 1 && !FILLERS.contains(&stem.as_str()) {
                self.plain.insert(stem);
            }
        }
    }

    fn has(&self, word: &str) -> bool {
        self.names.contains(word) || self.plain.contains(word)
    }
}

/// Returns the one of the `candidates` whose text fits `sentence` best. They are ascending positions
/// in `texts`. One that lies `halving_events` before the last candidate counts half.
pub(super) fn best(
    sentence: &str,
    texts: &[Words],
    candidates: &[usize],
    halving_events: f64,
) -> Option<usize> {
    let (wanted, last) = (Words::of(sentence), candidates.last()?);
    let weigh = |words: &BTreeSet<String>, factor: f64| -> Vec<(String, f64)> {
        let having = |word| texts.iter().filter(|text| text.has(word)).count().max(1);
        let rarity = |word| (1.0 + texts.len() as f64 / having(word) as f64).ln();
        words.iter().map(|word| (word.clone(), factor * rarity(word))).collect()
    };
    let (names, plain) = (weigh(&wanted.names, 1.5), weigh(&wanted.plain, 1.0));
    let score = |&at: &usize| {
        let shared = |words: &[(String, f64)]| -> Vec<f64> {
            words.iter().filter(|(word, _)| texts[at].has(word)).map(|word| word.1).collect()
        };
        let (names, plain) = (shared(&names), shared(&plain));
        let is_word = |stem: &&String| stem.parse::<u8>().is_err();
        let has_word = wanted.plain.iter().filter(is_word).any(|stem| texts[at].has(stem));
        let age = (last - at) as f64 / halving_events;
        let sum: f64 = names.iter().chain(&plain).sum();
        (!names.is_empty() || (plain.len() >= 2 && has_word)).then_some((sum / (1.0 + age), at))
    };
    candidates.iter().filter_map(score).max_by(|a, b| a.0.total_cmp(&b.0)).map(|(_, at)| at)
}

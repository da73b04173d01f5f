//! A finished question, in the form that a sheet, a key and the book's practice get as JSON.

use serde::Serialize;
use serde_json::Value;

use crate::beliefs::{Belief, Guess};
use crate::figure::Figure;

/// A situation, and what is asked about it. Only the parts' `answer`, `reasons` and `guesses`
/// give anything away.
#[derive(Debug, PartialEq, Serialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub struct Question {
    pub title: &'static str,
    pub text: String,
    /// One of the forms of `Figure`.
    #[cfg_attr(test, ts(as = "Figure"))]
    pub figure: Value,
    pub parts: Vec<Part>,
}

/// One thing to answer.
#[derive(Debug, PartialEq, Serialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub struct Part {
    pub ask: String,
    /// Empty if the answer is written: one number, or several.
    pub choices: Vec<String>,
    /// True if several choices may be right. At least one is.
    pub is_set: bool,
    /// The right choices, or the numbers.
    pub answer: Vec<String>,
    pub reasons: Vec<String>,
    /// The answer of each wrong solver of this kind.
    pub guesses: Vec<Guess>,
}

/// One box of a part in which several boxes may be right.
pub(crate) struct Choice {
    pub text: String,
    pub is_right: bool,
}

impl Question {
    /// Creates a question without a title. [`Kind::draw`](crate::Kind::draw) adds that of its kind.
    pub(crate) fn new(
        text: impl Into<String>,
        figure: Figure,
        parts: impl Into<Vec<Part>>,
    ) -> Self {
        let figure = serde_json::to_value(figure).expect("a figure is plain data");
        Question { title: "", text: text.into(), figure, parts: parts.into() }
    }
}

impl Part {
    /// Creates a part with one right choice.
    pub(crate) fn one<T: ToString + PartialEq>(
        ask: impl Into<String>,
        choices: &[T],
        answer: &T,
        reason: String,
    ) -> Self {
        let part = Part {
            ask: ask.into(),
            choices: choices.iter().map(T::to_string).collect(),
            is_set: false,
            answer: vec![answer.to_string()],
            reasons: vec![reason],
            guesses: Vec::new(),
        };
        let right = choices.iter().filter(|choice| *choice == answer).count();
        assert_eq!(right, 1, "{:?} must be exactly one of {:?}", part.answer, part.choices);
        part
    }

    /// Creates a part in which the student marks all choices that apply.
    pub(crate) fn set(ask: impl Into<String>, choices: Vec<Choice>, reasons: Vec<String>) -> Self {
        let right = choices.iter().filter(|choice| choice.is_right);
        let answer = right.map(|choice| choice.text.clone()).collect();
        let choices = choices.into_iter().map(|choice| choice.text).collect();
        Part { ask: ask.into(), choices, is_set: true, answer, reasons, guesses: Vec::new() }
    }

    /// Creates a part whose answer the student writes down.
    pub(crate) fn numbers(ask: impl Into<String>, numbers: &[u64], reason: String) -> Self {
        Part {
            ask: ask.into(),
            choices: Vec::new(),
            is_set: false,
            answer: numbers.iter().map(u64::to_string).collect(),
            reasons: vec![reason],
            guesses: Vec::new(),
        }
    }

    /// Adds the answer that each belief leads to. Several choices must be in their printed order.
    pub(crate) fn with_guesses<A>(mut self, beliefs: &[Belief], guess: impl Fn(Belief) -> A) -> Self
    where
        A: IntoIterator<Item: ToString>,
    {
        for &belief in beliefs {
            let answer = guess(belief).into_iter().map(|item| item.to_string()).collect();
            self.guesses.push(Guess { belief, answer });
        }
        self
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn the_page_has_the_same_types() {
        story::typescript::check::<super::Question>("question");
    }
}

//! Does what the messages say, and checks that each way that they offer ends its review or stop.

use super::facts::{NAMES, Points, Table};
use super::instructor::{Fault, Instructor, Step};
use super::model::Run;

/// The most ways that a message offers.
const MAX_WAYS: usize = 4;
/// The most commands that it may take to end all stops and reviews. A student can have several.
const MAX_ROUNDS: usize = 8;

/// A stop or a review, with the steps of each way that it offers.
struct Message {
    text: String,
    ways: Vec<Vec<Step>>,
}

impl Instructor<'_> {
    /// Checks that each offered way leads to an upload without a review.
    pub(crate) fn check_advice(&self) -> Result<(), Fault> {
        for way in 0..MAX_WAYS {
            let mut instructor = self.clone();
            for _ in 0..MAX_ROUNDS {
                instructor.obey(way)?;
            }
            if let Some(Message { text, .. }) = instructor.messages().first() {
                return Err(instructor.fault(&format!("the advice goes in a circle: {text}")));
            }
        }
        Ok(())
    }

    /// Takes one way of each message, if there are any, and runs the command again.
    pub(crate) fn obey(&mut self, way: usize) -> Result<(), Fault> {
        let messages = self.messages();
        if messages.is_empty() {
            return Ok(());
        }
        let mut steps = Vec::new();
        for Message { text, ways } in &messages {
            let lacks_a_way = || self.fault(&format!("this message has no next step: {text}"));
            steps.extend(ways.iter().cycle().nth(way).ok_or_else(lacks_a_way)?);
        }
        let run = if steps.contains(&GRADE) { GRADE } else { Step::Run(Run::Upload) };
        steps.retain(|step| *step != GRADE);
        steps.push(run);
        self.take_all(&steps)?;
        match self.messages().iter().find(|new| messages.iter().any(|old| old.text == new.text)) {
            Some(Message { text, .. }) => Err(self.fault(&format!("this has not ended: {text}"))),
            None => Ok(()),
        }
    }

    fn messages(&self) -> Vec<Message> {
        let message = |text: &str, ways| Message { text: text.to_owned(), ways };
        let said = match &self.said {
            Ok(said) => said,
            Err(why) => return why.lines().map(|line| message(line, ways_on(line))).collect(),
        };
        let review = |(at, name)| {
            let (_, rest) = said.split_once(&format!("review: {name}: "))?;
            // The lines that belong to a review are indented.
            let mut lines = rest.lines();
            let first = lines.next()?;
            let advice = lines.take_while(|line| line.starts_with("  "));
            let text = format!("{name}: {first}{}", String::from_iter(advice));
            Some(message(&text, self.ways_out(at, &text)))
        };
        NAMES.into_iter().enumerate().filter_map(review).collect()
    }

    /// Returns the ways that a student's review offers.
    fn ways_out(&self, at: usize, review: &str) -> Vec<Vec<Step>> {
        let edit = |step| vec![step, Step::Pass(Table::Overrides)];
        let class = &self.facts.class;
        let days = class.submission(at).map(|submission| submission.days_late());
        let mut ways = vec![
            ("needs a regrade", vec![GRADE]),
            ("delete its row", edit(Step::Delete(Table::Overrides, at))),
            ("edit its reason", edit(Step::Reword(at))),
            ("write `accept", edit(Step::Accept(at))),
            ("`keep`", edit(Step::Write(at, Points::Keep))),
            ("write a score", edit(Step::Write(at, Points::Score(0)))),
        ];
        if days.is_some() && days != class.students[at].typed_days {
            ways.push(("its `late days`", vec![Step::TypeDays(at)]));
        }
        offered(review, ways)
    }
}

const GRADE: Step = Step::Run(Run::Grade);

/// Returns the ways that a stop offers.
fn ways_on(stop: &str) -> Vec<Vec<Step>> {
    let table = if stop.contains("--add") { Table::Penalties } else { Table::Overrides };
    let ways = vec![
        ("pass it again", vec![Step::Pass(table)]),
        ("rename the file", vec![Step::Rename(table)]),
        ("copy those rows", vec![Step::CopyRows(table), Step::Pass(table)]),
        ("convert their points", vec![Step::Convert, Step::Pass(table)]),
        ("copy that column", vec![Step::Export(None)]),
        ("without --no-grading", vec![GRADE]),
    ];
    offered(stop, ways)
}

fn offered(message: &str, ways: Vec<(&str, Vec<Step>)>) -> Vec<Vec<Step>> {
    ways.into_iter().filter(|(words, _)| message.contains(words)).map(|(_, way)| way).collect()
}

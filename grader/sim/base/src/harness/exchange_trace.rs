//! A trace for tests whose world has none: all inputs of the subject with their effects.

use std::cell::RefCell;
use std::fmt::Debug;
use std::rc::Rc;

use crate::failure::Outcome;
use crate::link::Link;
use crate::seam::Protocol;
use crate::trace::{Event, Trace};

/// The largest number of characters for an input or an effect. People read this trace, so longer
/// text is truncated.
const WIDTH: usize = 240;

/// The exchanges of a run so far. There is no clock: each exchange is a step.
#[derive(Clone)]
pub(super) struct ExchangeTrace(Rc<RefCell<(Trace, u64)>>);

impl ExchangeTrace {
    pub fn new(seed: u64) -> Self {
        let mut trace = Trace::new(true);
        let clock = Some("step".to_owned());
        trace.line(0, || Event::Start { trace: 1, seed, clock, nodes: vec![1], clients: vec![] });
        ExchangeTrace(Rc::new(RefCell::new((trace, 0))))
    }

    fn line(&self, event: Event) {
        let (trace, step) = &mut *self.0.borrow_mut();
        *step += 1;
        trace.line(*step * 1_000, || event);
    }

    /// Records the exchanges of a new subject. `life` is its number, from 1.
    pub fn record<P: Protocol>(&self, link: Box<dyn Link<P>>, life: u64) -> Box<dyn Link<P>> {
        self.line(Event::Open { n: 1, life });
        Box::new(TracedLink { link, exchanges: self.clone() })
    }

    pub fn into_trace(self) -> Trace {
        self.0.take().0
    }
}

struct TracedLink<P: Protocol> {
    link: Box<dyn Link<P>>,
    exchanges: ExchangeTrace,
}

impl<P: Protocol> Link<P> for TracedLink<P> {
    fn exchange(&mut self, input: P::Input) -> Outcome<Vec<P::Effect>> {
        let said = short(&input);
        let answer = self.link.exchange(input);
        let effects = match &answer {
            Ok(effects) => effects.iter().map(short).collect(),
            Err(failure) => vec![failure.what()],
        };
        self.exchanges.line(Event::Exchange { n: 1, input: said, effects });
        answer
    }
}

pub(crate) fn short(value: &impl Debug) -> String {
    let text = format!("{value:?}");
    match text.char_indices().nth(WIDTH) {
        Some((at, _)) => format!("{}...", &text[..at]),
        None => text,
    }
}

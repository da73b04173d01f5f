//! A hash of all inputs and effects of a run. The text of a trace does not change it.

use std::cell::Cell;
use std::rc::Rc;

use serde::Serialize;

use crate::cluster::digest::Hasher;
use crate::failure::Outcome;
use crate::link::{Launch, Link};
use crate::seam::Protocol;

/// Starts subjects, and hashes the frames that a pipe to them would carry.
pub(super) struct Fingerprint<'l, P: Protocol> {
    launch: &'l dyn Launch<P>,
    hash: Rc<Cell<Hasher>>,
}

impl<'l, P: Protocol> Fingerprint<'l, P> {
    pub fn new(launch: &'l dyn Launch<P>) -> Self {
        Fingerprint { launch, hash: Rc::default() }
    }

    /// Returns the hash of everything so far.
    pub fn hash(&self) -> Hasher {
        self.hash.get()
    }
}

impl<P: Protocol> Launch<P> for Fingerprint<'_, P> {
    fn launch(&self) -> Outcome<Box<dyn Link<P>>> {
        let link = HashedLink { link: self.launch.launch()?, hash: Rc::clone(&self.hash) };
        Ok(Box::new(link))
    }
}

struct HashedLink<P: Protocol> {
    link: Box<dyn Link<P>>,
    hash: Rc<Cell<Hasher>>,
}

impl<P: Protocol> HashedLink<P> {
    fn add(&self, value: &impl Serialize) {
        let mut hash = self.hash.get();
        hash.bytes(&postcard::to_vec(value).unwrap_or_default());
        self.hash.set(hash);
    }
}

impl<P: Protocol> Link<P> for HashedLink<P> {
    fn exchange(&mut self, input: P::Input) -> Outcome<Vec<P::Effect>> {
        self.add(&input);
        self.link.exchange(input).inspect(|effects| self.add(effects))
    }
}

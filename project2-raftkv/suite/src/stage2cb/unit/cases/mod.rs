//! The contracts of this stage on every small case; see [`crate::harness::cases`].

mod build;
mod commands;
mod gc;
mod install;
mod log;

use sim::harness::Test;

use crate::harness::unit::protocol::Parts;

pub(super) fn tests() -> Vec<Test<Parts>> {
    [commands::tests(), log::tests(), gc::tests(), build::tests(), install::tests()]
        .into_iter()
        .flatten()
        .collect()
}

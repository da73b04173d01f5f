//! The programs as people type them: `tinykv`, its help, and the servers of a starter.

mod builds;
mod certificates;
mod documented;
pub(crate) mod help;
pub(crate) mod playground;
mod settings;
pub(crate) mod starter;
mod terminal;

//! The programs as people type them: `tinykv`, its help, and the servers of a starter.

pub(crate) mod help;
pub(crate) mod playground;
pub(crate) mod starter;

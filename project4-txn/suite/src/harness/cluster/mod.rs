//! For stages 4C and 4D: the settings, the oracle and the messages of a simulated cluster.

pub mod config;
pub mod messages;
pub mod oracle;
pub(crate) mod spans;

//! Official clients, and the details of TiKV's protocol that they rely on.

pub(crate) mod attempts;
pub(crate) mod batch_commands;
pub(crate) mod client_rules;
pub(crate) mod fields;
pub(crate) mod go_clients;
pub(crate) mod go_requests;
pub(crate) mod languages;
mod lost_answers;
pub(crate) mod official_clients;
pub(crate) mod python;
pub(crate) mod ranges;
pub(crate) mod raw_client;
pub(crate) mod refusals;
mod seats;
pub(crate) mod tls;
pub(crate) mod txn_client;
pub(crate) mod wire;

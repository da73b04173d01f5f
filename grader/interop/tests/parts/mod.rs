//! Single parts of the servers, which the graded suites cannot reach.

pub(crate) mod deadlock_hash;
pub(crate) mod group_commit;
pub(crate) mod log_store;
pub(crate) mod pd;
pub(crate) mod service;

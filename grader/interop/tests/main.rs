//! Interoperability tests, with one module per subject.

mod cli;
mod clients;
mod cluster;
mod hostile;
mod limits;

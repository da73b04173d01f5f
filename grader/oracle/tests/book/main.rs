//! Checks claims of the book against the reference. These tests are not graded.
//!
//! The examples are read from the chapters themselves, so a changed example is checked again.

mod histories;
mod resolve;
mod schedules;
mod store;
mod transactions;

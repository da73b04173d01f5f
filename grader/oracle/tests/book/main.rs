//! Checks claims of the book against the reference. These tests are not graded.

mod resolve;
mod store;

//! Derives other versions of the code from the reference, which contains the solutions.
//!
//! [`markers`] finds the solutions. [`cut`] removes them from a file, and [`packages`] from a whole
//! package. [`bugs`] plants known mistakes, and [`submission`] puts a student's files into a clean
//! copy.

pub mod bugs;
pub mod packages;
pub mod submission;

pub use crate::model::{cut, markers};

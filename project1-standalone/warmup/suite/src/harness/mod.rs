//! The parts that the tests stand on: the inputs and effects of a board.
//!
//! You can skip this folder. The graded tests are in the folders of the stages.

pub mod protocol;

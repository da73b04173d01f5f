//! The paths and names of earlier releases.

#[doc(hidden)]
#[deprecated(since = "0.1.11", note = "moved")]
pub mod seams {
    pub use crate::hook_tests as tests;
}

pub(crate) mod of_stage3b {
    #[doc(hidden)]
    #[deprecated(since = "0.1.11", note = "moved")]
    pub use crate::harness::store::{config, dialect, messages as talk, pd};
}

pub(crate) mod of_stage3c {
    #[doc(hidden)]
    #[deprecated(since = "0.1.11", note = "moved")]
    pub use crate::harness::scheduler::{protocol, shape, world};
}

pub(crate) mod of_pd {
    use crate::harness::store::pd::{Goal, Pd};

    #[doc(hidden)]
    #[deprecated(since = "0.1.2", note = "renamed to `Goal`")]
    pub type Wish = Goal;

    impl Pd {
        #[doc(hidden)]
        #[deprecated(since = "0.1.2", note = "renamed to `add_goal`")]
        pub fn wish(&mut self, key: &[u8], goal: Goal) {
            self.add_goal(key, goal);
        }
    }
}

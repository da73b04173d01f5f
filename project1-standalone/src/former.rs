//! The names of earlier releases, for programs and solutions that still use them.

#![allow(deprecated)]

pub(crate) mod server {
    use crate::server::Stop;

    #[doc(hidden)]
    #[deprecated(since = "0.1.11", note = "renamed")]
    pub use crate::server::{ServiceRouter as Fork, on_blocking_thread as apart};

    impl Stop {
        #[doc(hidden)]
        #[deprecated(since = "0.1.11", note = "renamed to `is_stopped`")]
        pub fn is_thrown(&self) -> bool {
            self.is_stopped()
        }

        #[doc(hidden)]
        #[deprecated(since = "0.1.11", note = "renamed to `stopped`")]
        pub async fn thrown(self) {
            self.stopped().await;
        }
    }
}

//! The clock as a trait. Code that needs the time gets a [`Clock`] and never reads the machine's
//! clock itself.

/// Seconds since 1970-01-01 UTC.
pub type UnixSeconds = u64;

/// A source of the current time: the machine's clock in a server, or a clock that a test sets.
pub trait Clock: Send + Sync + 'static {
    /// Returns the current time. It may step backwards, as wall clocks do, and callers must cope
    /// with that.
    fn now(&self) -> UnixSeconds;
}

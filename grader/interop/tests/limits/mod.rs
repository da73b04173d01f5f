//! Large values and large batches. No message that our servers and our client build is too large for
//! its receiver, and large values stall no store.
//!
//! Each module tests one receiver, with just enough data to exceed its limit several times.

mod client;
mod entries;
mod frames;
mod heartbeats;
mod log_reads;
mod regions;
mod values;

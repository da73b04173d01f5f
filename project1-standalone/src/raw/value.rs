//! The stored form of a raw value: its bytes, followed by the second at which it expires.
//!
//! The expiry time has eight bytes: Unix seconds, big-endian, with 0 for "never". TiKV's V1TTL
//! format is the same. The expiry time comes last, so that the value is a prefix of the stored
//! bytes.

use crate::clock::UnixSeconds;
use crate::{Error, Result};

const EXPIRY_LEN: usize = size_of::<u64>();

/// Returns the bytes to store. `expires_at` is in Unix seconds, and 0 means never.
pub fn encode(value: &[u8], expires_at: UnixSeconds) -> Vec<u8> {
    let mut stored = Vec::with_capacity(value.len() + EXPIRY_LEN);
    stored.extend_from_slice(value);
    stored.extend_from_slice(&expires_at.to_be_bytes());
    stored
}

/// Splits stored bytes into the value and its expiry time.
///
/// # Errors
/// [`Error::Corrupt`] if `stored` is too short to hold an expiry time.
pub fn decode(stored: &[u8]) -> Result<(&[u8], UnixSeconds)> {
    let (value, expires_at) = stored.split_last_chunk().ok_or_else(|| Error::Corrupt {
        file: "that was open".into(),
        what: format!("a raw value of {} bytes has no room for its expiry", stored.len()),
    })?;
    Ok((value, u64::from_be_bytes(*expires_at)))
}

/// Returns true if a value that expires at `expires_at` is still present at `now`.
pub fn is_live(expires_at: UnixSeconds, now: UnixSeconds) -> bool {
    expires_at == 0 || now < expires_at
}

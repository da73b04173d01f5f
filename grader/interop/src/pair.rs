//! Pairs each of our message types with the official client's type, and lists all pairs.

use std::collections::BTreeMap;
use std::fmt::Debug;

/// A message with two Rust types, ours and the official one. They exchange only bytes.
pub struct Pair {
    /// The message's full name, such as `kvrpcpb.GetRequest`.
    pub name: &'static str,
    ours: fn(&[u8]) -> Result<Seen, String>,
    official: fn(&[u8]) -> Result<Seen, String>,
    equal: fn(&[u8], &[u8]) -> Result<bool, String>,
}

/// The result of decoding some bytes with one of the types.
pub struct Seen {
    /// The message, encoded again.
    pub bytes: Vec<u8>,
    /// The printed form of each field, by its Rust name. The arms of a oneof share one entry.
    pub fields: BTreeMap<String, String>,
}

/// All messages that both sides have.
pub static PAIRS: &[Pair] = include!(concat!(env!("OUT_DIR"), "/pairs.rs"));

impl Pair {
    /// Pairs our type `O` and the official type `T` of the message `name`.
    pub const fn of<O, T>(name: &'static str) -> Pair
    where
        O: prost::Message + Default + PartialEq + Debug,
        T: official::prost::Message + Default + Debug,
    {
        Pair { name, ours: ours::<O>, official: official::<T>, equal: equal::<O> }
    }

    /// Decodes with our type.
    ///
    /// # Errors
    /// Our type cannot decode the bytes; the error is the decoder's text.
    pub fn ours(&self, bytes: &[u8]) -> Result<Seen, String> {
        (self.ours)(bytes)
    }

    /// Decodes with the official type.
    ///
    /// # Errors
    /// The official type cannot decode the bytes; the error is the decoder's text.
    pub fn official(&self, bytes: &[u8]) -> Result<Seen, String> {
        (self.official)(bytes)
    }

    /// Returns whether our type decodes both to the same message.
    ///
    /// # Errors
    /// One of them cannot be decoded.
    pub fn equal(&self, a: &[u8], b: &[u8]) -> Result<bool, String> {
        (self.equal)(a, b)
    }
}

fn ours<M: prost::Message + Default + Debug>(bytes: &[u8]) -> Result<Seen, String> {
    let message = M::decode(bytes).map_err(|e| e.to_string())?;
    Ok(Seen { bytes: message.encode_to_vec(), fields: fields(&message) })
}

fn official<M: official::prost::Message + Default + Debug>(bytes: &[u8]) -> Result<Seen, String> {
    let message = M::decode(bytes).map_err(|e| e.to_string())?;
    Ok(Seen { bytes: message.encode_to_vec(), fields: fields(&message) })
}

fn equal<M: prost::Message + Default + PartialEq>(a: &[u8], b: &[u8]) -> Result<bool, String> {
    let a = M::decode(a).map_err(|e| e.to_string())?;
    let b = M::decode(b).map_err(|e| e.to_string())?;
    Ok(a == b)
}

/// Splits the pretty `Debug` output of a struct into fields. A line with one level of indentation
/// starts a field, and deeper lines belong to it.
fn fields(message: &impl Debug) -> BTreeMap<String, String> {
    let mut fields = BTreeMap::new();
    let mut open: Option<String> = None;
    for line in format!("{message:#?}").lines() {
        match line.strip_prefix("    ") {
            Some(inner) if !inner.starts_with([' ', '}', ']', ')']) => {
                let (name, value) = inner.split_once(": ").unwrap_or((inner, ""));
                let name = name.trim_start_matches("r#").to_owned();
                fields.insert(name.clone(), value.to_owned());
                open = Some(name);
            }
            Some(inner) => {
                if let Some(value) = open.as_ref().and_then(|name| fields.get_mut(name)) {
                    value.push('\n');
                    value.push_str(inner);
                }
            }
            None => {}
        }
    }
    fields
}

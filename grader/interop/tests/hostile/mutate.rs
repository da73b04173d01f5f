//! Changes encoded data at random, in ways that a reader mostly still decodes.

use prost::encoding::{decode_varint, encode_varint};

use super::Noise;
use super::damage::{bytes, number};

/// The value of a protobuf field.
#[derive(Clone)]
enum Value {
    Number(u64),
    Bytes(Vec<u8>),
}

/// Returns the tags and values of a protobuf message, or `None` if these bytes are not one.
fn fields(mut rest: &[u8]) -> Option<Vec<(u64, Value)>> {
    let mut fields = Vec::new();
    while !rest.is_empty() {
        let (key, first) = (decode_varint(&mut rest).ok()?, decode_varint(&mut rest).ok()?);
        let value = match key & 7 {
            0 => Value::Number(first),
            2 => Value::Bytes(rest.split_off(..usize::try_from(first).ok()?)?.to_vec()),
            _ => return None,
        };
        fields.push((key >> 3, value));
    }
    Some(fields)
}

/// Changes, removes, repeats or adds one field at any depth. Other data gets [`plain`] changes.
pub fn message(noise: &mut Noise, encoded: &[u8]) -> Vec<u8> {
    let Some(mut fields) = fields(encoded).filter(|f| !f.is_empty() && noise.draw(10) > 0) else {
        return plain(noise, encoded);
    };
    let at = noise.draw(fields.len());
    match (noise.draw(8), &mut fields[at].1) {
        (0, _) => drop(fields.remove(at)),
        (1, _) => fields.push(fields[at].clone()),
        (2, _) => fields.push((1 + noise.draw(6) as u64, Value::Number(number(noise, 1)))),
        (3, _) => fields.push((1 + noise.draw(6) as u64, Value::Bytes(bytes(noise).into()))),
        (_, Value::Number(value)) => *value = number(noise, *value),
        (_, Value::Bytes(inner)) => *inner = message(noise, inner),
    }
    let mut encoded = Vec::new();
    for (tag, value) in fields {
        let (kind, first, rest) = match value {
            Value::Number(value) => (0, value, Vec::new()),
            Value::Bytes(inner) => (2, inner.len() as u64, inner),
        };
        encode_varint(tag << 3 | kind, &mut encoded);
        encode_varint(first, &mut encoded);
        encoded.extend(rest);
    }
    encoded
}

/// Flips a bit, cuts or extends the bytes, or replaces a big-endian number in them.
pub fn plain(noise: &mut Noise, encoded: &[u8]) -> Vec<u8> {
    let (mut changed, at) = (encoded.to_vec(), noise.draw(encoded.len() + 1));
    match (noise.draw(5), changed.last_chunk_mut::<8>()) {
        (0, _) => changed.truncate(at),
        (1 | 2, Some(last)) => *last = number(noise, u64::from_be_bytes(*last)).to_be_bytes(),
        (3, _) => changed.extend(bytes(noise)),
        _ => changed.iter_mut().skip(at).take(1).for_each(|byte| *byte ^= 1 << noise.draw(8)),
    }
    changed
}

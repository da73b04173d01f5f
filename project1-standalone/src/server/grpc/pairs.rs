//! Collects the pairs of a large answer in their encoded form.
//!
//! A `KvPair` takes 800 bytes, because it has room for every kind of error. So scans and batch gets
//! read [`Pairs::PORTION`] pairs at a time, and each portion is encoded at once. Protobuf allows a
//! message's fields in any order, so the encoded pairs can simply follow the rest of the answer.

use std::mem;

use bytes::Bytes;
use prost::encoding::message;
use proto::kvrpcpb::KvPair;

use crate::raw::MAX_ANSWER_LEN;
use crate::server::Call;
use crate::{Error, Result};

/// The number of the field with the pairs, in the answers of all scans and batch gets.
const PAIRS_FIELD_NUMBER: u32 = 2;

/// The length at which a chunk of encoded pairs is complete, in bytes.
const CHUNK_LEN: usize = 64 << 10;

/// The pairs of one answer to a scan or a batch get.
pub struct Pairs {
    call: Call,
    chunks: Vec<Bytes>,
    open_chunk: Vec<u8>,
    /// The pairs of a call that does not come from a connection.
    decoded: Vec<KvPair>,
    /// The encoded length of all pairs, at most [`MAX_ANSWER_LEN`].
    encoded_bytes: usize,
    count: usize,
}

impl Pairs {
    /// The number of pairs to read at a time. The Go client's batch gets have at most this many
    /// keys, so each is a single portion.
    pub const PORTION: u32 = 5120;

    /// Starts the answer of a call.
    pub fn new(call: Call) -> Pairs {
        Pairs {
            call,
            chunks: Vec::new(),
            open_chunk: Vec::new(),
            decoded: Vec::new(),
            encoded_bytes: 0,
            count: 0,
        }
    }

    /// Adds the next portion.
    ///
    /// # Errors
    /// [`Error::AnswerTooLarge`] above [`MAX_ANSWER_LEN`], or if the call must run again. The
    /// handler returns the error in both cases.
    pub fn add(&mut self, mut portion: Vec<KvPair>) -> Result<()> {
        let len = message::encoded_len_repeated(PAIRS_FIELD_NUMBER, &portion);
        self.encoded_bytes += len;
        self.count += portion.len();
        if self.encoded_bytes > MAX_ANSWER_LEN {
            return Err(Error::AnswerTooLarge { limit: MAX_ANSWER_LEN });
        }
        self.call.make_room(self.encoded_bytes)?;
        if !self.call.is_on_the_wire() {
            self.decoded.append(&mut portion);
            return Ok(());
        }
        self.open_chunk.reserve(len);
        message::encode_repeated(PAIRS_FIELD_NUMBER, &portion, &mut self.open_chunk);
        if self.open_chunk.len() >= CHUNK_LEN {
            self.chunks.push(mem::take(&mut self.open_chunk).into());
        }
        Ok(())
    }

    /// Returns the number of pairs so far.
    pub(crate) fn count(&self) -> usize {
        self.count
    }

    /// Returns the list for the handler's answer. It is empty if the call comes from a connection,
    /// which then sends the encoded pairs with that answer.
    pub fn finish(mut self) -> Vec<KvPair> {
        self.chunks.push(self.open_chunk.into());
        self.call.append(self.chunks);
        self.decoded
    }
}

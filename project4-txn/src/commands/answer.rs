//! The size limit of a response.

use prost::Message;
use standalone::Error;
use standalone::raw::MAX_ANSWER_LEN;

use crate::Result;

/// The size of the tag and the length around an item, in bytes.
const FRAMING_BYTES: usize = 8;

/// Counts the bytes of a response while it grows, so that one request cannot use up the server's
/// memory.
#[derive(Debug, Default)]
pub struct AnswerLen(usize);

impl AnswerLen {
    /// Adds the size of an item.
    ///
    /// # Errors
    /// `AnswerTooLarge`, if the response exceeds [`MAX_ANSWER_LEN`] with this item.
    pub fn add(&mut self, item: &impl Message) -> Result<()> {
        self.0 += item.encoded_len() + FRAMING_BYTES;
        if self.0 > MAX_ANSWER_LEN {
            return Err(Error::AnswerTooLarge { limit: MAX_ANSWER_LEN }.into());
        }
        Ok(())
    }
}

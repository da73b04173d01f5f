//! The interface between a suite and its subject. The subject takes one input and returns its
//! effects, and both are plain values.
//!
//! A suite defines its messages as a [`Protocol`]: an enum of inputs and an enum of effects. Any
//! code that answers inputs with effects is a [`Subject`], and can be judged: the student's crates,
//! the reference, or an implementation in another language behind a pipe.
//!
//! On a pipe, each value is a *frame*: four bytes of length (little-endian), then that many bytes
//! of postcard. A frame that is larger than [`MAX_FRAME`] is refused before it is read. Otherwise,
//! a subject could make the judge allocate any amount of memory.

use std::fmt::Debug;
use std::io::{self, Read, Write};

use serde::Serialize;
use serde::de::DeserializeOwned;

/// The messages of one suite.
pub trait Protocol: 'static {
    /// An input from the judge to the subject. It is serializable, because it may cross a pipe.
    type Input: Serialize + DeserializeOwned + Debug + Send + 'static;
    /// An effect of the subject. The order of effects matters: a reply may depend on the disk sync
    /// before it.
    type Effect: Serialize + DeserializeOwned + Debug + Send + 'static;

    /// Describes an input in one line, as the call into the student's code that it causes.
    fn describe(input: &Self::Input) -> String;
}

/// The code under test. It takes an input, changes its state, and returns its effects.
///
/// It has no other output: no socket, no clock and no file. Each start of a node creates a new
/// subject. A stop or a crash of the node drops it.
pub trait Subject<P: Protocol> {
    /// Handles one input completely, and returns the effects in the order in which they happened.
    fn handle(&mut self, input: P::Input) -> Vec<P::Effect>;
}

/// The answer of a subject's process to one input.
#[derive(Debug, Serialize, serde::Deserialize)]
pub enum Answer<E> {
    /// The effects, in order.
    Effects(Vec<E>),
    /// The subject's code panicked. It will not answer again.
    Panicked {
        /// The message of the panic.
        message: String,
        /// The place of the panic as `file:line`, or empty.
        at: String,
    },
}

/// The largest frame that either side accepts, in bytes (64 MiB).
pub const MAX_FRAME: usize = 64 << 20;

/// Writes one frame and flushes it.
///
/// # Errors
/// If the pipe is closed, or if `value` is larger than [`MAX_FRAME`].
pub fn write_frame<T: Serialize>(out: &mut impl Write, value: &T) -> io::Result<()> {
    let bytes = postcard::to_vec(value).map_err(io::Error::other)?;
    if bytes.len() > MAX_FRAME {
        return Err(io::Error::other(format!(
            "a frame of {} bytes is larger than the limit of {MAX_FRAME}",
            bytes.len()
        )));
    }
    let len = u32::try_from(bytes.len()).map_err(io::Error::other)?;
    out.write_all(&len.to_le_bytes())?;
    out.write_all(&bytes)?;
    out.flush()
}

/// Reads one frame, or returns `None` if the input ends between two frames.
///
/// # Errors
/// If the pipe breaks inside a frame, if the frame is larger than [`MAX_FRAME`], or if its bytes do
/// not decode.
pub fn read_frame<T: DeserializeOwned>(input: &mut impl Read) -> io::Result<Option<T>> {
    let mut len = [0; 4];
    match input.read(&mut len)? {
        0 => return Ok(None),
        n => input.read_exact(&mut len[n..])?,
    }
    let len = u32::from_le_bytes(len) as usize;
    if len > MAX_FRAME {
        return Err(io::Error::other(format!(
            "a frame of {len} bytes is larger than the limit of {MAX_FRAME}"
        )));
    }
    let mut bytes = vec![0; len];
    input.read_exact(&mut bytes)?;
    postcard::from_bytes(&bytes).map(Some).map_err(io::Error::other)
}

//! Splits a frame of BatchCommands into its commands, without decoding them.
//!
//! A client learns of a refusal only from an answer with its command's number, and the numbers are
//! at the end of the frame. So even a frame over the limit is read to its end. The commands that do
//! not fit are skipped, and only their kinds are kept.

use bytes::Bytes;
use prost::encoding::decode_key;
use tonic::Status;

use crate::server::MAX_REQUEST_LEN;
use crate::server::grpc::wire::Incoming;

/// The maximum number of commands in a frame. The Go client sends at most 128 by default.
pub(super) const MAX_COMMANDS: usize = 16_384;

/// The longest key of a protobuf field, in bytes.
const MAX_FIELD_KEY_BYTES: usize = 5;

/// One command, still encoded.
#[derive(Debug, PartialEq)]
pub(super) struct Command {
    /// The number of its field in `BatchCommandsRequest.Request`, or 0 if it has none.
    pub(super) kind: u32,
    /// The encoded `BatchCommandsRequest.Request`. If it was skipped, the error is its length.
    pub(super) encoded: Result<Bytes, usize>,
}

/// Returns an upper bound for the memory that [`read`] takes for a frame of `len` bytes.
pub(super) fn memory(len: usize) -> usize {
    len.min(MAX_REQUEST_LEN) + (len / 2).min(MAX_COMMANDS) * size_of::<(u64, Command)>()
}

/// Reads a frame of `len` bytes, and returns each command with its number. Keeps commands of at
/// most `room` bytes together. Ignores commands without a number, and numbers without a command.
///
/// # Errors
/// The frame is invalid or has more than [`MAX_COMMANDS`] commands, or the connection has failed.
pub(super) async fn read(
    incoming: &mut Incoming,
    len: usize,
    mut room: usize,
) -> Result<impl Iterator<Item = (u64, Command)> + use<>, Status> {
    let invalid = || Status::internal("a frame of commands is not a valid protobuf message");
    let end = incoming.position() + len as u64;
    let (mut numbers, mut commands) = (Vec::new(), Vec::new());
    while incoming.position() < end {
        let key = incoming.varint().await?;
        let (field, wire_type) = (key >> 3, key & 7);
        let content_len = match wire_type {
            0 => {
                let number = incoming.varint().await?;
                numbers.extend((field == 2).then_some(number));
                0
            }
            1 => 8,
            2 => incoming.varint().await?,
            5 => 4,
            3 => return Err(Status::unimplemented("a frame of commands cannot have a group")),
            _ => return Err(invalid()),
        };
        let content_end = incoming.position().saturating_add(content_len);
        let content_len = usize::try_from(content_len).ok().filter(|_| content_end <= end);
        let content_len = content_len.ok_or_else(invalid)?;
        match (field, wire_type) {
            (1, 2) => commands.push(read_command(incoming, content_len, &mut room).await?),
            (2, 2) => {
                while incoming.position() < content_end && numbers.len() <= MAX_COMMANDS {
                    numbers.push(incoming.varint().await?);
                }
            }
            _ => incoming.skip(content_len).await?,
        }
        if commands.len().max(numbers.len()) > MAX_COMMANDS {
            return Err(Status::resource_exhausted(format!(
                "a frame has more than {MAX_COMMANDS} commands: send fewer at a time"
            )));
        }
        if incoming.position() != content_end {
            return Err(invalid());
        }
    }
    Ok(numbers.into_iter().zip(commands))
}

async fn read_command(
    incoming: &mut Incoming,
    len: usize,
    room: &mut usize,
) -> Result<Command, Status> {
    let fits = len <= *room;
    let kept = incoming.take(if fits { len } else { len.min(MAX_FIELD_KEY_BYTES) }).await?;
    let kind = decode_key(&mut &kept[..]).map_or(0, |(kind, _)| kind);
    if fits {
        *room -= len;
        return Ok(Command { kind, encoded: Ok(kept) });
    }
    incoming.skip(len - kept.len()).await?;
    Ok(Command { kind, encoded: Err(len) })
}

#[cfg(test)]
mod tests {
    use futures_util::{FutureExt as _, stream};
    use prost::Message as _;
    use proto::kvrpcpb::RawGetRequest;
    use proto::tikvpb::BatchCommandsRequest;
    use proto::tikvpb::batch_commands_request::{Request, request::Cmd};

    use super::*;
    use crate::server::grpc::wire;

    /// Reads a frame that arrives in chunks of `chunk_len` bytes.
    fn split(frame: &[u8], chunk_len: usize, room: usize) -> Result<Vec<(u64, Command)>, Status> {
        let chunks = frame.chunks(chunk_len).map(Bytes::copy_from_slice).collect();
        let mut incoming = Incoming::new(wire::body(stream::iter([Ok(chunks)])));
        let commands = read(&mut incoming, frame.len(), room).now_or_never().expect("all is there");
        commands.map(Iterator::collect)
    }

    fn get(key_len: usize) -> Request {
        let get = RawGetRequest { key: vec![7; key_len].into(), ..Default::default() };
        Request { cmd: Some(Cmd::RawGet(get)) }
    }

    /// Compares with prost, on random frames and on damaged copies of them.
    #[test]
    fn a_frame_has_the_commands_that_prost_decodes() {
        let mut state = 1_u64;
        let mut draw = |below: usize| {
            state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
            usize::try_from(state >> 33).unwrap() % below
        };
        for _ in 0..3_000 {
            let requests = (0..=draw(4)).map(|_| get(draw(150))).collect();
            let request_ids = (0..draw(6)).map(|_| u64::MAX >> draw(64)).collect();
            let mut bytes = BatchCommandsRequest { requests, request_ids }.encode_to_vec();
            for _ in 0..draw(3) {
                let at = draw(bytes.len());
                bytes[at] = draw(256).to_le_bytes()[0];
            }
            let found = split(&bytes, 1 + draw(100), usize::MAX);
            let Ok(frame) = BatchCommandsRequest::decode(&bytes[..]) else { continue };
            // prost skips groups, which no version of these messages has.
            if found.as_ref().is_err_and(|status| status.message().contains("group")) {
                continue;
            }
            let decode = |command: Command| Request::decode(command.encoded.unwrap()).unwrap();
            let found = found.unwrap().into_iter().map(|(n, command)| (n, decode(command)));
            assert!(found.eq(frame.request_ids.into_iter().zip(frame.requests)), "{bytes:?}");
        }
    }

    #[test]
    fn a_command_without_room_is_skipped() {
        let requests = vec![get(10), get(11), get(10)];
        let len = requests[0].encoded_len();
        let frame = BatchCommandsRequest { requests, request_ids: vec![1, 2, 3] }.encode_to_vec();
        let found = split(&frame, 3, 2 * len).unwrap();
        assert!(found[0].1.encoded.is_ok() && found[2].1.encoded.is_ok());
        assert_eq!(found[1], (2, Command { kind: 13, encoded: Err(len + 1) }));
    }

    #[test]
    fn the_number_of_commands_is_limited() {
        let frame = |commands| [0x0a, 0, 0x10, 0].repeat(commands);
        assert_eq!(split(&frame(MAX_COMMANDS), 4096, 0).unwrap().len(), MAX_COMMANDS);
        assert!(split(&frame(MAX_COMMANDS + 1), 4096, 0).is_err());
    }
}

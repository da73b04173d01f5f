//! Decompresses a tar file, and verifies the checksum of each of its streams.
//!
//! A file may have several streams, and some programs pad it. The decoders' own loops report such
//! padding as they report damage. So this reader decodes one stream at a time, and every error counts.

use std::fs::File;
use std::io::{self, BufRead, BufReader, Read};

use ruzstd::decoding::{FrameDecoder, StreamingDecoder};

/// The maximum memory of the xz decoder, in KiB. `xz -9` needs half of it.
const XZ_MEMORY: u32 = 128 << 10;

const GZIP: &[u8] = b"\x1f\x8b";
const BZIP2: &[u8] = b"BZh";
const XZ: &[u8] = b"\xfd7z";
const ZSTD: &[u8] = b"\x28\xb5\x2f\xfd";

type Source = BufReader<File>;

/// The content of all streams of a file.
pub(super) struct Streams {
    signature: &'static [u8],
    current: Option<Decoder>,
}

enum Decoder {
    Gzip(Box<flate2::bufread::GzDecoder<Source>>),
    Bzip2(bzip2::bufread::BzDecoder<Source>),
    Xz(Box<lzma_rust2::XzReader<Source>>),
    Zstd(Box<StreamingDecoder<Source, FrameDecoder>>),
}

/// Returns the signature with which a compressed file starts.
pub(super) fn signature(start: &[u8]) -> Option<&'static [u8]> {
    [GZIP, BZIP2, XZ, ZSTD].into_iter().find(|signature| start.starts_with(signature))
}

impl Streams {
    /// Opens a file that has this [`signature`].
    pub(crate) fn new(file: Source, signature: &'static [u8]) -> io::Result<Self> {
        let decoder = match signature {
            GZIP => Decoder::Gzip(flate2::bufread::GzDecoder::new(file).into()),
            BZIP2 => Decoder::Bzip2(bzip2::bufread::BzDecoder::new(file)),
            XZ => Decoder::Xz(lzma_rust2::XzReader::new_mem_limit(file, false, XZ_MEMORY).into()),
            _ => Decoder::Zstd(StreamingDecoder::new(file).map_err(io::Error::other)?.into()),
        };
        Ok(Streams { signature, current: Some(decoder) })
    }

    /// Ends the current stream, and opens the next one if there is one.
    fn advance(&mut self) -> io::Result<()> {
        let mut file = match self.current.take() {
            None => return Ok(()),
            Some(Decoder::Gzip(decoder)) => decoder.into_inner(),
            Some(Decoder::Bzip2(decoder)) => decoder.into_inner(),
            Some(Decoder::Xz(decoder)) => decoder.into_inner(),
            // This decoder computes the checksum, but does not compare it.
            Some(Decoder::Zstd(decoder)) => {
                let (file, frame) = decoder.into_parts();
                let stored = frame.get_checksum_from_data();
                if stored.is_some() && stored != frame.get_calculated_checksum() {
                    return Err(io::ErrorKind::InvalidData.into());
                }
                file
            }
        };
        // The format xz allows zeros between its streams.
        while let zeros @ 1.. = file.fill_buf()?.iter().take_while(|byte| **byte == 0).count() {
            file.consume(zeros);
        }
        let mut start = Vec::new();
        file.by_ref().take(self.signature.len() as u64).read_to_end(&mut start)?;
        if start == self.signature {
            file.seek_relative(-(start.len() as i64))?;
            *self = Streams::new(file, self.signature)?;
        }
        Ok(())
    }
}

impl Read for Streams {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        loop {
            let count = match &mut self.current {
                None => return Ok(0),
                Some(Decoder::Gzip(decoder)) => decoder.read(buffer)?,
                Some(Decoder::Bzip2(decoder)) => decoder.read(buffer)?,
                Some(Decoder::Xz(decoder)) => decoder.read(buffer)?,
                Some(Decoder::Zstd(decoder)) => decoder.read(buffer)?,
            };
            if count > 0 || buffer.is_empty() {
                return Ok(count);
            }
            self.advance()?;
        }
    }
}

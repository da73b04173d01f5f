//! The message types of the official TiKV client, made public.
//!
//! `tikv-client` uses types that prost and tonic generated from kvproto, but they are private. The
//! build script finds the client's sources, which cargo has downloaded. This crate compiles their
//! generated part again, in place. So `interop` compares our types with exactly the code that the
//! client uses, and this repository contains no copy of it.

/// The generated code, with one module per package.
#[allow(warnings, clippy::all, clippy::pedantic)]
mod official {
    include!(concat!(env!("OUT_DIR"), "/official.rs"));
}

pub use official::generated::*;
pub use {prost, tonic};
// Only the build script needs this dependency, for its sources.
use tikv_client as _;

/// The client's compiled `.proto` files, as an encoded `google.protobuf.FileDescriptorSet`.
pub const FILE_DESCRIPTOR_SET: &[u8] = include_bytes!(concat!(env!("OUT_DIR"), "/official.bin"));

//! Tells the servers, while they are compiled, which holes are not written yet.
//!
//! The macro searches the sources with the grader's own function, so a server and
//! `cargo grade list` always agree. Only the feature `server` of the projects uses it, and the
//! graded builds do not wait for it.
//!
//! A build script could do the same, but cargo would run it before every graded build.

use std::path::{Path, PathBuf};
use std::{env, fs, io};

use proc_macro::{TokenStream, TokenTree};

#[path = "../../src/describe/hole_calls.rs"]
mod hole_calls;

/// Expands to the ids of the unwritten holes in these folders and files, as a sorted `&[&str]`.
///
/// The folders are string literals, relative to the calling crate's manifest. Name only sources of
/// that crate and of its dependencies. After other changes, cargo does not compile the crate again,
/// and the list would be out of date.
#[proc_macro]
pub fn unwritten(folders: TokenStream) -> TokenStream {
    let package = PathBuf::from(env::var_os("CARGO_MANIFEST_DIR").expect("cargo sets it"));
    let mut ids = Vec::new();
    for token in folders {
        if let TokenTree::Literal(folder) = token {
            let folder = package.join(folder.to_string().trim_matches('"'));
            search(&folder, &mut ids)
                .unwrap_or_else(|error| panic!("cannot read {}: {error}", folder.display()));
        }
    }
    ids.sort();
    ids.dedup();
    format!("&{ids:?}").parse().expect("a list of strings is valid Rust")
}

fn search(path: &Path, ids: &mut Vec<String>) -> io::Result<()> {
    if path.extension().is_some_and(|extension| extension == "rs") {
        // The compiler reports a source that is not text.
        let text = fs::read_to_string(path).unwrap_or_default();
        ids.extend(hole_calls::calls(&text).into_iter().map(|(id, _)| id));
        return Ok(());
    }
    for entry in fs::read_dir(path)? {
        let entry = entry?;
        let path = entry.path();
        // Editors keep copies and locks in hidden files.
        let is_hidden = entry.file_name().as_encoded_bytes().starts_with(b".");
        let is_source = path.extension().is_some_and(|extension| extension == "rs");
        if !is_hidden && (is_source || entry.file_type()?.is_dir()) {
            search(&path, ids)?;
        }
    }
    Ok(())
}

//! Macros that know about holes. Two of them read the course's sources while they are compiled.
//!
//! [`unwritten!`] tells the servers which holes are not written yet. It searches with the grader's
//! own function, so a server and `cargo grade list` always agree. [`graded_tests!`] lists the tests
//! of a file, so that each test is written in one place. [`macro@skip_if_unwritten`] marks a given unit
//! test that runs a student's code.
//!
//! Build scripts could do the same, but cargo would run them before every graded build.

use std::path::{Path, PathBuf};
use std::{env, fs, io};

use proc_macro::{Delimiter, Group, Span, TokenStream, TokenTree};

#[path = "../../src/model/hole_calls.rs"]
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

/// Defines `fn tests()`, which returns the functions of the calling file that have a line
/// `// graded: ...` above them. The argument is their protocol.
#[proc_macro]
pub fn graded_tests(protocol: TokenStream) -> TokenStream {
    // An editor may expand the macro without a file.
    let file = Span::call_site().local_file().unwrap_or_default();
    let text = fs::read_to_string(&file).unwrap_or_default();
    let described = text.split("\n// graded: ").skip(1);
    let names: Vec<&str> =
        described.filter_map(|rest| rest.split_once("\nfn ")?.1.split('(').next()).collect();
    let list = match file.file_name().and_then(|name| name.to_str()) {
        Some(file) if !names.is_empty() => format!("sim::tests!({file:?}: {})", names.join(", ")),
        _ => "Vec::new()".to_owned(),
    };
    format!("pub(crate) fn tests() -> Vec<sim::harness::Test<{protocol}>> {{ {list} }}")
        .parse()
        .expect("the names come from valid Rust")
}

/// Skips a given test, by name, if it reaches an unwritten hole. Put it below `#[test]`.
///
/// Cargo stops at the first program with a failed test. Without this, a test that needs a later stage
/// or extra credit would keep `cargo test` from the graded tests.
///
/// The test's own thread must panic, in the hole or with the refusal of `Holes::require`. If a server
/// or a task would swallow the hole's panic, begin the test with that call.
#[proc_macro_attribute]
pub fn skip_if_unwritten(_: TokenStream, test: TokenStream) -> TokenStream {
    const HANDLER: &str = r#"
        if let Err(panic) = outcome {
            let message = panic.downcast_ref::<String>().map_or("", String::as_str);
            if ![" is not written yet", " (unwritten: "].iter().any(|end| message.contains(end)) {
                std::panic::resume_unwind(panic);
            }
            let thread = std::thread::current();
            let name = thread.name().unwrap_or("a test");
            let line = format!("SKIPPED: {name}: {message}\n");
            // The test runner hides the output of `eprintln!` when a test passes.
            let _ = std::io::Write::write_all(&mut std::io::stderr(), line.as_bytes());
        }"#;
    let code = |text: &str| text.parse::<TokenStream>().expect("valid Rust");
    let mut tokens: Vec<TokenTree> = test.into_iter().collect();
    let mut closure = code("||");
    closure.extend(tokens.pop());
    let mut body = code("let outcome = std::panic::catch_unwind");
    body.extend([TokenTree::Group(Group::new(Delimiter::Parenthesis, closure))]);
    body.extend([code(";"), code(HANDLER)]);
    tokens.push(TokenTree::Group(Group::new(Delimiter::Brace, body)));
    tokens.into_iter().collect()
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

//! Generates the folders `generated` of `proto` and `proto-messages`, and compares them with the
//! committed ones. So only a person who changes a `.proto` file compiles a protobuf compiler:
//!
//! ```text
//! UPDATE_GENERATED=1 cargo test -p proto-generator
//! ```
//!
//! protox is such a compiler in pure Rust, so you do not need to install `protoc`.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::{env, fs};

use prost::Message as _;
use prost_types::FileDescriptorSet;

/// The contents of a folder, by file name.
type Files = BTreeMap<PathBuf, Vec<u8>>;

fn in_proto(path: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).with_file_name(path)
}

/// Returns the files below a folder, sorted.
fn files_in(folder: &Path) -> BTreeSet<PathBuf> {
    let paths = fs::read_dir(folder).into_iter().flatten().map(|entry| entry.unwrap().path());
    paths.flat_map(|path| if path.is_dir() { files_in(&path) } else { [path].into() }).collect()
}

fn read(folder: &Path) -> Files {
    let file = |path: PathBuf| (path.file_name().unwrap().into(), fs::read(&path).unwrap());
    files_in(folder).into_iter().map(file).collect()
}

fn descriptors() -> FileDescriptorSet {
    let root = in_proto("proto");
    let mut files = files_in(&root);
    files.retain(|path| path.extension().is_some_and(|extension| extension == "proto"));
    protox::compile(&files, [root]).unwrap_or_else(|error| panic!("{error:?}"))
}

/// Makes each unary call go through `src/unary.rs`, which says why. tonic has no option for that.
fn share_unary_calls(code: &str) -> String {
    const CODEC: &str = "tonic_prost::ProstCodec::default()";
    const CALLS: [(&str, &str); 2] = [
        ("grpc.unary(method, req)", "grpc.unary(crate::unary::Handler::new(method), req)"),
        (
            "self.inner.unary(req, path, codec).await",
            "crate::unary::decoded(Box::pin(self.inner.unary(req.map(crate::unary::boxed), path, codec)).await?)",
        ),
    ];
    // Each method creates its codec, and then makes its call.
    let mut methods = code.split(CODEC);
    let mut shared = methods.next().unwrap_or_default().to_owned();
    for method in methods {
        if let Some((old, new)) = CALLS.iter().find(|(old, _)| method.contains(old)) {
            shared.extend(["crate::unary::AnyMessage", &method.replace(old, new)]);
        } else {
            shared.extend([CODEC, method]);
        }
    }
    let [calls, replaced] = [".unary(", "AnyMessage"].map(|text| shared.matches(text).count());
    assert_eq!(calls, replaced, "tonic generates other code now; update CALLS");
    shared
}

fn compare_or_update(folder: &str, generated: &Files) {
    let folder = in_proto(folder);
    if env::var_os("UPDATE_GENERATED").is_some() {
        let _ = fs::remove_dir_all(&folder);
        fs::create_dir(&folder).unwrap();
        for (name, content) in generated {
            fs::write(folder.join(name), content).unwrap();
        }
    }
    let committed = read(&folder);
    let mut names: BTreeSet<_> = committed.keys().chain(generated.keys()).collect();
    names.retain(|name| committed.get(*name) != generated.get(*name));
    assert!(
        names.is_empty(),
        "{names:?} in {} do not fit the .proto files; run this test with UPDATE_GENERATED=1",
        folder.display()
    );
}

#[test]
fn the_committed_messages_are_current() {
    let (mut descriptors, out) = (descriptors(), tempfile::tempdir().unwrap());
    let mut config = prost_build::Config::new();
    // Decode a `bytes` field as a slice of the received buffer, not as a copy.
    config.bytes(["."]);
    // The order of a `HashMap` differs from run to run, and the encoded bytes would differ with it.
    config.btree_map(["."]);
    config.out_dir(out.path()).compile_fds(descriptors.clone()).unwrap();

    // Comments become rustdoc. At run time they are useless.
    for file in &mut descriptors.file {
        file.source_code_info = None;
    }
    let mut files = read(out.path());
    files.insert("descriptors.bin".into(), descriptors.encode_to_vec());
    compare_or_update("messages/src/generated", &files);
}

#[test]
fn the_committed_services_are_current() {
    let (mut descriptors, out) = (descriptors(), tempfile::tempdir().unwrap());
    for file in &mut descriptors.file {
        file.message_type.clear();
        file.enum_type.clear();
    }
    tonic_prost_build::configure()
        // Methods that a server leaves out answer UNIMPLEMENTED. Project 1 serves only the raw
        // calls.
        .generate_default_stubs(true)
        // The generated `connect` functions need tonic's transport. `new` accepts any channel.
        .build_transport(false)
        .emit_rerun_if_changed(false)
        .out_dir(out.path())
        .compile_fds(descriptors)
        .unwrap();
    let mut files = read(out.path());
    files.retain(|_, code| String::from_utf8_lossy(code).contains("tonic"));
    for code in files.values_mut() {
        *code = share_unary_calls(&String::from_utf8_lossy(code)).into();
    }
    compare_or_update("src/generated", &files);
}

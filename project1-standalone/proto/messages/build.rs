//! Generates the messages from the `.proto` files. protox is a compiler for such files in pure
//! Rust, so you do not need to install `protoc`.

use std::path::{Path, PathBuf};
use std::{env, error, fs};

use prost::Message as _;

fn main() -> Result<(), Box<dyn error::Error>> {
    let root = Path::new("../proto");
    // Cargo treats a directory as changed if any file in it has changed.
    println!("cargo::rerun-if-changed=../proto");
    let mut files = Vec::new();
    collect(root, &mut files)?;
    files.sort();

    let descriptors = protox::compile(&files, [root])?;
    let out = PathBuf::from(env::var("OUT_DIR")?);

    // The crate `proto` generates the services from this file.
    let commented = out.join("commented.bin");
    fs::write(&commented, descriptors.encode_to_vec())?;
    println!("cargo::metadata=descriptors={}", commented.display());

    // Comments become rustdoc. At run time they are useless.
    let mut bare = descriptors.clone();
    for file in &mut bare.file {
        file.source_code_info = None;
    }
    fs::write(out.join("descriptors.bin"), bare.encode_to_vec())?;

    let mut config = prost_build::Config::new();
    // Decode a `bytes` field as a slice of the received buffer, not as a copy.
    config.bytes(["."]);
    // The order of a `HashMap` differs from run to run, and the encoded bytes would differ with it.
    config.btree_map(["."]);
    config.compile_fds(descriptors)?;
    Ok(())
}

fn collect(dir: &Path, files: &mut Vec<PathBuf>) -> std::io::Result<()> {
    for entry in fs::read_dir(dir)? {
        let path = entry?.path();
        if path.is_dir() {
            collect(&path, files)?;
        } else if path.extension().is_some_and(|ext| ext == "proto") {
            files.push(path);
        }
    }
    Ok(())
}

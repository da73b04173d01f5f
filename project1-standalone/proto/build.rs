//! Generates Rust code from `proto/**/*.proto`. protox is a compiler for `.proto` files in pure
//! Rust, so you do not need to install `protoc`.

use std::path::{Path, PathBuf};
use std::{env, error, fs};

use prost::Message as _;

fn main() -> Result<(), Box<dyn error::Error>> {
    let root = Path::new("proto");
    // Cargo treats a directory as changed if any file in it has changed.
    println!("cargo::rerun-if-changed=proto");
    let mut files = Vec::new();
    collect(root, &mut files)?;
    files.sort();

    let descriptors = protox::compile(&files, [root])?;
    let out = PathBuf::from(env::var("OUT_DIR")?);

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
    generate(config, descriptors)?;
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

#[cfg(not(feature = "services"))]
fn generate(
    mut config: prost_build::Config,
    descriptors: protox::prost_reflect::prost_types::FileDescriptorSet,
) -> std::io::Result<()> {
    config.compile_fds(descriptors)
}

#[cfg(feature = "services")]
fn generate(
    config: prost_build::Config,
    descriptors: protox::prost_reflect::prost_types::FileDescriptorSet,
) -> std::io::Result<()> {
    tonic_prost_build::configure()
        // Methods that a server leaves out answer UNIMPLEMENTED. Project 1 serves only the raw
        // calls.
        .generate_default_stubs(true)
        // The generated `connect` functions need tonic's transport. `new` accepts any channel.
        .build_transport(false)
        .compile_fds_with_config(descriptors, config)
}

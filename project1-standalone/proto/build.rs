//! Generates the gRPC clients and servers. The crate in `messages` generates their messages.

#[cfg(not(feature = "services"))]
fn main() {
    println!("cargo::rerun-if-changed=build.rs");
}

#[cfg(feature = "services")]
fn main() -> Result<(), Box<dyn std::error::Error>> {
    use std::{env, fs};

    use prost::Message as _;

    println!("cargo::rerun-if-changed=build.rs");
    let encoded = fs::read(env::var("DEP_TINYKV_MESSAGES_DESCRIPTORS")?)?;
    let mut descriptors = prost_types::FileDescriptorSet::decode(&encoded[..])?;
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
        .compile_fds(descriptors)?;
    for file in fs::read_dir(env::var("OUT_DIR")?)? {
        let path = file?.path();
        fs::write(&path, share_unary_calls(&fs::read_to_string(&path)?))?;
    }
    Ok(())
}

/// Makes each unary call go through `src/unary.rs`, which says why. tonic has no option for that.
#[cfg(feature = "services")]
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
    assert_eq!(calls, replaced, "tonic generates other code now; update CALLS in build.rs");
    shared
}

//! Passes the target triple to the crate. The cc crate needs it, and cannot find it outside a build script.

fn main() {
    let target = std::env::var("TARGET").unwrap_or_default();
    println!("cargo::rustc-env=EVENSONG_TARGET={target}");
    println!("cargo::rerun-if-changed=build.rs");
}

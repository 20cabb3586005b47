//! Passes the target triple to the lab, which uses the cc crate at run time. Outside a build script, cc cannot find the
//! triple by itself.

fn main() {
    let target = std::env::var("TARGET").unwrap_or_default();
    println!("cargo::rustc-env=EVENSONG_TARGET={target}");
    println!("cargo::rerun-if-changed=build.rs");
}

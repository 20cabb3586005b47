//! Soname and symbol versions.

fn main() {
    evensong_abi::link("libsam.so.4", "libsam.versions");
}

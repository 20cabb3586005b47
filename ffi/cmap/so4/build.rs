//! Soname and symbol versions.

fn main() {
    evensong_abi::link("libcmap.so.4", "libcmap.versions");
}

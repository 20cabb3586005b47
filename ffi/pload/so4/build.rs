//! Soname and symbol versions.

fn main() {
    evensong_abi::link("libpload.so.4", "libpload.versions");
}

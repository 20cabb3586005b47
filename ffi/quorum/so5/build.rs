//! Soname and symbol versions.

fn main() {
    evensong_abi::link("libquorum.so.5", "libquorum.versions");
}

//! Soname and symbol versions.

fn main() {
    evensong_abi::link("libquorum.so.4", "libquorum.versions");
}

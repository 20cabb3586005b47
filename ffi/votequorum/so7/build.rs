//! Soname and symbol versions.

fn main() {
    evensong_abi::link("libvotequorum.so.7", "libvotequorum.versions");
}

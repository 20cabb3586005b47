//! Soname and symbol versions.

fn main() {
    evensong_abi::link("libvotequorum.so.6", "libvotequorum.versions");
}

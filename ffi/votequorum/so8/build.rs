//! Soname and symbol versions.

fn main() {
    evensong_abi::link("libvotequorum.so.8", "libvotequorum.versions");
}

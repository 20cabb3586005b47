//! Soname and symbol versions.

fn main() {
    evensong_abi::link("libvotequorum.so.5", "libvotequorum.versions");
}

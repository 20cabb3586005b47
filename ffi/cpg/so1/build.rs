//! Soname and symbol versions.

fn main() {
    evensong_abi::link("libcpg.so.1", "libcpg.versions");
}

//! Soname and symbol versions.

fn main() {
    evensong_abi::link("libcpg.so.2", "libcpg.versions");
}

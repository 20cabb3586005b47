//! Soname and symbol versions.

fn main() {
    evensong_abi::link("libcfg.so.2", "libcfg.versions");
}

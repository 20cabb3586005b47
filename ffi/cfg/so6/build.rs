//! Soname and symbol versions.

fn main() {
    evensong_abi::link("libcfg.so.6", "libcfg.versions");
}

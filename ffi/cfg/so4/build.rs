//! Soname and symbol versions.

fn main() {
    evensong_abi::link("libcfg.so.4", "libcfg.versions");
}

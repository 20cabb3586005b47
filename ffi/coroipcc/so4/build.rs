//! Soname and symbol versions.

fn main() {
    evensong_abi::link("libcoroipcc.so.4", "libcoroipcc.versions");
}

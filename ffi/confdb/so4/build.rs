//! Soname and symbol versions.

fn main() {
    evensong_abi::link("libconfdb.so.4", "libconfdb.versions");
}

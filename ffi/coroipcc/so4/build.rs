//! Build script: sets the library's soname, and its symbol versions from the `.versions` file.

fn main() {
    evensong_abi::link("libcoroipcc.so.4", "libcoroipcc.versions");
}

//! Build script: sets the library's soname, and its symbol versions from the `.versions` file.

fn main() {
    evensong_abi::link("libcorosync_common.so.4", "libcorosync_common.versions");
}

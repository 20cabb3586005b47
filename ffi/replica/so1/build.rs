//! Build script: sets the library's soname, and its symbol versions from the `.versions` file.

fn main() {
    evensong_abi::link("libevensong_replica.so.1", "libevensong_replica.versions");
}

//! Soname and symbol versions.

fn main() {
    evensong_abi::link("libevs.so.1", "libevs.versions");
}

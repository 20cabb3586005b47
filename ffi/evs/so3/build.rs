//! Soname and symbol versions.

fn main() {
    evensong_abi::link("libevs.so.3", "libevs.versions");
}

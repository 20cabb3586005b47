//! The build script of every SA Forum library.

fn main() {
    evensong_abi::link_listed();
}

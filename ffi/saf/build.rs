//! The build script of every SA Forum library: sets its soname and symbol versions from `ffi/abi/libraries.tsv` and its
//! `.versions` file.

fn main() {
    evensong_abi::link_listed();
}

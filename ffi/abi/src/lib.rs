//! A helper for build scripts that sets the soname and the ELF symbol versions of each C library.
//!
//! A library package has a file `lib<name>.versions`, in the syntax of a linker version script. It has one block,
//! called a version node, for each symbol version, or a single unnamed node if the library is unversioned. The
//! package's build script calls [`link`], which generates:
//!
//! - `symver.rs` in `OUT_DIR`, with one `.symver` directive per versioned function. The library includes it at the end
//!   of its `lib.rs`. A version script cannot assign the versions, because rustc's own script overrides it.
//! - `nodes.map`, a version script that only declares the nodes.
//! - The linker arguments.

mod versions;

use std::path::{Path, PathBuf};

pub use versions::{Node, Versions};

const TABLE: &str = "ffi/abi/libraries.tsv";

/// Configures the link of a library package; call it from the build script. `soname` is a name such as `libcpg.so.4`,
/// and `list` is the path of the `.versions` file, relative to `Cargo.toml`.
///
/// # Panics
///
/// If the list is unreadable or invalid, or an output cannot be written. That is how a build script reports errors.
pub fn link(soname: &str, list: &str) {
    println!("cargo::rerun-if-changed={list}");
    if let Err(problem) = generate(list, &out_dir()) {
        panic!("{list}: {problem}");
    }
    println!("cargo::rustc-link-arg-cdylib=-Wl,-soname,{soname}");
    println!("cargo::rustc-link-arg-cdylib=-fuse-ld=lld");
    println!("cargo::rustc-link-arg-cdylib=-Wl,-z,defs");
}

/// [`link`] for packages that share a build script. The soname and the list's directory come from `libraries.tsv`.
///
/// # Panics
///
/// If the package has no row in that table.
pub fn link_listed() {
    let package = std::env::var("CARGO_PKG_NAME").unwrap_or_default();
    let manifest = PathBuf::from(std::env::var_os("CARGO_MANIFEST_DIR").unwrap_or_default());
    let root = manifest
        .ancestors()
        .find(|directory| directory.join(TABLE).exists())
        .expect("the crate must be in the source tree");
    println!("cargo::rerun-if-changed={}", root.join(TABLE).display());
    let table = std::fs::read_to_string(root.join(TABLE)).unwrap_or_else(|error| panic!("{TABLE}: {error}"));
    let row = table.lines().map(|row| row.split('\t').collect::<Vec<_>>()).find(|row| row[0] == package);
    let Some([_, _, _, soname, _, _, directory, ..]) = row.as_deref() else { panic!("{TABLE} lacks {package}") };
    let stem = soname.split('.').next().unwrap_or(soname);
    link(soname, &format!("{}/{directory}/{stem}.versions", root.display()));
}

fn out_dir() -> PathBuf {
    std::env::var_os("OUT_DIR").map(PathBuf::from).unwrap_or_default()
}

/// Writes `symver.rs` and, if the library has symbol versions, writes `nodes.map` and passes it to the linker.
fn generate(list: &str, out: &Path) -> Result<(), String> {
    let text = std::fs::read_to_string(list).map_err(|error| error.to_string())?;
    let versions = Versions::parse(&text)?;
    write(&out.join("symver.rs"), &versions.symver())?;
    let nodes = versions.nodes();
    if !nodes.is_empty() {
        let script = out.join("nodes.map");
        write(&script, &nodes)?;
        println!("cargo::rustc-link-arg-cdylib=-Wl,--version-script={}", script.display());
    }
    Ok(())
}

fn write(path: &Path, text: &str) -> Result<(), String> {
    std::fs::write(path, text).map_err(|error| format!("{}: {error}", path.display()))
}

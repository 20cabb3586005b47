//! Checks that each static library has a pkg-config template whose `Libs.private` lists the system libraries that a
//! static link needs.

use std::path::{Path, PathBuf};
use std::process::Command;

fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../..")
}

/// Asks rustc which system libraries a static library needs. The workspace's crates add none of their own, so an empty
/// crate gives the answer.
fn native_static_libs(dir: &Path) -> String {
    let source = dir.join("empty.rs");
    std::fs::write(&source, "").expect("a temporary directory can be written");
    let rustc = std::env::var_os("RUSTC").unwrap_or_else(|| "rustc".into());
    let output = Command::new(rustc)
        .args(["--crate-type", "staticlib", "--print", "native-static-libs", "--out-dir"])
        .arg(dir)
        .arg(&source)
        .output()
        .expect("the compiler runs");
    let text = String::from_utf8_lossy(&output.stderr).into_owned();
    let libs = text.lines().find_map(|line| line.split_once("native-static-libs:"));
    let libs = libs.unwrap_or_else(|| panic!("no list in: {text}")).1;
    // Omit libgcc_s: the C compiler links the unwinder by itself, and there is no static library with this name.
    libs.split_whitespace().filter(|lib| *lib != "-lgcc_s").collect::<Vec<_>>().join(" ")
}

#[test]
fn each_library_has_a_template_that_lists_what_the_archive_needs() {
    let dir = std::env::temp_dir().join(format!("evensong-abi-{}", std::process::id()));
    std::fs::create_dir_all(&dir).expect("a temporary directory can be made");
    let needed = native_static_libs(&dir);
    std::fs::remove_dir_all(&dir).expect("the temporary directory can be removed");
    let table = std::fs::read_to_string(root().join("ffi/abi/libraries.tsv")).expect("the table");
    for row in table.lines().filter(|row| !row.starts_with('#')) {
        let Some(stem) = row.split('\t').nth(5).expect("six columns").strip_suffix(".a") else { continue };
        let name = if row.ends_with("\told") { "legacy/library.pc.in".to_owned() } else { format!("{stem}.pc") };
        let path = root().join("pkgconfig").join(name);
        let template = std::fs::read_to_string(&path).unwrap_or_else(|error| panic!("{stem}.pc: {error}"));
        let private = template.lines().find_map(|line| line.strip_prefix("Libs.private:"));
        assert_eq!(private.map(str::trim), Some(needed.as_str()), "{stem}.pc");
    }
}

//! The licence notices of the crates in a build, which their licences require in every binary distribution.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};

use crate::plan::{files_below, read};

/// The name of the generated file with the crates' notices.
pub const CRATES: &str = "THIRD-PARTY";
/// The name of the file with the notices of Rust's standard library. Not every toolchain has this file.
pub const STANDARD_LIBRARY: &str = "COPYRIGHT-library.html";

const INTRODUCTION: &str = "
Third-party notices

The programs and libraries of evensong are linked statically with Rust's standard
library and with crates from Cargo.lock. Each text below follows the names of the
crates that it comes with. Some of the crates only run during the build.

The standard library is Copyright (c) The Rust Project Contributors, under the MIT
licence or the Apache License 2.0. COPYRIGHT-library.html of the Rust toolchain has
the notices of its parts.
";

/// The notices of the crates with these manifests. Equal texts appear once.
pub fn text(manifests: &BTreeSet<PathBuf>) -> Result<String, String> {
    let mut holders: BTreeMap<String, BTreeSet<String>> = BTreeMap::new();
    for manifest in manifests {
        let directory = manifest.parent().unwrap_or(manifest);
        let files = Vec::from_iter(files_below(directory)?.into_iter().filter(|path| is_notice(path)));
        if files.is_empty() {
            return Err(format!("{} has no licence file: use a crate that ships one", directory.display()));
        }
        let title = title(&read(manifest)?);
        for file in files {
            let bytes = fs::read(&file).map_err(|e| format!("{}: {e}", file.display()))?;
            let text = String::from_utf8_lossy(&bytes).replace('\r', "");
            holders.entry(text.trim_matches('\n').to_owned()).or_default().insert(title.clone());
        }
    }
    let rule = "=".repeat(79);
    let section = |(text, crates): (String, BTreeSet<String>)| (Vec::from_iter(crates).join("\n"), text);
    let sections = BTreeSet::from_iter(holders.into_iter().map(section));
    Ok(sections
        .iter()
        .fold(INTRODUCTION.to_owned(), |all, (crates, text)| all + &format!("\n{rule}\n{crates}\n{rule}\n\n{text}\n")))
}

fn is_notice(path: &Path) -> bool {
    let name = path.file_name().unwrap_or_default().to_string_lossy().to_uppercase();
    ["LICENSE", "LICENCE", "UNLICENSE", "COPYING", "COPYRIGHT", "NOTICE"].iter().any(|start| name.starts_with(start))
        && path.extension().is_none_or(|extension| extension != "rs")
}

/// Name, version and licence from a published manifest, which cargo has normalized to one key per line.
fn title(manifest: &str) -> String {
    let field =
        |key: &str| manifest.lines().find_map(|line| line.strip_prefix(key)?.strip_prefix(" = \"")?.strip_suffix('"'));
    let [name, version, licence] = ["name", "version", "license"].map(|key| field(key).unwrap_or("see the text"));
    format!("{name} {version} ({licence})")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_text_appears_once_and_a_crate_without_one_is_an_error() {
        let root = std::env::temp_dir().join(format!("evensong-stage-notices-{}", std::process::id()));
        let write = |name: &str, text: &str| {
            crate::put::make_dir(root.join(name).parent().expect("a parent")).expect("a directory");
            fs::write(root.join(name), text).expect("a file");
            root.join(name)
        };
        let manifest = |name: &str| {
            let text = format!("[package]\nname = \"{name}\"\nversion = \"1.0.0\"\nlicense = \"MIT\"\n");
            write(&format!("{name}/Cargo.toml"), &text)
        };
        write("a/LICENSE-MIT", "common terms\r\n");
        write("b/Licence.md", "common terms\n");
        write("b/third_party/x/NOTICE", "nested terms\n");
        write("c/src/license.rs", "code\n");
        let complete = text(&BTreeSet::from([manifest("a"), manifest("b")]));
        let incomplete = text(&BTreeSet::from([manifest("c")]));
        fs::remove_dir_all(&root).expect("removed");

        let complete = complete.expect("notices");
        assert!(complete.contains("\na 1.0.0 (MIT)\nb 1.0.0 (MIT)\n"), "{complete}");
        assert_eq!(["common terms", "nested terms"].map(|terms| complete.matches(terms).count()), [1, 1]);
        assert!(incomplete.is_err_and(|error| error.contains("/c has no licence file")));
    }
}

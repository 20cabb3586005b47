//! Generates `man/man3` from the generated headers, which carry the libraries' doc comments.
//!
//! A function's comment has a one-line summary, a description, and optional sections such as `# Returns` and
//! `# Errors`. Functions, types and constants that it names in backticks are linked or shown.

mod declarations;
mod examples;
mod libraries;
mod notes;
mod pages;
mod roff;

use std::collections::BTreeMap;
use std::path::Path;

use crate::{update_file, REMEDY};

/// Writes the pages and removes obsolete ones; with `check`, fails instead of changing anything.
pub fn bring_up_to_date(root: &Path, check: bool) -> Result<(), String> {
    let directory = root.join("man/man3");
    let mut pages = BTreeMap::new();
    for library in libraries::LIBRARIES {
        for (name, text) in pages::Api::read(root, library)?.pages()? {
            pages.insert(directory.join(format!("{name}.3")), text);
        }
    }
    for (path, text) in &pages {
        update_file(path, text, check).map_err(|problem| format!("{}: {problem}", path.display()))?;
    }
    let files = std::fs::read_dir(&directory).map_err(|error| format!("{}: {error}", directory.display()))?;
    let files = files.flatten().map(|file| file.path()).filter(|path| path.extension().is_some_and(|end| end == "3"));
    for path in files.filter(|path| !pages.contains_key(path)) {
        if check {
            return Err(format!("{} describes no function; {REMEDY}", path.display()));
        }
        std::fs::remove_file(&path).map_err(|error| format!("{}: {error}", path.display()))?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    #[test]
    fn committed_pages_are_current() {
        assert_eq!(super::bring_up_to_date(&crate::root(), true), Ok(()));
    }
}

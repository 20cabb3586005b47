//! Renders the section 3 manual pages from the current headers, which carry the libraries' doc comments.
//!
//! A function's comment has a one-line summary, a description, and optional sections such as `# Returns` and
//! `# Errors`. Functions, types and constants that it names in backticks are linked or shown.
//!
//! Every `make` runs this code without optimization, so it must stay quick.

mod declarations;
mod examples;
mod libraries;
mod notes;
mod pages;
mod roff;

use std::collections::BTreeMap;
use std::path::Path;

/// The roff source of every page of the tree at `root`, by file name.
pub fn render(root: &Path) -> Result<BTreeMap<String, String>, String> {
    let mut pages = BTreeMap::new();
    for library in libraries::LIBRARIES {
        for (name, text) in pages::Api::read(root, library)?.pages()? {
            pages.insert(format!("{name}.3"), text);
        }
    }
    Ok(pages)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_committed_headers_render_as_tidy_pages() {
        let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("../..");
        let pages = render(&root).expect("every function has a complete doc comment");
        for library in libraries::LIBRARIES {
            let overview = &pages[&format!("{}.3", library.overview)];
            assert!(overview.contains("\n.TP\n"), "{} lists no function", library.overview);
        }
        for (name, text) in &pages {
            assert!(text.ends_with('\n'), "{name}: the last line has no end");
            assert_eq!(text.lines().find(|line| line.ends_with([' ', '\t'])), None, "{name}: trailing blanks");
        }
    }
}

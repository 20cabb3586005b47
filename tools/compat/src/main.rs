//! Generates `docs/reference/COMPAT.md`. The page lists upstream's client libraries, their functions that evensong does
//! not implement, and the headers.
//!
//! `ffi/abi/upstream.tsv` lists upstream's exports. `ffi/abi/libraries.tsv` and each library's `.versions` file list
//! evensong's. In a `.versions` file, a stub has a comment after its name:
//!
//! ```text
//! corosync_cfg_crypto_set;  # returns `CS_ERR_INVALID_PARAM`: this call cannot change the cipher
//! ```
//!
//! The page shows that comment, which says how the function fails, or that it has no effect.
//!
//! Without arguments, the tool writes the page. With `--check`, it writes nothing and fails if the committed page is
//! out of date; a test makes the same check.

mod headers;
mod page;
mod table;

use std::path::{Path, PathBuf};
use std::process::ExitCode;

fn main() -> ExitCode {
    let check = std::env::args().nth(1).is_some_and(|argument| argument == "--check");
    match bring_up_to_date(check) {
        Ok(()) => ExitCode::SUCCESS,
        Err(problem) => {
            eprintln!("evensong-compat: {problem}");
            ExitCode::FAILURE
        }
    }
}

/// The source tree this tool was built from.
fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../..")
}

fn bring_up_to_date(check: bool) -> Result<(), String> {
    let text = page::text(&table::read(&root())?) + &headers::section(&root())?;
    let path = root().join("docs/reference/COMPAT.md");
    if std::fs::read_to_string(&path).is_ok_and(|committed| committed == text) {
        return Ok(());
    }
    if check {
        return Err("docs/reference/COMPAT.md is not up to date; run cargo run -p evensong-compat".to_owned());
    }
    std::fs::write(&path, text).map_err(|error| format!("{}: {error}", path.display()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn stubs_do_not_count_as_implemented() {
        let page = page::text(&table::read(&root()).expect("the symbol lists"));
        for (library, counts) in [("libcoroipcc.so.4", "| 0 of 12 |"), ("libcfg.so.6", "| 11 of 12 |")] {
            let row = page.lines().find(|row| row.starts_with(&format!("| `{library}`"))).expect("a summary row");
            assert!(row.ends_with(counts), "{row}");
        }
    }

    #[test]
    fn the_committed_page_is_up_to_date() {
        assert_eq!(bring_up_to_date(true), Ok(()));
    }
}

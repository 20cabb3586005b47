//! Stores the generated headers in `include`. Of several headers with the same text, the first is a regular file, and
//! the others are relative symbolic links to it. Every directory thus works with `-I`, wherever the tree is unpacked.

use std::collections::BTreeMap;
use std::fs;
use std::io;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};

const REMEDY: &str = "run cargo run -p evensong-headers";

/// A header, with its path below `include`.
pub struct Generated {
    pub file: PathBuf,
    pub text: String,
}

/// Whether a header that is out of date is replaced or reported.
#[derive(Clone, Copy)]
pub enum Mode {
    Write,
    Check,
}

/// The form in which a header is stored.
enum Entry<'a> {
    File(&'a str),
    Link(PathBuf),
}

impl Entry<'_> {
    fn is_at(&self, path: &Path) -> bool {
        match self {
            Entry::File(text) => !path.is_symlink() && fs::read_to_string(path).is_ok_and(|stored| stored == *text),
            Entry::Link(target) => fs::read_link(path).is_ok_and(|stored| stored == *target),
        }
    }

    fn write(&self, path: &Path) -> io::Result<()> {
        if let Some(directory) = path.parent() {
            fs::create_dir_all(directory)?;
        }
        // The old entry is removed first, because writing through a link would change another header.
        if path.symlink_metadata().is_ok() {
            fs::remove_file(path)?;
        }
        match self {
            Entry::File(text) => fs::write(path, text),
            Entry::Link(target) => symlink(target, path),
        }
    }
}

/// Writes or checks the headers in the directory `include`, and returns the problems.
pub fn bring_up_to_date(include: &Path, headers: &[Generated], mode: Mode) -> Vec<String> {
    let mut first_with_text: BTreeMap<&str, &Path> = BTreeMap::new();
    let mut problems = Vec::new();
    for Generated { file, text } in headers {
        let first = *first_with_text.entry(text).or_insert(file);
        let entry = if first == file { Entry::File(text) } else { Entry::Link(link_target(file, first)) };
        let path = include.join(file);
        if entry.is_at(&path) {
            continue;
        }
        let problem = match (mode, &entry) {
            (Mode::Write, _) => match entry.write(&path) {
                Ok(()) => continue,
                Err(error) => error.to_string(),
            },
            (Mode::Check, Entry::File(_)) => format!("differs from the sources; {REMEDY}"),
            (Mode::Check, Entry::Link(target)) => format!("must be a link to {}; {REMEDY}", target.display()),
        };
        problems.push(format!("{}: {problem}", path.display()));
    }
    problems
}

/// The relative path with which a link at `link` reaches `file`. Both arguments start at the same directory.
fn link_target(link: &Path, file: &Path) -> PathBuf {
    let mut up = PathBuf::new();
    for directory in link.ancestors().skip(1) {
        if let Ok(down) = file.strip_prefix(directory) {
            return up.join(down);
        }
        up.push("..");
    }
    up.join(file)
}

#[cfg(test)]
mod tests {
    use super::*;

    const FILES: [&str; 3] = ["new/a.h", "legacy/2/a.h", "legacy/1/a.h"];

    fn temp_dir(name: &str) -> PathBuf {
        std::env::temp_dir().join(format!("evensong-headers-{name}-{}", std::process::id()))
    }

    fn headers(texts: [&str; 3]) -> Vec<Generated> {
        FILES.iter().zip(texts).map(|(file, text)| Generated { file: file.into(), text: text.to_owned() }).collect()
    }

    #[test]
    fn headers_share_a_file_exactly_while_their_texts_are_equal() {
        let include = temp_dir("share");
        let steps = [
            (["a", "a", "a"], [None, Some("../../new/a.h"), Some("../../new/a.h")]),
            (["a", "b", "b"], [None, None, Some("../2/a.h")]),
            (["b", "b", "c"], [None, Some("../../new/a.h"), None]),
        ];
        for (texts, links) in steps {
            assert!(!bring_up_to_date(&include, &headers(texts), Mode::Check).is_empty());
            assert_eq!(bring_up_to_date(&include, &headers(texts), Mode::Write), [""; 0]);
            assert_eq!(bring_up_to_date(&include, &headers(texts), Mode::Check), [""; 0]);
            assert_eq!(FILES.map(|file| fs::read_to_string(include.join(file)).expect("a header")), texts);
            assert_eq!(FILES.map(|file| fs::read_link(include.join(file)).ok()), links.map(|to| to.map(PathBuf::from)));
        }
        fs::remove_dir_all(&include).expect("removed");
    }

    #[test]
    fn the_check_reports_a_copy_in_place_of_a_link_and_leaves_it() {
        let include = temp_dir("copy");
        let headers = headers(["a", "b", "a"]);
        assert_eq!(bring_up_to_date(&include, &headers, Mode::Write), [""; 0]);
        let copy = include.join(FILES[2]);
        Entry::File("a").write(&copy).expect("written");
        let problem = format!("{}: must be a link to ../../new/a.h; {REMEDY}", copy.display());
        assert_eq!(bring_up_to_date(&include, &headers, Mode::Check), [problem]);
        assert!(!copy.is_symlink());
        fs::remove_dir_all(&include).expect("removed");
    }
}

//! Checks on the tree itself: every source file starts with a comment on its purpose. No file contains trailing blanks,
//! a path from a developer's machine, or a marker of unfinished work without an issue number. `crates`, `modules`,
//! `cycles` and `purity` enforce the architecture's layers, and `wording` the vocabulary. `links` checks that
//! references to pages resolve.
//!
//! Runs as a test of its own package and as a command (`cargo run -p evensong-tidy`).

mod crates;
mod cycles;
mod links;
mod modules;
mod purity;
mod references;
mod wording;

use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitCode};

/// Strings that no file may contain, as (first half, second half, reason). The strings are split so that this file
/// passes its own check.
const BANNED: [(&str, &str, &str); 6] = [
    ("/wo", "rk/", "a path of one machine"),
    ("/ro", "ot/", "a path of one machine"),
    ("/ho", "me/", "a path of one machine"),
    ("/tmp/tar", "get", "a path of one machine"),
    ("FIX", "ME", "an unfinished thought: file an issue"),
    ("XX", "X ", "an unfinished thought: file an issue"),
];

fn main() -> ExitCode {
    let problems = tree(&root());
    for problem in &problems {
        eprintln!("{problem}");
    }
    ExitCode::from(u8::from(!problems.is_empty()))
}

fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../..")
}

/// Every problem in the tree, as `file:line: what`.
fn tree(root: &Path) -> Vec<String> {
    let mut problems = crates::check(root);
    let mut targets = links::Targets::default();
    let mut texts = Vec::new();
    for name in names(root) {
        // Skip a file whose removal is not yet committed.
        let Ok(bytes) = fs::read(root.join(&name)) else { continue };
        // A file that is not text is only a target of links.
        let text = String::from_utf8(bytes).ok();
        targets.add(&name, text.as_deref().unwrap_or_default());
        texts.extend(text.map(|text| (name, text)));
    }
    problems.extend(cycles::check(&texts));
    for (name, text) in &texts {
        problems.extend(file(name, text));
        problems.extend(modules::check(name, text));
        problems.extend(wording::check(name, text));
        problems.extend(targets.check(name, text));
    }
    problems
}

/// The files that git tracks. Without git, all files outside `vendor` that no `.gitignore` names.
fn names(root: &Path) -> Vec<String> {
    let output = Command::new("git").arg("-C").arg(root).args(["ls-files", "-z"]).output();
    match output {
        Ok(output) if output.status.success() && !output.stdout.is_empty() => String::from_utf8_lossy(&output.stdout)
            .split('\0')
            .filter(|name| !name.is_empty())
            .map(str::to_owned)
            .collect(),
        _ => walk(root, Path::new("")),
    }
}

fn walk(root: &Path, below: &Path) -> Vec<String> {
    let ignore_file = fs::read_to_string(root.join(below).join(".gitignore")).unwrap_or_default();
    let ignored =
        Vec::from_iter(ignore_file.lines().map(|line| line.trim_matches('/')).chain(["target", ".git", "vendor"]));
    let entries = fs::read_dir(root.join(below)).into_iter().flatten().flatten();
    let mut names = Vec::new();
    for entry in entries.filter(|entry| !ignored.iter().any(|name| entry.file_name() == *name)) {
        let name = below.join(entry.file_name());
        if entry.path().is_dir() {
            names.extend(walk(root, &name));
        } else {
            names.push(name.to_string_lossy().into_owned());
        }
    }
    names
}

/// The problems of one file.
fn file(name: &str, text: &str) -> Vec<String> {
    let mut problems = Vec::new();
    if name == "Cargo.lock" || text.is_empty() || text.contains('\0') {
        return problems;
    }
    let source = [".rs", ".c"].iter().any(|suffix| name.ends_with(suffix));
    if source && !has_opening_comment(name, text) {
        problems.push(format!("{name}:1: no note at the head that says what the file is for"));
    }
    if !text.ends_with('\n') {
        problems.push(format!("{name}: the last line has no end"));
    }
    for (number, line) in text.lines().enumerate() {
        let number = number + 1;
        if line.ends_with([' ', '\t']) {
            problems.push(format!("{name}:{number}: blanks at the end of the line"));
        }
        for (first, second, why) in BANNED {
            if line.contains(&format!("{first}{second}")) {
                problems.push(format!("{name}:{number}: {first}{second}: {why}"));
            }
        }
        if line.contains(concat!("TO", "DO")) && !line.contains(concat!("TO", "DO(#")) {
            problems
                .push(format!("{name}:{number}: a note of what is to be done carries an issue number, as in (#12)"));
        }
    }
    problems
}

fn has_opening_comment(name: &str, text: &str) -> bool {
    if name.ends_with(".rs") {
        // Inner attributes or a shebang line may precede the opening comment.
        let first = text.lines().find(|line| !line.starts_with("#!") && !line.trim().is_empty());
        // A plain comment counts too, because a file that is used with `include!` cannot have `//!` comments.
        return first.is_some_and(|line| line.starts_with("//!") || line.starts_with("// "));
    }
    text.starts_with("/*") || text.starts_with("//")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_tree_is_tidy() {
        let problems = tree(&root());
        assert!(problems.is_empty(), "{}", problems.join("\n"));
    }

    #[test]
    fn a_tree_without_git_is_listed_without_its_ignored_files() {
        let root = std::env::temp_dir().join(format!("evensong-tidy-{}", std::process::id()));
        fs::create_dir_all(root.join("fuzz/corpus")).expect("a directory");
        let files = [(".gitignore", "/hello\n"), ("fuzz/.gitignore", "corpus\n"), ("fuzz/a.rs", "")];
        for (name, text) in files.into_iter().chain([("hello", ""), ("fuzz/corpus/input", "")]) {
            fs::write(root.join(name), text).expect("a file");
        }
        let mut names = walk(&root, Path::new(""));
        fs::remove_dir_all(&root).expect("the directory can be removed");
        names.sort();
        assert_eq!(names, files.map(|(name, _)| name));
    }

    #[test]
    fn each_problem_is_found() {
        assert!(file("a.rs", "//! What it is for.\n\nfn a() {}\n").is_empty());
        assert_eq!(file("a.rs", "fn a() {}\n").len(), 1);
        assert_eq!(file("a.c", "#include <stdio.h>\n").len(), 1);
        assert_eq!(file("a.md", "text").len(), 1);
        assert!(file("ringid_1", "\x04\0").is_empty(), "binary files are not text");
        assert_eq!(file("a.md", "text \n").len(), 1);
        assert_eq!(file("a.md", concat!("see /wo", "rk/main\n")).len(), 1);
        assert_eq!(file("a.md", concat!("TO", "DO: later\n")).len(), 1);
        assert!(file("a.md", concat!("TO", "DO(#12): later\n")).is_empty());
    }
}

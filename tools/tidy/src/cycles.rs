//! Forbids import cycles between sibling modules of the daemon, the ring's membership and the replica, at every level.
//! Tests are exempt.
//!
//! A module's imports include those of its submodules. An item that a parent re-exports counts for the module that
//! defines it. The parent's own items belong to no sibling, so all of them may use those.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use crate::modules::{module_of, CLIENT};
use crate::references::References;

/// The most re-exports that are followed for one path. The limit ends the search for an import like `use a::a`.
const RE_EXPORTS_MAX: usize = 8;

/// The segments of a path from the crate root.
type Path = Vec<String>;
/// For each module, the siblings that it imports, each with one file that does so.
type Graph<'a> = BTreeMap<Path, BTreeMap<Path, &'a str>>;

/// One problem for each import that is part of a cycle. `texts` are the names and contents of all files.
pub fn check(texts: &[(String, String)]) -> Vec<String> {
    let mut problems = check_below("daemon", &[], texts);
    problems.extend(check_below("core", &["ring", "membership"], texts));
    problems.extend(check_below(CLIENT, &["replica"], texts));
    problems
}

/// The cycles among the modules inside `parent`, in the crate with the directory `package`.
fn check_below(package: &str, parent: &[&str], texts: &[(String, String)]) -> Vec<String> {
    let files = files_of(package, texts);
    let names = Names::of(&files);
    let mut graph = Graph::new();
    for file in &files {
        for path in file.references.paths.iter().chain(&file.references.relative_paths) {
            let Some((from, to)) = siblings(&file.module, &names.module_of(path)) else { continue };
            let is_inside = from.len() > parent.len() && from.iter().take(parent.len()).eq(parent);
            if !is_inside {
                continue;
            }
            graph.entry(from).or_default().entry(to).or_insert(file.name);
        }
    }
    let mut problems = Vec::new();
    for (from, imported) in &graph {
        for (to, file) in imported {
            let Some(way_back) = shortest_way(&graph, to, from) else { continue };
            let cycle: Vec<&str> =
                [from].into_iter().chain(way_back).filter_map(|module| module.last()).map(String::as_str).collect();
            problems.push(format!("{file}: import cycle between sibling modules: {}", cycle.join(" -> ")));
        }
    }
    problems
}

struct File<'a> {
    name: &'a str,
    module: Path,
    references: References,
}

fn files_of<'a>(package: &str, texts: &'a [(String, String)]) -> Vec<File<'a>> {
    let mut files = Vec::new();
    for (name, text) in texts {
        let Some((owner, module)) = module_of(name) else { continue };
        if owner != package {
            continue;
        }
        // `modules` reports a file that cannot be scanned.
        let Ok(references) = References::of(text, &module) else { continue };
        files.push(File { name, module: module.into_iter().map(str::to_owned).collect(), references });
    }
    files
}

/// The modules of the crate, and the names that they import.
struct Names {
    modules: BTreeSet<Path>,
    imports: BTreeMap<Path, Path>,
}

impl Names {
    fn of(files: &[File<'_>]) -> Names {
        Names {
            modules: files.iter().map(|file| file.module.clone()).collect(),
            imports: files.iter().flat_map(|file| file.references.imports.clone()).collect(),
        }
    }

    /// The module that defines the item at `path`.
    fn module_of(&self, path: &[String]) -> Path {
        let mut path = path.to_vec();
        for _ in 0..RE_EXPORTS_MAX {
            let Some((item, rest)) = path.split_at_checked(self.depth(&path) + 1) else { break };
            let Some(origin) = self.imports.get(item) else { break };
            path = [origin, rest].concat();
        }
        path.truncate(self.depth(&path));
        path
    }

    /// How many leading segments of `path` name modules.
    fn depth(&self, path: &[String]) -> usize {
        (1..=path.len()).take_while(|len| self.modules.contains(&path[..*len])).count()
    }
}

/// The two siblings that contain these modules; `None` if one of the modules contains the other.
fn siblings(from: &[String], to: &[String]) -> Option<(Path, Path)> {
    let level = from.iter().zip(to).position(|(from, to)| from != to)?;
    Some((from[..=level].to_vec(), to[..=level].to_vec()))
}

/// The shortest chain of imports from `start` to `goal`, including both.
fn shortest_way<'a>(graph: &'a Graph<'_>, start: &'a Path, goal: &Path) -> Option<Vec<&'a Path>> {
    let mut seen = BTreeSet::from([start]);
    let mut queue = VecDeque::from([(start, vec![start])]);
    while let Some((module, way)) = queue.pop_front() {
        if module == goal {
            return Some(way);
        }
        for next in graph.get(module).into_iter().flat_map(BTreeMap::keys) {
            if seen.insert(next) {
                queue.push_back((next, [&way[..], &[next]].concat()));
            }
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The problems of a daemon whose module `ipc` has these files.
    fn problems(files: &[(&str, &str)]) -> Vec<String> {
        let mut texts = BTreeMap::from([("daemon/src/ipc/mod.rs".to_owned(), String::new())]);
        texts.extend(files.iter().map(|(name, text)| (format!("daemon/src/ipc/{name}.rs"), (*text).to_owned())));
        check(&Vec::from_iter(texts))
    }

    #[test]
    fn each_import_of_a_cycle_is_reported() {
        let files =
            [("a", "use super::b;"), ("b", "use super::c::C;"), ("c", "use crate::ipc::a;"), ("d", "use super::a;")];
        let expected = [
            "daemon/src/ipc/a.rs: import cycle between sibling modules: a -> b -> c -> a",
            "daemon/src/ipc/b.rs: import cycle between sibling modules: b -> c -> a -> b",
            "daemon/src/ipc/c.rs: import cycle between sibling modules: c -> a -> b -> c",
        ];
        assert_eq!(problems(&files), expected);
    }

    #[test]
    fn a_submodule_imports_for_its_parent() {
        let files = [("a/mod", ""), ("a/x", "use super::super::b;"), ("a/y", ""), ("b", "use super::a::y::Y;")];
        assert_eq!(problems(&files).len(), 2);
    }

    #[test]
    fn a_re_export_hides_no_cycle() {
        for parent in ["pub use b::B;", "use self::b::{A, B};", "pub use b::Other as B;", "use crate::ipc::b as B;"] {
            let files = [("mod", parent), ("a", "fn f() { super::B::new() }"), ("b", "use super::a;")];
            assert_eq!(problems(&files).len(), 2, "{parent}");
        }
    }

    #[test]
    fn the_crate_root_hides_no_cycle_in_the_replica_and_is_itself_exempt() {
        let files = [
            ("lib", "pub use replica::Replica; pub use error::Error;"),
            ("error", "use crate::replica;"),
            ("replica/mod", "pub use self::runtime::Replica;"),
            ("replica/runtime", "use super::disk; use crate::Error;"),
            ("replica/disk", "use crate::Replica;"),
        ];
        let problems = check(&files.map(|(name, text)| (format!("ipc/client/src/{name}.rs"), text.to_owned())));
        assert_eq!(problems.len(), 2, "{problems:?}");
        assert!(problems[0].ends_with("disk -> runtime -> disk"), "{problems:?}");
    }

    #[test]
    fn a_cycle_inside_the_membership_is_reported() {
        let files = [
            ("mod", ""),
            ("membership", ""),
            ("membership/admission", ""),
            ("membership/admission/merge", "use super::reunion;"),
            ("membership/admission/reunion", "use super::merge::Merge;"),
        ];
        let texts = files.map(|(name, text)| (format!("core/src/ring/{name}.rs"), text.to_owned()));
        assert_eq!(check(&texts).len(), 2);
    }

    #[test]
    fn an_imported_parent_hides_no_cycle() {
        assert_eq!(problems(&[("a", "use crate::ipc; fn f() { ipc::b::f() }"), ("b", "use super::a;")]).len(), 2);
    }

    #[test]
    fn items_of_the_parent_other_crates_and_tests_make_no_cycle() {
        for source in
            ["use super::Limits;", "use b::b; fn f() { b::f() }", "#[cfg(test)] mod tests { use crate::ipc::b; }"]
        {
            let files = [
                ("mod", "pub use b::B; pub struct Limits;"),
                ("a", source),
                ("a/tests", "use crate::ipc::b;"),
                ("b", "use super::a;"),
            ];
            assert_eq!(problems(&files), [""; 0], "{source}");
        }
    }
}

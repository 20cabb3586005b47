//! Rules inside the core and the daemon: the order of the modules, which of them may name shared-memory items, and
//! which may contain statistics keys. Tests are exempt.

use crate::references::References;

/// Top-level modules, with one string for each layer, lowest first. A module may import from lower layers. Within a
/// layer, modules that are joined by `+` may import each other, and those separated by a space may not.
const CORE: &[&str] = &[
    "time+seq+run+flight containment",
    "wire round_trip",
    "pack+map+config+links features votes observation",
    "health",
    "input+output+frames+submit",
    "stats",
    "ring sync service knet",
    "flow",
    "node",
];
const DAEMON: &[&str] = &[
    "sys version",
    "log+failures",
    "wakeup",
    "net ipc",
    "config",
    "error",
    "process history",
    "args tasks readings sentinel watchdog health",
    "stats",
    "effects",
    "event_loop compare",
    "start",
    "bin",
];

/// The only part of the daemon that knows the shared-memory format.
const NATIVE_IPC: &str = "daemon/src/ipc/native/";

/// A module's layer, and its `+` group.
fn place<'a>(order: &[&'a str], module: &str) -> Option<(usize, &'a str)> {
    let mut groups =
        order.iter().enumerate().flat_map(|(layer, names)| names.split(' ').map(move |group| (layer, group)));
    groups.find(|(_, group)| group.split('+').any(|name| name == module))
}

/// The violations in one file.
pub fn check(name: &str, source: &str) -> Vec<String> {
    let (order, path) = match name.strip_suffix(".rs").and_then(|name| name.split_once("/src/")) {
        Some(("core", path)) => (CORE, path),
        Some(("daemon", path)) => (DAEMON, path),
        _ => return Vec::new(),
    };
    let is_root = matches!(path, "lib" | "main");
    let path: Vec<&str> = path.split('/').filter(|part| !is_root && *part != "mod").collect();
    if path.contains(&"tests") {
        return Vec::new();
    }
    let references = match References::of(source, path.len()) {
        Ok(references) => references,
        Err(error) => return vec![format!("{name}: {error}")],
    };
    let mut problems = path.first().map(|module| imports(order, module, &references)).unwrap_or_default();
    if !name.starts_with(NATIVE_IPC) {
        // `Body` is allowed everywhere, because it is only a view of some bytes.
        let items = references.shm_items.iter().filter(|item| *item != "Body");
        let items = items.chain(references.identifiers.get("RecordHeader"));
        problems.extend(items.map(|item| format!("only {NATIVE_IPC} may name the shared-memory item `{item}`")));
    }
    if path.first() != Some(&"stats") {
        let keys = references.literals.iter().filter(|literal| literal.contains("\"stats."));
        problems.extend(keys.map(|key| format!("the key {key} belongs in the top-level `stats` module")));
    }
    problems.iter().map(|problem| format!("{name}: {problem}")).collect()
}

fn imports(order: &[&str], module: &str, references: &References) -> Vec<String> {
    let Some(own) = place(order, module) else {
        return vec![format!("`{module}` has no place in the module order; add it to {}", file!())];
    };
    // An item or re-export of the crate root has no place in the order. Importing it is forbidden too, because the root
    // is above every module.
    let allowed = |item: &str| place(order, item).is_some_and(|other| other.0 < own.0 || other == own);
    let forbidden = references.root_items.iter().filter(|item| !allowed(item));
    forbidden.map(|item| format!("`{module}` must not import `{item}`, which is not in a lower layer")).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn rejects(name: &str, source: &str, reason: &str) {
        let problems = check(name, source);
        assert!(problems.len() == 1 && problems[0].contains(reason), "{source}: {problems:?}");
    }

    fn accepts(name: &str, source: &str) {
        assert_eq!(check(name, source), [""; 0], "{source}");
    }

    #[test]
    fn upward_imports_are_found_in_every_form() {
        for source in [
            "use crate::node::Node;",
            "use crate::{time::{A, B},\n node};",
            "use super::super::node;",
            "mod inner { use super::super::super::node; }",
            "fn f() { m!(crate::node::X); }",
            "#[cfg(test)] mod tests; use crate::node;",
            "struct S { #[cfg(test)] a: u8, b: crate::node::Node }",
        ] {
            rejects("core/src/ring/token.rs", source, "`ring` must not import `node`");
        }
        rejects("core/src/ring/mod.rs", "use super::sync;", "`sync`");
        rejects("core/src/sync.rs", "use crate::*;", "`*`");
        rejects("daemon/src/ipc/mod.rs", "use crate::net;", "`net`");
        rejects("daemon/src/log/mod.rs", "use crate::error::Error;", "`error`");
    }

    #[test]
    fn downward_imports_comments_and_tests_are_accepted() {
        accepts("core/src/ring/token.rs", "pub(crate) use crate::{wire::node, ring}; use super::node;");
        accepts("core/src/output.rs", "use crate::frames; // crate::node\nconst A: &str = \"crate::node\";");
        accepts("core/src/time.rs", "#[cfg(test)] fn f<A, B>() { crate::node::f() }");
    }

    #[test]
    fn a_new_module_needs_a_place() {
        rejects("core/src/new.rs", "", "no place");
        rejects("daemon/src/new/mod.rs", "", "no place");
    }

    #[test]
    fn shared_memory_stays_in_the_native_dialect() {
        for source in ["use evensong_shm::{Body, Memory};", "use evensong_shm as shm;", "fn f(_: RecordHeader) {}"] {
            rejects("daemon/src/ipc/server.rs", source, "shared-memory");
            accepts("daemon/src/ipc/native/mod.rs", source);
        }
        accepts("daemon/src/ipc/server.rs", "use evensong_shm::Body;");
    }

    #[test]
    fn statistics_keys_stay_in_the_stats_modules() {
        let source = "fn f() { format!(\"stats.{x}\"); }";
        for name in ["core/src/node.rs", "daemon/src/ipc/stats.rs", "daemon/src/lib.rs"] {
            rejects(name, source, "`stats` module");
        }
        for name in ["core/src/stats.rs", "daemon/src/stats/ipc.rs", "core/src/node/tests/a.rs"] {
            accepts(name, source);
        }
    }
}

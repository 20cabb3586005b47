//! Rules inside the core, the daemon and the client crate's replica: the order of the modules, which of them may name
//! shared-memory items, and which may contain statistics keys. Tests are exempt.

use std::collections::BTreeSet;

use crate::purity;
use crate::references::References;

/// The modules whose submodules have an order: the crate's directory, the module's path in the crate, and the order.
///
/// An order has one string for each layer, lowest first. A module may import from lower layers. Within a layer, modules
/// that are joined by `+` may import each other, and those separated by a space may not.
const ORDERS: &[(&str, &[&str], &[&str])] = &[
    ("core", &[], CORE),
    ("core", &["ring"], RING),
    ("core", &["ring", "membership"], MEMBERSHIP),
    ("core", &["service", "saf"], SAF),
    ("daemon", &[], DAEMON),
    ("daemon", &["config"], CONFIG),
    (CLIENT, &["replica"], REPLICA),
];

const CORE: &[&str] = &[
    "time+seq+run+flight containment marks",
    "wire round_trip",
    "pack+map+config+links features votes observation debug",
    "health",
    "input+output+frames+submit",
    "stats",
    "ring sync service knet",
    "flow transport",
    "node",
];
const RING: &[&str] = &[
    "mutation number terms timer queue frame_size rate_limit congestion",
    "env relay overlap",
    "notices",
    "outbox detector deferral hold token_sender",
    "ordering",
    "send_policy membership confirmation",
    "visit",
    "tests",
];
const MEMBERSHIP: &[&str] = &[
    "cause nodes",
    "totem contact",
    "lease",
    "monitor admission",
    "situation",
    "decisions",
    "explain report",
    "journal",
    "fast",
    "formation",
];
const SAF: &[&str] = &[
    "id timer data memory rule backlog matching clm",
    "entries parts offers turns",
    "outcome garbage",
    "inbox trackers",
    "local",
    "lock queue",
    "object",
    "store",
    "ckpt evt lck group",
    "collocated msg",
    "replica splice",
    "merge wire",
    "stream calls",
    "transfer sessions",
    "engine",
];
const DAEMON: &[&str] = &[
    "sys version",
    "failures",
    "log",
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
const CONFIG: &[&str] = &[
    "problem lookup instance",
    "host",
    "text",
    "keys",
    "settings",
    "checks",
    "reload",
    "load",
    "generated upgrade links",
];
const REPLICA: &[&str] = &["fields", "public", "model", "transfer", "protocol disk", "offline runtime"];

/// The directory of the crate `evensong-client`.
pub const CLIENT: &str = "ipc/client";
/// The only part of the daemon that knows the shared-memory format.
const NATIVE_IPC: &str = "daemon/src/ipc/native/";

/// A module's layer, and its `+` group.
fn place<'a>(order: &[&'a str], module: &str) -> Option<(usize, &'a str)> {
    let mut groups =
        order.iter().enumerate().flat_map(|(layer, names)| names.split(' ').map(move |group| (layer, group)));
    groups.find(|(_, group)| group.split('+').any(|name| name == module))
}

/// The crate's directory and the module's path for a source file; `None` for tests and other files.
pub fn module_of(name: &str) -> Option<(&str, Vec<&str>)> {
    let (package, path) = name.strip_suffix(".rs")?.split_once("/src/")?;
    let is_root = matches!(path, "lib" | "main");
    let path: Vec<&str> = path.split('/').filter(|part| !is_root && *part != "mod").collect();
    (!path.contains(&"tests")).then_some((package, path))
}

/// The violations in one file.
pub fn check(name: &str, source: &str) -> Vec<String> {
    let Some((package @ ("core" | "daemon" | CLIENT), path)) = module_of(name) else { return Vec::new() };
    let references = match References::of(source, &path) {
        Ok(references) => references,
        Err(error) => return vec![format!("{name}: {error}")],
    };
    let mut problems = Vec::new();
    for (_, parent, order) in ORDERS.iter().filter(|(owner, ..)| *owner == package) {
        if let Some([module, ..]) = path.strip_prefix(*parent) {
            problems.extend(imports(parent, order, module, &references));
        }
    }
    if package == CLIENT {
        problems.extend(purity::check(&path, &references));
    } else {
        problems.extend(misplaced_names(name, &path, &references));
    }
    problems.iter().map(|problem| format!("{name}: {problem}")).collect()
}

/// The shared-memory items and statistics keys that this file of the core or the daemon must not contain.
fn misplaced_names(name: &str, path: &[&str], references: &References) -> Vec<String> {
    let mut problems = Vec::new();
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
    problems
}

/// The violations of `order` by a file of `module`, which is a submodule of `parent`.
fn imports(parent: &[&str], order: &[&str], module: &str, references: &References) -> Vec<String> {
    let Some(own) = place(order, module) else {
        return vec![format!("`{module}` has no place in the module order; add it to {}", file!())];
    };
    // The parent, its items and its re-exports have no place in the order. Importing them is forbidden too, because the
    // parent is above all its submodules.
    let allowed = |item: &str| place(order, item).is_some_and(|other| other.0 < own.0 || other == own);
    let inside = references.paths.iter().filter(|path| path.iter().take(parent.len()).eq(parent));
    let items: BTreeSet<&str> = inside.map(|path| path.get(parent.len()).map_or("self", String::as_str)).collect();
    let forbidden = items.into_iter().filter(|item| !allowed(item));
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
            rejects("core/src/knet/link.rs", source, "`knet` must not import `node`");
        }
        rejects("core/src/ring/mod.rs", "use super::sync;", "`sync`");
        rejects("core/src/sync.rs", "use crate::*;", "`*`");
        rejects("daemon/src/ipc/mod.rs", "use crate::net;", "`net`");
        rejects("daemon/src/log/mod.rs", "use crate::error::Error;", "`error`");
    }

    #[test]
    fn downward_imports_comments_and_tests_are_accepted() {
        accepts("core/src/knet/link.rs", "pub(crate) use crate::{wire::node, knet}; use super::node;");
        accepts("core/src/output.rs", "use crate::frames; // crate::node\nconst A: &str = \"crate::node\";");
        accepts("core/src/time.rs", "#[cfg(test)] fn f<A, B>() { crate::node::f() }");
    }

    #[test]
    fn submodules_keep_their_own_order() {
        let store = "core/src/service/saf/store.rs";
        for source in [
            "use super::lck;",
            "use super::{id::Id, lck::{self, Lock}};",
            "use crate::service::{context, saf::lck::apply};",
            "use super::super::saf::lck;",
            "fn f() { for lock in super::lck::all() {} }",
            "struct S(pub (u8, super::lck::Lock));",
        ] {
            rejects(store, source, "`store` must not import `lck`");
        }
        rejects("core/src/service/saf/store/usage.rs", "use super::super::lck;", "`store` must not import `lck`");
        rejects(store, "use super::Saf;", "`Saf`");
        rejects(store, "use crate::service::saf as all;", "`self`");
        rejects(store, "use crate::node;", "`service` must not import `node`");
        rejects("core/src/service/saf/new.rs", "", "no place");
        accepts(store, "use super::{lock, object::Object}; use super::super::context::lck;");
        accepts(store, "pub(in crate::service::saf) fn f() {} pub(super) fn g() {}");
        accepts("core/src/service/saf/mod.rs", "use self::{lck, store};");
    }

    #[test]
    fn the_stages_of_the_configuration_point_one_way() {
        let stages = ["text", "keys", "settings", "checks", "reload"];
        for (index, earlier) in stages.iter().enumerate() {
            for later in &stages[index + 1..] {
                let file = |stage| format!("daemon/src/config/{stage}/a.rs");
                let import = |stage| format!("use crate::config::{stage}::b;");
                accepts(&file(later), &import(earlier));
                rejects(&file(earlier), &import(later), &format!("`{earlier}` must not import `{later}`"));
            }
        }
        rejects("daemon/src/config/text/a.rs", "use crate::config::DaemonConfig;", "`DaemonConfig`");
    }

    #[test]
    fn the_floors_of_the_replica_point_one_way() {
        let file = |floor| format!("ipc/client/src/replica/{floor}/a.rs");
        let import = |floor| format!("use crate::replica::{floor}::b;");
        let floors = ["fields", "public", "model", "transfer", "protocol", "runtime"];
        for (index, lower) in floors.iter().enumerate() {
            for upper in &floors[index + 1..] {
                accepts(&file(upper), &import(lower));
                rejects(&file(lower), &import(upper), &format!("`{lower}` must not import `{upper}`"));
            }
        }
        rejects(&file(&"protocol"), &import(&"disk"), "`protocol` must not import `disk`");
        rejects(&file(&"disk"), &import(&"protocol"), "`disk` must not import `protocol`");
        rejects(&file(&"disk"), "use crate::replica::Replica;", "`Replica`");
        rejects(&file(&"protocol"), "fn f() { Instant::now(); }", "no clock");
        rejects("ipc/client/src/replica/new.rs", "", "no place");
        accepts("ipc/client/src/group.rs", "use crate::replica::Replica;");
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

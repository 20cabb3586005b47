//! Renders the tables of libraries and functions in `docs/reference/COMPAT.md`.

use std::collections::{BTreeMap, BTreeSet};

use crate::table::{Families, Library, State};

const HEAD: &str = "# Compatibility

The libraries, functions and headers of openais and corosync that evensong provides. Differences in behaviour are in
[QUIRKS.md](QUIRKS.md), and [PLATFORMS.md](PLATFORMS.md#upstreams-programs) says which of upstream's programs have run.
`cargo run -p evensong-compat` generates this page from the libraries' symbol lists and from `ffi/abi/upstream.tsv`,
which names the first and last release of every function.

## Shared libraries

A dynamically linked client loads evensong's library of the same soname. The last column counts upstream's
functions that work; [the others](#functions-that-fail-or-have-no-effect) are listed below.

| library | upstream releases | implemented |
|---|---|---|
";

const ABSENT: &str = "
AMF is not supported: its functions in `libSaAmf` and `libais` fail. The other SA Forum libraries are described in
[SAF.md](../programming/SAF.md#the-libraries); their clients must be linked dynamically.

Evensong does not provide the daemon's internal libraries (`libcoroipcs`, `liblogsys`, `libtotem`, `libtotem_pg`), or
`libOpenaisCfg.so.1`, the predecessor of `libcfg.so.2`. Keep corosync's `libtotem_pg.so.4` to run evsverify and
cpgverify of 1.4, which take only SHA-1 from it.

Of the development releases, only libevs and libcpg are supported, and some need a
[variable](../programming/LEGACY.md). These libraries are not supported:

| soname | libraries |
|---|---|
| `.so.2` | confdb, quorum, votequorum, pload, coroipc, coroutil, aisutil, SaTmr; cfg of openais 0.83 to corosync 0.94 |
| `.so.3` | cfg, confdb, quorum, votequorum, pload, coroipcc |
| `.so.5` | cfg |
";

const STUBS: &str = "
## Functions that fail or have no effect

Unless a row says otherwise, these functions are exported, so that programs load.

| functions | libraries | result |
|---|---|---|
";

const STATIC: &str = "
## Statically linked clients

A statically linked client contains upstream's library, so the daemon must implement that release's IPC protocol.

| client linked statically against | supported |
|---|---|
| openais of July 2005 (evs) and 0.80 to 0.80.6 (evs and cpg), 32-bit and 64-bit | yes, over `libais.socket` |
| openais 0.70 to 0.78 | in part; see [LEGACY.md](../programming/LEGACY.md#statically-linked-programs) |
| corosync 0.92 (evs and cpg), 32-bit and 64-bit | yes, over `libcorosync.socket` |
| corosync 1 (evs and cpg), 32-bit and 64-bit | yes, over `corosync.ipc` |
| corosync 3, and 2.4 in part | yes, over [the IPC of libqb](../programming/CLIENTS.md#programs-with-corosyncs-libraries) |
";

/// A row with more functions than this shows their common prefix instead of their names.
const NAMES_MAX: usize = 4;

/// Returns the page as Markdown, without the section about headers.
pub fn text(families: &Families) -> String {
    let mut out = HEAD.to_owned();
    for (soname, library) in libraries(families) {
        out += &format!("| `{soname}` | {} | {} |\n", library.releases, implemented(library));
    }
    out + ABSENT + STUBS + &stubs(families) + STATIC
}

/// All libraries with their sonames.
fn libraries(families: &Families) -> Vec<(String, &Library)> {
    let mut all = Vec::new();
    for (family, libraries) in families {
        all.extend(libraries.iter().map(|(number, library)| (format!("{family}.so.{number}"), library)));
    }
    all
}

fn implemented(library: &Library) -> String {
    let working = library.functions.values().filter(|state| **state == State::Works).count();
    let all = library.functions.len();
    if !library.is_served {
        "not yet".to_owned()
    } else if working == all {
        format!("all {all}")
    } else {
        format!("{working} of {all}")
    }
}

/// The functions that do not work and have the same result, and the libraries that they belong to.
#[derive(Default)]
struct Stubs<'a> {
    names: BTreeSet<&'a str>,
    sonames: BTreeSet<String>,
}

/// One row for each result of the functions that do not work, in the order of their libraries.
fn stubs(families: &Families) -> String {
    let mut by_result = BTreeMap::<&str, Stubs>::new();
    for (soname, library) in libraries(families) {
        for (name, state) in &library.functions {
            let result = match state {
                State::Works => continue,
                State::Missing => "not exported",
                State::Stub(note) => note,
            };
            let stubs = by_result.entry(result).or_default();
            stubs.names.insert(name);
            stubs.sonames.insert(format!("`{soname}`"));
        }
    }
    let mut rows = Vec::from_iter(by_result);
    rows.sort_by_key(|(_, stubs)| stubs.sonames.first().cloned());
    let mut out = String::new();
    for (result, stubs) in rows {
        let sonames = Vec::from_iter(stubs.sonames).join(", ");
        out += &format!("| {} | {sonames} | {result} |\n", name_list(&Vec::from_iter(stubs.names)));
    }
    out
}

/// Lists sorted names, or abbreviates many of them to their common prefix.
fn name_list(names: &[&str]) -> String {
    if let [first, .., last] = names {
        let common = first.bytes().zip(last.bytes()).take_while(|(one, other)| one == other).count();
        if names.len() > NAMES_MAX && common > 0 {
            return format!("{} functions `{}*`", names.len(), &first[..common]);
        }
    }
    Vec::from_iter(names.iter().map(|name| format!("`{name}`"))).join(", ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_missing_functions_and_stubs_are_named() {
        let states = [("a", State::Works), ("b", State::Missing), ("c", State::Stub("why".to_owned()))];
        let functions = states.map(|(name, state)| (name.to_owned(), state)).into_iter().collect();
        let library = Library { releases: "x 1".to_owned(), is_served: true, functions };
        let families = [("libx".to_owned(), [(2, library)].into_iter().collect())].into_iter().collect();
        let text = text(&families);
        for row in
            ["| `libx.so.2` | x 1 | 1 of 3 |", "| `b` | `libx.so.2` | not exported |", "| `c` | `libx.so.2` | why |"]
        {
            assert!(text.contains(row), "{row}:\n{text}");
        }
        assert!(!text.contains("`a`"), "{text}");
    }

    #[test]
    fn many_names_become_their_common_prefix() {
        assert_eq!(name_list(&["x_a", "x_b"]), "`x_a`, `x_b`");
        assert_eq!(name_list(&["x_a", "x_b", "x_c", "x_d", "x_e"]), "5 functions `x_*`");
        assert_eq!(name_list(&["a", "b", "c", "d", "e"]), "`a`, `b`, `c`, `d`, `e`");
    }
}

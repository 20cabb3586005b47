//! Renders the tables of libraries and functions in `docs/reference/COMPAT.md`.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write;

use crate::table::{Families, Library, State};

const HEAD: &str = "# Compatibility

The libraries, functions and headers of openais and corosync that evensong provides. Differences in behaviour are in
[QUIRKS.md](QUIRKS.md). `cargo run -p evensong-compat` generates this page from `ffi/abi/upstream.tsv`, which lists the
exports of each upstream release, and from the libraries' symbol lists.

## Statically linked clients

A statically linked client contains upstream's library, so the daemon must implement that release's IPC protocol.

| client linked statically against | supported |
|---|---|
| openais of July 2005 (evs) and 0.80 to 0.80.6 (evs and cpg), 32-bit and 64-bit | yes, over `libais.socket` |
| openais 0.70 to 0.78 | in part; see [LEGACY.md](../programming/LEGACY.md#statically-linked-programs) |
| corosync 0.92 (evs and cpg), 32-bit and 64-bit | yes, over `libcorosync.socket` |
| corosync 1 (evs and cpg), 32-bit and 64-bit | yes, over `corosync.ipc` |
| corosync 3, and 2.4 in part | yes, over [the IPC of libqb](../programming/CLIENTS.md#programs-with-corosyncs-libraries) |

## Shared libraries

A dynamically linked client loads evensong's library of the same soname. Functions that have no effect or always fail
are exported so that programs load, and do not count as implemented.

";

const ABSENT: &str = "
AMF is not supported: its functions in `libSaAmf` and `libais` fail. The other SA Forum libraries are described in
[SAF.md](../programming/SAF.md#the-libraries); their clients must be linked dynamically.

Not provided: the daemon's internal libraries (`libcoroipcs`,
`liblogsys`, `libtotem`, `libtotem_pg`), and `libOpenaisCfg.so.1`, the predecessor of `libcfg.so.2`.
Keep corosync's `libtotem_pg.so.4` to run evsverify and cpgverify of 1.4, which take only SHA-1 from it.

Of the development releases, only libevs and libcpg are supported, and some need a
[variable](../programming/LEGACY.md). These libraries are not supported:

| soname | libraries |
|---|---|
| `.so.2` | confdb, quorum, votequorum, pload, coroipc, coroutil, aisutil, SaTmr; cfg of openais 0.83 to corosync 0.94 |
| `.so.3` | cfg, confdb, quorum, votequorum, pload, coroipcc |
| `.so.5` | cfg |

The libraries have also been tested with upstream's test programs and commands, each built from its release's sources
and linked against that release's libraries: openais of June 2005, 0.69, 0.70, 0.78, 0.80 and 0.80.6, and corosync
1.0.0, 1.4.10, 2.0.0, 2.1.0, 2.3.3, 2.3.5 and 2.4.0. So has evsbench of corosync 0.92, April 2009 (also 32-bit), 0.97
and 1.2.7.
";

/// Returns the page as Markdown, without the section about headers.
pub fn text(families: &Families) -> String {
    let mut out = HEAD.to_owned();
    out += "| library | upstream releases | implemented | no effect | always fail |\n|---|---|---|---|---|\n";
    for (family, libraries) in families {
        for (number, library) in libraries {
            let count = |is: fn(&State) -> bool| library.functions.values().filter(|state| is(state)).count();
            let served = count(|state| *state == State::Works);
            let no_effect = count(|state| matches!(state, State::NoEffect(_)));
            let refusing = count(|state| matches!(state, State::Refuses(_)));
            let all = library.functions.len();
            let share = match (library.is_served, served == all) {
                (false, _) => "not yet".to_owned(),
                (true, true) => format!("all {all}"),
                (true, false) => format!("{served} of {all}"),
            };
            push(
                &mut out,
                format_args!(
                    "| `{family}.so.{number}` | {} | {share} | {no_effect} | {refusing} |\n",
                    library.releases
                ),
            );
        }
    }
    out += ABSENT;
    for (family, libraries) in families {
        functions(&mut out, family, libraries);
    }
    out
}

/// Appends the table of one library family, such as `libcpg`: a row per function, and a column per soname.
fn functions(out: &mut String, family: &str, libraries: &BTreeMap<u32, Library>) {
    push(out, format_args!("\n## {family}\n\n| function |"));
    libraries.keys().for_each(|number| push(out, format_args!(" .so.{number} |")));
    push(out, format_args!("\n|---|{}\n", "---|".repeat(libraries.len())));
    let names: BTreeSet<&String> = libraries.values().flat_map(|library| library.functions.keys()).collect();
    let mut notes: Vec<&str> = Vec::new();
    for name in names {
        push(out, format_args!("| `{name}` |"));
        for library in libraries.values() {
            let cell = match library.functions.get(name) {
                None => String::new(),
                Some(State::Works) => "yes".to_owned(),
                Some(State::Missing) => "missing".to_owned(),
                Some(state @ (State::NoEffect(note) | State::Refuses(note))) => {
                    let known = notes.iter().position(|known| known == note);
                    let at = known.unwrap_or_else(|| {
                        notes.push(note);
                        notes.len() - 1
                    });
                    let verdict = if matches!(state, State::Refuses(_)) { "fails" } else { "no effect" };
                    format!("{verdict} ({})", at + 1)
                }
            };
            push(out, format_args!(" {cell} |"));
        }
        out.push('\n');
    }
    if !notes.is_empty() {
        out.push('\n');
    }
    notes.iter().enumerate().for_each(|(at, note)| push(out, format_args!("- ({}) {note}\n", at + 1)));
}

fn push(out: &mut String, text: std::fmt::Arguments<'_>) {
    out.write_fmt(text).expect("writing to a String cannot fail");
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn missing_functions_and_stubs_are_distinguished() {
        let states = [("a", State::Works), ("b", State::Missing), ("c", State::Refuses("why".to_owned()))];
        let functions = states.map(|(name, state)| (name.to_owned(), state)).into_iter().collect();
        let library = Library { releases: "x 1".to_owned(), is_served: true, functions };
        let families = [("libx".to_owned(), [(2, library)].into_iter().collect())].into_iter().collect();
        let text = text(&families);
        for part in [
            "| `libx.so.2` | x 1 | 1 of 3 | 0 | 1 |",
            "| `a` | yes |",
            "| `b` | missing |",
            "| `c` | fails (1) |",
            "(1) why",
        ] {
            assert!(text.contains(part), "{part}:\n{text}");
        }
    }
}

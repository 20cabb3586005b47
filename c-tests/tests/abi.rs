//! The built libraries, as the dynamic linker, the static linker and pkg-config see them.
//!
//! `ffi/abi/libraries.tsv` lists the libraries and their file names. The `.versions` file of each library lists the
//! symbols that it must export.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};

use c_tests::compile::{self, compile, Against};
use c_tests::{corosync, stage, Daemon, Program};
use object::read::elf::{Dyn, ElfFile64, FileHeader, SectionHeader, Sym, VersionTable};
use object::{elf, Endianness};

/// One row of `ffi/abi/libraries.tsv`.
struct Library {
    source_directory: PathBuf,
    full_name: String,
    soname: String,
    /// The development link, such as `libcpg.so`, if the library has one.
    link: Option<String>,
    archive: Option<String>,
}

fn libraries() -> Vec<Library> {
    let text = fs::read_to_string(stage::root().join("ffi/abi/libraries.tsv")).expect("the table");
    let rows = text.lines().filter(|line| !line.starts_with('#') && !line.is_empty());
    let libraries = rows.map(|row| {
        let columns: Vec<&str> = row.split('\t').collect();
        let [_, _, full_name, soname, link, archive, source_directory, ..] = columns[..] else {
            panic!("fewer than seven columns: {row}")
        };
        let [link, archive] = [link, archive].map(|name| (name != "-").then(|| name.to_owned()));
        let (full_name, soname) = (full_name.to_owned(), soname.to_owned());
        Library { source_directory: stage::root().join(source_directory), full_name, soname, link, archive }
    });
    libraries.collect()
}

/// The ELF symbol versions of each function. An unversioned function has the empty string, and every version other than
/// the function's default is prefixed with `@`.
type Exports = BTreeMap<String, BTreeSet<String>>;

/// The exports that the `.versions` file lists.
fn listed(library: &Library) -> Exports {
    let (stem, _) = library.soname.split_once(".so.").expect("a soname");
    let path = library.source_directory.join(format!("{stem}.versions"));
    let text = fs::read_to_string(&path).unwrap_or_else(|e| panic!("{}: {e}", path.display()));
    let (mut node, mut functions) = (String::new(), Exports::new());
    for line in text.lines().map(|line| line.split('#').next().unwrap_or_default().trim()) {
        if let Some(name) = line.strip_suffix('{') {
            node = name.trim().to_owned();
        } else if let Some(name) = line.strip_suffix(';').filter(|name| !name.starts_with('}')) {
            let versions = functions.entry(name.to_owned()).or_default();
            versions.insert(if versions.is_empty() { node.clone() } else { format!("@{node}") });
        }
    }
    functions
}

/// The soname, dependencies and exported functions of an ELF file.
#[derive(Default, Debug)]
struct Shared {
    soname: String,
    needed: BTreeSet<String>,
    exported: Exports,
}

fn read(path: &Path) -> Shared {
    let data = fs::read(path).unwrap_or_else(|e| panic!("{}: {e}", path.display()));
    let file = ElfFile64::<Endianness>::parse(&*data).unwrap_or_else(|e| panic!("{}: {e}", path.display()));
    let (header, endian) = (file.elf_header(), file.endian());
    let sections = header.sections(endian, &*data).expect("sections");
    let symbols = sections.symbols(endian, &*data, elf::SHT_DYNSYM).expect("dynamic symbols");
    let versions: Option<VersionTable<'_, _>> = sections.versions(endian, &*data).expect("versions");
    let mut shared = Shared::default();
    for (index, symbol) in symbols.enumerate() {
        if symbol.is_undefined(endian) || symbol.st_bind() == elf::STB_LOCAL || symbol.st_type() == elf::STT_OBJECT {
            continue;
        }
        let name = text(symbol.name(endian, symbols.strings()).expect("a name"));
        let mut version = String::new();
        if let Some(table) = &versions {
            let number = table.version_index(endian, index);
            if let Ok(Some(found)) = table.version(number) {
                let mark = if number.is_hidden() { "@" } else { "" };
                version = format!("{mark}{}", text(found.name()));
            }
        }
        shared.exported.entry(name).or_default().insert(version);
    }
    let (entries, strings) = sections.dynamic(endian, &*data).expect("readable").expect("a dynamic section");
    let strings = sections.strings(endian, &*data, strings).expect("strings");
    for entry in entries {
        let value = || text(strings.get(entry.d_val(endian) as u32).expect("a string"));
        match entry.d_tag(endian) as u32 {
            elf::DT_SONAME => shared.soname = value(),
            elf::DT_NEEDED => drop(shared.needed.insert(value())),
            _ => {}
        }
    }
    // Every file that the tests read must have a GNU hash table.
    assert!(sections.iter().any(|section| section.sh_type(endian) == elf::SHT_GNU_HASH), "{}", path.display());
    shared
}

fn text(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).into_owned()
}

/// The libraries that also export the functions of libcorosync_common: those of corosync 2 and 3.
const WITH_COMMON: [&str; 10] = [
    "libcfg.so.6",
    "libcfg.so.7",
    "libcmap.so.4",
    "libcpg.so.4",
    "libquorum.so.5",
    "libsam.so.4",
    "libvotequorum.so.5",
    "libvotequorum.so.6",
    "libvotequorum.so.7",
    "libvotequorum.so.8",
];

#[test]
fn dlsym_finds_cs_strerror_through_each_library() {
    let program = compile::compile_as(&compile::source("harness/lookup.c"), "lookup", |cc| {
        cc.arg("-ldl");
    });
    let done = Program::new(program).args(WITH_COMMON.map(|soname| stage::lib().join(soname))).run();
    assert_eq!(done.expect_success().stdout, "CS_ERR_TRY_AGAIN\n".repeat(WITH_COMMON.len()));
}

#[test]
fn each_library_exports_exactly_what_is_listed() {
    for library in libraries() {
        let shared = read(&stage::lib().join(&library.full_name));
        let mut expected = listed(&library);
        if WITH_COMMON.contains(&&*library.soname) {
            expected.extend(read(&stage::lib().join("libcorosync_common.so.4")).exported);
        }
        assert_eq!(shared.exported, expected, "{}", library.full_name);
    }
}

#[test]
fn each_function_of_a_library_with_a_development_link_has_a_manual_page() {
    for library in libraries().iter().filter(|library| library.link.is_some()) {
        for function in read(&stage::lib().join(&library.full_name)).exported.keys() {
            // Some legacy headers rename `evs_initialize` to `evs_initialize_2009_04`, which has no page of its own.
            let function = function.replace("evs_initialize_2009_04", "evs_initialize");
            let page = fs::read_to_string(stage::usr().join(format!("share/man/man3/{function}.3")));
            // `tools/stage` renders the pages from the headers.
            assert!(page.is_ok_and(|page| page.contains(&format!("{function}("))), "{function} has no manual page");
        }
    }
}

#[test]
fn manual_pages_are_indexed_and_format_without_warnings() {
    if !Path::new("/usr/bin/lexgrog").exists() {
        return c_tests::skipped("man-db is not installed (make deps COROSYNC=1)");
    }
    let list = |directory| fs::read_dir(directory).expect("a directory").map(|entry| entry.expect("an entry").path());
    let pages: Vec<PathBuf> = list(stage::usr().join("share/man")).flat_map(list).collect();
    let run = |program: Program| program.args(&pages).timeout(std::time::Duration::from_secs(300)).run();
    let index = run(Program::new("lexgrog"));
    index.expect_success();
    for page in &pages {
        let entry = format!("{}: \"{} - ", page.display(), page.file_stem().expect("a name").display());
        assert!(index.stdout.contains(&entry), "lexgrog did not print the entry {entry}");
    }
    // `man --warnings` uses groff. Run groff directly, so that one process checks all pages.
    let formatted = run(Program::new("groff").args(["-man", "-t", "-Tutf8", "-ww", "-z"]));
    assert_eq!(formatted.expect_success().stderr, "");
}

#[test]
fn each_library_is_found_by_its_soname_and_its_link() {
    for library in libraries() {
        let shared = read(&stage::lib().join(&library.full_name));
        assert_eq!(shared.soname, library.soname);
        for link in std::iter::once(&library.soname).chain(&library.link) {
            let target = fs::read_link(stage::lib().join(link)).unwrap_or_else(|e| panic!("{link}: {e}"));
            assert_eq!(target, Path::new(&library.full_name), "{link}");
        }
    }
}

#[test]
fn no_library_needs_more_than_the_c_library() {
    for library in libraries() {
        for needed in read(&stage::lib().join(&library.full_name)).needed {
            let plain = ["libc.so.", "libgcc_s.so.", "ld-linux", "ld64.so.", "libm.so.", "libpthread.so.", "libdl.so."];
            assert!(plain.iter().any(|start| needed.starts_with(start)), "{}: needs {needed}", library.full_name);
        }
    }
}

/// A program that was linked against any release of corosync or openais finds each of its symbols, with the symbol
/// version that it needs.
#[test]
fn each_library_exports_the_symbols_of_every_upstream_release() {
    let text = fs::read_to_string(stage::root().join("ffi/abi/upstream.tsv")).expect("the table of upstream symbols");
    let mut upstream: BTreeMap<&str, Vec<(&str, &str)>> = BTreeMap::new();
    for row in text.lines().filter(|line| !line.starts_with('#')) {
        let columns: Vec<&str> = row.split('\t').collect();
        upstream.entry(columns[0]).or_default().push((columns[1], columns[2]));
    }
    for library in libraries().iter().filter(|library| !library.soname.starts_with("libevensong_")) {
        let exported = read(&stage::lib().join(&library.full_name)).exported;
        let wanted = upstream
            .get(library.soname.as_str())
            .unwrap_or_else(|| panic!("{} is not an upstream soname", library.soname));
        for (function, node) in wanted {
            let own = exported.get(*function);
            // `node` is the symbol version that upstream had, or "-" for none. For "-", any export without the `@`
            // prefix will do, because a default version also satisfies a program that was linked without versions.
            let is_provided = own
                .into_iter()
                .flatten()
                .any(|own| own.trim_start_matches('@') == *node || (*node == "-" && !own.starts_with('@')));
            assert!(is_provided, "{}: {function} has the versions {own:?}, not {node}", library.soname);
        }
    }
}

/// A program that was linked against the installed corosync libraries finds every function, with its version, in
/// evensong's libraries.
#[test]
fn each_library_exports_the_symbols_of_the_installed_corosync_library() {
    let mut uncompared = vec![
        "libcfg.so.7",
        "libcmap.so.4",
        "libcorosync_common.so.4",
        "libcpg.so.4",
        "libquorum.so.5",
        "libsam.so.4",
        "libvotequorum.so.8",
    ];
    for library in libraries() {
        let corosync_path = ["/usr/lib/x86_64-linux-gnu", "/usr/lib64", "/usr/lib", "/lib/aarch64-linux-gnu"]
            .iter()
            .map(|directory| Path::new(directory).join(&library.soname))
            .find(|path| path.exists());
        let Some(corosync_path) = corosync_path else { continue };
        let (installed, staged) = (read(&corosync_path), read(&stage::lib().join(&library.full_name)));
        for (function, version) in
            installed.exported.iter().flat_map(|(name, all)| all.iter().map(move |one| (name, one)))
        {
            // Version nodes appear as symbols of their own, and the symbols that libqb's macros create are no part of
            // the API.
            if function == version || function.starts_with("qb_") || function.contains("__") {
                continue;
            }
            // Where corosync's symbol has no version, any version will do.
            let own = staged.exported.get(function);
            let is_provided = own.is_some_and(|own| version.is_empty() || own.contains(version));
            assert!(is_provided, "{}: {function} has the versions {own:?}, not {version:?}", library.soname);
            uncompared.retain(|soname| *soname != library.soname);
        }
    }
    if !uncompared.is_empty() {
        corosync::skip_without_corosync(&format!("corosync's {} not installed", uncompared.join(", ")));
    }
}

#[test]
fn archives_define_only_their_functions_and_without_symbol_versions() {
    for library in libraries() {
        let Some(archive) = &library.archive else { continue };
        let path = stage::lib().join(archive);
        let output = Program::new("nm").args(["-g", "--defined-only"]).arg(&path).command().output().expect("nm runs");
        let listing = text(&output.stdout);
        let defined: BTreeSet<&str> = listing.lines().filter_map(|line| line.split(' ').nth(2)).collect();
        assert_eq!(defined, listed(&library).keys().map(String::as_str).collect(), "{archive}");
    }
}

/// The other archive has its own copy of Rust's runtime, and must still be able to catch a panic.
#[test]
fn archives_link_beside_a_rust_archive_that_was_built_with_lto() {
    let scratch = tempfile::tempdir().expect("a temporary directory");
    let [other, program] = ["libother.a", "program"].map(|name| scratch.path().join(name));
    let rustc =
        Program::new("rustc").args(["--edition=2021", "--crate-type=staticlib", "-Clto", "-Copt-level=1", "-o"]);
    let rustc = rustc.arg(&other).arg(compile::source("harness/other_archive.rs"));
    rustc.timeout(std::time::Duration::from_secs(300)).run().expect_success();
    let (daemon, source) = (Daemon::start(), compile::source("harness/everything.c"));
    for is_first in [true, false] {
        let mut cc = compile::compiler(false);
        cc.arg("-Wl,--undefined=other_start").arg("-o").args([&program, &source]).args(is_first.then_some(&other));
        Against::Archives.arguments(&stage::usr(), &mut cc);
        cc.arg(&other);
        compile::run(cc, &source);
        let done = daemon.client(&program).run();
        assert_eq!(done.expect_success().stdout.replace("CS_OK", "success"), format!("caught: true\n{EVERYTHING}"));
    }
}

/// The output of `harness/everything.c`, which calls into several libraries.
const EVERYTHING: &str = "cpg success, evs success\nquorum success, votequorum success\nsuccess\nsuccess\n";

#[test]
fn one_program_can_link_several_libraries_dynamically_or_statically() {
    let daemon = Daemon::start();
    let source = compile::source("harness/everything.c");
    let shared = daemon.client(&compile(&source, Against::Staged)).run();
    assert_eq!(shared.expect_success().stdout.replace("CS_OK", "success"), EVERYTHING);
    let archives = daemon.client(&compile(&source, Against::Archives)).env_remove("LD_LIBRARY_PATH").run();
    assert_eq!(archives.expect_success().stdout, shared.stdout);
    let needed = read_needed(&compile(&source, Against::Archives));
    assert!(!needed.iter().any(|name| name.contains("cpg") || name.contains("evs")), "{needed:?}");
}

fn read_needed(program: &Path) -> BTreeSet<String> {
    read(program).needed
}

/// Compiles a program with the flags that pkg-config prints for `arguments`, and runs it. `name` goes into the
/// program's file name. If `name` is "static", the program is linked statically.
fn by_pkg_config(arguments: &[&str], name: &str) {
    let source = compile::source("harness/everything.c");
    let output = stage::scratch().join(format!("pkgconfig-{name}-{}", std::process::id()));
    let pkg_config = Program::new("pkg-config")
        .args(arguments)
        .args(["--cflags", "--libs"])
        .args(["libcpg", "libevs", "libquorum", "libvotequorum", "libcorosync_common", "corosync"])
        .env("PKG_CONFIG_PATH", stage::lib().join("pkgconfig"))
        .env("PKG_CONFIG_LIBDIR", stage::lib().join("pkgconfig"))
        .command()
        .output()
        .expect("pkg-config runs");
    assert!(pkg_config.status.success(), "{}", text(&pkg_config.stderr));
    let mut command = compile::compiler(false);
    command.arg("-o").arg(&output).arg(&source).args(text(&pkg_config.stdout).split_whitespace());
    if name == "static" {
        command.arg("-static");
    }
    compile::run(command, &source);
    let daemon = Daemon::start();
    let done = daemon.client(&output).run();
    // The file name contains this process's id, so no other test uses the file.
    let _removed = fs::remove_file(&output);
    assert!(done.expect_success().stdout.contains("cpg"), "{}", done.stdout);
}

#[test]
fn pkg_config_files_are_enough_to_link() {
    by_pkg_config(&[], "shared");
}

#[test]
fn pkg_config_files_are_enough_to_link_a_static_program() {
    by_pkg_config(&["--static"], "static");
}

#[test]
fn the_daemon_runs_under_all_its_names() {
    for name in ["evensongd", "corosync", "aisexec"] {
        let done = Program::new(stage::usr().join("sbin").join(name)).arg("-v").run();
        assert!(done.expect_success().stdout.contains("evensong"), "{name}: {}", done.stdout);
    }
}

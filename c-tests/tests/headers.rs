//! The installed headers compile alone and together in every common dialect of C and C++, define no unexpected macros,
//! and equal the committed files.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use c_tests::{compile, stage, Program};

/// The compiler option, and whether it selects C++.
const DIALECTS: [(&str, bool); 8] = [
    ("-std=gnu89", false),
    ("-std=c99", false),
    ("-std=gnu99", false),
    ("-std=c11", false),
    ("-std=gnu17", false),
    ("-std=c++98", true),
    ("-std=c++11", true),
    ("-std=gnu++17", true),
];

fn headers() -> Vec<PathBuf> {
    let directory = stage::include().join("corosync");
    let entries = fs::read_dir(&directory).unwrap_or_else(|e| panic!("{}: {e}", directory.display()));
    let mut headers: Vec<PathBuf> = entries.flatten().map(|entry| entry.path()).collect();
    headers.retain(|path| path.extension().is_some_and(|extension| extension == "h"));
    headers.sort();
    assert!(headers.len() >= 5, "{headers:?}");
    headers
}

/// Compiles a source file that only includes these headers from `corosync/`.
fn includes(names: &[String], dialect: &str, cpp: bool) {
    let names: Vec<String> = names.iter().map(|name| format!("corosync/{name}")).collect();
    includes_from(&stage::include(), &names, dialect, cpp);
}

/// Compiles a source file that includes these headers from `directory`. The directory of the current headers is
/// searched next, as with the pkg-config files of an old library generation.
fn includes_from(directory: &Path, names: &[String], dialect: &str, cpp: bool) {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let source = dir.path().join(if cpp { "alone.cc" } else { "alone.c" });
    let mut text: String = names.iter().map(|name| format!("#include <{name}>\n")).collect();
    text.push_str("int main(void);\nint main(void) { return 0; }\n");
    fs::write(&source, text).expect("a writable file");
    let mut command = compile::compiler(cpp);
    command.args([dialect, "-Wall", "-Wextra", "-Werror", "-fsyntax-only", "-I"]).arg(directory);
    command.arg("-I").arg(stage::include()).arg(&source);
    compile::run(command, &PathBuf::from(format!("{names:?} with {dialect}")));
}

#[test]
fn each_header_compiles_alone_in_each_dialect() {
    for header in headers() {
        let name = header.file_name().unwrap_or_default().to_string_lossy().into_owned();
        for (dialect, cpp) in DIALECTS {
            includes(std::slice::from_ref(&name), dialect, cpp);
        }
    }
}

/// Headers of old generations, as their programs include them.
#[test]
fn each_legacy_header_compiles_alone_in_each_dialect() {
    let mut count = 0;
    for (directory, name) in old_headers() {
        for (dialect, cpp) in DIALECTS {
            includes_from(&directory, std::slice::from_ref(&name), dialect, cpp);
        }
        count += 1;
    }
    assert!(count >= 12, "found only {count} legacy headers");
}

#[test]
fn sa_version_t_of_2005_has_both_field_names_without_macros() {
    let source = compile::source("harness/version_2005.c");
    let program = compile::compile_as(&source, "headers", |cc| {
        cc.args(["-std=c99", "-pedantic", "-I"]).arg(stage::include().join("evensong/legacy/openais-2005"));
    });
    Program::new(program).run().expect_success();
}

/// The SA Forum headers in `openais/` and the headers of all old library generations. Each is returned as its include
/// directory and its name in an `#include`.
fn old_headers() -> Vec<(PathBuf, String)> {
    let entries = |directory: &Path| {
        let entries = fs::read_dir(directory).unwrap_or_else(|e| panic!("{}: {e}", directory.display()));
        let mut paths: Vec<PathBuf> = entries.flatten().map(|entry| entry.path()).collect();
        paths.sort();
        paths
    };
    let saf =
        |path: &PathBuf| (stage::include(), format!("openais/{}", path.file_name().unwrap_or_default().display()));
    let mut headers: Vec<_> = entries(&stage::include().join("openais")).iter().map(saf).collect();
    for generation in entries(&stage::include().join("evensong/legacy")) {
        let mut found = entries(&generation);
        let directories: Vec<PathBuf> = found.iter().filter(|path| path.is_dir()).cloned().collect();
        found.retain(|path| path.is_file());
        found.extend(directories.iter().flat_map(|directory| entries(directory)));
        for header in found {
            let name =
                header.strip_prefix(&generation).expect("a path in this directory").to_string_lossy().into_owned();
            headers.push((generation.clone(), name));
        }
    }
    headers
}

/// A header must not define a macro whose name a program might use for something else.
#[test]
fn each_header_defines_only_macros_of_its_interface() {
    let mut count = 0;
    let old = old_headers().into_iter().map(|(directory, name)| directory.join(name));
    for path in headers().into_iter().chain(old) {
        let text = fs::read_to_string(&path).unwrap_or_else(|e| panic!("{}: {e}", path.display()));
        for line in text.lines().filter_map(|line| line.strip_prefix("#define ")) {
            let name = line.split([' ', '(']).next().unwrap_or_default();
            let known = PREFIXES.iter().any(|prefix| name.starts_with(prefix)) || PLAIN.contains(&name);
            assert!(known, "{}: #define {line}", path.display());
            count += 1;
        }
    }
    assert!(count > 100, "found only {count} macros");
}

/// The prefixes of the macros that belong to the interfaces.
const PREFIXES: [&str; 18] = [
    "EVENSONG_",
    "CS_",
    "CPG_",
    "EVS_",
    "CMAP_",
    "CFG_",
    "SAM_",
    "QUORUM_",
    "VOTEQUORUM_",
    "NODESTATE_",
    "CONFDB_",
    "SA_",
    "QB_HDB_",
    "qb_hdb_",
    "HDB_",
    "hdb_",
    "COROSYNC_",
    "MAR_",
];
/// Macros without such a prefix that the headers of corosync or openais define too.
const PLAIN: [&str; 15] = [
    "_GNU_SOURCE",
    "DECLARE_HDB_DATABASE",
    "PROCESSOR_COUNT_MAX",
    "TOTEMIP_ADDRLEN",
    "OBJECT_PARENT_HANDLE",
    "evs_error_t",
    "cpg_error_t",
    "confdb_error_t",
    "quorum_error_t",
    "QB_HDB_H_DEFINED",
    "DECLARE_LIST_INIT",
    "list_entry",
    "swab16",
    "swab32",
    "swab64",
];

#[test]
fn all_compile_together_in_any_order_and_twice() {
    let names: Vec<String> = headers().iter().filter_map(|path| Some(path.file_name()?.to_str()?.to_owned())).collect();
    let backwards: Vec<String> = names.iter().rev().cloned().collect();
    for (dialect, cpp) in DIALECTS {
        includes(&[names.clone(), names.clone()].concat(), dialect, cpp);
        includes(&backwards, dialect, cpp);
    }
}

#[test]
fn the_staged_headers_equal_the_committed_ones() {
    for header in headers() {
        let name = header.file_name().unwrap_or_default();
        let committed = fs::read(stage::root().join("include/corosync").join(name)).expect("it is committed");
        assert!(fs::read(&header).expect("it is staged") == committed, "{name:?} differs: run `make stage`");
    }
}

/// The system headers that a C++ file gets by including `header`, except for the C library's internal ones.
fn system_headers(mut compiler: Command, header: &str) -> BTreeSet<String> {
    let done = compiler.args(["-M", "-xc++", "-include", header, "/dev/null"]).output().expect("the compiler runs");
    assert!(done.status.success(), "{header}: {}", String::from_utf8_lossy(&done.stderr));
    let is_system = |path: &&str| !["/corosync/", "/qb/", "/bits/"].iter().any(|part| path.contains(part));
    String::from_utf8_lossy(&done.stdout).split_whitespace().filter(is_system).map(str::to_owned).collect()
}

fn staged_system_headers(directory: &str, name: &str) -> BTreeSet<String> {
    let mut compiler = compile::compiler(true);
    compiler.arg("-I").arg(stage::include().join(directory));
    system_headers(compiler, &format!("corosync/{name}"))
}

#[test]
fn each_header_provides_the_system_headers_of_the_installed_corosync_header() {
    for name in ["cfg.h", "cmap.h", "corodefs.h", "corotypes.h", "cpg.h", "hdb.h", "quorum.h", "sam.h", "votequorum.h"]
    {
        let installed = format!("/usr/include/corosync/{name}");
        if !Path::new(&installed).exists() {
            return c_tests::corosync::skip_without_corosync(&format!("corosync's {name} is not installed"));
        }
        let mut compiler = compile::compiler(true);
        c_tests::decoys::lift(&mut compiler);
        let missing = &system_headers(compiler, &installed) - &staged_system_headers("", name);
        assert!(missing.is_empty(), "{name} lacks {missing:?}");
    }
}

/// Programs rely on these system headers, although the declarations do not need them.
#[test]
fn headers_provide_the_system_headers_of_their_upstream_release() {
    let of_hdb = ["assert.h", "errno.h", "inttypes.h", "pthread.h", "stdlib.h", "string.h", "unistd.h"];
    let corosync_1 = "evensong/legacy/corosync-1.4";
    for (directory, name, wanted) in [
        ("", "cmap.h", &of_hdb[..]),
        ("", "hdb.h", &of_hdb),
        (corosync_1, "coroipcs.h", &["stdio.h"]),
        (corosync_1, "mar_gen.h", &["sys/types.h"]),
        (corosync_1, "swab.h", &["sys/types.h"]),
    ] {
        let provided = staged_system_headers(directory, name);
        for header in wanted {
            assert!(provided.iter().any(|path| Path::new(path).ends_with(header)), "{name} lacks {header}");
        }
    }
}

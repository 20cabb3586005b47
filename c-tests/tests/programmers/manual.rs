//! The manual pages' examples run, and their code compiles with corosync's headers too.

use std::fs;
use std::path::Path;

use c_tests::compile::source;
use c_tests::{compile, stage, Against, Daemon};

#[test]
fn the_examples_run() {
    let daemon = Daemon::start();
    for (name, last_line) in
        [("hello", "node 1: hello, group"), ("quorum", "nodes: 1, quorate: 1"), ("keys", "example.color has 4 bytes")]
    {
        let done = daemon.client(&compile(&source(&format!("../../examples/{name}.c")), Against::Staged)).run();
        assert_eq!(done.expect_success().stdout.lines().last(), Some(last_line));
    }
}

/// C code that declares a variable of each `struct` or `enum` type ending in `_t` that a library's manual pages name.
fn variables(prefix: &str) -> String {
    let pages = fs::read_dir(stage::usr().join("share/man/man3")).expect("the pages").flatten();
    let pages = pages.filter(|page| page.file_name().to_string_lossy().starts_with(prefix));
    let text = String::from_iter(pages.map(|page| fs::read_to_string(page.path()).expect("a page")));
    let words = Vec::from_iter(
        text.split(|c: char| !c.is_ascii_alphanumeric() && c != '_').map(|word| word.trim_start_matches("fB")),
    );
    let tagged = words.windows(2).filter(|pair| matches!(pair[0], "struct" | "enum") && pair[1].ends_with("_t"));
    tagged.enumerate().map(|(number, pair)| format!("{} {} variable{number};\n", pair[0], pair[1])).collect()
}

#[test]
fn examples_and_type_names_compile_with_the_headers_of_corosync() {
    if !Path::new("/usr/include/corosync/cpg.h").exists() {
        return c_tests::skipped("corosync's headers are not installed (make deps COROSYNC=1)");
    }
    for name in ["chat", "counter", "hello", "keys", "quorum"] {
        compile(&source(&format!("../../examples/{name}.c")), Against::System);
    }
    let directory = tempfile::tempdir().expect("a directory");
    assert!(variables("cpg_").contains("struct cpg_iteration_description_t"));
    for (header, prefix) in [
        ("cpg", "cpg_"),
        ("cmap", "cmap_"),
        ("cfg", "corosync_cfg_"),
        ("quorum", "quorum_"),
        ("votequorum", "votequorum_"),
        ("sam", "sam_"),
    ] {
        let path = directory.path().join(format!("{header}.c"));
        let includes =
            format!("#include <stddef.h>\n#include <corosync/corotypes.h>\n#include <corosync/{header}.h>\n");
        fs::write(&path, includes + &variables(prefix)).expect("a file");
        let mut command = compile::compiler(false);
        c_tests::decoys::lift(&mut command);
        command.arg("-fsyntax-only").arg(&path);
        compile::run(command, &path);
    }
}

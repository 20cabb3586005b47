//! Every test that docs/CASES.md names exists.

use std::path::Path;

use c_tests::stage::root;

/// Appends the text of all `.rs` and `.in` files below a directory to `into`. `programs.in` lists the C programs that
/// are tests.
fn sources(directory: &Path, into: &mut String) {
    for entry in std::fs::read_dir(directory).into_iter().flatten().flatten() {
        let path = entry.path();
        if path.is_dir() {
            sources(&path, into);
        } else if path.extension().is_some_and(|end| end == "rs" || end == "in") {
            into.push_str(&std::fs::read_to_string(&path).unwrap_or_default());
        }
    }
}

#[test]
fn every_test_in_the_table_of_cases_exists() {
    let mut text = String::new();
    for directory in ["c-tests/tests", "core/src", "core/tests", "daemon/src", "ipc", "cmd", "tools"] {
        sources(&root().join(directory), &mut text);
    }
    let table = std::fs::read_to_string(root().join("docs/CASES.md")).expect("docs/CASES.md is there");
    let names: Vec<&str> = table.split('`').filter(|word| word.contains("::")).collect();
    assert!(names.len() > 20, "too few test names were found in the table");
    for name in names {
        let function = name.rsplit("::").next().unwrap_or_default();
        let listed = text.lines().any(|line| line.trim() == function);
        let written = text.contains(&format!("fn {function}()")) || text.contains(&format!("mod {function};"));
        assert!(listed || written, "there is no test {name}");
    }
}

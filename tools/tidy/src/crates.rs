//! Rules for crates: which may depend on which, and which are published.

use std::path::Path;
use std::process::Command;

use serde_json::Value;

/// The public crate, and those that it needs.
const PUBLISHED: [&str; 4] = ["ipc/client", "ipc/connection", "ipc/proto", "ipc/shm"];

/// Whether the crate in directory `from` may depend on the one in `to`. `None` if `from` belongs to no layer.
fn may_depend(from: &str, to: &str) -> Option<bool> {
    Some(match from {
        "ipc/proto" | "ipc/notify" => false,
        "ipc/shm" | "core" => to == "ipc/proto",
        "ipc/connection" => matches!(to, "ipc/proto" | "ipc/shm"),
        "ipc/client" => matches!(to, "ipc/connection" | "ipc/proto" | "tools/lab"),
        "daemon" => matches!(to, "core" | "ipc/notify" | "ipc/proto" | "ipc/shm"),
        "c-tests" => true,
        "ffi/replica/so1" => to.starts_with("ffi/") || matches!(to, "ipc/client" | "ipc/proto"),
        _ if from.starts_with("ffi/") => to.starts_with("ffi/") || matches!(to, "ipc/connection" | "ipc/proto"),
        _ if from.starts_with("cmd/") => match to {
            "ipc/client" | "ipc/connection" | "ipc/notify" | "ipc/proto" | "ffi/types" | "cmd/command" => true,
            "core" => matches!(from, "cmd/blackbox" | "cmd/evensong"),
            "daemon" => from == "cmd/evensong",
            _ => false,
        },
        _ if from.starts_with("tools/") => match to {
            "ipc/client" | "ipc/connection" | "ipc/proto" | "ffi/types" => true,
            "core" => from == "tools/sim",
            "tools/contract" => matches!(from, "tools/sim" | "tools/lab" | "tools/bench"),
            "tools/lab" => from == "tools/bench",
            _ => false,
        },
        _ => return None,
    })
}

/// The violations in the workspace at `root`.
pub fn check(root: &Path) -> Vec<String> {
    metadata(root).map_or_else(|error| vec![format!("cargo metadata: {error}")], |metadata| violations(&metadata))
}

fn metadata(root: &Path) -> Result<Value, Box<dyn std::error::Error>> {
    let arguments = ["metadata", "--format-version=1", "--no-deps", "--offline"];
    let output = Command::new(env!("CARGO")).args(arguments).current_dir(root).output()?;
    if !output.status.success() {
        return Err(String::from_utf8_lossy(&output.stderr).into());
    }
    Ok(serde_json::from_slice(&output.stdout)?)
}

fn violations(metadata: &Value) -> Vec<String> {
    let root = format!("{}/", metadata["workspace_root"].as_str().unwrap_or_default());
    let relative = |path: &Value| path.as_str().map(|path| path.strip_prefix(&root).unwrap_or(path).to_owned());
    let mut problems = Vec::new();
    for package in metadata["packages"].as_array().into_iter().flatten() {
        let manifest = relative(&package["manifest_path"]).unwrap_or_default();
        let from = manifest.trim_end_matches("/Cargo.toml");
        // cargo reports `publish = false` as an empty list of registries.
        if package["publish"].as_array().is_some_and(Vec::is_empty) == PUBLISHED.contains(&from) {
            problems.push(format!("{manifest}: set publish = {}", PUBLISHED.contains(&from)));
        }
        if may_depend(from, "").is_none() {
            problems.push(format!("{manifest}: belongs to no layer; add it to {}", file!()));
        }
        let dependencies = package["dependencies"].as_array().into_iter().flatten();
        for to in dependencies.filter_map(|dependency| relative(&dependency["path"])) {
            if to != from && may_depend(from, &to) == Some(false) {
                problems.push(format!("{manifest}: must not depend on {to}"));
            }
        }
    }
    problems
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn check_one(from: &str, to: &str, publish: &Value) -> String {
        let dependencies = json!([{ "path": format!("/w/{to}") }, { "name": "libc" }]);
        let manifest = format!("/w/{from}/Cargo.toml");
        let package = json!({ "manifest_path": manifest, "publish": publish, "dependencies": dependencies });
        violations(&json!({ "workspace_root": "/w", "packages": [package] })).join("\n")
    }

    #[test]
    fn dependencies_across_layers_are_rejected() {
        for (from, to) in [
            ("ipc/proto", "ipc/shm"),
            ("ipc/shm", "ipc/connection"),
            ("ipc/connection", "core"),
            ("core", "ipc/shm"),
            ("daemon", "ipc/connection"),
            ("daemon", "ffi/types"),
            ("ffi/cpg/so4", "core"),
            ("cmd/command", "core"),
            ("tools/sim", "daemon"),
            ("cmd/keygen", "c-tests"),
            ("cmd/cfgtool", "ffi/runtime"),
        ] {
            let publish = if PUBLISHED.contains(&from) { Value::Null } else { json!([]) };
            assert_eq!(check_one(from, to, &publish), format!("{from}/Cargo.toml: must not depend on {to}"));
        }
        assert_eq!(check_one("cmd/evensong", "daemon", &json!([])), "");
    }

    #[test]
    fn only_the_client_and_its_dependencies_are_published_and_every_crate_is_in_a_layer() {
        assert!(check_one("ipc/shm", "ipc/proto", &json!([])).contains("publish = true"));
        assert!(check_one("core", "ipc/proto", &Value::Null).contains("publish = false"));
        assert!(check_one("ipc/new", "ipc/proto", &json!([])).contains("no layer"));
    }
}

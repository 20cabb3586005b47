//! Writes the "Headers" section of `docs/reference/COMPAT.md`: the legacy headers in `include/legacy`, and the upstream
//! headers that evensong does not provide.

use std::fmt::Write;
use std::fs;
use std::path::{Path, PathBuf};

const HEAD: &str = "
## Headers

The current headers are installed in `corosync` and `openais`, and those of each older generation in a directory under
`evensong/legacy`. A corosync generation uses the current version of any header not listed here.

| directory | headers |
|---|---|
";

const ABSENT: &str = "
Evensong does not provide the daemon's internal headers (`engine`, `lcr`, `totem` and `service`, `aispoll.h`, the
`totem*.h` of 2005 and `cs_config.h`). `corosync/coroipcs.h` lets sources that include it compile, but no library
implements its functions.
";

/// Returns the section as Markdown.
pub fn section(root: &Path) -> Result<String, String> {
    let mut out = HEAD.to_owned();
    for directory in entries(&root.join("include/legacy"))? {
        let mut names = Vec::new();
        for path in entries(&directory)? {
            let inner = if path.is_dir() { entries(&path)? } else { vec![path] };
            let name = |path: PathBuf| path.strip_prefix(&directory).map(|name| format!("`{}`", name.display())).ok();
            names.extend(inner.into_iter().filter_map(name));
        }
        let generation = directory.file_name().unwrap_or_default().to_string_lossy();
        writeln!(out, "| `{generation}` | {} |", names.join(", ")).map_err(|error| error.to_string())?;
    }
    Ok(out + ABSENT)
}

fn entries(directory: &Path) -> Result<Vec<PathBuf>, String> {
    let read = fs::read_dir(directory).map_err(|error| format!("{}: {error}", directory.display()))?;
    let mut paths: Vec<PathBuf> = read.flatten().map(|entry| entry.path()).collect();
    paths.sort();
    Ok(paths)
}

//! Files for operating a node: units, scripts and data from `dist/`, and shell completions.

use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::Command;

use crate::plan::{files_below, read, Item, Place, Source};

/// The daemon's unit.
pub const UNIT: &str = "corosync.service";
/// Its other name.
pub const UNIT_ALIAS: &str = "evensongd.service";
/// Below the data directory: the templates of the files in `/etc`.
pub const DEFAULTS: &str = "evensong/etc";

/// Everything in `dist/`. A file whose name ends in `.in` is a template.
pub fn files(root: &Path) -> Result<Vec<Item>, String> {
    let dist = root.join("dist");
    let mut items = Vec::new();
    for path in files_below(&dist)? {
        let name = path.strip_prefix(&dist).unwrap_or(&path).to_string_lossy().into_owned();
        let (name, source) = match name.strip_suffix(".in") {
            Some(name) => (name, Source::Template(read(&path)?)),
            None => (&*name, Source::File(path)),
        };
        items.push(match name.split_once('/') {
            None if name.ends_with(".service") => Item::new(Place::Unit, name, 0o644, source),
            Some(("bin", name)) => Item::new(Place::Bin, name, 0o755, source),
            Some(("etc", name)) => Item::new(Place::Data, Path::new(DEFAULTS).join(name), 0o644, source),
            Some(("share", name)) => Item::new(Place::Data, name, 0o644, source),
            _ => Item::new(Place::Data, Path::new("evensong").join(name), 0o644, source),
        });
    }
    // The alias is installed as a symlink. Unlike a symlink that systemd makes for `Alias=`, it survives
    // `systemctl disable`, and the unit can be enabled under either name.
    items.push(Item::new(Place::Unit, UNIT_ALIAS, 0o777, Source::Link(UNIT.to_owned())));
    Ok(items)
}

/// The completion scripts that `program` prints when it is run as `name`.
pub fn completions(program: &Path, name: &str) -> Result<Vec<Item>, String> {
    let script = |(shell, file): (&str, String)| {
        let output = Command::new(program).arg0(name).args(["--completions", shell]).output();
        let output = output.map_err(|e| format!("{}: {e}", program.display()))?;
        if !output.status.success() {
            return Err(format!("{} --completions {shell} failed ({}): run make", program.display(), output.status));
        }
        Ok(Item::new(Place::Data, file, 0o644, Source::Bytes(output.stdout)))
    };
    let files = [
        ("bash", format!("bash-completion/completions/{name}")),
        ("zsh", format!("zsh/site-functions/_{name}")),
        ("fish", format!("fish/vendor_completions.d/{name}.fish")),
    ];
    files.into_iter().map(script).collect()
}

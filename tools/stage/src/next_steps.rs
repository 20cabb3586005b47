//! What `make install` tells the user to do next.

use std::path::Path;

use crate::plan::{Place, MANUAL};
use crate::{put, Directories};

/// Each search path variable, with the directories that it needs.
const VARIABLES: [(&str, &[Place]); 3] = [
    ("PATH", &[Place::Bin, Place::Sbin]),
    ("PKG_CONFIG_PATH", &[Place::PkgConfig]),
    ("LD_LIBRARY_PATH", &[Place::Lib]),
];

/// The commands that build and run a first program. Files under DESTDIR are not in their final place, so such an
/// installation gets an empty text.
pub fn text(directories: &Directories) -> String {
    if put::on_disk(directories, Path::new("/")) != Path::new("/") {
        return String::new();
    }
    let mut text = "\nTo build a first program, and run it on three nodes on this host:\n\n".to_owned();
    for (variable, places) in VARIABLES {
        let paths = Vec::from_iter(places.iter().map(|place| put::place(directories, *place)));
        let is_searched =
            directories.is_system_wide() && paths.iter().all(|path| path.starts_with(&directories.prefix));
        if !is_searched {
            let value = Vec::from_iter(paths.iter().map(|path| quoted(path))).join(":");
            // An empty entry would stand for the working directory, so the colon is added only before an old value.
            text += &format!("    export {variable}={value}\"${{{variable}:+:${variable}}}\"\n");
        }
    }
    let manual = put::place(directories, Place::Data).join(MANUAL);
    let hello = quoted(&manual.join("examples/hello.c"));
    text += &format!("    cc -o hello {hello} $(pkg-config --cflags --libs libcpg libcorosync_common)\n");
    text += "    evensong sandbox -- ./hello\n";
    text += &format!("\nThe manual is in {}. To measure throughput, see man evsbench.\n", manual.display());
    text += "For existing binaries, see docs/programming/LEGACY.md.\n";
    text + "For a real cluster, see docs/operating/FIRST-CLUSTER.md.\n"
}

/// A path as one word of a shell command.
fn quoted(path: &Path) -> String {
    format!("'{}'", path.display().to_string().replace('\'', r"'\''"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_directories_that_the_system_does_not_search_are_exported() {
        let system = Directories::staged("/usr/local".into());
        assert!(text(&system).contains("evensong sandbox") && !text(&system).contains("export"));
        let moved = text(&Directories { libdir: Some("/opt/it's $HOME".into()), ..system.clone() });
        assert!(moved.contains(r"LD_LIBRARY_PATH='/opt/it'\''s $HOME'") && !moved.contains("export PATH"), "{moved}");
        assert_eq!(text(&Directories { destdir: "/package".into(), ..system }), "");
    }
}

//! The files that a client's build needs to find the libraries: pkg-config files, and a library directory for each
//! older generation. A generation is the set of library ABIs of one corosync or openais release series.

use std::path::Path;

use crate::libqb;
use crate::plan::{files_below, read, Generations, Item, Library, Place, Source};

/// The files for the main `pkgconfig` directory. `Generations::Current` leaves out those of openais.
pub fn current(root: &Path, generations: Generations) -> Result<Vec<Item>, String> {
    let mut items = Vec::new();
    for path in files_below(&root.join("pkgconfig"))? {
        if generations == Generations::Current && path.starts_with(root.join("pkgconfig/openais")) {
            continue;
        }
        if let Some(name) = path.file_name().and_then(|name| name.to_str()).filter(|name| name.ends_with(".pc")) {
            items.push(Item::new(Place::PkgConfig, name, 0o644, Source::Template(read(&path)?)));
        }
    }
    Ok(items)
}

/// The directories of older generations, in which `-lcfg` finds that generation's library.
pub fn legacy(root: &Path, libraries: &[Library]) -> Result<Vec<Item>, String> {
    let templates = root.join("pkgconfig/legacy");
    let table = templates.join("packages.tsv");
    let mut items = Vec::new();
    for row in read(&table)?.lines().filter(|line| !line.starts_with('#')) {
        let [generation, release, name, soname] = row.split('\t').collect::<Vec<_>>()[..] else {
            return Err(format!("{}: four columns expected: {row}", table.display()));
        };
        let package = Package { generation, release, name };
        let template = |file: &str| read(&templates.join(file)).map(|text| package.fill(&text));
        // A row without a library describes the generation's package as a whole.
        if soname == "-" {
            items.push(package.item(&format!("pkgconfig/{name}.pc"), Source::Template(template("corosync.pc.in")?)));
            if package.has_libqb() {
                items.extend(libqb::forwarders("../../libqb").map(|(name, source)| package.item(name, source)));
            }
            continue;
        }
        items.push(package.item(&format!("pkgconfig/lib{name}.pc"), Source::Template(template("library.pc.in")?)));
        let library = libraries.iter().find(|library| library.soname == soname);
        let library = library.ok_or_else(|| format!("{}: unknown library {soname}", table.display()))?;
        for (suffix, file) in [("so", Some(soname)), ("a", library.archive.as_deref())] {
            let Some(target) = file.map(|file| format!("../../../{file}")) else { continue };
            // An older ABI gets a linker script, which rejects objects that were compiled with the current header.
            let link = if library.is_old {
                Source::Template(template("link.ld.in")?.replace("@TARGET@", &target))
            } else {
                Source::Link(target)
            };
            items.push(package.item(&format!("lib{name}.{suffix}"), link));
        }
    }
    Ok(items)
}

/// A package of an older generation.
struct Package<'a> {
    generation: &'a str,
    release: &'a str,
    name: &'a str,
}

impl Package<'_> {
    /// Whether this generation's pkg-config files required libqb.
    fn has_libqb(&self) -> bool {
        self.release.starts_with("2.")
    }

    fn fill(&self, template: &str) -> String {
        let is_openais = self.generation.starts_with("openais");
        template
            .replace("@GENERATION@", self.generation)
            .replace("@RELEASE@", self.release)
            .replace("@NAME@", self.name)
            .replace("@PROJECT@", if is_openais { "openais" } else { "corosync" })
            // Programs written for openais may include its headers without the prefix `openais/`.
            .replace("@SUBDIRECTORY@", if is_openais { " -I${includedir}/openais" } else { "" })
            .replace("@LIBQB_PATH@", if self.has_libqb() { libqb::PATH } else { "" })
            .replace("@LIBQB@", if self.has_libqb() { libqb::FLAGS } else { "" })
    }

    fn item(&self, name: &str, source: Source) -> Item {
        Item::new(Place::Lib, format!("evensong/legacy/{}/{name}", self.generation), 0o644, source)
    }
}

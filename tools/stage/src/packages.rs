//! What a build needs to find the libraries: pkg-config files, and a library directory for each older generation.

use std::path::Path;

use crate::plan::{files_below, read, Generations, Item, Library, Place, Source};

/// Below the library directory; holds an empty `libqb.a` (see `pkgconfig/README`).
const FALLBACK: &str = "evensong/fallback";

/// `libevensong_qb` for dynamic and static links: a linker script that links libqb if the program calls it.
fn libqb_scripts(root: &Path) -> Result<[(&'static str, Source); 2], String> {
    let script = read(&root.join("pkgconfig/libqb.ld.in"))?;
    Ok(["libevensong_qb.so", "libevensong_qb.a"].map(|name| (name, Source::Template(script.clone()))))
}

/// The files of the current libraries.
pub fn current(root: &Path, generations: Generations) -> Result<Vec<Item>, String> {
    let empty_archive = Source::Template("!<arch>\n".to_owned());
    let mut items = vec![Item::new(Place::Lib, format!("{FALLBACK}/libqb.a"), 0o644, empty_archive)];
    items.extend(libqb_scripts(root)?.map(|(name, script)| Item::new(Place::Lib, name, 0o644, script)));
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
        if soname == "-" {
            items.push(package.item(&format!("pkgconfig/{name}.pc"), Source::Template(template("corosync.pc.in")?)));
            if package.has_libqb() {
                items.extend(libqb_scripts(root)?.map(|(name, script)| package.item(name, script)));
            }
            continue;
        }
        items.push(package.item(&format!("pkgconfig/lib{name}.pc"), Source::Template(template("library.pc.in")?)));
        let library = libraries.iter().find(|library| library.soname == soname);
        let library = library.ok_or_else(|| format!("{}: unknown library {soname}", table.display()))?;
        for (suffix, file) in [("so", Some(soname)), ("a", library.archive.as_deref())] {
            let Some(target) = file.map(|file| format!("../../../{file}")) else { continue };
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
            // Sources of openais also include its headers by their bare names.
            .replace("@SUBDIRECTORY@", if is_openais { " -I${includedir}/openais" } else { "" })
            .replace("@LIBQB@", if self.has_libqb() { "-levensong_qb" } else { "" })
    }

    fn item(&self, name: &str, source: Source) -> Item {
        Item::new(Place::Lib, format!("evensong/legacy/{}/{name}", self.generation), 0o644, source)
    }
}

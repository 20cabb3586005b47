//! The list of everything that is installed: from where, to which directory, under which name.
//!
//! Libraries come from the table `ffi/abi/libraries.tsv`, commands from `cmd/commands.tsv`, headers from `include/`,
//! pkg-config files from `pkgconfig/`, manual pages from `man/`, the manual from `docs/` and `examples/`, and units
//! and data files from `dist/`. The manual pages of section 3 are rendered from the headers.

use crate::build::{Built, DAEMON, SENTINEL};
use crate::{benchmarks, dist, libqb, man3, notices, packages, put, Directories};
use clap::ValueEnum;
use std::fs;
use std::path::{Path, PathBuf};

/// One row of the table of libraries.
pub struct Library {
    /// package in the workspace
    pub package: String,
    /// the name of cargo's artifact, without `lib` and suffix
    pub stem: String,
    /// `libcpg.so.4.1.0`
    pub full_name: String,
    /// `libcpg.so.4`
    pub soname: String,
    /// `libcpg.so`; `None` for the ABIs of older releases, because new programs link with the latest by default
    pub development_link: Option<String>,
    /// `libcpg.a`
    pub archive: Option<String>,
    /// whether this is an older ABI, which `GENERATIONS=current` leaves out
    pub is_old: bool,
}

/// Which libraries, and with them which headers, are built and installed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, ValueEnum)]
pub enum Generations {
    /// All generations
    All,
    /// Only the current sonames
    Current,
}

/// One row of the table of commands.
pub struct Program {
    /// package in the workspace, and name of the program
    pub name: String,
    place: Place,
}

/// The directory an item goes to.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Place {
    Lib,
    PkgConfig,
    Sbin,
    Bin,
    Include,
    Data,
    Man,
    Unit,
}

/// Where an item's bytes come from.
pub enum Source {
    /// copied as it is
    File(PathBuf),
    /// text whose `@PREFIX@` and the like are replaced by the directories of this installation
    Template(String),
    /// generated contents
    Bytes(Vec<u8>),
    /// a symbolic link to a name, as it is seen from the link's directory
    Link(String),
}

/// One thing to install.
pub struct Item {
    pub place: Place,
    /// the path relative to `place`
    pub name: PathBuf,
    pub mode: u32,
    pub source: Source,
}

impl Item {
    pub fn new(place: Place, name: impl Into<PathBuf>, mode: u32, source: Source) -> Item {
        Item { place, name: name.into(), mode, source }
    }
}

/// The directory of the manual and the examples, below the data directory.
pub const MANUAL: &str = "doc/evensong";

/// Other names the daemon is known by.
const ALIASES: [&str; 2] = ["corosync", "aisexec"];

/// Reads the table of libraries.
pub fn libraries(root: &Path, generations: Generations) -> Result<Vec<Library>, String> {
    let path = root.join("ffi/abi/libraries.tsv");
    let text = read(&path)?;
    let mut libraries = Vec::new();
    for (number, line) in text.lines().enumerate().filter(|(_, l)| !l.starts_with('#') && !l.trim().is_empty()) {
        let mut columns = line.split('\t').map(|column| column.trim().to_owned());
        let mut next = || columns.next().filter(|c| !c.is_empty());
        let row = (|| {
            Some(Library {
                package: next()?,
                stem: next()?,
                full_name: next()?,
                soname: next()?,
                development_link: next().map(|name| (name != "-").then_some(name))?,
                archive: next().map(|name| (name != "-").then_some(name))?,
                // The directory column is skipped: cargo finds a package by name.
                is_old: next().map(|_directory| next())?.is_some_and(|generation| generation == "old"),
            })
        })();
        libraries.push(row.ok_or_else(|| format!("{}:{}: seven columns expected", path.display(), number + 1))?);
    }
    libraries.retain(|library| generations == Generations::All || !library.is_old);
    Ok(libraries)
}

/// Reads the table of commands.
pub fn programs(root: &Path) -> Result<Vec<Program>, String> {
    let path = root.join("cmd/commands.tsv");
    let text = read(&path)?;
    let rows = text.lines().filter(|line| !line.starts_with('#') && !line.trim().is_empty());
    let program = |row: &str| match row.split_once('\t') {
        Some((name, "sbin")) => Ok(Program { name: name.to_owned(), place: Place::Sbin }),
        Some((name, "bin")) => Ok(Program { name: name.to_owned(), place: Place::Bin }),
        _ => Err(format!("{}: a name and sbin or bin expected: {row}", path.display())),
    };
    rows.map(program).collect()
}

/// Where compiled files come from.
#[derive(Clone, Copy)]
pub enum Origin<'a> {
    Build(&'a Built),
    /// A tree that was staged before.
    Stage(&'a Directories),
}

impl Origin<'_> {
    /// The file that cargo calls `artifact` and that is installed as `name`.
    fn file(self, artifact: &str, place: Place, name: &str) -> Result<PathBuf, String> {
        match self {
            Origin::Build(built) => {
                built.get(artifact).cloned().ok_or_else(|| format!("cargo did not build {artifact}"))
            }
            Origin::Stage(directories) => Ok(put::place(directories, place).join(name)),
        }
    }
}

/// A complete installation.
pub fn everything(
    root: &Path,
    generations: Generations,
    libraries: &[Library],
    programs: &[Program],
    origin: Origin<'_>,
) -> Result<Vec<Item>, String> {
    let mut items = library_directory(root, generations, libraries, &[], origin)?;
    let daemon = origin.file(DAEMON, Place::Sbin, DAEMON)?;
    for name in ALIASES.into_iter().chain([DAEMON]) {
        items.extend(dist::completions(&daemon, name)?);
    }
    items.push(Item::new(Place::Sbin, SENTINEL, 0o755, Source::File(origin.file(SENTINEL, Place::Sbin, SENTINEL)?)));
    push_daemon(&mut items, daemon);
    for Program { name, place } in programs {
        let program = origin.file(name, *place, name)?;
        items.extend(dist::completions(&program, name)?);
        items.push(Item::new(*place, name, 0o755, Source::File(program)));
    }
    for (name, _) in benchmarks::PROGRAMS {
        items.push(Item::new(Place::Bin, name, 0o755, Source::File(origin.file(name, Place::Bin, name)?)));
    }
    items.extend(dist::files(root)?);
    items.extend(manual(root)?);
    items.extend(licences(root, origin)?);
    push_tree_files(&mut items, root, generations)?;
    items.extend(library_pages(root, origin)?);
    Ok(items)
}

/// The manual pages of section 3. The build renders them, and an installation copies them from the staged tree.
fn library_pages(root: &Path, origin: Origin<'_>) -> Result<Vec<Item>, String> {
    let section = Path::new("man3");
    let mut items = Vec::new();
    match origin {
        Origin::Build(_) => {
            for (name, text) in man3::render(root)? {
                items.push(Item::new(Place::Man, section.join(name), 0o644, Source::Bytes(text.into_bytes())));
            }
        }
        Origin::Stage(directories) => {
            let man = put::place(directories, Place::Man);
            let staged = man.join(section);
            for path in files_below(&staged)? {
                if path.extension().is_some_and(|extension| extension == "3") {
                    items.push(Item::new(Place::Man, below(&path, &man), 0o644, Source::File(path)));
                }
            }
            if items.is_empty() {
                return Err(format!("{} has no manual pages: run make", staged.display()));
            }
        }
    }
    Ok(items)
}

/// The pages that the manual pages cite, and the C examples. They keep their places relative to each other, so that the
/// links between them work.
fn manual(root: &Path) -> Result<Vec<Item>, String> {
    let mut files = Vec::from(["README.md", "CHANGELOG.md", "CONTRIBUTING.md", "LICENSE"].map(|name| root.join(name)));
    files.extend(files_below(&root.join("docs"))?);
    files.extend(files_below(&root.join("examples"))?);
    // The directories may also hold an editor's backups, or compiled examples.
    let is_page = |path: &PathBuf| {
        path.ends_with("LICENSE")
            || path.extension().is_some_and(|it| ["md", "svg", "json", "c"].iter().any(|e| it == *e))
    };
    let item =
        |path: PathBuf| Item::new(Place::Data, Path::new(MANUAL).join(below(&path, root)), 0o644, Source::File(path));
    Ok(files.into_iter().filter(is_page).map(item).collect())
}

fn licences(root: &Path, origin: Origin<'_>) -> Result<Vec<Item>, String> {
    let installed = |name: &str| format!("{MANUAL}/licences/{name}");
    let file = |name: &str| origin.file(name, Place::Data, &installed(name));
    let mut files = vec![("LICENSE", root.join("LICENSE")), (notices::CRATES, file(notices::CRATES)?)];
    files.extend(Some((notices::STANDARD_LIBRARY, file(notices::STANDARD_LIBRARY)?)).filter(|(_, path)| path.exists()));
    Ok(files
        .into_iter()
        .map(|(name, path)| Item::new(Place::Data, installed(name), 0o644, Source::File(path)))
        .collect())
}

/// The libraries with their links and pkg-config files.
pub fn library_directory(
    root: &Path,
    generations: Generations,
    libraries: &[Library],
    cc_flags: &[&str],
    origin: Origin<'_>,
) -> Result<Vec<Item>, String> {
    let mut items = libqb::items(cc_flags);
    for library in libraries {
        let file = |suffix, name| origin.file(&format!("lib{}.{suffix}", library.stem), Place::Lib, name);
        let archive = library.archive.as_deref().map(|name| file("a", name)).transpose()?;
        push_library(&mut items, library, file("so", &library.full_name)?, archive);
    }
    items.extend(packages::current(root, generations)?);
    if generations == Generations::All {
        items.extend(packages::legacy(root, libraries)?);
    }
    Ok(items)
}

fn push_library(items: &mut Vec<Item>, library: &Library, shared: PathBuf, archive: Option<PathBuf>) {
    items.push(Item::new(Place::Lib, &library.full_name, 0o755, Source::File(shared)));
    for link in std::iter::once(&library.soname).chain(&library.development_link) {
        items.push(Item::new(Place::Lib, link, 0o777, Source::Link(library.full_name.clone())));
    }
    if let (Some(name), Some(archive)) = (&library.archive, archive) {
        items.push(Item::new(Place::Lib, name, 0o644, Source::File(archive)));
    }
}

fn push_daemon(items: &mut Vec<Item>, program: PathBuf) {
    items.push(Item::new(Place::Sbin, DAEMON, 0o755, Source::File(program)));
    for alias in ALIASES {
        items.push(Item::new(Place::Sbin, alias, 0o777, Source::Link(DAEMON.to_owned())));
    }
}

/// Adds the headers and the handwritten manual pages, which are installed unchanged from the source tree. A header that
/// is a symbolic link there is installed as a regular file.
fn push_tree_files(items: &mut Vec<Item>, root: &Path, generations: Generations) -> Result<(), String> {
    let include = root.join("include");
    for path in files_below(&include)? {
        let name = below(&path, &include);
        // Headers such as `legacy/openais-0.80/openais/cpg.h` go below `evensong/`, to keep them apart from other
        // packages' headers.
        let is_old = name.starts_with("legacy");
        let name = if is_old { Path::new("evensong").join(name) } else { name };
        let is_old = is_old || name.starts_with("openais");
        if name.extension().is_some_and(|e| e == "h") && (generations == Generations::All || !is_old) {
            items.push(Item::new(Place::Include, name, 0o644, Source::File(path)));
        }
    }
    for path in files_below(&root.join("man"))? {
        let (Some(name), Some(section)) = (path.file_name(), path.extension().and_then(|e| e.to_str())) else {
            continue;
        };
        if section.len() == 1 {
            items.push(Item::new(
                Place::Man,
                Path::new(&format!("man{section}")).join(name),
                0o644,
                Source::File(path),
            ));
        }
    }
    Ok(())
}

pub fn read(path: &Path) -> Result<String, String> {
    fs::read_to_string(path).map_err(|e| format!("{}: {e}", path.display()))
}

/// The files at any depth below `dir`, in order of their names; none when the directory does not exist.
pub fn files_below(dir: &Path) -> Result<Vec<PathBuf>, String> {
    if !dir.exists() {
        return Ok(Vec::new());
    }
    let failed = |e: std::io::Error| format!("{}: {e}", dir.display());
    let mut entries = Vec::new();
    for entry in fs::read_dir(dir).map_err(failed)? {
        entries.push(entry.map_err(failed)?.path());
    }
    entries.sort();
    let mut files = Vec::new();
    for path in entries {
        if path.is_dir() {
            files.extend(files_below(&path)?);
        } else {
            files.push(path);
        }
    }
    Ok(files)
}

fn below(path: &Path, dir: &Path) -> PathBuf {
    path.strip_prefix(dir).unwrap_or(path).to_owned()
}

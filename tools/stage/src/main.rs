//! Builds evensong and installs it: `make stage`, `make install` and `make uninstall`.
//!
//! `stage` builds with cargo and installs into `target/stage/usr`, so that tests use the same files as a user's
//! installation. `install` copies from there to the destination, so root can run it without cargo and without a build
//! directory of its own. The module `plan` lists every file and its destination.

mod archive;
mod benchmarks;
mod build;
mod defaults;
mod dist;
mod foreign;
mod lib32;
mod libqb;
mod man3;
mod next_steps;
mod notices;
mod packages;
mod plan;
mod put;
mod sources;
mod system;
mod units;

use clap::builder::{OsStringValueParser, PathBufValueParser, TypedValueParser};
use clap::{Args, Parser, Subcommand};
use plan::Origin;
use sources::Sources;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

#[derive(Parser)]
#[command(name = "evensong-stage", about = "Builds and installs evensong", version)]
struct Cli {
    /// Root of the source tree
    #[arg(long, default_value = ".")]
    root: PathBuf,
    /// Library generations to build or install
    #[arg(long, value_enum, default_value = "all", global = true)]
    generations: plan::Generations,
    /// Cargo profile of the staged programs and libraries
    #[arg(long, default_value = "release", global = true)]
    profile: String,
    #[command(subcommand)]
    command: Command,
}

#[derive(Subcommand)]
enum Command {
    /// Build, and install into target/stage/usr
    Stage,
    /// Fail unless target/stage/usr was made from the sources as they are now
    IsStaged,
    /// Install the staged files
    Install(Directories),
    /// Build the 32-bit libraries, and install them into target/stage/usr/lib32
    StageLib32,
    /// Install the staged 32-bit libraries
    InstallLib32(Directories),
    /// Remove the installed files
    Uninstall(Directories),
    /// Check that corosync is installed
    Original,
}

/// The installation directories. All are absolute run-time paths, without DESTDIR.
#[derive(Args, Clone)]
pub struct Directories {
    #[arg(long, default_value = "", value_parser = maybe_empty())]
    destdir: PathBuf,
    #[arg(long, default_value = "/usr/local", value_parser = absolute())]
    prefix: PathBuf,
    #[arg(long, value_parser = absolute())]
    libdir: Option<PathBuf>,
    #[arg(long, value_parser = absolute())]
    sbindir: Option<PathBuf>,
    #[arg(long, value_parser = absolute())]
    bindir: Option<PathBuf>,
    #[arg(long, value_parser = absolute())]
    includedir: Option<PathBuf>,
    #[arg(long, value_parser = absolute())]
    mandir: Option<PathBuf>,
    #[arg(long, value_parser = absolute())]
    unitdir: Option<PathBuf>,
    /// Whether this is the installation of the 32-bit libraries, which has its own list of installed files.
    #[arg(skip)]
    lib32: bool,
}

/// Parses a path that may be empty, which clap's own path parser rejects.
fn maybe_empty() -> impl TypedValueParser<Value = PathBuf> {
    OsStringValueParser::new().map(PathBuf::from)
}

/// Parses a path that must be absolute, because it is written into systemd units and pkg-config files.
fn absolute() -> impl TypedValueParser<Value = PathBuf> {
    let check_absolute = |path: PathBuf| if path.is_absolute() { Ok(path) } else { Err("the path must be absolute") };
    PathBufValueParser::new().try_map(check_absolute)
}

impl Directories {
    /// The staging tree: everything under one prefix, no DESTDIR.
    fn staged(prefix: PathBuf) -> Directories {
        Directories {
            destdir: PathBuf::new(),
            prefix,
            libdir: None,
            sbindir: None,
            bindir: None,
            includedir: None,
            mandir: None,
            unitdir: None,
            lib32: false,
        }
    }

    /// Whether systemd and the dynamic linker search this prefix.
    fn is_system_wide(&self) -> bool {
        ["/usr", "/usr/local"].iter().any(|prefix| self.prefix == Path::new(prefix))
    }

    fn for_lib32(&self) -> Directories {
        Directories { lib32: true, ..self.clone() }
    }
}

fn main() -> ExitCode {
    match run(&Cli::parse()) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("evensong-stage: {error}");
            ExitCode::FAILURE
        }
    }
}

fn run(cli: &Cli) -> Result<(), String> {
    let root = cli.root.canonicalize().map_err(|e| format!("{}: {e}", cli.root.display()))?;
    let stage = root.join("target/stage");
    let staged = Directories::staged(stage.join("usr"));
    let generations = cli.generations;
    // Puts a copy of this program into the staging tree, so that `make install` can run it without cargo.
    let copy_tool = || {
        let tool = std::env::current_exe().map_err(|e| e.to_string())?;
        put::replace_file(&stage.join("evensong-stage"), &tool, 0o755).map(drop)
    };
    match &cli.command {
        Command::Stage => Sources::read(&root, generations, &cli.profile).stage_with(|| {
            let (libraries, programs) = (plan::libraries(&root, generations)?, plan::programs(&root)?);
            let built = build::everything(&root, &cli.profile, &libraries, &programs)?;
            let items = plan::everything(&root, generations, &libraries, &programs, Origin::Build(&built))?;
            install("staged", put::install, &items, &staged)?;
            copy_tool()
        }),
        Command::IsStaged => match Sources::read(&root, generations, &cli.profile).is_staged() {
            true => Ok(()),
            false => Err("the staged tree is out of date: run make".to_owned()),
        },
        Command::Install(directories) => {
            let (libraries, programs) = (plan::libraries(&root, generations)?, plan::programs(&root)?);
            let items = plan::everything(&root, generations, &libraries, &programs, Origin::Stage(&staged))?;
            install("installed", system::install, &items, directories)?;
            print!("{}", next_steps::text(directories));
            Ok(())
        }
        Command::StageLib32 => {
            let libraries = lib32::libraries(&root, generations)?;
            let built = lib32::build(&root, &libraries)?;
            let items = plan::library_directory(&root, generations, &libraries, &["-m32"], Origin::Build(&built))?;
            install("staged", put::install, &items, &staged.for_lib32())?;
            copy_tool()
        }
        Command::InstallLib32(directories) => {
            let libraries = lib32::libraries(&root, generations)?;
            let items =
                plan::library_directory(&root, generations, &libraries, &["-m32"], Origin::Stage(&staged.for_lib32()))?;
            install("installed", system::install, &items, &directories.for_lib32())
        }
        Command::Uninstall(directories) => uninstall(directories),
        Command::Original => check_corosync_installed(),
    }
}

type Installer = fn(&[plan::Item], &Directories) -> Result<put::Report, String>;

fn install(verb: &str, installer: Installer, items: &[plan::Item], directories: &Directories) -> Result<(), String> {
    let report = installer(items, directories)?;
    let prefix = put::on_disk(directories, &directories.prefix);
    println!("{verb} {} files under {} ({} changed)", report.files, prefix.display(), report.changed);
    Ok(())
}

fn uninstall(directories: &Directories) -> Result<(), String> {
    let lib32 = directories.for_lib32();
    let has_lib32 = put::is_installed(&lib32);
    let mut removed = if has_lib32 { system::uninstall(&lib32)? } else { 0 };
    if !has_lib32 || put::is_installed(directories) {
        removed += system::uninstall(directories)?;
    }
    println!("removed {removed} files");
    Ok(())
}

fn check_corosync_installed() -> Result<(), String> {
    for file in ["/usr/sbin/corosync", "/usr/include/corosync/cpg.h"] {
        if !Path::new(file).exists() {
            return Err(format!("{file} not found: run `make deps COROSYNC=1` to install corosync"));
        }
    }
    Ok(())
}

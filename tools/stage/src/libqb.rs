//! Creates `libevensong_qb`, a stub library for evensong's pkg-config files. corosync's `.pc` files pull in libqb,
//! and some clients rely on that. The stub links libqb if a program calls it, and links nothing if libqb is not
//! installed.
//!
//! Linker scripts have no optional inputs, and only GNU ld and lld support `SEARCH_DIR`. So the stub is a linker script
//! that names a harmless glibc archive (`libg.a` or `libc_nonshared.a`), and a symlink with that archive's name points
//! to libqb. If libqb is missing, the symlink dangles, and linkers skip it and find glibc's real archive. Linkers
//! search differently, so there are two such symlinks, in the directories `by-script` and `by-path`:
//!
//! - Most linkers look for a script's input in the script's own directory first. Beside the stub they find a `libg.a`
//!   that is another script, and that leads them through `by-script/link.ld` to the symlink
//!   `by-script/libc_nonshared.a`. `by-script` must not be a `-L` directory, because gold fails on a dangling symlink
//!   in such a directory.
//! - mold 1 and GNU ld before 2.35 search only the `-L` directories. The first of these is `by-path`, where they find
//!   the symlink `by-path/libg.a`.
//!
//! Many builds drop the `-L` options, because they expect libraries in a default directory. So `libdir` has a
//! `libevensong_qb` too, which forwards to the one in `evensong/libqb`. The flags name `evensong/libqb` before
//! `libdir`, because CMake and meson search for a library themselves and give its full path to the linker. If they
//! found the forwarder first, mold 1 could not follow the relative path in the forwarder.

use std::path::PathBuf;
use std::process::Command;

use crate::plan::{Item, Place, Source};

/// The value of the pkg-config variable `libqb_path`.
pub const PATH: &str = "-L@LIBDIR@/evensong/libqb/by-path -L@LIBDIR@/evensong/libqb";
/// The value of the pkg-config variable `libqb`.
pub const FLAGS: &str = "${libqb_path} -levensong_qb";

/// The files that make `-levensong_qb` work in another directory. `path` leads from that directory to `evensong/libqb`.
pub fn forwarders(path: &str) -> [(&'static str, Source); 2] {
    // ldconfig warns about a linker script in a library directory, unless the script contains this C comment.
    let script = format!("/* GNU ld script */\nINPUT(\"{path}/libevensong_qb.so\")\n");
    [
        ("libevensong_qb.so", Source::Template(script)),
        ("libevensong_qb.a", Source::Link(format!("{path}/libevensong_qb.a"))),
    ]
}

/// The files for programs that are compiled with `cc_flags`.
pub fn items(cc_flags: &[&str]) -> Vec<Item> {
    let find = |name| find_library(name, cc_flags);
    // If libqb is missing, point the symlinks at `libqb.so` in libc's directory, where the distribution's libqb would
    // be installed later.
    let shared = find("libqb.so").or_else(|| Some(find("libc.so")?.with_file_name("libqb.so")));
    let link = |path: PathBuf| Source::Link(path.to_string_lossy().into_owned());
    let empty_archive = || Source::Template("!<arch>\n".to_owned());
    let script = |input| Source::Template(format!("INPUT(AS_NEEDED({input}))\n"));
    let files = [
        ("libevensong_qb.so", script("libg.a")),
        ("by-path/libg.a", shared.clone().map_or_else(empty_archive, link)),
        ("libg.a", script("by-script/link.ld")),
        ("by-script/link.ld", script("libc_nonshared.a")),
        ("by-script/libc_nonshared.a", shared.map_or_else(empty_archive, link)),
        ("libevensong_qb.a", find("libqb.a").map_or_else(empty_archive, link)),
    ];
    let private = files.map(|(name, source)| Item::new(Place::Lib, format!("evensong/libqb/{name}"), 0o644, source));
    let public = forwarders("evensong/libqb").map(|(name, source)| Item::new(Place::Lib, name, 0o644, source));
    private.into_iter().chain(public).collect()
}

/// Where the C compiler finds a library. For libqb, the directory that pkg-config reports is tried first, unless there
/// are `cc_flags` (the 32-bit build).
fn find_library(name: &str, cc_flags: &[&str]) -> Option<PathBuf> {
    let output = |command: &mut Command| Some(String::from_utf8(command.output().ok()?.stdout).ok()?.trim().to_owned());
    let configured = (cc_flags.is_empty() && name.starts_with("libqb"))
        .then(|| output(Command::new("pkg-config").args(["--variable=libdir", "libqb"])))
        .flatten()
        .map(|directory| format!("{directory}/{name}"));
    let default = output(Command::new("cc").args(cc_flags).arg(format!("-print-file-name={name}")));
    let mut found = configured.into_iter().chain(default).map(PathBuf::from);
    let path = found.find(|path| path.is_absolute() && path.exists())?;
    Some(path.parent()?.canonicalize().ok()?.join(name))
}

//! Builds clients with the pkg-config files of each library generation (see `src/generation.rs`): shared, static and
//! 32-bit. Headers of one generation must not link with an incompatible library of another.

use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use c_tests::compile::{self, compile_as, source};
use c_tests::expected::{self, Kind};
use c_tests::generation::{Generation, CFG, CONFDB, CPG, EVS, QUORUM, VOTEQUORUM};
use c_tests::{corosync, stage, Daemon, Program};

/// A family is one library with its generations.
const FAMILIES: [(&str, &[Generation]); 6] = [
    ("evs", &EVS),
    ("cpg", &CPG),
    ("cfg", &CFG),
    ("confdb", &CONFDB),
    ("quorum", &QUORUM),
    ("votequorum", &VOTEQUORUM),
];

fn pkg_config(libdir: &Path, arguments: &str) -> Vec<String> {
    let program = Program::new("pkg-config").args(arguments.split(' ')).env_remove("PKG_CONFIG_PATH");
    let done = program.env("PKG_CONFIG_LIBDIR", libdir.join("pkgconfig")).run();
    done.expect_success().stdout.split_whitespace().map(str::to_owned).collect()
}

fn directory(libdir: &Path, generation: &Generation) -> PathBuf {
    libdir.join("evensong/legacy").join(generation.headers)
}

/// Runs a client without any `EVENSONG_*_RELEASE` variable, and compares its output with the recording `name` in
/// `expected/`.
fn expect(program: &Path, libdir: &Path, name: &str, kind: Kind) {
    let daemon = Daemon::start();
    let client = daemon.client(program).env("LD_LIBRARY_PATH", libdir).timeout(Duration::from_secs(120));
    expected::on_evensong(name, kind, &client.run());
}

/// Builds the client that calls every function of a generation, with a compiler `option`, and runs it.
fn exercise(libdir: &Path, family: &str, generation: &Generation, option: &str) {
    let flags = pkg_config(&directory(libdir, generation), &format!("--cflags --libs --static lib{family}"));
    let number = generation.number;
    let program = compile_as(&source(&format!("legacy/{family}.c")), &format!("linking-{number}{option}"), |cc| {
        cc.arg(format!("-DGENERATION={number}")).arg(option).args(&flags);
    });
    expect(&program, libdir, &format!("legacy_{family}_{number}"), Kind::EvensongOnly);
}

#[test]
fn archives_of_every_generation_work() {
    for (family, generations) in &FAMILIES[..2] {
        generations.iter().for_each(|generation| exercise(&stage::lib(), family, generation, "-static"));
    }
}

/// Links an object file into a program. The error is the linker's messages.
fn link(object: &Path, flags: &[String]) -> Result<(), String> {
    let done = compile::compiler(false).arg(object).arg("-o").arg(object.with_extension("out")).args(flags).output();
    let done = done.expect("cc runs");
    done.status.success().then_some(()).ok_or_else(|| String::from_utf8_lossy(&done.stderr).into_owned())
}

/// Compiles a reference to the family's initialize function with the headers that belong to `libdir`.
fn object(family: &str, libdir: &Path, scratch: &Path) -> PathBuf {
    let is_openais = libdir.file_name().is_some_and(|name| name.to_string_lossy().starts_with("openais"));
    let (subdirectory, project) = if is_openais { ("", "openais_") } else { ("corosync/", "corosync_") };
    let prefix = if family == "cfg" { project } else { "" };
    let (source, object) = (scratch.join("call.c"), scratch.join("call.o"));
    let main = format!("void *volatile used = {prefix}{family}_initialize; int main(void) {{ return !used; }}");
    fs::write(&source, format!("#include <{subdirectory}{family}.h>\n{main}\n")).expect("a writable directory");
    let mut cc = compile::compiler(false);
    cc.args(["-Werror", "-c", "-o"])
        .args([&object, &source])
        .args(pkg_config(libdir, &format!("--cflags lib{family}")));
    compile::run(cc, &source);
    object
}

/// Guards against old sources silently linking the current library.
#[test]
fn headers_link_only_with_a_library_of_their_abi() {
    let scratch = tempfile::tempdir().expect("a temporary directory");
    for (family, generations) in FAMILIES {
        // Skip votequorum of 2.4.1: corosync 2.4's directory has the current votequorum header and library.
        let old = generations.iter().filter(|generation| generation.number != 241);
        let mut all: Vec<_> = old.map(|old| (directory(&stage::lib(), old), old.soname, old.number)).collect();
        if !matches!(family, "evs" | "cpg" | "confdb") {
            // 300 labels the current generation, that of corosync 3.
            all.push((stage::lib(), "current", 300));
        }
        let flags: Vec<_> = all.iter().map(|(libdir, ..)| pkg_config(libdir, &format!("--libs lib{family}"))).collect();
        for (headers, own, number) in &all {
            let object = object(family, headers, scratch.path());
            for ((_, soname, _), flags) in all.iter().zip(&flags) {
                // The evs headers of April 2009 and of 0.97 call `evs_initialize_2009_04`, which both libevs.so.3 and
                // libevs.so.4 export.
                let is_early_evs = matches!((number, *soname), (904 | 97, "libevs.so.3" | "libevs.so.4"));
                let linked = link(&object, flags);
                assert_eq!(
                    linked.is_ok(),
                    own == soname || is_early_evs,
                    "{family} {number} with {soname}: {linked:?}"
                );
            }
        }
    }
}

#[test]
fn a_mismatch_names_its_cause() {
    let scratch = tempfile::tempdir().expect("a temporary directory");
    let (old, current) = (directory(&stage::lib(), &EVS[0]), stage::lib());
    for (headers, library, cause) in
        [(&old, &current, "evs_initialize_so1"), (&current, &old, "does not match the current corosync/evs.h")]
    {
        let object = object("evs", headers, scratch.path());
        for option in ["-pie", "-static"] {
            let flags = [pkg_config(library, "--libs libevs"), vec![option.to_owned()]].concat();
            let error = link(&object, &flags).expect_err("a mismatch");
            assert!(error.contains(cause), "{error}");
        }
    }
}

/// This test covers linking with libqb installed. The static and 32-bit tests cover linking where there is no libqb.
#[test]
fn libqb_is_linked_if_the_program_calls_it() {
    if !Path::new("/usr/include/qb/qbutil.h").exists() {
        return corosync::skip_without_corosync("libqb's headers are not installed");
    }
    for (name, libdir) in [("qb-3", stage::lib()), ("qb-2", directory(&stage::lib(), &CFG[2]))] {
        let program = compile_as(&source("harness/qb.c"), name, |cc| {
            cc.args(pkg_config(&libdir, "--cflags --libs libcpg"));
        });
        Program::new(program).env("LD_LIBRARY_PATH", stage::lib()).run().expect_success();
    }
}

#[test]
#[ignore = "needs the 32-bit libraries: make test-lib32"]
fn clients_of_older_generations_work_with_32_bits() {
    for (family, generations) in FAMILIES {
        generations.iter().for_each(|generation| exercise(&stage::usr().join("lib32"), family, generation, "-m32"));
    }
}

#[test]
#[ignore = "needs the 32-bit libraries: make test-lib32"]
fn clients_of_the_current_libraries_work_with_32_bits() {
    let libdir = stage::usr().join("lib32");
    let packages = "libcpg libcmap libcfg libsam libquorum libvotequorum libcorosync_common";
    let flags = pkg_config(&libdir, &format!("--cflags --libs {packages}"));
    let both = "cfg_calls cmap_track cpg_mcast cpg_totem_cb cpg_endings quorum_calls sam_calls votequorum_calls";
    for (kind, name) in both.split(' ').map(|name| (Kind::Both, name)).chain([(Kind::EvensongOnly, "cpg_large")]) {
        let program = compile_as(&source(&format!("{}/{name}.c", kind.directory())), "linking-m32", |cc| {
            cc.args(["-m32", "-pthread"]).args(&flags);
        });
        expect(&program, &libdir, name, kind);
    }
}

#[test]
#[ignore = "needs the 32-bit libraries: make test-lib32"]
fn replicas_and_elections_work_with_32_bits() {
    let libdir = stage::usr().join("lib32");
    let flags = pkg_config(&libdir, "--cflags --libs libevensong_replica");
    let [layouts, calls] = ["replica/strict.c", "replica/calls.c"].map(|name| {
        compile_as(&source(name), "linking-m32", |cc| {
            cc.args(["-m32", "-pthread"]).args(&flags);
        })
    });
    let daemon = c_tests::Daemon::start();
    daemon.client(&layouts).env("LD_LIBRARY_PATH", &libdir).run().expect_success();
    for scene in ["results", "structures", "first_release", "failed_apply", "saved", "elections"] {
        daemon.client(&calls).arg(scene).env("LD_LIBRARY_PATH", &libdir).run().expect_success();
    }
}

#[test]
#[ignore = "needs the 32-bit libraries: make test-lib32"]
fn the_32_bit_libraries_install_beside_the_others() {
    let destdir = tempfile::tempdir().expect("a temporary directory");
    let make = |target| {
        let make = Program::new("make").arg("-C").arg(stage::root()).args([target, "PREFIX=/usr"]);
        let make = make.arg(format!("DESTDIR={}", destdir.path().display())).timeout(Duration::from_secs(120));
        // The Makefile builds nothing when it runs under sudo, which it detects by `SUDO_UID`.
        make.env("SUDO_UID", "0").env_remove("MAKEFLAGS").run().expect_success();
    };
    // Byte 4 of an ELF file is 1 for 32 bits and 2 for 64 bits.
    let elf_class = |lib| fs::read(destdir.path().join(format!("usr/{lib}/libevs.so.3"))).ok().map(|elf| elf[4]);
    make("install-lib32");
    make("install");
    assert_eq!(["lib32", "lib"].map(elf_class), [Some(1), Some(2)]);
    make("uninstall");
    assert_eq!(["lib32", "lib"].map(elf_class), [None, None]);
}

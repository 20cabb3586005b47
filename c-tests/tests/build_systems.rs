//! Builds clients with the pkg-config files, as cc, CMake, meson and cgo use them.
//!
//! Some clients call libqb but ask pkg-config only for libcpg. Such a build works with corosync, whose pkg-config files
//! pull in libqb. Most tests therefore build two programs: `plain`, which must not depend on libqb, and `qb`, which
//! calls it.

use std::fs;
use std::path::Path;
use std::time::Duration;

use c_tests::compile::source;
use c_tests::{corosync, stage, Program};

const PLAIN: &str = "#include <corosync/cpg.h>\nint main(void) { return cpg_finalize(0) != CS_ERR_BAD_HANDLE; }\n";

const CMAKE: &str = "cmake_minimum_required(VERSION 3.13)
project(client C)
find_package(PkgConfig REQUIRED)
pkg_check_modules(CPG REQUIRED IMPORTED_TARGET libcpg)
foreach(name plain qb)
  add_executable(${name} ${name}.c)
  target_link_libraries(${name} PkgConfig::CPG)
endforeach()
";

/// The older CMake style, which passes only the `-l` options to the linker.
const CMAKE_LIBRARIES: &str = "cmake_minimum_required(VERSION 3.13)
project(client C)
find_package(PkgConfig REQUIRED)
pkg_check_modules(CPG REQUIRED libcpg)
include_directories(${CPG_INCLUDE_DIRS})
link_directories(${CPG_LIBDIR})
foreach(name plain qb)
  add_executable(${name} ${name}.c)
  target_link_libraries(${name} ${CPG_LIBRARIES})
endforeach()
";

const MESON: &str = "project('client', 'c')
foreach name : ['plain', 'qb']
  executable(name, name + '.c', dependencies: dependency('libcpg'))
endforeach
";

/// A Go program that runs the `main` of a C file.
const GO: &str = r#"package main

// #cgo pkg-config: libcpg
// #define main c_main
// #include "NAME.c"
// #undef main
import "C"

func main() {
	if C.c_main() != 0 {
		panic("failed")
	}
}
"#;

/// Runs a shell script in `directory`, with the staged pkg-config files and libraries. Returns its output.
fn shell(directory: &Path, script: &str) -> String {
    let shell = Program::new("sh").args(["-ec", &format!("cd \"$0\"; {script}")]).arg(directory);
    let shell = shell.env("PKG_CONFIG_PATH", stage::lib().join("pkgconfig")).env("LD_LIBRARY_PATH", stage::lib());
    let shell = shell.env("LIBDIR", stage::lib());
    shell.timeout(Duration::from_secs(300)).run().expect_success().stdout.clone()
}

/// Runs `script`, which must build `out/plain` and `out/qb`. Both must run, and only `out/qb` may depend on libqb.
/// Skips the check if the program `tool` or libqb's headers are not installed.
fn check(tool: &str, files: &[(&str, &str)], script: &str) {
    let directory = tempfile::tempdir().expect("a temporary directory");
    let directory = directory.path();
    if !Path::new("/usr/include/qb/qbutil.h").exists() {
        return corosync::skip_without_corosync("libqb's headers are not installed");
    }
    if shell(directory, &format!("command -v {tool} || true")).is_empty() {
        return corosync::skip_without_corosync(&format!("{tool} is not installed"));
    }
    let qb = fs::read_to_string(source("harness/qb.c")).expect("a source file");
    for (name, text) in [("plain.c", PLAIN), ("qb.c", &qb)].iter().chain(files) {
        fs::write(directory.join(name), text).expect("a writable directory");
    }
    shell(directory, &format!("mkdir out; {script}"));
    for name in ["plain", "qb"] {
        let needed = shell(directory, &format!("out/{name}; readelf -d out/{name}"));
        assert_eq!(needed.contains("[libqb.so"), name == "qb", "{name}: {needed}");
    }
}

#[test]
fn cc_builds_both_programs() {
    let build = "cc -Wl,--no-as-needed -o out/$name $name.c $(pkg-config --cflags --libs libcpg)";
    check("cc", &[], &format!("for name in plain qb; do {build}; done"));
}

/// The options that make cc link with rustc's copy of lld.
const LLD: &str = "-B$(rustc --print target-libdir)/../bin/gcc-ld -fuse-ld=lld";

#[test]
fn other_linkers() {
    for (tool, linker) in [("ld.gold", "-fuse-ld=gold"), ("mold", "-fuse-ld=mold"), ("rustc", LLD)] {
        let build = format!("cc {linker} -Wl,--no-as-needed -o out/$name $name.c $(pkg-config --cflags --libs libcpg)");
        check(tool, &[], &format!("for name in plain qb; do {build}; done"));
    }
}

#[test]
fn programs_link_after_libqb_is_removed() {
    let copy = "mkdir evensong; cp -a $(pkg-config --variable=libdir libcpg)/evensong/libqb evensong; \
                find evensong -type l -exec ln -sf $PWD/removed {} ';'";
    let flags = "$(pkg-config --define-variable=libdir=$PWD --cflags --libs libcpg) -L$LIBDIR";
    let links = ["-fuse-ld=bfd", "-fuse-ld=gold", "-fuse-ld=mold", LLD]
        .map(|linker| format!("cc {linker} -o out/plain plain.c {flags}"));
    let qb = format!("if cc qb.c {flags}; then exit 1; fi; cc -o out/qb qb.c $(pkg-config --cflags --libs libcpg)");
    check("mold", &[], &format!("{copy}; {}; {qb}", links.join("; ")));
}

#[test]
fn cmake_builds_both_programs() {
    check("cmake", &[("CMakeLists.txt", CMAKE)], "cmake -B out; cmake --build out");
}

/// Some builds use only the `-l` words of pkg-config, and must link all the same.
#[test]
fn cmake_with_only_the_library_names() {
    check("cmake", &[("CMakeLists.txt", CMAKE_LIBRARIES)], "cmake -B out; cmake --build out");
}

/// The pkg-config flags reach libqb through a linker script (see `tools/stage/src/libqb.rs`). CMake passes that script
/// by its path, and mold 1 does not search a script's directory for the files that the script names. This test checks
/// that `plain` links all the same. It builds `qb` with a plain cc command, only because `check` requires both
/// programs.
#[test]
fn cmake_links_with_mold() {
    let files = [("CMakeLists.txt", &*CMAKE.replace("name plain qb", "name plain"))];
    let qb = "cc -o out/qb qb.c $(pkg-config --cflags --libs libcpg)";
    check("mold", &files, &format!("LDFLAGS=-fuse-ld=mold cmake -B out; cmake --build out; {qb}"));
}

/// Passing `libdir` with `-L` imitates an installation in one of the linker's default directories. Without the
/// other `-L` options mold does not find libqb by itself, so its row adds `-lqb`.
#[test]
fn every_linker_finds_the_libraries_in_libdir() {
    let flags = "-L$(pkg-config --variable=libdir libcpg) $(pkg-config --cflags --libs-only-l libcpg)";
    for (tool, linker, libqb) in [
        ("cc", "-fuse-ld=bfd", ""),
        ("ld.gold", "-fuse-ld=gold", ""),
        ("rustc", LLD, ""),
        ("mold", "-fuse-ld=mold", "-lqb"),
    ] {
        let cc = format!("cc {linker} -Wl,--no-as-needed");
        check(tool, &[], &format!("{cc} -o out/plain plain.c {flags}; {cc} -o out/qb qb.c {flags} {libqb}"));
    }
}

#[test]
fn every_package_links_with_only_its_libdir() {
    let directory = tempfile::tempdir().expect("a temporary directory");
    let script = r#"echo 'int main(void) { return 0; }' | cc -c -x c -o main.o -
        for package in $(find "$LIBDIR" -name '*.pc'); do
            libdir=$(pkg-config --variable=libdir "$package")
            cc main.o -L"$libdir" $(pkg-config --libs-only-l "$package")
            echo "$package"
        done
        for libdir in "$LIBDIR" "$LIBDIR/evensong/legacy/corosync-2.4"; do
            cc -static main.o -L"$libdir" $(pkg-config --static --libs-only-l "$libdir/pkgconfig/libcpg.pc")
        done"#;
    let linked = shell(directory.path(), script);
    for package in ["lib/pkgconfig/libcpg.pc", "corosync-2.4/pkgconfig/libcfg.pc"] {
        assert!(linked.contains(package), "{linked}");
    }
}

#[test]
fn meson_builds_both_programs() {
    check("meson", &[("meson.build", MESON)], "meson setup out; ninja -C out");
}

#[test]
fn cgo_builds_both_programs() {
    let [plain, qb] = ["plain", "qb"].map(|name| GO.replace("NAME", name));
    let environment = "GOCACHE=$PWD/cache GOPATH=$PWD/go GO111MODULE=off CGO_ENABLED=1";
    let script = format!("for name in plain qb; do {environment} go build -o out/$name $name.go; done");
    check("go", &[("plain.go", &plain), ("qb.go", &qb)], &script);
}

#[test]
fn libqb_can_be_left_out() {
    let flags = shell(Path::new("/"), "pkg-config --define-variable=libqb= --libs-only-l libcpg corosync");
    assert_eq!(flags.trim(), "-lcpg");
}

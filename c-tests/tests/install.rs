//! Tests `make install` and `make uninstall` in a temporary directory, and `make deps`.
//!
//! They cover an installation with all library generations or only the current one, the directories that a packager
//! chooses, the systemd units and data files, and that files of other software are left intact.

use std::collections::BTreeSet;
use std::fs;
use std::os::unix::fs::{symlink, PermissionsExt};
use std::path::{Path, PathBuf};
use std::process::Output;

use c_tests::{compile, skip, stage, Finished, Program, Setup};

const PREFIX: &str = "/opt/evensong";

fn make(target: &str, destdir: &Path, generations: &str) {
    make_with(target, destdir, &[&format!("PREFIX={PREFIX}"), &format!("GENERATIONS={generations}")]);
}

fn make_with(target: &str, destdir: &Path, variables: &[&str]) {
    let done = try_make(target, destdir, variables);
    assert!(done.status.success(), "{}{}", text(&done.stdout), text(&done.stderr));
}

fn try_make(target: &str, destdir: &Path, variables: &[&str]) -> Output {
    stage::usr();
    let mut command = Program::new("make").command();
    command.current_dir(stage::root()).args(["--no-print-directory", target]).args(variables);
    command.arg(format!("DESTDIR={}", destdir.display()));
    // With `SUDO_UID` set, the Makefile installs the staged tree and builds nothing.
    command.env("SUDO_UID", "0").env_remove("MAKEFLAGS").output().expect("make runs")
}

fn text(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).into_owned()
}

/// The sonames in `ffi/abi/libraries.tsv`: the current ones, and those of older generations.
fn sonames() -> (BTreeSet<String>, BTreeSet<String>) {
    let table = fs::read_to_string(stage::root().join("ffi/abi/libraries.tsv")).expect("the table");
    let rows = table.lines().filter(|line| !line.starts_with('#'));
    let (old, current): (Vec<&str>, Vec<&str>) = rows.partition(|row| row.ends_with("\told"));
    let soname = |row: &&str| row.split('\t').nth(3).expect("a soname").to_owned();
    (current.iter().map(soname).collect(), old.iter().map(soname).collect())
}

fn files(directory: &Path) -> Vec<PathBuf> {
    let entries = fs::read_dir(directory).into_iter().flatten().flatten().map(|entry| entry.path());
    entries.flat_map(|path| if path.is_dir() && !path.is_symlink() { files(&path) } else { vec![path] }).collect()
}

/// Builds a corosync 1 client with the installed pkg-config files, as its configure script would. Returns its dynamic
/// section, which lists the libraries that it needs.
fn build_old(destdir: &Path, program: &str, package: &str) -> String {
    let packages = destdir.join("opt/evensong/lib/evensong/legacy/corosync-1.4/pkgconfig");
    let pkg_config = Program::new("pkg-config")
        .args(["--cflags", "--libs", package, "corosync"])
        .env("PKG_CONFIG_LIBDIR", packages)
        .env("PKG_CONFIG_SYSROOT_DIR", destdir)
        .command()
        .output()
        .expect("pkg-config runs");
    assert!(pkg_config.status.success(), "{}", text(&pkg_config.stderr));
    let (source, output) = (compile::source(program), destdir.join("program"));
    let mut command = compile::compiler(false);
    command.args(["-std=gnu11", "-DGENERATION=140", "-o"]).arg(&output).arg(&source);
    compile::run(
        {
            command.args(text(&pkg_config.stdout).split_whitespace()).arg("-lpthread");
            command
        },
        &source,
    );
    let needed = Program::new("readelf").command().arg("-d").arg(&output).output().expect("readelf runs");
    fs::remove_file(&output).expect("the program was just built");
    text(&needed.stdout)
}

#[test]
fn all_generations_or_only_the_current_one_are_installed() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let lib = dir.path().join("opt/evensong/lib");
    let (current, old) = sonames();
    assert!(current.len() >= 8 && old.len() >= 15, "{current:?} {old:?}");

    make("install", dir.path(), "all");
    for soname in current.iter().chain(&old) {
        assert!(lib.join(soname).exists(), "{soname}");
    }
    let include = dir.path().join("opt/evensong/include");
    assert!(include.join("evensong/legacy/openais-0.80/openais/confdb.h").exists());
    assert!(include.join("openais/saCkpt.h").exists() && lib.join("pkgconfig/libSaCkpt.pc").exists());
    for (program, package) in [("legacy/confdb.c", "libconfdb"), ("legacy/cfg.c", "libcfg")] {
        assert!(build_old(dir.path(), program, package).contains(&format!("[{package}.so.4]")), "{package}");
    }

    // Installing only the current generation removes the files of the older ones, and the SA Forum libraries.
    make("install", dir.path(), "current");
    for soname in &current {
        assert!(lib.join(soname).exists(), "{soname}");
    }
    let left: Vec<PathBuf> = files(dir.path());
    let is_old = |path: &&PathBuf| {
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        path.components().any(|part| part.as_os_str() == "legacy" || part.as_os_str() == "openais")
            || name.starts_with("libSa")
            || old.contains(&*name)
    };
    assert_eq!(left.iter().find(is_old), None);

    make("uninstall", dir.path(), "current");
    assert_eq!(files(dir.path()), Vec::<PathBuf>::new());
}

#[test]
fn an_installation_follows_prefix_and_libdir_and_can_be_removed() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let variables = ["PREFIX=/usr", "LIBDIR=/usr/lib/here"];
    make_with("install", dir.path(), &variables);
    let usr = dir.path().join("usr");
    for (link, to) in [
        ("lib/here/libcpg.so", "libcpg.so.4.1.0"),
        ("lib/here/libcpg.so.4", "libcpg.so.4.1.0"),
        ("sbin/corosync", "evensongd"),
        ("lib/systemd/system/evensongd.service", "corosync.service"),
        ("sbin/aisexec", "evensongd"),
    ] {
        let found = fs::read_link(usr.join(link)).unwrap_or_else(|error| panic!("{link}: {error}"));
        assert_eq!(found, PathBuf::from(to), "{link}");
        assert!(usr.join(link).exists(), "{link} is a dangling link");
    }
    let text = fs::read_to_string(usr.join("lib/here/pkgconfig/libcpg.pc")).expect("the file exists");
    assert!(text.contains("\nlibdir=/usr/lib/here\n"), "{text}");
    assert!(usr.join("include/corosync/cpg.h").exists());
    let unit = read(&usr.join("lib/systemd/system/corosync.service"));
    for line in [
        "ConditionKernelCommandLine=!nocluster",
        "Environment=COROSYNC_MAIN_CONFIG_FILE=/etc/corosync/corosync.conf",
        "ExecStart=/usr/sbin/corosync -f $COROSYNC_OPTIONS",
        "ExecStop=/usr/sbin/corosync-cfgtool -H --force",
        "RestartPreventExitStatus=255",
    ] {
        assert!(unit.lines().any(|found| found == line), "{line}: {unit}");
    }
    // The unit must set none of these keys. With `Restart`, a new daemon would feed the watchdog that a crash left
    // armed. `PrivateIPC` and `RuntimeDirectory` are ruled out because clients share System V IPC and the run directory
    // with the daemon.
    for key in ["Restart", "Alias", "PrivateIPC", "RuntimeDirectory"] {
        assert!(!unit.contains(&format!("\n{key}=")), "{key}: {unit}");
    }
    let foreign = usr.join("lib/here/foreign");
    fs::write(&foreign, "stays").expect("a writable directory");
    make_with("uninstall", dir.path(), &variables);
    assert_eq!(files(dir.path()), [foreign]);
}

/// This is how most users install.
#[test]
fn without_destdir_the_files_go_to_the_prefix() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let variables = [&format!("PREFIX={}", dir.path().display())[..]];
    make_with("install", Path::new(""), &variables);
    let mut daemon = Setup::default().executable(dir.path().join("sbin/corosync")).start();
    let refused = try_make("uninstall", Path::new(""), &variables);
    assert!(!refused.status.success() && text(&refused.stderr).contains("is running"), "{refused:?}");
    assert!(dir.path().join("sbin/evensongd").exists());
    daemon.stop();
    make_with("uninstall", Path::new(""), &variables);
    assert_eq!(files(dir.path()), Vec::<PathBuf>::new());
}

/// On hardened machines root has a umask of 077.
#[test]
fn installed_files_are_world_readable_whatever_the_umask() {
    let dir = tempfile::tempdir().expect("temporary directory");
    let line = format!("umask 077; make --no-print-directory install DESTDIR={}", dir.path().display());
    let mut command = Program::new("sh").command();
    command.current_dir(stage::root()).args(["-c", &line]).env("SUDO_UID", "0").env_remove("MAKEFLAGS");
    let done = command.output().expect("make runs");
    assert!(done.status.success(), "{}{}", text(&done.stdout), text(&done.stderr));
    let find = ["usr", "!", "-type", "l", "!", "-perm", "-444", "-o", "-type", "d", "!", "-perm", "-555"];
    let found = Program::new("find").command().current_dir(dir.path()).args(find).output().expect("find runs");
    assert_eq!(text(&found.stdout), "", "these files are not world-readable");
}

/// Some shells do not expand the tilde in an argument such as `PREFIX=~/evensong`, so make would see a relative path.
#[test]
fn a_relative_prefix_is_refused() {
    let dir = tempfile::tempdir().expect("temporary directory");
    let mut command = Program::new("make").command();
    command.current_dir(stage::root()).args(["install", "PREFIX=~/evensong"]).env("SUDO_UID", "0");
    let done = command.arg(format!("DESTDIR={}/", dir.path().display())).env_remove("MAKEFLAGS").output();
    let done = done.expect("make runs");
    assert!(!done.status.success() && text(&done.stderr).contains("must be absolute"), "{done:?}");
    assert_eq!(files(dir.path()), Vec::<PathBuf>::new());
}

fn read(path: &Path) -> String {
    fs::read_to_string(path).unwrap_or_else(|error| panic!("{}: {error}", path.display()))
}

/// Creates the parent directory of `root/name`, and returns that path.
fn prepared(root: &Path, name: &str) -> PathBuf {
    let path = root.join(name);
    fs::create_dir_all(path.parent().expect("a parent")).expect("a directory");
    path
}

fn write(root: &Path, name: &str, text: &str) -> PathBuf {
    let path = prepared(root, name);
    fs::write(&path, text).expect("a file");
    path
}

#[test]
fn settings_and_replaced_files_survive_install_and_uninstall() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let root = dir.path();
    let names = ["etc/corosync/corosync.conf", "etc/default/corosync", "usr/local/sbin/corosync"];
    let mut kept = BTreeSet::from(names.map(|name| write(root, name, "theirs")));
    make_with("install", root, &[]);
    assert!(root.join("usr/local/sbin/corosync").is_symlink());
    assert!(read(&root.join("etc/logrotate.d/corosync")).contains("/usr/local/sbin/corosync-cfgtool -L"));
    kept.insert(write(root, "etc/logrotate.d/corosync", "theirs"));
    make_with("install", root, &[]);
    make_with("uninstall", root, &[]);
    assert_eq!(BTreeSet::from_iter(files(root)), kept);
    assert!(kept.iter().all(|path| read(path) == "theirs"));
}

#[test]
fn an_enabled_unit_reverts_to_corosync_on_uninstall() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let (root, links) = (dir.path(), dir.path().join("etc/systemd/system"));
    write(root, "lib/systemd/system/corosync.service", "theirs");
    make_with("install", root, &[]);
    let enabled = [prepared(&links, "multi-user.target.wants/corosync.service")];
    symlink("/usr/local/lib/systemd/system/corosync.service", &enabled[0]).expect("a link");
    for (target, prefix) in [("install", "/usr/local"), ("uninstall", "/")] {
        make_with(target, root, &[]);
        assert_eq!(files(&links), enabled, "{target}");
        assert_eq!(
            enabled[0].read_link().expect("a link"),
            Path::new(prefix).join("lib/systemd/system/corosync.service")
        );
    }
}

#[test]
fn an_installation_of_release_0_1_0_is_refused_and_left_alone() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let unit = [write(dir.path(), "usr/local/lib/systemd/system/evensongd.service", "[Unit]")];
    for target in ["install", "uninstall"] {
        let refused = try_make(target, dir.path(), &[]);
        assert!(!refused.status.success() && text(&refused.stderr).contains("upgrade to 0.7.0 first"), "{refused:?}");
        assert_eq!(files(dir.path()), unit);
    }
}

#[test]
fn files_of_a_package_are_neither_removed_nor_replaced() {
    if !Path::new("/usr/bin/dpkg-query").exists() {
        skip!("needs dpkg");
    }
    let dir = tempfile::tempdir().expect("a temporary directory");
    let root = dir.path();
    make_with("install", root, &["PREFIX=/usr"]);
    let unit = [write(root, "usr/lib/systemd/system/corosync.service", "theirs")];
    write(
        root,
        "var/lib/dpkg/status",
        "Package: corosync\nStatus: install ok installed\nVersion: 3\nArchitecture: all\n",
    );
    write(root, "var/lib/dpkg/info/corosync.list", "/lib/systemd/system/corosync.service\n");
    make_with("uninstall", root, &["PREFIX=/usr"]);
    let refused = try_make("install", root, &["PREFIX=/usr"]);
    assert!(!refused.status.success() && text(&refused.stderr).contains("the package corosync"), "{refused:?}");
    assert_eq!(files(&root.join("usr")), unit);
    assert_eq!(read(&unit[0]), "theirs");
}

fn example() -> PathBuf {
    stage::usr().join("share/doc/evensong/examples/corosync.conf")
}

#[test]
fn the_example_configuration_has_no_warnings() {
    Program::new(stage::daemon()).args(["-t", "--strict", "-c"]).arg(example()).run().expect_success();
}

#[test]
fn bash_completes_options_and_subcommands() {
    let script = r#". "$0/$1"; COMP_WORDS=("$@") COMP_CWORD=1
        $(complete -p "$1" | sed 's/.*-F \([^ ]*\).*/\1/') "$1" "$2" "$1"; echo "${COMPREPLY[@]}""#;
    let scripts = stage::usr().join("share/bash-completion/completions");
    for (command, typed, completed) in
        [("corosync", "--str", "--strict"), ("evensong", "sta", "status"), ("corosync-cfgtool", "--reo", "--reopen")]
    {
        let done = Program::new("bash").args(["-c", script]).arg(&scripts).args([command, typed]).run();
        assert_eq!(done.stdout.trim_end(), completed, "{done:?}");
    }
}

#[test]
fn xml_is_converted_and_invalid_xml_leaves_the_output_alone() {
    if !Path::new("/usr/bin/xsltproc").exists() {
        skip!("needs xsltproc");
    }
    let dir = tempfile::tempdir().expect("a temporary directory");
    let output = dir.path().join("corosync.conf");
    let valid = r#"<corosync><nodelist><node name="a&amp;b"/></nodelist></corosync>"#;
    for xml in [valid, "<corosync>", "<other/>"] {
        let input = write(dir.path(), "corosync.xml", xml);
        let done = Program::new(stage::usr().join("bin/corosync-xmlproc")).args([&input, &output]).run();
        assert_eq!(done.code() == Some(0), xml == valid, "{done:?}");
        assert!(read(&output).ends_with("\nnodelist {\n    node {\n        name: a&b\n    }\n}\n"), "{xml}");
    }
}

#[test]
fn augeas_changes_one_setting_and_nothing_else() {
    if !Path::new("/usr/bin/augtool").exists() {
        skip!("needs augeas-tools");
    }
    let dir = tempfile::tempdir().expect("a temporary directory");
    let file = write(dir.path(), "etc/corosync/corosync.conf", &read(&example()));
    let augtool =
        Program::new("augtool").arg("-r").arg(dir.path()).arg("-I").arg(stage::usr().join("share/augeas/lenses"));
    let augtool = augtool.args(["-A", "-s", "-t", "Corosync incl /etc/corosync/corosync.conf"]);
    augtool.args(["set", "/files/etc/corosync/corosync.conf/nodelist/node/name", "carol"]).run().expect_success();
    assert_eq!(read(&file), read(&example()).replace("alice", "carol"));
}

/// Runs the script behind `make deps` with a `PATH` that has only stubs of `id`, `cargo` and `apt-get`. The stub of
/// `id` prints the user id `user`. Returns the result and the arguments with which `apt-get` was called.
fn deps(user: u32, dir: &Path) -> (Finished, String) {
    let program = |name: &str, text: &str| {
        let path = dir.join(name);
        fs::write(&path, format!("#!/bin/sh\n{text}\n")).expect("a writable directory");
        fs::set_permissions(&path, fs::Permissions::from_mode(0o755)).expect("write access to the test's own files");
    };
    let asked = dir.join("asked");
    program("id", &format!("echo {user}"));
    program("cargo", ":");
    program("apt-get", &format!("echo \"$@\" >>'{}'", asked.display()));
    let path = format!("PATH={}", dir.display());
    let done = Program::new("env").args([&path, "/bin/sh"]).arg(stage::root().join("tools/deps.sh")).run();
    (done, fs::read_to_string(asked).unwrap_or_default())
}

#[test]
fn missing_packages_are_installed_for_root_and_listed_for_other_users() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let (done, asked) = deps(1000, dir.path());
    assert_eq!((done.code(), asked.as_str()), (Some(1), ""), "{}", done.stderr);
    let advice = done.stderr.lines().last().unwrap_or_default();
    assert!(
        advice.contains("apt-get install") && advice.contains(" gcc ") && advice.contains(" pkg-config"),
        "{advice}"
    );
    let (done, asked) = deps(0, dir.path());
    assert_eq!(done.code(), Some(0), "{}", done.stderr);
    assert!(asked.contains("install") && asked.contains(" gcc "), "{asked}");
}

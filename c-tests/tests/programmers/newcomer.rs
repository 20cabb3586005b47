//! A new user's first steps: the commands of the README, those that `make install` prints, and where to look up a
//! failure.

use std::fs;
use std::path::PathBuf;

use c_tests::compile::{compile_as, source};
use c_tests::{compile, stage, Against, Daemon, Program};

use crate::home::Home;
use crate::read;

const FIRST_SCREEN_LINES: usize = 30;

/// The indented lines of a text.
fn commands(text: &str) -> Vec<&str> {
    text.lines().filter_map(|line| line.strip_prefix("    ")).collect()
}

/// Builds the evsbench of openais of 2005, either with that release's IPC protocol built in or with `libevs.so.1`.
fn evsbench(is_static: bool) -> PathBuf {
    let name = if is_static { "readme-static" } else { "readme-dynamic" };
    compile_as(&stage::root().join("tools/bench/c/evsbench.c"), name, |command| {
        let generation = "evensong/legacy/openais-2005";
        command
            .args(["-DGENERATION=2005", "-I"])
            .arg(stage::include().join(generation))
            .arg("-I")
            .arg(stage::include());
        command.arg("-L").arg(stage::lib().join(generation));
        command.args(if is_static { &["-DSTATIC", "-static"][..] } else { &["-levs"] });
    })
}

/// The lines of evsbench's output that have results, with `N` for each value that differs from run to run.
fn results(output: &str) -> Vec<String> {
    let without_values = |line: &str| {
        let mut words = Vec::from_iter(line.split_whitespace());
        // Only the third word, the size of a write, is a number that stays the same.
        for (at, word) in words.iter_mut().enumerate() {
            if at != 2 && word.parse::<f64>().is_ok() {
                *word = "N";
            }
        }
        words.join(" ")
    };
    output.lines().filter(|line| line.contains(" bytes per write ")).map(without_values).collect()
}

#[test]
fn the_first_screen_of_the_readme_installs_evensong_and_shows_what_evsbench_prints() {
    let screen = Vec::from_iter(read("README.md").lines().take(FIRST_SCREEN_LINES)).join("\n");
    let lines = Vec::from_iter(commands(&screen).into_iter().skip_while(|line| !line.starts_with("make install")));
    let [install, export, evsbench_command, existing_binary] = &lines[..] else {
        panic!("expected four commands from `make install` on:\n{screen}")
    };
    let home = Home::new();
    assert_eq!(home.in_checkout(install).stderr, "");
    let done = home.as_ordinary_user(&format!("{export}\n{evsbench_command}")).run();
    let output = &done.expect_success().stdout;
    assert!(output.starts_with("Init result 1\nJoin result 1\n"), "{output}");
    assert!(output.contains("New configuration\n1\n2\n3\n"), "{output}");
    assert_eq!(results(output).len(), 4, "{output}");
    assert_eq!(results(output), results(&screen));
    let help = home.as_ordinary_user(&format!("{export}\nenv -u LD_LIBRARY_PATH evsbench -h")).run();
    assert!(help.expect_success().stdout.contains("usage: evsbench"), "it must also start outside a sandbox");

    if home.as_ordinary_user("unshare --map-root-user --net --mount true").run().code() != Some(0) {
        return c_tests::skipped("evensong sandbox --isolate: this host forbids user namespaces");
    }
    for is_static in [true, false] {
        home.in_checkout(&format!("cp '{}' \"$HOME/evsbench\"", evsbench(is_static).display()));
        // This evsbench fails unless all its messages are delivered. The options shorten its run.
        let done = home.as_ordinary_user(&format!("{export}\n{existing_binary} -t 0.1 -s 1001")).run();
        assert!(done.expect_success().stdout.contains("1001 bytes per write"), "{}", done.stdout);
    }
}

#[test]
fn make_install_reports_inherited_directories_and_prints_steps_that_work() {
    let home = Home::new();
    let installed = home.in_checkout("LIBDIR=$HOME/elsewhere make install PREFIX=$HOME/prefix");
    let note = format!("LIBDIR={}/elsewhere is taken from the environment", home.path().display());
    assert!(installed.stderr.contains(&note) && !installed.stderr.contains("PREFIX"), "{}", installed.stderr);
    // The sandbox finds the moved libraries even without the variable.
    let unaided = "env -u LD_LIBRARY_PATH evensong sandbox -n 1 -- printenv LD_LIBRARY_PATH";
    let done = home.as_ordinary_user(&format!("{}\n{unaided}", commands(&installed.stdout).join("\n"))).run();
    assert_eq!(done.expect_success().stdout, format!("node 1: hello, group\n{}/elsewhere\n", home.path().display()));
}

#[test]
fn the_installed_benchmarks_say_whose_they_are_and_explain_a_wrong_option() {
    for name in ["evsbench", "cpgbench"] {
        // No daemon runs, so an option that was checked only after connecting would give another error.
        let run = |line: &str| {
            let program = Program::new(stage::usr().join("bin").join(name)).args(line.split(' '));
            program.env("LD_LIBRARY_PATH", stage::lib()).env("EVENSONG_RUN_DIR", "/nonexistent").run()
        };
        assert!(run("--help").expect_success().stdout.contains(&format!("evensong's own {name}")));
        for (line, code, words) in [
            ("-t soon", 2, "-t soon: expected a number from 0.001 to 86400"),
            ("-s 1,2k", 2, "-s 1,2k: expected sizes in bytes"),
            ("-S tens", 2, "-S tens: expected classic, x5"),
            ("--time 3", 2, "unknown option --time"),
            ("-s 1,70000000", 2, "a write size can be at most"),
            ("-t", 2, "-t needs a value"),
            ("-u 1", 1, "evensong sandbox"),
        ] {
            let done = run(line);
            assert!(done.code() == Some(code) && done.stderr.contains(words), "{name} {line}: {done:?}");
        }
        let page = fs::read_to_string(stage::usr().join(format!("share/man/man1/{name}.1"))).expect("the page");
        let example = page.lines().skip_while(|line| *line != ".EX").nth(1).expect("an example").replace(r"\-", "-");
        let example = Program::new(stage::usr().join("bin/evensong")).args(example.split(' ').skip(1));
        assert!(example.args(["-t", "0.05"]).run().expect_success().stdout.ends_with(" MB/s.\n"));
    }
}

#[test]
fn every_page_and_example_that_a_manual_page_cites_is_installed() {
    let share = stage::usr().join("share");
    let grep =
        Program::new("grep").args(["-rhoE", r"(docs/[a-z]+/)?[A-Z\-]+\.md|examples/[a-z]+\.c"]).arg(share.join("man"));
    let cited = grep.run().expect_success().stdout.replace(r"\-", "-");
    let installed = Program::new("find").arg(share.join("doc/evensong")).run().stdout;
    assert!(cited.contains("TUTORIAL.md"));
    for name in cited.lines().chain(["examples/counter.c"]) {
        assert!(installed.contains(&format!("/{name}\n")), "{name} is not installed");
    }
}

#[test]
fn the_installation_takes_at_most_90_mb() {
    let home = Home::new();
    let size = home.in_checkout("make -s install PREFIX=$HOME/prefix >/dev/null; du -sb $HOME/prefix | cut -f1").stdout;
    assert!(size.trim().parse::<u64>().expect("a number") <= 90_000_000, "{size} bytes");
}

#[test]
fn the_apt_line_installs_every_package_with_shared_libraries() {
    let guide = read("docs/operating/INSTALL.md");
    let line = commands(&guide).into_iter().find(|line| line.contains("apt install ./")).expect("the command");
    let control = read("debian/control");
    let packages = control.lines().filter_map(|line| line.strip_prefix("Package: "));
    let missing = Vec::from_iter(packages.filter(|package| !line.contains(&format!("/{package}_*.deb"))));
    assert_eq!(missing, ["libevensong-dev"]);
}

#[test]
fn the_troubleshooting_guide_explains_the_error_of_a_wrong_run_directory() {
    let (daemon, hello) = (Daemon::start(), compile(&source("../../examples/hello.c"), Against::Staged));
    let done = daemon.client(&hello).env("EVENSONG_RUN_DIR", daemon.dir().join("other")).run();
    let error = done.stderr.trim().strip_prefix("initialize: ").expect("the call fails");
    let guide = read("docs/operating/TROUBLESHOOTING.md");
    assert!(guide.lines().any(|row| row.starts_with(&format!("| `{error}`")) && row.contains("EVENSONG_RUN_DIR")));
}

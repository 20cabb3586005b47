//! Runs the benchmark programs of `tools/bench/c` with tiny inputs.
//!
//! The tests check that the output has the format that scripts and the benchmark tool parse, that no message is lost,
//! and that failures are reported. "Classic" output is the text format of the benchmark's namesake, such as corosync's
//! cpgbench. `-j` prints JSON instead, and `-J` prints both.

use std::path::PathBuf;
use std::time::Duration;

use c_tests::compile::{compile, source, Against};
use c_tests::generation::{AbiSource, EVS};
use c_tests::{Daemon, Finished};

fn program(name: &str) -> PathBuf {
    compile(&source(&format!("../../tools/bench/c/{name}.c")), Against::Staged)
}

/// The numeric value of a key in a line of JSON.
fn number(line: &str, key: &str) -> f64 {
    let start = line.find(&format!("\"{key}\": ")).unwrap_or_else(|| panic!("no {key} in {line}")) + key.len() + 4;
    let rest = &line[start..];
    let end = rest.find([',', '}']).expect("an end of the number");
    rest[..end].parse().unwrap_or_else(|e| panic!("{key} in {line}: {e}"))
}

fn run(daemon: &Daemon, name: &str, arguments: &str) -> Finished {
    daemon.client(&program(name)).args(arguments.split(' ')).run()
}

#[test]
fn text_output_has_the_classic_format() {
    let daemon = Daemon::start();
    for (name, what) in [("cpgbench", "messages received"), ("cpgbenchzc", "messages received"), ("evsbench", "Writes")]
    {
        let done = run(&daemon, name, "-t 0.05 -s 64,70000");
        let text = &done.expect_success().stdout;
        let lines: Vec<&str> = text.lines().filter(|line| line.contains("bytes per write")).collect();
        assert_eq!(lines.len(), 2, "{name}: {text}");
        for (line, size) in lines.iter().zip(["64", "70000"]) {
            let words: Vec<&str> = line.split_whitespace().collect();
            let rest = line.split_once(what).unwrap_or_else(|| panic!("{name}: {line}")).1;
            let rest: Vec<&str> = rest.split_whitespace().collect();
            assert!(words[0].parse::<u64>().is_ok_and(|count| count > 0), "{line}");
            assert_eq!(&rest[..4], [size, "bytes", "per", "write"], "{line}");
            assert_eq!((rest[5], rest[6]), ("Seconds", "runtime"), "{line}");
            assert_eq!((rest[8], rest[10]), ("TP/s", "MB/s."), "{line}");
            assert!([4, 7, 9].iter().all(|at| rest[*at].parse::<f64>().is_ok()), "{line}");
        }
    }
}

/// Each generation of evsbench first prints the results of its setup calls and a configuration change. The oldest
/// generation prints nodes by address, and later generations print them by id. The generations of openais also leave a
/// group.
#[test]
fn the_evsbench_of_each_generation_prints_its_classic_header() {
    let daemon = Daemon::start();
    for (generation, node, leaves) in [(EVS[0], "127.0.0.1", true), (EVS[3], "1", true), (EVS[4], "1", false)] {
        let program = generation.compile("../../tools/bench/c/evsbench.c", AbiSource::Header);
        let done = daemon.client(&program).args(["-t", "0.05", "-s", "64"]).run();
        let leave = if leaves { "Leave result 1\n" } else { "" };
        let head = format!(
            "Init result 1\nJoin result 1\n{leave}CONFIGURATION CHANGE\n--------------------\n\
             New configuration\n{node}\nMembers Left:\nMembers Joined:\n{node}\n"
        );
        let table = done.expect_success().stdout.strip_prefix(&head);
        let table = table.unwrap_or_else(|| panic!("{generation:?}:\n{}", done.stdout));
        assert!(table.contains(" Writes    64 bytes per write "), "{table}");
    }
}

#[test]
fn the_evsbench_of_openais_keeps_ten_messages_outstanding() {
    let daemon = Daemon::start();
    for generation in [EVS[0], EVS[3]] {
        let program = generation.compile("../../tools/bench/c/evsbench.c", AbiSource::Header);
        let done = daemon.client(&program).args(["-t", "0.002", "-j"]).run();
        let lines: Vec<&str> = done.expect_success().stdout.lines().collect();
        assert_eq!((lines.len(), number(lines[49], "size")), (50, 49_001.0));
        for line in lines {
            assert!(number(line, "writes") - number(line, "in_time") <= 10.0, "{line}");
        }
    }
}

#[test]
fn chatbench_counts_every_delivery_and_reports_an_incomplete_run() {
    let daemon = Daemon::start();
    for (mode, copies) in [("cpg", 20.0), ("tcp", 19.0)] {
        let done = run(&daemon, "chatbench", &format!("-m {mode} -r 2 -n 10 -t 60 -J"));
        let (classic, line) = done.expect_success().stdout.split_once('\n').expect("two lines");
        assert!(classic.contains("seconds Average throughput : "), "{classic}");
        assert_eq!((number(line, "total"), number(line, "delivered")), (8000.0, 400.0 * copies), "{line}");
        assert!((number(line, "per_second") * number(line, "seconds") / 8000.0 - 1.0).abs() < 0.01, "{line}");
    }
    let done = run(&daemon, "chatbench", "-m tcp -r 2 -n 10000 -t 0.001 -j");
    assert!(done.expect_success().stdout.contains("\"complete\": false"), "{}", done.stdout);
    for wrong in ["-m udp", "-r 0", "-r 51", "-s 64"] {
        assert_eq!(run(&daemon, "chatbench", wrong).code(), Some(2), "{wrong}");
    }
}

#[test]
fn results_are_complete_and_no_message_is_lost() {
    let daemon = Daemon::start();
    for name in ["cpgbench", "cpgbenchzc", "evsbench"] {
        let done = run(&daemon, name, "-t 0.05 -s 1,1400,300000 -j");
        let lines: Vec<&str> = done.expect_success().stdout.lines().collect();
        assert_eq!(lines.len(), 3, "{name}");
        for line in lines {
            // `in_time` counts the deliveries within the 50 ms of sending. On a busy host it can be 0.
            assert_eq!(number(line, "per_second") > 0.0, number(line, "in_time") > 0.0, "{name}: {line}");
            assert!(number(line, "delivered") > 0.0, "{name}: {line}");
            assert!(number(line, "delivered") >= number(line, "in_time"), "{name}: {line}");
            assert_eq!(number(line, "delivered"), number(line, "writes"), "{name}: {line}");
        }
    }
    // With `-d` the measured time ends at the last delivery, so every message is in time.
    let done = run(&daemon, "cpgbench", "-t 0.01 -s 64 -d -j");
    assert_eq!(number(&done.expect_success().stdout, "in_time"), number(&done.stdout, "writes"));
    for mode in ["poll", "spin"] {
        let done = run(&daemon, "cpglat", &format!("-m {mode} -t 0.05 -s 100 -J"));
        let (classic, line) = done.expect_success().stdout.split_once('\n').expect("two lines");
        let words: Vec<&str> = classic.split_whitespace().collect();
        let percentile =
            |name| words.iter().skip_while(|word| **word != name).nth(1).and_then(|word| word.parse().ok());
        let percentiles: Vec<f64> = ["p50", "p90", "p99", "p99.9", "max"].into_iter().filter_map(percentile).collect();
        assert!(percentiles.len() == 5 && percentiles[0] > 0.0 && percentiles.is_sorted(), "{classic}");
        let (_, counted) = line.split_once("\"round_trips_ns\": ").expect("a histogram of round trips");
        let counted = counted.trim_end().trim_end_matches('}').trim_matches(['[', ']']);
        let counted: Vec<[u64; 2]> = counted
            .split("], [")
            .map(|pair| {
                let (time, count) = pair.split_once(", ").expect("a time and a count");
                [time, count].map(|number| number.parse().expect("a number"))
            })
            .collect();
        assert!(counted.is_sorted(), "{line}");
        assert_eq!(counted.iter().map(|[_, count]| *count).sum::<u64>() as f64, number(line, "delivered"), "{line}");
        let longest = number(line, "longest_ns");
        assert!(counted.last().is_some_and(|[time, _]| *time as f64 >= longest), "{line}");
    }
}

#[test]
fn series_have_the_classic_sizes() {
    let daemon = Daemon::start();
    for (name, arguments, count, first, last) in [
        ("cpgbench", "-t 0.001 -S classic -j", 14, 100.0, 1400.0),
        ("cpgbench", "-t 0.001 -j", 7, 64.0, 1_000_000.0),
        ("cpgbenchzc", "-t 0.001 -j", 50, 1000.0, 50_000.0),
        ("evsbench", "-t 0.001 -j", 200, 1.0, 199_001.0),
    ] {
        let done = run(&daemon, name, arguments);
        let sizes: Vec<f64> = done.expect_success().stdout.lines().map(|line| number(line, "size")).collect();
        assert_eq!((sizes.len(), sizes[0], sizes[count - 1]), (count, first, last), "{name} {arguments}");
    }
}

#[test]
fn plainloop_built_against_corosync_verifies_every_byte() {
    if !std::path::Path::new("/usr/include/corosync/cpg.h").exists() {
        return c_tests::corosync::skip_without_corosync("corosync's headers are not installed");
    }
    let daemon = Daemon::start();
    let loop_program = compile(&source("../../tools/bench/c/plainloop.c"), Against::System);
    let done = daemon.client(&loop_program).args(["-V", "-t", "0.1", "-s", "1,8,64,1400,70000,2500000", "-j"]).run();
    let lines: Vec<&str> = done.expect_success().stdout.lines().collect();
    assert_eq!(lines.len(), 6);
    assert!(lines.iter().all(|line| number(line, "delivered") == number(line, "writes") && line.contains("true")));
}

#[test]
fn failures_are_reported_with_an_exit_status() {
    let mut daemon = Daemon::start();
    let mut running = daemon.client(&program("cpgbench")).args(["-t", "30", "-s", "64"]).spawn();
    std::thread::sleep(Duration::from_millis(300));
    daemon.kill();
    let status = running.wait_within(Duration::from_secs(60)).expect("the benchmark exits when the daemon is gone");
    assert_eq!(status.code(), Some(1));
    assert!(running.stderr_text().contains("CS_ERR_LIBRARY"), "{}", running.stderr_text());
    let done = run(&daemon, "cpgbench", "-t 0.1");
    assert_eq!(done.code(), Some(1));
    for wrong in ["-t x", "-s 1,,2", "-s -5", "-S tens", "-q", "more"] {
        assert_eq!(run(&daemon, "cpgbench", wrong).code(), Some(2), "{wrong}");
    }
}

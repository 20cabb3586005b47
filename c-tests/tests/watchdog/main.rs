//! Tests the watchdog with a real kernel in an emulated machine. A running daemon arms the watchdog, and a clean stop
//! disarms it. The watchdog resets the machine when the daemon hangs or dies.
//!
//! `make watchdog` downloads a kernel and an emulator (90 MB) and runs this test.

mod machine;

use std::path::PathBuf;

use machine::Machine;

/// The environment variable that names the directory into which `tools/machine.sh` has unpacked the kernel and the
/// emulator.
const DIRECTORY: &str = "EVENSONG_MACHINE";
/// A wait that is longer than both the configured and the default timeout of the watchdog, so an armed watchdog without
/// keepalives resets the machine during it.
const LONG: &str = "sleep 60";

const GOOD: &str = "evensong {
  single_node: yes
}
resources {
  watchdog_device: /dev/watchdog
  watchdog_timeout: 6
}
";

/// The state of the machine's watchdog: `active` or `inactive`.
fn state(machine: &mut Machine) -> String {
    machine.run("cat /sys/class/watchdog/watchdog0/state")
}

/// Starts the daemon, and checks that it arms the watchdog and keeps the machine from resetting.
fn start_daemon(machine: &mut Machine) {
    machine.run("/evensongd -f -c /good >/log 2>&1 &");
    machine.run("until grep 'is armed' /log; do sleep 0.1; done");
    assert_eq!(state(machine), "active");
    assert_eq!(machine.run("cat /sys/class/watchdog/watchdog0/timeout"), "6");
    machine.run(LONG);
    assert_eq!(state(machine), "active");
}

/// Users of corosync reported that invalid configuration files and disk stalls caused watchdog resets.
#[test]
#[ignore = "needs an emulated machine: make watchdog"]
fn the_machine_restarts_when_the_daemon_hangs_or_dies_and_only_then() {
    let directory = PathBuf::from(std::env::var_os(DIRECTORY).expect("make watchdog runs this"));
    let bad = format!("{GOOD}totem {{\n  token: soon\n}}\n");
    let mut machine = Machine::start(&directory, &[("good", GOOD), ("bad", &bad)]);

    let refused = machine.run("/evensongd -f -c /bad; echo status $?");
    assert!(refused.contains("totem.token") && !refused.contains("status 0"), "{refused}");
    assert_eq!(state(&mut machine), "inactive", "a bad configuration must not arm the watchdog");

    start_daemon(&mut machine);
    machine.run("kill %1; wait %1");
    assert_eq!(state(&mut machine), "inactive", "{}", machine.run("cat /log"));
    machine.run(LONG);

    start_daemon(&mut machine);
    machine.run("kill -STOP %1");
    machine.run_last(LONG);
    machine.started();

    start_daemon(&mut machine);
    machine.run("kill -KILL %1");
    machine.run_last(LONG);
    machine.started();
    assert_eq!(state(&mut machine), "inactive");
}

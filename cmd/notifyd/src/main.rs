//! `corosync-notifyd`: tells what happens in the cluster, to the system log, the terminal and programs on
//! D-Bus. Options, text and exit statuses are those of corosync 3.1.7; it sends no SNMP traps.

mod event;
mod tell;
mod watch;

use std::process::ExitCode;

use clap::{CommandFactory, Parser};
use evensong_command::Failure;

use tell::Tellers;
use watch::Watch;

/// Report membership, quorum, link and client connection events
#[derive(Parser)]
#[command(name = "corosync-notifyd", args_override_self = true, disable_help_flag = true)]
struct Arguments {
    /// Run in the foreground
    #[arg(short)]
    foreground: bool,
    /// Write events to the system log
    #[arg(short)]
    log: bool,
    /// Also print events on standard error; requires -f, implies -l
    #[arg(short = 'o')]
    print: bool,
    /// Send events as D-Bus signals of org.corosync
    #[arg(short)]
    dbus: bool,
    /// Do not resolve node addresses to names
    #[arg(short)]
    numeric: bool,
    /// Not supported: SNMP traps
    #[arg(short)]
    snmp: bool,
    /// Not supported: SNMP manager address
    #[arg(short, value_name = "MANAGER")]
    manager: Option<String>,
    /// Ignored: SNMP community
    #[arg(short, value_name = "COMMUNITY")]
    community: Option<String>,
    /// Show this help
    #[arg(short)]
    help: bool,
}

impl Arguments {
    /// What is wrong with them.
    fn complaint(&self) -> Option<&'static str> {
        if self.snmp || self.manager.is_some() {
            return Some(
                "Not compiled with SNMP support enabled, exiting.\n\
                 Use -d: a D-Bus listener can forward events as traps",
            );
        }
        if !(self.log || self.print || self.dbus) {
            return Some("no event type enabled, see corosync-notifyd -h, exiting.");
        }
        let alone = self.print && !self.foreground;
        alone.then_some("configured to print to stdout and run in the background, exiting")
    }
}

fn main() -> ExitCode {
    evensong_command::main(run)
}

fn run(arguments: Arguments) -> Result<u8, Failure> {
    if arguments.help {
        // To standard error and with status 1, as with the original.
        return Err(Failure::new(Arguments::command().render_help().to_string().trim_end()));
    }
    if let Some(complaint) = arguments.complaint() {
        return Err(Failure::new(complaint));
    }
    if !arguments.foreground {
        nix::unistd::daemon(false, false).map_err(|error| Failure::new(format!("daemon() failed: {error}")))?;
    }
    let mut tellers = Tellers::new(arguments.log || arguments.print, arguments.print, arguments.dbus);
    let ended = Watch::begin(!arguments.numeric).and_then(|mut watch| {
        // Nobody has to wait for it.
        let _told = evensong_notify::notify_ready();
        watch.run(|event| tellers.tell(event))
    });
    match ended {
        Ok(()) => Ok(0),
        Err(failure) => {
            tellers.complain(&failure.text);
            Ok(failure.status)
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_cannot_be_is_refused() {
        let complaint = |line: &str| {
            let arguments = Arguments::try_parse_from(line.split(' ')).expect("good switches");
            arguments.complaint().unwrap_or_default().split([',', ' ']).next().unwrap_or_default()
        };
        for good in ["x -fo", "x -l", "x -fd -o -n", "x -d -c public"] {
            assert_eq!(complaint(good), "", "{good}");
        }
        for (bad, word) in [("x", "no"), ("x -f", "no"), ("x -o", "configured"), ("x -fs", "Not"), ("x -fom a", "Not")]
        {
            assert_eq!(complaint(bad), word, "{bad}");
        }
    }
}

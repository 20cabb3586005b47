//! `corosync-notifyd`: tells what happens in the cluster, to the system log, the terminal and programs on
//! D-Bus. Options, text and exit statuses are those of corosync 3.1.7; it sends no SNMP traps.

mod tell;
mod watch;

use std::process::ExitCode;

use clap::CommandFactory;
use evensong_command::Failure;
use evensong_notifyd::arguments::Arguments;

use tell::Tellers;
use watch::Watch;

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

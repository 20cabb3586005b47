//! `corosync-notifyd`: reports cluster events to syslog, the terminal and D-Bus. The options, output and exit statuses
//! are those of corosync 3.1.7, except that SNMP traps are not supported.

mod arguments;
mod event;
mod sinks;
mod watch;

use std::process::ExitCode;

use clap::CommandFactory;
use evensong_command::Failure;

use arguments::Arguments;
use sinks::Sinks;
use watch::Watch;

fn main() -> ExitCode {
    evensong_command::main(run)
}

fn run(arguments: Arguments) -> Result<u8, Failure> {
    arguments.operands.ignore();
    if arguments.help {
        // As in corosync, the help goes to standard error, with exit status 1.
        return Err(Failure::new(Arguments::command().render_help().to_string().trim_end()));
    }
    if let Some(complaint) = arguments.complaint() {
        return Err(Failure::new(complaint));
    }
    if !arguments.foreground {
        nix::unistd::daemon(false, false).map_err(|error| Failure::new(format!("daemon() failed: {error}")))?;
    }
    let mut sinks = Sinks::new(arguments.log || arguments.print, arguments.print, arguments.dbus);
    let ended = Watch::begin(!arguments.numeric).and_then(|mut watch| {
        // A failure is ignored, because there may be no service manager waiting for this.
        let _ignored = evensong_notify::notify_ready();
        watch.run(|event| sinks.publish(event))
    });
    match ended {
        Ok(()) => Ok(0),
        Err(failure) => {
            sinks.report_error(&failure.text);
            Ok(failure.status)
        }
    }
}

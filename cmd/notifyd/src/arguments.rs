//! The command-line options of `corosync-notifyd`.

use clap::Parser;
use evensong_command::Operands;

/// Report membership, quorum, link and client connection events
#[derive(Parser)]
#[command(name = "corosync-notifyd", args_override_self = true, disable_help_flag = true)]
pub struct Arguments {
    /// Run in the foreground
    #[arg(short)]
    pub foreground: bool,
    /// Write events to the system log
    #[arg(short)]
    pub log: bool,
    /// Also print events on standard error; requires -f, implies -l
    #[arg(short = 'o')]
    pub print: bool,
    /// Send events as D-Bus signals of org.corosync
    #[arg(short)]
    pub dbus: bool,
    /// Do not resolve node addresses to names
    #[arg(short)]
    pub numeric: bool,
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
    pub help: bool,
    #[command(flatten)]
    pub operands: Operands,
}

impl Arguments {
    /// The error message, if the options are unsupported or contradict each other.
    pub fn complaint(&self) -> Option<&'static str> {
        if self.snmp || self.manager.is_some() {
            return Some(
                "Not compiled with SNMP support enabled, exiting.\n\
                 Use -d: a D-Bus listener can forward events as traps",
            );
        }
        if !(self.log || self.print || self.dbus) {
            return Some("no event type enabled, see corosync-notifyd -h, exiting.");
        }
        let prints_in_background = self.print && !self.foreground;
        prints_in_background.then_some("configured to print to stdout and run in the background, exiting")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unsupported_and_contradictory_options_are_refused() {
        // Returns the first word of the error message, or "" if there is none. `x` in each line is the program name.
        let complaint = |line: &str| {
            let arguments = Arguments::try_parse_from(line.split(' ')).expect("valid options");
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

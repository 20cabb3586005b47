//! `corosync-quorumtool`: shows quorum, votes and members, and changes votes. The options, output and exit statuses are
//! those of corosync 3.1.7, except that `--json` is added.

mod show;

use std::process::ExitCode;
use std::time::Duration;

use clap::{Parser, ValueEnum};
use evensong_command::quorum::{flag, Cluster};
use evensong_command::{code_name, print, Failure, Operands};
use evensong_proto::ids::NodeId;
use evensong_proto::votequorum::Request;
use evensong_proto::COROSYNC_VERSION;

use show::Style;

/// Exit status of a partition without quorum.
const NOT_QUORATE: u8 = 2;
/// A practically unlimited timeout. If it does expire, the monitor waits again.
const FOREVER: Duration = Duration::from_secs(1 << 30);

/// The options that select an action. The last one on the command line applies, as in corosync.
const ACTIONS: [&str; 6] = ["status", "monitor", "list", "votes", "expected", "unregister"];

/// Show quorum, votes and members of this node's partition
#[derive(Parser)]
#[command(name = "corosync-quorumtool", args_override_self = true)]
struct Arguments {
    /// Show quorum, votes and members (default); exits with 2 if not quorate
    #[arg(short, overrides_with_all = ACTIONS)]
    status: bool,
    /// Monitor: print the status on every change
    #[arg(short, overrides_with_all = ACTIONS)]
    monitor: bool,
    /// Show members
    #[arg(short, overrides_with_all = ACTIONS)]
    list: bool,
    /// Show all addresses of each node
    #[arg(short)]
    all: bool,
    /// Always include the Qdevice column
    #[arg(short)]
    parsable: bool,
    /// Set the votes of this node, or of the one given by -n
    #[arg(short, value_name = "VOTES", overrides_with_all = ACTIONS, value_parser = votes, allow_negative_numbers = true)]
    #[arg(conflicts_with = "operands")]
    votes: Option<u32>,
    /// The node for -v
    #[arg(short, value_name = "NODE", value_parser = node_id, allow_negative_numbers = true)]
    node: Option<u32>,
    /// Set the cluster's expected votes
    #[arg(short, value_name = "VOTES", overrides_with_all = ACTIONS, value_parser = expected, allow_negative_numbers = true)]
    #[arg(conflicts_with = "operands")]
    expected: Option<u32>,
    /// Show node ids in hexadecimal
    #[arg(short = 'H')]
    hexadecimal: bool,
    /// Show addresses, not names
    #[arg(short)]
    ip: bool,
    /// Sort nodes by address, name or id
    #[arg(short, value_name = "ORDER", value_enum, default_value = "a")]
    order: Order,
    /// Forcibly unregister the local quorum device. Dangerous: its votes are lost
    #[arg(short = 'f', overrides_with_all = ACTIONS, conflicts_with = "operands")]
    unregister: bool,
    /// Show the version
    #[arg(short = 'V')]
    version: bool,
    /// Print JSON
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    operands: Operands,
}

/// Order of the nodes.
#[derive(Clone, Copy, PartialEq, Eq, ValueEnum)]
enum Order {
    /// In ring order
    A,
    /// By name
    N,
    /// By id
    I,
}

/// Parses a number in an inclusive range. The callers limit votes to `i32::MAX`, because corosync stores them in an
/// `int`.
fn number(text: &str, least: u32, most: u32, error_text: &str) -> Result<u32, String> {
    text.parse().ok().filter(|number| (least..=most).contains(number)).ok_or_else(|| error_text.to_owned())
}

fn votes(text: &str) -> Result<u32, String> {
    number(text, 0, i32::MAX as u32, "New votes value was not valid, try a positive number or zero")
}

fn expected(text: &str) -> Result<u32, String> {
    number(text, 1, i32::MAX as u32, "New expected votes value was not valid, try a positive number")
}

fn node_id(text: &str) -> Result<u32, String> {
    number(text, 1, u32::MAX, "The nodeid was not valid, try a positive number")
}

fn main() -> ExitCode {
    evensong_command::main(run)
}

fn run(arguments: Arguments) -> Result<u8, Failure> {
    arguments.operands.ignore();
    if arguments.version {
        print(&format!("corosync-quorumtool version: {COROSYNC_VERSION}\n"));
        return Ok(0);
    }
    let style = Style {
        addresses: arguments.ip,
        all: arguments.all,
        devices: arguments.parsable,
        hexadecimal: arguments.hexadecimal,
        order: arguments.order,
        json: arguments.json,
    };
    let cluster = Cluster::connect()?;
    if let Some(votes) = arguments.votes {
        let node = arguments.node.unwrap_or(cluster.own);
        let request = Request::SetVotes { node: NodeId(node), votes };
        return change(&cluster, request, "change node votes", |error| {
            format!("Unable to set votes {votes} for nodeid: {node}: {error}")
        });
    }
    if let Some(votes) = arguments.expected {
        return change(&cluster, Request::SetExpected { votes }, "change expected votes", |error| {
            format!("Unable to set expected votes: {error}")
        });
    }
    if arguments.unregister {
        return unregister(&cluster);
    }
    if arguments.list {
        show::members(&cluster, &cluster.partition()?, style)?;
        return Ok(0);
    }
    if arguments.monitor {
        return monitor(&cluster, style);
    }
    status(&cluster, style)
}

fn status(cluster: &Cluster, style: Style) -> Result<u8, Failure> {
    let partition = cluster.partition()?;
    show::all(cluster, &partition, style)?;
    Ok(if partition.quorate { 0 } else { NOT_QUORATE })
}

fn monitor(cluster: &Cluster, style: Style) -> Result<u8, Failure> {
    if !cluster.has_provider {
        print("\nQuorum is not configured - cannot monitor\n");
        return status(cluster, style);
    }
    cluster.follow()?;
    loop {
        if let Some(partition) = cluster.next(FOREVER)? {
            show::all(cluster, &partition, style)?;
            if !style.json {
                print("\n");
            }
        }
    }
}

/// Sends a request to votequorum, or fails if that is not the quorum provider. `refused` builds the message for an
/// error code.
fn change(
    cluster: &Cluster,
    request: Request,
    what: &str,
    refused: impl FnOnce(String) -> String,
) -> Result<u8, Failure> {
    let Some(votes) = &cluster.votes else {
        return Err(Failure::new(format!("You cannot {what}, corosync is not using votequorum")));
    };
    votes.ask(request).map(|_| 0).map_err(|error| Failure::new(refused(code_name(error))))
}

fn unregister(cluster: &Cluster) -> Result<u8, Failure> {
    let device = match cluster.info(cluster.own) {
        Some(Ok(info)) if info.flags & flag::DEVICE == 0 => return Ok(0),
        Some(Ok(info)) => info.device,
        Some(Err(error)) => {
            return Err(Failure::new(format!("Unable to get quorum device info: {}", code_name(error))));
        }
        None => Vec::new(),
    };
    change(cluster, Request::Unregister { name: device }, "unregister quorum device", |error| {
        format!("Unable to unregister quorum device: {error}")
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn options_are_parsed_as_in_corosync() {
        let read = |line: &str| Arguments::try_parse_from(line.split(' ')).expect("valid options");
        let last = read("x -s -l -e 3 -v 0 -n 4294967295");
        assert_eq!((last.list, last.expected, last.votes, last.node), (false, None, Some(0), Some(u32::MAX)));
        let several = read("x -aspHi -o n");
        assert!(several.all && several.status && several.parsable && several.hexadecimal && several.ip);
        assert!(several.order == Order::N);
    }

    /// Invalid numbers are rejected before the command connects to the daemon.
    #[test]
    fn invalid_numbers_are_rejected() {
        for bad in ["-e 0", "-e -1", "-e abc", "-e 4294967296", "-e 2147483648", "-v -1", "-v x", "-n 0", "-o x"] {
            assert!(Arguments::try_parse_from(format!("x {bad}").split(' ')).is_err(), "{bad}");
        }
    }
}

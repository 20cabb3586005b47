//! `corosync-cfgtool`: shows link status, reloads the configuration, or stops a node. The options, output and exit
//! statuses are those of corosync 3.1.7, with two differences: `--json` is added, and `-i` does filter the links, as
//! corosync's manual page says it should.

mod reload;
mod state;

use std::process::ExitCode;
use std::time::Duration;

use clap::{CommandFactory, Parser};
use evensong_command::output::cfg::Outcome;
use evensong_command::{code_name, complain, print, print_json, Failure, Operands, Service, Session};
use evensong_proto::cfg::{Answer, Request};
use evensong_proto::control::ControlAnswer;
use evensong_proto::ids::NodeId;
use evensong_proto::Status;

/// The reason that a killed node writes to its log.
const REASON: &str = "Killed by corosync-cfgtool";
/// The shutdown flag that lets the registered clients veto the shutdown.
const ASK: u32 = 0;
/// The shutdown flag that ignores vetoes.
const REGARDLESS: u32 = 1;
/// The number of shutdown attempts, one second apart, while the daemon returns `CS_ERR_TRY_AGAIN`.
const TRIES: u32 = 30;

/// The options that select an action. The last one on the command line applies, as in corosync.
const ACTIONS: [&str; 7] = ["status", "nodes", "reload", "reopen", "kill", "address", "shutdown"];

/// Show link status, reload the configuration, or stop a node
#[derive(Parser)]
#[command(name = "corosync-cfgtool", args_override_self = true)]
struct Arguments {
    /// With -s: show only the link with this number or node address
    #[arg(short = 'i', long = "if", value_name = "LINK")]
    interface: Option<String>,
    /// Show each link and its connectivity to the other nodes
    #[arg(short, long, overrides_with_all = ACTIONS)]
    status: bool,
    /// Show the reachable nodes and their links
    #[arg(short, long, overrides_with_all = ACTIONS)]
    nodes: bool,
    /// With -s: one character for each node
    #[arg(short, long)]
    brief: bool,
    /// Reload corosync.conf on all nodes
    #[arg(short = 'R', long, overrides_with_all = ACTIONS)]
    reload: bool,
    /// Reopen the log files on this node
    #[arg(short = 'L', long, overrides_with_all = ACTIONS)]
    reopen: bool,
    /// Terminate the daemon on a node
    #[arg(short, long, value_name = "NODE", overrides_with_all = ACTIONS, value_parser = node_id)]
    #[arg(conflicts_with = "operands")]
    kill: Option<u32>,
    /// Show the addresses of a node
    #[arg(short, long, value_name = "NODE", overrides_with_all = ACTIONS, value_parser = node_id)]
    address: Option<u32>,
    /// Shut down the local daemon unless a client vetoes it
    #[arg(short = 'H', long, overrides_with_all = ACTIONS, conflicts_with = "operands")]
    shutdown: bool,
    /// With -H: ignore vetoes
    #[arg(long)]
    force: bool,
    /// Print JSON
    #[arg(long)]
    json: bool,
    /// Ignored; accepted for compatibility
    #[arg(short = 'r', hide = true)]
    _reenable: bool,
    #[command(flatten)]
    operands: Operands,
}

fn node_id(text: &str) -> Result<u32, String> {
    text.parse().ok().filter(|id| *id > 0).ok_or_else(|| "The nodeid was not valid, try a positive number".to_owned())
}

fn main() -> ExitCode {
    evensong_command::main(run)
}

fn run(arguments: Arguments) -> Result<u8, Failure> {
    arguments.operands.ignore();
    let json = arguments.json;
    match &arguments {
        Arguments { status: true, .. } => {
            let only = arguments.interface.as_deref();
            state::State::read()?.show_links(only, arguments.brief, json)?;
        }
        Arguments { nodes: true, .. } => state::State::read()?.show_nodes(json)?,
        Arguments { reload: true, .. } => return reload::run(json),
        Arguments { reopen: true, .. } => return reopen(json),
        Arguments { kill: Some(node), .. } => kill(*node, json)?,
        Arguments { address: Some(node), .. } => addresses(*node, json)?,
        Arguments { shutdown: true, .. } => shutdown(arguments.force, json)?,
        _ => print(&Arguments::command().render_help().to_string()),
    }
    Ok(0)
}

/// Connects to the CFG service. Corosync prints the error code as a name for some actions (`by_name`), and as a number
/// for the others.
fn connect(by_name: bool) -> Result<Session, Failure> {
    Session::open_command(Service::Cfg).map_err(|error| {
        let code = if by_name { code_name(error) } else { error.code().to_string() };
        Failure::connect(&format!("Could not initialize corosync configuration API error {code}"), error)
    })
}

fn ask(session: &Session, request: Request) -> Result<Answer, Status> {
    match session.ask(request)? {
        Some(ControlAnswer::Cfg(answer)) => Ok(answer),
        _ => Err(Status::Library),
    }
}

fn print_json_outcome(json: bool, result: Result<(), Status>) -> Result<(), Failure> {
    if json {
        return print_json(&Outcome::new(result.err()));
    }
    Ok(())
}

fn reopen(json: bool) -> Result<u8, Failure> {
    let result = connect(true)?.ask(Request::ReopenLogs).map(|_| ());
    print_json_outcome(json, result)?;
    Ok(result.map_or_else(
        |error| {
            complain(&format!("Could not reopen corosync logging files. Error {}", code_name(error)));
            error as u8
        },
        |()| 0,
    ))
}

fn kill(node: u32, json: bool) -> Result<(), Failure> {
    if !json {
        print(&format!("Killing node {node}\n"));
    }
    let reason = REASON.as_bytes().to_vec();
    let result = connect(false)?.ask(Request::Kill { node: NodeId(node), reason }).map(|_| ());
    print_json_outcome(json, result)?;
    result.map_err(|error| Failure::new(format!("Could not kill node (error = {})", code_name(error))))
}

fn addresses(node: u32, json: bool) -> Result<(), Failure> {
    let Ok(Answer::Addresses { addresses }) = ask(&connect(false)?, Request::Addresses { node: NodeId(node) }) else {
        return Err(Failure::new(format!("Could not get node address for nodeid {node}")));
    };
    if json {
        return print_json(&addresses);
    }
    let list: Vec<String> = addresses.iter().map(ToString::to_string).collect();
    print(&format!("{}\n", list.join(" ")));
    Ok(())
}

/// As in corosync, a refused shutdown prints an error but exits with status 0.
fn shutdown(force: bool, json: bool) -> Result<(), Failure> {
    let session = connect(false)?;
    if !json {
        print("Shutting down corosync\n");
    }
    let flags = if force { REGARDLESS } else { ASK };
    let mut result = Err(Status::TryAgain);
    for _ in 0..TRIES {
        result = session.ask(Request::TryShutdown { flags }).map(|_| ());
        if result != Err(Status::TryAgain) {
            break;
        }
        std::thread::sleep(Duration::from_secs(1));
    }
    print_json_outcome(json, result)?;
    if let Err(error) = result {
        complain(&format!("Could not shutdown (error = {})", error.code()));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn options_are_parsed_as_in_corosync() {
        let read = |line: &str| Arguments::try_parse_from(line.split(' ')).expect("valid options");
        let both = read("x -sb");
        assert!(both.status && both.brief);
        let last = read("x -s -n --reload -k 7");
        assert_eq!((last.status, last.nodes, last.reload, last.kill), (false, false, false, Some(7)));
        assert!(read("x -s more").status);
        for bad in ["x -k 0", "x -k -1", "x -a x", "x -a 4294967296", "x -X", "x -H 2", "x -k 2 3"] {
            assert!(Arguments::try_parse_from(bad.split(' ')).is_err(), "{bad}");
        }
    }
}

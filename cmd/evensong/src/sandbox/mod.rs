//! `evensong sandbox`: a cluster of real daemons on loopback addresses.
//!
//! The process that starts the sandbox owns the daemons (`cluster`), their files (`directory`) and the user's command
//! (`guest`). The other subcommands send that process one line over a socket, and print its answer, which starts with
//! `+` for success or `-` for an error. With `--isolate`, or if the `host` has a daemon, the process first moves into
//! `namespaces` of its own, which its children inherit.

mod cluster;
mod directory;
mod guest;
mod host;
mod installation;
mod mounts;
mod namespaces;
mod settings;
mod signals;

use std::collections::BTreeSet;
use std::ffi::OsString;
use std::io::{BufRead, BufReader, ErrorKind, Read, Write};
use std::os::fd::AsFd;
use std::os::unix::net::{UnixListener, UnixStream};
use std::os::unix::process::CommandExt;
use std::path::PathBuf;
use std::process::Command;
use std::time::Duration;

use clap::{value_parser, Args, Subcommand};
use evensong_command::{print, Failure};
use nix::sys::signal::Signal;

use self::cluster::Cluster;
use self::directory::{Directory, Owned};
use self::guest::Guest;
use self::installation::Installation;
use self::namespaces::Reason;
use self::settings::Setting;
use self::signals::Signals;

/// The node of the sandbox's command. In an isolated sandbox it also serves all clients with the libraries of openais
/// or corosync, because their socket names exist only once in the network that the nodes share.
const FIRST_NODE: u32 = 1;
/// The pause after a call has failed, for example for lack of descriptors. No event says when it may succeed.
const BACK_OFF: Duration = Duration::from_millis(10);
const REQUEST_TIMEOUT: Duration = Duration::from_secs(2);
const REQUEST_MAX: u64 = 1024;
/// A shell reports death by a signal as this number plus the signal number.
const SIGNALLED: u8 = 128;
const ISOLATED: &str =
    "A cluster daemon runs on this host, so the sandbox is isolated. Its programs have no network except loopback.";

#[derive(Args)]
#[command(args_conflicts_with_subcommands = true)]
pub struct Options {
    #[command(subcommand)]
    action: Option<Action>,
    #[command(flatten)]
    setup: Setup,
    /// Run this on node 1, then stop and exit with its status; by default, run until interrupted
    #[arg(last = true, value_name = "COMMAND")]
    command: Vec<OsString>,
}

// The options that describe the cluster. A doc comment here would replace the subcommand's description.
#[derive(Args, Clone)]
struct Setup {
    /// Number of nodes
    #[arg(short, long, value_name = "N", default_value_t = 3, value_parser = value_parser!(u32).range(1..=16))]
    nodes: u32,
    /// Use private namespaces, in which node 1 also serves programs with the libraries of openais or corosync,
    /// including statically linked ones; implied if a cluster daemon runs on this host
    #[arg(long)]
    isolate: bool,
    /// Change a setting of corosync.conf on all nodes, such as totem.token=1000; repeatable
    #[arg(long = "set", value_name = "KEY=VALUE")]
    settings: Vec<Setting>,
    /// Append the daemons' logs to node1.log and so on in this directory, where they stay
    #[arg(long, value_name = "DIR")]
    logs: Option<PathBuf>,
}

#[derive(Subcommand)]
enum Action {
    /// Run a command as a client of a node
    Run {
        /// The node's number
        node: u32,
        /// The command and its arguments
        #[arg(required = true, trailing_var_arg = true, allow_hyphen_values = true)]
        command: Vec<OsString>,
    },
    /// Kill a node's daemon, and wait until the others have removed it
    Kill {
        /// The node's number
        node: u32,
    },
    /// Start a node's daemon again, and wait until it has joined
    Restart {
        /// The node's number
        node: u32,
    },
    /// Freeze a node's daemon, and wait until the others have removed it; its clients stay connected
    Pause {
        /// The node's number
        node: u32,
    },
    /// Continue a paused node, and wait until it has merged
    Resume {
        /// The node's number
        node: u32,
    },
    /// Cut some nodes off from the others, and wait until each side has its ring
    Split {
        /// The nodes of one side
        #[arg(required = true)]
        nodes: Vec<u32>,
    },
    /// End a split, and wait until the sides have merged
    Heal,
    /// Stop the sandbox and remove its files
    Stop,
}

pub fn run(options: Options) -> Result<u8, Failure> {
    let outcome = match options.action {
        None => serve(&options),
        Some(Action::Run { node, command }) => exec(node, &command),
        Some(Action::Kill { node }) => ask(&format!("kill {node}")),
        Some(Action::Restart { node }) => ask(&format!("restart {node}")),
        Some(Action::Pause { node }) => ask(&format!("pause {node}")),
        Some(Action::Resume { node }) => ask(&format!("resume {node}")),
        Some(Action::Split { nodes }) => {
            ask(&format!("split {}", Vec::from_iter(BTreeSet::from_iter(nodes).iter().map(u32::to_string)).join(" ")))
        }
        Some(Action::Heal) => ask("heal"),
        Some(Action::Stop) => ask("stop"),
    };
    outcome.map_err(Failure::new)
}

/// Makes the kernel send `signal` to the child when the sandbox process ends, for whatever reason.
fn end_with_sandbox(program: &mut Command, signal: Signal) -> &mut Command {
    // SAFETY: the closure makes one system call, which is allowed between fork and exec.
    unsafe { program.pre_exec(move || Ok(nix::sys::prctl::set_pdeathsig(signal)?)) }
}

fn serve(Options { setup, command, .. }: &Options) -> Result<u8, String> {
    let (signals, installation) = (Signals::watch()?, Installation::find()?);
    // The connection of a `stop` request. It is declared before the directory and the cluster, so that it closes after
    // they are dropped. `evensong sandbox stop` therefore returns only after the cleanup.
    let _stopper: UnixStream;
    let owned = Owned::create(if command.is_empty() { Directory::shared() } else { Directory::private() })?;
    let directory = owned.directory();
    let listener = UnixListener::bind(directory.socket()).and_then(|it| it.set_nonblocking(true).map(|()| it));
    let listener = listener.map_err(|error| listen_error(directory.socket(), &error))?;
    let logs: Option<PathBuf> = setup.logs.as_deref().map(directory::create_for_logs).transpose()?;
    let reason: Option<Reason> =
        if host::has_daemon() { Some(Reason::HostDaemon) } else { setup.isolate.then_some(Reason::Asked) };
    if let Some(reason) = reason {
        let mut needed = installation.paths();
        needed.extend([directory.path().to_owned(), std::env::temp_dir(), PathBuf::from(".")]);
        needed.extend(command.first().map(PathBuf::from).into_iter().chain(logs.clone()));
        namespaces::create(directory, &needed, reason)?;
        if !setup.isolate {
            let _ = writeln!(std::io::stderr(), "{ISOLATED}");
        }
    }
    let setup = Setup { logs, isolate: reason.is_some(), ..setup.clone() };
    let mut host_watch: Option<host::Watch> = reason.is_none().then(host::Watch::new);
    let mut cluster = Cluster::start(directory, &setup, &installation, signals.clone())?;
    let program = client(directory, &installation, FIRST_NODE, command);
    let mut guest = program.map(|program| Guest::start(program, signals.clone())).transpose()?;
    if guest.is_none() {
        print(&format!("{}\nCtrl-C stops the sandbox and removes its files.\n", cluster.describe()));
    }
    let helpers = |cluster: &Cluster<'_>| Vec::from_iter(cluster.process_ids().chain([owned.remover_id()]));
    let status = loop {
        if let Some(signal) = signals.stop() {
            break Ok(if guest.is_some() { SIGNALLED + signal } else { 0 });
        }
        if host_watch.as_mut().is_some_and(host::Watch::has_found_daemon) {
            break Err(host::APPEARED.to_owned());
        }
        if let Some(guest) = &mut guest {
            match guest.poll(&helpers(&cluster)) {
                Some(status) if guest.was_interrupted() => break Ok(status),
                // A command that has ended by itself may have left a process on purpose, such as a build server.
                Some(status) => return Ok(status),
                None => {}
            }
        }
        match listener.accept() {
            Ok((stream, _)) if !answer(&stream, &mut cluster) => {
                _stopper = stream;
                break Ok(0);
            }
            Ok(_) => {}
            // No event announces a daemon on the host, so the wait has a limit.
            Err(error) if error.kind() == ErrorKind::WouldBlock => signals.wait(Some(listener.as_fd()), host::INTERVAL),
            // The request is still pending, for example for lack of descriptors, and would end a wait at once.
            Err(_) => std::thread::sleep(BACK_OFF),
        }
    };
    // A command that makes a request while it shuts down must get an error instead of waiting for the answer.
    drop(listener);
    if let Some(guest) = &mut guest {
        guest.terminate(&helpers(&cluster));
    }
    status
}

/// The message for any failure to listen on the control socket. Its advice assumes that the path is too long.
fn listen_error(socket: PathBuf, error: &std::io::Error) -> String {
    format!("Cannot listen on {}: {error}. Use a shorter path in TMPDIR or {}", socket.display(), directory::VARIABLE)
}

fn not_run(program: &Command, error: &std::io::Error) -> String {
    format!("Cannot run {}: {error}", program.get_program().display())
}

/// Serves one request. Returns false if the request is `stop`.
fn answer(mut stream: &UnixStream, cluster: &mut Cluster<'_>) -> bool {
    let mut line = String::new();
    let _ = stream.set_read_timeout(Some(REQUEST_TIMEOUT));
    let _ = BufReader::new(stream.take(REQUEST_MAX)).read_line(&mut line);
    let (verb, nodes) = line.trim().split_once(' ').unwrap_or((line.trim(), ""));
    let nodes = Vec::from_iter(nodes.split_whitespace().map(|node| node.parse().unwrap_or(0)));
    let node = nodes.first().copied().unwrap_or(0);
    let outcome = match verb {
        "kill" => cluster.kill(node),
        "restart" => cluster.restart(node),
        "pause" => cluster.pause(node),
        "resume" => cluster.resume(node),
        "split" => cluster.split(nodes),
        "heal" => cluster.heal(),
        "check" => cluster.check(node).map(|()| String::new()),
        "stop" => Ok(String::new()),
        _ => Err(format!("The sandbox does not know the request `{}`", verb.escape_debug())),
    };
    // A write error is ignored, because the requester may have been interrupted.
    let _ = stream.write_all(outcome.map_or_else(|text| format!("-{text}"), |text| format!("+{text}")).as_bytes());
    verb != "stop"
}

fn ask(request: &str) -> Result<u8, String> {
    let (mut stream, mut answer) = (Directory::shared().connect()?, String::new());
    let _ = writeln!(stream, "{request}").and_then(|()| stream.read_to_string(&mut answer));
    match answer.split_at_checked(1) {
        Some(("+", text)) => print(text),
        Some((_, text)) => return Err(text.to_owned()),
        None => return Err("The sandbox has stopped".to_owned()),
    }
    Ok(0)
}

fn exec(node: u32, command: &[OsString]) -> Result<u8, String> {
    ask(&format!("check {node}"))?;
    let directory = Directory::shared();
    let mut program = client(&directory, &Installation::find()?, node, command).ok_or("No command")?;
    if !namespaces::exist(&directory) && host::has_daemon() {
        return Err(host::APPEARED.to_owned());
    }
    namespaces::join(&directory)?;
    let error = program.exec();
    Err(not_run(&program, &error))
}

/// Prepares `command` to run as a client of `node`. Returns `None` if `command` is empty.
fn client(directory: &Directory, installation: &Installation, node: u32, command: &[OsString]) -> Option<Command> {
    let (name, arguments) = command.split_first()?;
    let mut program = Command::new(name);
    program.args(arguments).envs(installation.search_paths());
    program.env(evensong_proto::RUN_DIR_ENV, directory.node(node)).env(directory::VARIABLE, directory.path());
    // `evensong history` and `evensong config` find the node's files through this variable.
    program.env(evensong_daemon::CONFIG_FILE_ENV, directory.node(node).join("corosync.conf"));
    Some(program)
}

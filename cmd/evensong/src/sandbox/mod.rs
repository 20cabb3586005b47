//! `evensong sandbox`: a cluster of real daemons on loopback addresses.
//!
//! The process that starts the sandbox owns the daemons (`cluster`) and their files (`directory`). The other
//! subcommands send that process one line over a socket, and print its answer, which starts with `+` for success or `-`
//! for an error. With `--isolate`, the process first moves into `namespaces` of its own, which its children inherit.

mod cluster;
mod directory;
mod installation;
mod mounts;
mod namespaces;

use std::collections::BTreeSet;
use std::ffi::OsString;
use std::io::{BufRead, BufReader, Read, Write};
use std::os::unix::net::{UnixListener, UnixStream};
use std::os::unix::process::{CommandExt, ExitStatusExt};
use std::path::PathBuf;
use std::process::{Child, Command};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::Arc;
use std::time::Duration;

use clap::{value_parser, Args, Subcommand};
use evensong_command::{print, Failure};
use nix::sys::signal::Signal;

use self::cluster::Cluster;
use self::directory::{Directory, Owned};
use self::installation::Installation;

/// The node of the sandbox's command. In an isolated sandbox it also serves all clients with the libraries of openais
/// or corosync, because their socket names exist only once in the network that the nodes share.
const FIRST_NODE: u32 = 1;
const POLL: Duration = Duration::from_millis(10);
const REQUEST_TIMEOUT: Duration = Duration::from_secs(2);
const REQUEST_MAX: u64 = 1024;
/// A shell reports death by a signal as this number plus the signal number.
const SIGNALLED: u8 = 128;

#[derive(Args)]
#[command(args_conflicts_with_subcommands = true)]
pub struct Options {
    #[command(subcommand)]
    action: Option<Action>,
    /// Number of nodes
    #[arg(short, long, value_name = "N", default_value_t = 3, value_parser = value_parser!(u32).range(1..=16))]
    nodes: u32,
    /// Use private namespaces, in which node 1 also serves programs with the libraries of openais or corosync,
    /// including statically linked ones
    #[arg(long)]
    isolate: bool,
    /// Run this on node 1, then stop and exit with its status; by default, run until interrupted
    #[arg(last = true, value_name = "COMMAND")]
    command: Vec<OsString>,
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
        None => serve(options.nodes, options.isolate, &options.command),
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

/// The signal that has asked the sandbox to stop, if any.
#[derive(Clone, Default)]
struct Interrupt(Arc<AtomicUsize>);

impl Interrupt {
    fn watch() -> Result<Interrupt, String> {
        let interrupt = Interrupt::default();
        for signal in [Signal::SIGINT, Signal::SIGTERM, Signal::SIGHUP] {
            signal_hook::flag::register_usize(signal as i32, Arc::clone(&interrupt.0), signal as usize)
                .map_err(|error| format!("Cannot handle {signal}: {error}"))?;
        }
        Ok(interrupt)
    }

    fn signal(&self) -> Option<u8> {
        u8::try_from(self.0.load(Ordering::Relaxed)).ok().filter(|signal| *signal != 0)
    }
}

/// Makes the kernel send `signal` to the child when the sandbox process ends, for whatever reason.
fn end_with_sandbox(program: &mut Command, signal: Signal) -> &mut Command {
    // SAFETY: the closure makes one system call, which is allowed between fork and exec.
    unsafe { program.pre_exec(move || Ok(nix::sys::prctl::set_pdeathsig(signal)?)) }
}

fn serve(nodes: u32, isolate: bool, command: &[OsString]) -> Result<u8, String> {
    let (interrupt, installation) = (Interrupt::watch()?, Installation::find()?);
    // The connection of a `stop` request. It is declared before the directory and the cluster, so that it closes after
    // they are dropped. `evensong sandbox stop` therefore returns only after the cleanup.
    let _stopper: UnixStream;
    let owned = Owned::create(if command.is_empty() { Directory::shared() } else { Directory::private() })?;
    let directory = owned.directory();
    let listener = UnixListener::bind(directory.socket()).and_then(|it| it.set_nonblocking(true).map(|()| it));
    let listener = listener.map_err(|error| listen_error(directory.socket(), &error))?;
    if isolate {
        let mut needed = installation.paths();
        needed.extend([directory.path().to_owned(), std::env::temp_dir(), PathBuf::from(".")]);
        needed.extend(command.first().map(PathBuf::from));
        namespaces::create(directory, &needed)?;
    }
    let mut cluster = Cluster::start(directory, nodes, isolate, &installation, interrupt.clone())?;
    let spawn = |mut program: Command| {
        end_with_sandbox(&mut program, Signal::SIGTERM).spawn().map_err(|error| not_run(&program, &error))
    };
    // `guest` is the process of the user's command, if one was given.
    let mut guest = client(directory, &installation, FIRST_NODE, command).map(spawn).transpose()?;
    if guest.is_none() {
        print(&format!("{}\nCtrl-C stops the sandbox and removes its files.\n", cluster.describe()));
    }
    loop {
        if let Some(Ok(Some(status))) = guest.as_mut().map(Child::try_wait) {
            let code = status.code().or(status.signal().map(|signal| i32::from(SIGNALLED) + signal));
            return Ok(code.and_then(|code| u8::try_from(code).ok()).unwrap_or(1));
        }
        if let Some(signal) = interrupt.signal() {
            return Ok(if guest.is_some() { SIGNALLED + signal } else { 0 });
        }
        match listener.accept() {
            Ok((stream, _)) if !answer(&stream, &mut cluster) => {
                _stopper = stream;
                return Ok(0);
            }
            Ok(_) => {}
            Err(_) => std::thread::sleep(POLL),
        }
    }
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
        _ => Err(format!("The sandbox does not know the request {verb:?}")),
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

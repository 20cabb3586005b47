//! Daemon startup, from the parsed command line to the running event loop. The daemon redirects its standard streams
//! last, so that every startup error is still visible on the terminal.

use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::sync::Arc;
use std::time::Duration;

use evensong_core::config::{Inherited, QuorumMemory};
use evensong_core::input::{Input, MapEdit};
use evensong_core::map::Map;
use evensong_core::node::Node;
use evensong_core::output::{LogEvent, LogLevel};
use evensong_core::time::Instant;
use evensong_proto::text::printable;
use evensong_proto::{Value, COROSYNC_VERSION, DEFAULT_RUN_DIR};
use nix::sys::signal::{SigSet, Signal};
use nix::sys::signalfd::{SfdFlags, SignalFd};
use nix::sys::stat::{umask, Mode};

use crate::args::Args;
use crate::config::{self, DaemonConfig, Severity, Source};
use crate::error::{exit, Error};
use crate::event_loop::{Environment, EventLoop};
use crate::health::{Guarded, Health, Setup};
use crate::history::{event, History, Record};
use crate::ipc::{native, Limits, Server};
use crate::log::{self, flight, write_stderr, Level, Subsystem};
use crate::net;
use crate::process::{self, cluster_mark, Background, PidFile, PromiseRecord, QuorumRecord, RunDir, State, Writer};
use crate::sentinel::Sentinel;
use crate::stats::CONFIG_FILE;

/// The backlogs of all clients together are limited to the usable memory divided by this.
const BACKLOG_MEMORY_DIVISOR: u64 = 4;

/// Signals that the event loop handles.
const SIGNALS: [Signal; 6] =
    [Signal::SIGTERM, Signal::SIGINT, Signal::SIGQUIT, Signal::SIGHUP, Signal::SIGUSR1, Signal::SIGUSR2];

/// Tests the configuration (`-t`): prints every problem, and returns a failure status if the file does not pass.
pub fn test(args: &Args) -> ExitCode {
    let source = Source::locate(args.config.as_deref());
    if let Err(rejected) = cluster_mark::check(&source, &ident()) {
        write_stderr(&format!("{rejected}\n"));
        return ExitCode::from(exit::CONFIG);
    }
    let (problems, passes) = config::verify(source, &ident()).for_test(args.strict);
    for problem in &problems {
        write_stderr(&format!("{problem}\n"));
    }
    if passes {
        return ExitCode::SUCCESS;
    }
    let bad: Vec<_> = problems.into_iter().filter(|problem| problem.severity >= Severity::Flaw).collect();
    let status = if bad.is_empty() { exit::CONFIG } else { Error::Config(config::Rejected(bad)).exit_code() };
    ExitCode::from(status)
}

/// Runs the daemon until it shuts down, and returns its exit status.
pub fn run(args: &Args, version: &str) -> Result<u8, Error> {
    crate::sys::memory::limit_arenas();
    // The fork comes first, while there is only one thread. Loading the configuration starts resolver threads, which
    // may still run when the load has finished.
    let background = if args.foreground { None } else { Some(process::into_background()?) };
    let source = Source::locate(args.config.as_deref());
    cluster_mark::check(&source, &ident())?;
    let mut config = config::load(source.clone(), &ident()).for_start()?;
    config.node.seed =
        getrandom::u64().map_err(|error| system("get a random seed")(std::io::Error::other(error.to_string())))?;
    // Authorized clients must be able to reach the socket, even if the daemon was started with umask 077.
    let inherited_umask = umask(Mode::from_bits_truncate(0o022));
    log::keep_umask(inherited_umask);
    let run_dir = Arc::new(RunDir::claim(config::run_dir(), config.socket_mode)?);
    let dir = run_dir.path();
    // Signals are blocked here, so that the log thread and all later threads inherit the mask.
    let signals = block_signals().map_err(system("set up signal handling"))?;
    let (_pid_file, pid_file_error) = claim_pid_file(args.pid_file.as_deref(), dir)?;
    config.net.as_ref().map_or(Ok(()), process::check_endpoint)?;
    log::abort_on_panic();
    let _logger = log::init(&config.log)?;
    // crm_report and crm history find each start and stop by the words "Corosync Cluster Engine".
    log::notice!(
        Subsystem::Main,
        "Evensong {version} (in place of Corosync Cluster Engine {COROSYNC_VERSION}) starting up"
    );
    for operand in &args.operands {
        let operand = printable(operand.as_encoded_bytes());
        log::warning!(Subsystem::Main, "Ignoring the argument '{operand}'. To name a configuration file, use -c");
    }
    if let Source::File(path) = &source {
        log::notice!(Subsystem::Config, "Using configuration file {}", path.display());
    }
    for note in &config.notes {
        log::log(note.severity.into(), Subsystem::Config, note.for_log());
    }
    if let Some(error) = pid_file_error {
        log::warning!(Subsystem::Main, "Init scripts will not find this daemon: {error}; select another file with -l");
    }
    flight::set_crash_dump_dir(&config.system.state_dir);
    log::report_fatal_signals();
    let state_in = |dir: &Path| State::new(dir, config.node.node, !config.node.has_peers());
    let state = state_in(&config.system.state_dir);
    let previous = config.system.previous_state_dir.as_deref().map(state_in);
    cluster_mark::set(&config);
    process::restore(&state, previous.as_ref(), &mut config.node);
    let (state_dir, node) = (config.system.state_dir.clone(), config.node.node.0);
    let result = serve(config, &run_dir, signals, background, state, version);
    if let Err(error) = &result {
        log::error!(Subsystem::Main, "{error}");
        History::open(&state_dir, node).add(Record::new(event::STOP, format!("Failed: {error}")));
    }
    match result.as_ref().map_or_else(Error::exit_code, |status| *status) {
        0 => log::notice!(Subsystem::Main, "Corosync Cluster Engine exiting normally"),
        status => log::error!(Subsystem::Main, "Corosync Cluster Engine exiting with status {status}"),
    }
    result
}

/// Logs the error of [`run`], unless the logger has got it.
pub fn log_error(args: &Args, error: &Error) {
    let source = Source::locate(args.config.as_deref());
    log::report_startup_error(&ident(), &error.to_string(), move || config::log_settings(&source, &ident()));
}

/// Claims the pid file given with `-l` or else, in the default run directory, corosync's pid file. An unprivileged
/// daemon cannot create corosync's file and runs without it; the second value is then the error.
///
/// In the default run directory, a lock on corosync's file prevents the start even if `-l` names another file.
fn claim_pid_file(named: Option<&Path>, run_dir: &Path) -> Result<(Option<PidFile>, Option<Error>), Error> {
    let default = (run_dir == Path::new(DEFAULT_RUN_DIR)).then_some(Path::new(PidFile::DEFAULT));
    default.map_or(Ok(()), PidFile::check_unlocked)?;
    match named.or(default).map(PidFile::claim).transpose() {
        Err(error @ Error::Lock { .. }) if named.is_none() => Ok((None, Some(error))),
        result => Ok((result?, None)),
    }
}

fn serve(
    mut config: DaemonConfig,
    run_dir: &Arc<RunDir>,
    signals: SignalFd,
    background: Option<Background>,
    state: State,
    version: &str,
) -> Result<u8, Error> {
    let health = Guarded::new(Health::start(Setup::new(&config), version));
    let (dir, socket) = (run_dir.path(), run_dir.listen().map_err(system("listen for clients"))?);
    let mut listeners = vec![native::listener(socket, run_dir.socket_path())];
    listeners.extend(config.foreign_ipc.listen(dir));
    process::prepare(&config.system, config.limits.clients_max + Limits::RESERVE);
    let (work_dir, writer) = (config.system.state_dir.clone(), Writer::new(state, config.node.last_ring_seq));
    let lock_memory = config.system.lock_memory;
    let (promises, inherited) = PromiseRecord::open(dir, &config.node);
    config.node.inherited = inherited;
    let (source, run_dir) = (config.source.clone(), Arc::clone(run_dir));
    let cluster_name = config.node.cluster_name.clone();
    let env = Process { source, background, run_dir, work_dir, writer, cluster_name, promises, lock_memory };
    let backlog_max =
        crate::sys::memory::usable().map_or(config.limits.backlog_max, |bytes| bytes / BACKLOG_MEMORY_DIVISOR);
    let ipc = Server::new(Limits { backlog_max, ..config.limits });
    let initial_links = config::standalone_links(&config);
    let open = |net| net::open(config.node.node, net, std::time::Instant::now());
    let net = config.net.map(open).transpose().map_err(system("initialize the transport"))?;
    let mut node = Node::new(config.node);
    node.handle(Input::Links(initial_links), Instant(0));
    let mut edits = config::edits(node.map(), &config.keys);
    edits.extend(config_path_edit(&config.source));
    node.handle(Input::Map(edits), Instant(0));
    EventLoop::new(node, ipc, listeners, signals, net, health, env)
        .and_then(|mut event_loop| event_loop.run())
        .map_err(system("run the event loop"))
}

/// The cmap edit that publishes the path of the active configuration file; `None` for the default path or the built-in
/// configuration.
fn config_path_edit(source: &Source) -> Option<MapEdit> {
    let Source::File(path) = source else { return None };
    let value = Value::text(path.to_string_lossy().into_owned());
    (path != Path::new(config::DEFAULT_FILE)).then(|| MapEdit::SetStat { key: CONFIG_FILE.to_owned(), value })
}

fn system(what: &'static str) -> impl FnOnce(std::io::Error) -> Error {
    move |source| Error::System { what, source }
}

fn block_signals() -> std::io::Result<SignalFd> {
    let mut set = SigSet::empty();
    SIGNALS.into_iter().for_each(|signal| set.add(signal));
    let signals = SignalFd::with_flags(&set, SfdFlags::SFD_CLOEXEC | SfdFlags::SFD_NONBLOCK)?;
    // Exceeding `RLIMIT_FSIZE` must fail the system call instead of killing the daemon.
    set.add(Signal::SIGXFSZ);
    set.thread_block()?;
    Ok(signals)
}

/// The name under which the daemon was started. It is the daemon's identifier in the log, and monitoring tools
/// select log lines by it.
pub fn ident() -> String {
    let path = std::env::args_os().next().map(PathBuf::from).unwrap_or_default();
    let name = path.file_name().map(|name| name.to_string_lossy().into_owned());
    name.unwrap_or_else(|| "evensongd".to_owned())
}

/// Provides the event loop with logging, persistent state and the sentinel.
struct Process {
    source: Source,
    background: Option<Background>,
    run_dir: Arc<RunDir>,
    /// The state directory, which also becomes the working directory.
    work_dir: PathBuf,
    writer: Writer,
    /// The cluster to which the stored quorum memory belongs.
    cluster_name: String,
    promises: PromiseRecord,
    lock_memory: bool,
}

impl Environment for Process {
    fn write_log(&mut self, LogEvent { level, subsystem, text, source }: LogEvent) {
        let level = match level {
            LogLevel::Error => Level::Error,
            LogLevel::Warning => Level::Warning,
            LogLevel::Notice => Level::Notice,
            LogLevel::Info => Level::Info,
            LogLevel::Debug => Level::Debug,
        };
        let known = Subsystem::ALL.into_iter().find(|known| known.name() == subsystem);
        log::log_from(level, known.unwrap_or(Subsystem::Main), text, source);
    }

    fn ready(&mut self) -> std::io::Result<()> {
        // The state directory becomes the working directory, because cts-lab and crm_report look for core files there.
        // If that fails, the daemon changes to `/`, because it must not keep any other file system busy.
        std::env::set_current_dir(&self.work_dir).or_else(|_| std::env::set_current_dir("/"))?;
        log::notice!(Subsystem::Main, "Ready for clients");
        if let Err(error) = evensong_notify::notify_ready() {
            log::warning!(Subsystem::Main, "Could not report readiness to the service manager: {error}");
        }
        self.background.take().map_or(Ok(()), |background| background.ready().map_err(std::io::Error::other))
    }

    fn extend_stop_timeout(&mut self, time: Duration) {
        if let Err(error) = evensong_notify::extend_timeout(time) {
            log::warning!(Subsystem::Main, "Could not ask the service manager for more time to stop: {error}");
        }
    }

    fn start_sentinel(&mut self, node: u32) -> std::io::Result<Sentinel> {
        Sentinel::start(self.lock_memory, &self.work_dir, node)
    }

    fn store_ring_seq(&mut self, seq: u64) {
        self.writer.store_ring_seq(seq);
    }

    fn ring_seq_is_pending(&mut self) -> bool {
        self.writer.is_pending()
    }

    fn store_expected_votes(&mut self, votes: u32) {
        self.writer.store_expected_votes(votes);
    }

    fn store_quorum_memory(&mut self, memory: &QuorumMemory) {
        self.writer.store_quorum_memory(QuorumRecord::new(&self.cluster_name, memory));
    }

    fn store_promises(&mut self, promises: Inherited) {
        self.promises.store(promises);
    }

    fn state_dir(&self) -> PathBuf {
        self.work_dir.clone()
    }

    fn run_dir(&self) -> &Arc<RunDir> {
        &self.run_dir
    }

    fn source(&self) -> Source {
        self.source.clone()
    }

    fn reopen_logs(&mut self) {
        log::reopen();
        log::notice!(Subsystem::Config, "Reopening log files and reloading the configuration");
    }

    fn apply_log_settings(&mut self, map: &Map) {
        let (config, problems) = config::log(map, &ident());
        for problem in problems.iter().filter(|problem| problem.severity >= Severity::Warning) {
            log::log(problem.severity.into(), Subsystem::Config, problem.for_log());
        }
        log::reconfigure(config);
    }
}

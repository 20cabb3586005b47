//! Fails each kind of system call of a running daemon, once and persistently, and exhausts each limit of its process.
//!
//! One node of two does everyday work during the fault: a client joins, members send, and an operator reloads, dumps the
//! blackbox and asks for the status. strace injects the errors. It also shows which calls that work makes, so a new kind
//! of call is tested without a change here.

use std::collections::BTreeSet;
use std::path::Path;
use std::time::{Duration, Instant};

use c_tests::lab::Engine::Evensong;
use c_tests::lab::{Config, Group, Lab, Node};
use c_tests::process::find_in_path;
use c_tests::{skip, stage, Finished, Program, Running};
use nix::errno::Errno;
use nix::sys::signal::Signal;

use crate::life::{cpu_seconds, until};

/// How long a fault lasts. That is less than the failure timeout, so the node should stay in the ring.
const FAULT: Duration = Duration::from_millis(2500);
/// The clusters that run side by side. They mostly wait.
const CLUSTERS: usize = 4;

/// The calls that return no error for valid arguments. The C library takes their results on trust.
const INFALLIBLE: &str =
    "brk clock_gettime clock_nanosleep close exit futex geteuid getpid gettid getuid munmap prlimit64 \
    restart_syscall rseq rt_sigaction rt_sigprocmask rt_sigreturn sched_yield set_robust_list sigaltstack uname";
/// Without these calls the daemon cannot wait for work, allocate or encrypt. It must then exit with the cause.
const ESSENTIAL: [&str; 7] = ["epoll_pwait2", "epoll_pwait", "epoll_wait", "getrandom", "mmap", "mprotect", "mremap"];
/// The failure of these calls may cost nothing, and so may go unreported.
const OPTIONAL: [(&str, &str); 14] = [
    ("mremap", "the allocator copies instead"),
    ("madvise", "it only returns memory early"),
    ("prctl", "it only names a thread"),
    ("sched_getaffinity", "it only helps to avoid a client's CPU"),
    ("sched_setaffinity", "it only helps to avoid a client's CPU"),
    ("sched_getscheduler", "it only decides whether a busy loop pauses"),
    ("getrusage", "it only decides whether a busy loop pauses"),
    ("lseek", "it only estimates the size of a file before it is read"),
    ("newfstatat", "it only estimates a size, or checks whether the time zone has changed"),
    ("getsockname", "a reload lists the host's addresses, and fails if it needs them to identify the node"),
    ("recvmsg", "it belongs to the same listing"),
    ("statfs", "it only probes the state directory, and the next probe replaces the result"),
    ("getdents64", "it only finds old dumps, which the next dump removes"),
    ("unlink", "it only removes old dumps"),
];

#[derive(Clone, Debug)]
enum Fault {
    /// The first call of this kind in each thread fails.
    Once(String),
    /// Every call of this kind fails.
    Always(String),
    /// A limit of the process is lowered, given as an option of prlimit. The calls beyond it fail with this error.
    Limit(&'static str, Errno),
}

const LIMITS: [Fault; 3] = [
    Fault::Limit("nofile=8", Errno::EMFILE),
    Fault::Limit("fsize=1", Errno::EFBIG),
    Fault::Limit("as=1", Errno::ENOMEM),
];

impl Fault {
    /// An error that the kernel can return for this call.
    fn errno(&self) -> Errno {
        match self {
            Fault::Limit(_, errno) => *errno,
            Fault::Once(call) | Fault::Always(call) => match call.as_str() {
                "openat" | "socket" | "memfd_create" => Errno::ENFILE,
                "read" | "write" | "pread64" | "pwrite64" | "fsync" | "fdatasync" | "rename" | "getdents64" => {
                    Errno::EIO
                }
                "clone" | "clone3" => Errno::EAGAIN,
                _ => Errno::ENOMEM,
            },
        }
    }

    fn may_end_the_daemon(&self) -> bool {
        match self {
            Fault::Once(call) | Fault::Always(call) => ESSENTIAL.contains(&call.as_str()),
            Fault::Limit(_, errno) => *errno == Errno::ENOMEM,
        }
    }

    /// Whether the daemon must name the error even if all work succeeds.
    fn must_be_named(&self) -> bool {
        match self {
            Fault::Once(_) => false,
            Fault::Always(call) => OPTIONAL.iter().all(|(optional, _)| optional != call),
            Fault::Limit(..) => true,
        }
    }
}

/// Two nodes with a member of one group on each. The faults hit node 1.
struct Scene {
    group: Group,
    /// The value of `totem.token` in the file, which changes for each reload.
    token: u32,
    lab: Lab,
}

/// What an operator has seen during one fault.
struct Outcome {
    commands: Vec<Finished>,
    /// The share of a CPU that the daemon and its tracer have used once the work was done.
    load: f64,
    /// The system calls, as strace prints them.
    trace: String,
}

impl Scene {
    fn form() -> Option<Scene> {
        let lab = Lab::new(2)?;
        lab.configure(Scene::config(5000));
        lab.form(&[Evensong; 2]);
        Some(Scene { group: Group::join(&lab, "work", &[1, 2]), token: 5000, lab })
    }

    fn config(token: u32) -> Config {
        Config::default().knet().crypto("aes256", "sha256").token(token)
    }

    fn node(&self) -> &Node {
        self.lab.node(1)
    }

    fn command(&self, path: &str, arguments: &[&str]) -> Running {
        self.node().client(stage::usr().join(path)).args(arguments).timeout(Duration::from_secs(60)).spawn()
    }

    /// Starts to trace the daemon into `file`, and waits until that has taken effect.
    fn trace(&self, file: &Path, options: &[String]) -> Running {
        let pid = self.node().pid().to_string();
        let tracer = Program::new("strace").args(["-f", "-s0", "-p", &pid, "-o"]).arg(file).args(options).spawn();
        until("strace has attached", || tracer.stderr_text().contains("attached"));
        tracer
    }

    fn limit(&self, option: &str) -> Finished {
        Program::new("prlimit")
            .args(["--noheadings", "--output=SOFT", "--pid", &self.node().pid().to_string(), option])
            .run()
    }

    /// Does the everyday work, during a fault if there is one.
    fn work(&mut self, fault: Option<&Fault>) -> Outcome {
        self.token += 1;
        self.lab.configure(Scene::config(self.token));
        // The members get their orders first, because some faults end the daemon and its clients at once.
        let living = self.group.living();
        self.group.talk(&living, 2, 100);
        let file = tempfile::NamedTempFile::new_in(stage::scratch()).expect("the scratch directory is writable");
        let inject = |call: &str, when: &str| {
            let errno = fault.map(Fault::errno).expect("a fault");
            vec![format!("--trace={call}"), format!("--inject={call}:error={errno:?}:when={when}")]
        };
        let (options, repair) = match fault {
            Some(Fault::Once(call)) => (inject(call, "1"), None),
            Some(Fault::Always(call)) => (inject(call, "1+"), None),
            Some(Fault::Limit(option, _)) => {
                let name = option.split('=').next().expect("a name");
                let before = self.limit(&format!("--{name}")).stdout;
                self.limit(&format!("--{option}:")).expect_success();
                (vec!["--trace=none".to_owned()], Some(format!("--{name}={}:", before.trim())))
            }
            None => (Vec::new(), None),
        };
        let (mut tracer, pid) = (self.trace(file.path(), &options), self.node().pid());
        let newcomer = self.group.add(self.lab.node(1));
        let mut commands =
            vec![self.command("sbin/corosync-cfgtool", &["-R"]), self.command("bin/corosync-blackbox", &[])];
        std::thread::sleep(FAULT - Duration::from_secs(1));
        // A member that is refused tries again every millisecond, and that work must not be taken for a spin.
        if self.group.stream(newcomer).own == (0, 0) {
            self.group.kill(newcomer);
        }
        commands.push(self.command("bin/evensong", &["status", "--json"]));
        let used = || cpu_seconds(pid) + cpu_seconds(tracer.pid());
        let (start, before) = (Instant::now(), used());
        std::thread::sleep(Duration::from_secs(1));
        let load = (used() - before) / start.elapsed().as_secs_f64();
        tracer.signal(Signal::SIGINT);
        tracer.finish();
        // The daemon may have ended, and then has no limits.
        repair.into_iter().for_each(|option| _ = self.limit(&option));
        commands.push(self.command("bin/evensong", &["status", "--json"]));
        let commands = commands.into_iter().map(Running::finish).collect();
        Outcome { commands, load, trace: std::fs::read_to_string(file.path()).expect("strace has written the file") }
    }

    /// The kinds of system call that the work makes, and that can fail.
    fn calls(&mut self) -> BTreeSet<String> {
        let trace = self.work(None).trace;
        let names = trace.lines().filter_map(|line| Some(line.split_whitespace().nth(1)?.split_once('(')?.0));
        names.filter(|name| INFALLIBLE.split(' ').all(|infallible| infallible != *name)).map(str::to_owned).collect()
    }

    /// Plays a fault, and returns the first expectation that the daemon has not met.
    fn play(&mut self, fault: &Fault) -> Result<(), String> {
        let logged = self.node().log().len();
        let Outcome { commands, load, trace } = self.work(Some(fault));
        let log = self.node().log()[logged..].to_owned();
        let outputs = String::from_iter(commands.iter().map(|done| format!("{}{}", done.stdout, done.stderr)));
        let check = |holds: bool, what: &str| holds.then_some(()).ok_or_else(|| format!("{fault:?}: {what}\n{log}"));
        let names_cause = |text: &str| text.contains(&strerror(fault.errno())) || text.contains(fault.errno().desc());
        check(commands.iter().all(|done| done.status.is_some()), "a command hangs")?;
        if let Some(status) = self.node().ended_within(Duration::ZERO) {
            check(fault.may_end_the_daemon() && !status.success(), &format!("the daemon has ended ({status})"))?;
            return check(names_cause(&log) || log.contains("memory allocation of"), "the exit has no cause");
        }
        check(load < 0.5, &format!("the loop spins, with {load:.2} of a CPU"))?;
        let is_applied = self.node().tool("corosync-cmapctl -g totem.token").contains(&format!("= {}", self.token));
        check(is_applied || commands[0].code() != Some(0), "the reload reports success, but was not applied")?;
        let has_struck = trace.contains("INJECTED") || matches!(fault, Fault::Limit(..));
        let has_failed = commands[..2].iter().any(|done| done.code() != Some(0));
        // The C library reports a thread without a stack with an error of its own.
        let is_named = names_cause(&outputs) || names_cause(&log) || log.contains("Cannot start a thread");
        check(is_named || !(has_failed || has_struck && fault.must_be_named()), &format!("no cause in\n{outputs}"))?;
        // A member that is still running has had no error, so it must get every message.
        until("all members have joined or failed", || {
            self.group.living().into_iter().all(|member| !self.group.stream(member).members().is_empty())
        });
        let living = self.group.living();
        self.group.wait_for_members(&living);
        self.group.settle(&living);
        self.group.check();
        check(living.starts_with(&[0, 1]), "a client that was connected has lost its connection")
    }
}

fn strerror(errno: Errno) -> String {
    std::io::Error::from(errno).to_string().split(" (").next().unwrap_or_default().to_owned()
}

/// Plays each fault on a new cluster, so that no report stems from an earlier one.
fn play_all(faults: &[Fault]) {
    let play = |fault: &Fault| Scene::form().expect("the lab has worked before").play(fault).err();
    let unmet: Vec<String> = std::thread::scope(|scope| {
        let share =
            |first| scope.spawn(move || Vec::from_iter(faults.iter().skip(first).step_by(CLUSTERS).filter_map(play)));
        let threads = Vec::from_iter((0..CLUSTERS).map(share));
        threads.into_iter().flat_map(|thread| thread.join().expect("the members must get their messages")).collect()
    });
    assert!(unmet.is_empty(), "{} of {} faults:\n{}", unmet.len(), faults.len(), unmet.join("\n"));
}

#[test]
fn a_daemon_that_cannot_accept_or_receive_does_not_spin_and_names_the_cause() {
    if find_in_path("strace").is_none() {
        skip!("strace is not installed");
    }
    if Lab::new(1).is_some() {
        play_all(&["accept4", "recvmmsg", "clone3"].map(|call| Fault::Always(call.to_owned())));
    }
}

#[test]
#[ignore = "takes minutes: make test-failures"]
fn no_failed_system_call_and_no_exhausted_limit_goes_unnoticed() {
    let Some(calls) = Scene::form().map(|mut scene| scene.calls()) else { return };
    assert!(["accept4", "sendmsg", "openat"].iter().all(|call| calls.contains(*call)), "{calls:?}");
    c_tests::note(&format!("the system calls: {calls:?}"));
    let faults = calls.into_iter().flat_map(|call| [Fault::Once(call.clone()), Fault::Always(call)]);
    play_all(&Vec::from_iter(faults.chain(LIMITS)));
}

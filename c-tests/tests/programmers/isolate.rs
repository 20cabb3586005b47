//! `evensong sandbox --isolate`, and the other way to serve old programs without root: `foreign_ipc: yes`.
//!
//! A lab node stands in for the host. Its own daemon is node 7, so the node id that a client reports shows which daemon
//! the client has reached.

use std::os::fd::AsRawFd;
use std::path::Path;

use c_tests::compile::{compile_as, source};
use c_tests::lab::{Config, Engine, Lab, Node};
use c_tests::{compile, stage, Against, Program, Running};
use nix::sys::socket::{connect, socket, AddressFamily, SockFlag, SockType, UnixAddr};

use crate::TIMEOUT;

const ROOT: u32 = 0;
const USER: u32 = 4001;
const HOST_NODE: u32 = 7;
/// A release for each socket name and kind of shared memory, as `c/openais/transport.h` numbers them, and its library.
const STATIC: [(u32, &str); 5] =
    [(805, "openais"), (806, "openais"), (920, "openais"), (1000, "corosync-1"), (1410, "corosync-1")];

struct Host {
    lab: Lab,
    /// The command of a cpg client for each IPC dialect, and the library that it uses.
    clients: Vec<(String, &'static str)>,
}

impl Host {
    /// Installs evensong and the clients in `/var/opt`, where an ordinary user can run them.
    fn new() -> Option<Host> {
        let lab = Lab::new(1)?;
        lab.configure(Config::default().id(1, HOST_NODE).section(&format!("uidgid {{\nuid: {USER}\n}}")));
        let node = lab.node(1);
        node.shell(&format!(
            "mkdir -p /var/opt && cd '{}' && cp -L --parents bin/evensong sbin/evensongd sbin/evensong-sentinel \
             lib/libcpg.so.4 lib/libcorosync_common.so.4 /var/opt",
            stage::usr().display()
        ));
        let install = |path: &Path, name: &str| node.shell(&format!("cp '{}' /var/opt/{name}", path.display()));
        install(&compile(&source("lab/member.c"), Against::Staged), "native");
        // Without its environment, the second client looks in the default run directory.
        let native = ["env", "env -i"].map(|env| (format!("{env} LD_LIBRARY_PATH=/var/opt/lib ./native"), "evensong"));
        let mut clients = Vec::from(native);
        for (release, library) in STATIC {
            let program = compile_as(&source("openais/cpg.c"), &format!("static-{release}-64"), |command| {
                command.arg("-static").arg(format!("-DRELEASE={release}")).arg("-I").arg(stage::include());
            });
            install(&program, &format!("static-{release}"));
            clients.push((format!("./static-{release}"), library));
        }
        if Engine::Corosync.is_available() {
            install(&compile(&source("lab/member.c"), Against::System), "libqb");
            clients.push(("env -i ./libqb".to_owned(), "corosync"));
        }
        node.shell("chmod -R a+rX /var/opt && mount -t tmpfs lab /tmp");
        // As on a host with systemd, mounts propagate from new mount namespaces unless those prevent it.
        node.shell("mount --make-rshared /");
        Some(Host { lab, clients })
    }

    /// As `new`, for a test in which the ordinary user needs a user namespace.
    fn with_user_namespaces() -> Option<Host> {
        let host = Host::new()?;
        if host.shell(USER, "unshare --map-root-user --net --mount true").run().code() != Some(0) {
            c_tests::skipped("this host forbids or restricts user namespaces");
            return None;
        }
        Some(host)
    }

    fn node(&self) -> &Node {
        self.lab.node(1)
    }

    fn start_daemon(&self) {
        self.node().launch_executable(Engine::Evensong, "/var/opt/sbin/evensongd".as_ref());
        self.node().ready();
    }

    fn use_socket_files(&self) {
        self.node().shell("mkdir -p /etc/libqb && touch /etc/libqb/force-filesystem-sockets");
    }

    fn shell(&self, user: u32, script: &str) -> Program {
        let script = format!("cd /var/opt; PATH=/var/opt/bin:/var/opt/sbin:$PATH; {script}");
        let ids = [format!("--reuid={user}"), format!("--regid={user}")];
        let program = self.node().program("setpriv").args(ids).args(["--clear-groups", "sh", "-ec", &script]);
        program.env_remove("TMPDIR").env_remove("EVENSONG_SANDBOX").timeout(2 * TIMEOUT)
    }

    fn output(&self, user: u32, script: &str) -> String {
        self.shell(user, script).run().expect_success().stdout.clone()
    }

    fn sandbox(&self, user: u32) -> Running {
        let mut sandbox = self.shell(user, "exec evensong sandbox --isolate --nodes 2").spawn();
        sandbox.expect_line("Ctrl-C");
        sandbox
    }

    /// Starts each client under the command `wrapper`, and checks that a message of its own is delivered on `node`.
    fn connect_all(&self, user: u32, wrapper: &str, node: u32) -> Vec<Running> {
        let connect = |(number, (client, _)): (usize, &(String, &str))| {
            let mut running = self.shell(user, &format!("exec {wrapper} {client} group{number}")).spawn();
            running.say("mark hello");
            let delivery = running.expect_line("mark ");
            assert!(delivery.starts_with(&format!("mark {node} ")), "{wrapper} {client}: {delivery}");
            running
        };
        self.clients.iter().enumerate().map(connect).collect()
    }
}

fn each_client_reaches_only_its_own_side(host: &Host, user: u32) {
    let view = || host.output(ROOT, "cat /proc/mounts; ls /run /run/evensong/");
    host.start_daemon();
    let before = view();
    let _sandbox = host.sandbox(user);
    assert_eq!(view(), before);
    host.connect_all(user, "evensong sandbox run 1", 1);
    host.connect_all(user, "", HOST_NODE);

    // A client whose own daemon is gone must not fall back to the other one.
    let expect_no_daemon = |wrapper: &str| {
        for (client, _) in &host.clients {
            let done = host.shell(user, &format!("true | {wrapper} {client} group")).run();
            assert!(done.stdout.contains("gone initialize"), "{wrapper} {client}: {}{}", done.stdout, done.stderr);
        }
    };
    host.output(user, "evensong sandbox kill 1");
    expect_no_daemon("evensong sandbox run 1");
    host.node().stop();
    host.output(user, "evensong sandbox restart 1");
    expect_no_daemon("");
    host.connect_all(user, "evensong sandbox run 1", 1);
}

#[test]
fn clients_of_every_dialect_stay_on_their_side_of_an_ordinary_users_sandbox() {
    let Some(host) = Host::with_user_namespaces() else { return };
    each_client_reaches_only_its_own_side(&host, USER);
}

#[test]
fn a_sandbox_of_root_neither_uses_nor_replaces_the_socket_files_of_the_host() {
    let Some(host) = Host::new() else { return };
    host.use_socket_files();
    each_client_reaches_only_its_own_side(&host, ROOT);
}

#[test]
fn without_any_option_no_program_reaches_the_daemon_of_the_host() {
    let Some(host) = Host::with_user_namespaces() else { return };
    host.start_daemon();
    host.connect_all(USER, "evensong sandbox -n 1 --", 1);

    let script = "unshare --map-current-user --keep-caps sh -ec '
        echo 0 >/proc/sys/user/max_user_namespaces
        setpriv --bounding-set=-all --inh-caps=-all --ambient-caps=-all evensong sandbox -- echo started'";
    let done = host.shell(USER, script).run();
    assert_eq!((done.code(), done.stdout.as_str()), (Some(1), ""), "{}", done.stderr);
    assert!(done.stderr.contains("A cluster daemon runs on this host"), "{}", done.stderr);
}

#[test]
fn a_sandbox_that_is_not_isolated_stops_when_the_host_starts_a_daemon() {
    let Some(host) = Host::new() else { return };
    let mut sandbox = host.shell(USER, "exec evensong sandbox -n 1 -- sh -c 'echo started; exec sleep 600'").spawn();
    sandbox.expect_line("started");
    host.start_daemon();
    host.lab.wait_until("the sandbox ends", || sandbox.ended().is_some());
    assert!(sandbox.stderr_text().contains("A cluster daemon has started"), "{}", sandbox.stderr_text());
}

/// The kernel lists such a connection under the name of the other daemon's socket, although no daemon listens here.
#[test]
fn a_connection_to_the_daemon_of_a_container_neither_isolates_nor_stops_a_sandbox() {
    let Some(lab) = Lab::new(2) else { return };
    let (host, container) = (lab.node(1), lab.node(2));
    container.start(Engine::Evensong);
    let address = UnixAddr::new(&container.path("/run/evensong/ipc.sock")).expect("the path fits");
    let client = host.within(|| socket(AddressFamily::Unix, SockType::Stream, SockFlag::SOCK_CLOEXEC, None));
    let client = client.expect("a socket");
    // A paused daemon cannot close a connection that stays silent.
    container.pause();
    let sandbox = host.program(stage::usr().join("bin/evensong")).env("TMPDIR", "/run").timeout(2 * TIMEOUT);
    let script = "echo started; read -r _; evensong sandbox run 1 true";
    let sandbox = sandbox.args(["sandbox", "--nodes", "1", "--", "sh", "-ec", script]);

    let mut earlier = sandbox.spawn();
    earlier.expect_line("started");
    connect(client.as_raw_fd(), &address).expect("the container's daemon listens");
    assert!(host.shell("cat /proc/net/unix").contains(" /run/evensong/ipc.sock\n"));
    earlier.say("go");
    earlier.finish().expect_success();

    let mut later = sandbox.spawn();
    later.say("go");
    assert_eq!(later.finish().expect_success().stderr, "");
}

#[test]
fn shared_memory_and_semaphores_are_private_and_go_with_the_sandbox() {
    let Some(host) = Host::with_user_namespaces() else { return };
    let create = "ipcmk -M 4096 -S 1 >/dev/null; mktemp -p /dev/shm >/dev/null";
    let count = "{ ls /dev/shm; ipcs | grep ^0x; } | wc -l";
    host.output(USER, create);
    let inside = format!("evensong sandbox --isolate -n 1 -- sh -c '{count}; {create}; {create}; {count}'");
    assert_eq!(host.output(USER, &format!("{inside}; {count}; ls /tmp")), "0\n6\n3\n");
}

#[test]
fn the_command_keeps_its_user_directory_and_exit_status_even_below_hidden_directories() {
    let Some(host) = Host::with_user_namespaces() else { return };
    let script = "mkdir /run/work; cp -r /var/opt /run/prefix; cp /bin/sh /dev/shm/shell; cd /run/work; touch input
        TMPDIR=/dev/shm /run/prefix/bin/evensong sandbox --isolate -n 2 -- /dev/shm/shell -c '
            id -u; grep CapEff /proc/self/status; ls /run/work
            true | evensong sandbox run 2 /var/opt/native group | grep -o \"^self .\"; exit 42' || echo $?
        ls /dev/shm";
    assert_eq!(host.output(USER, script), "4001\nCapEff:\t0000000000000000\ninput\nself 2\n42\nshell\n");
}

#[test]
fn without_user_namespaces_nothing_runs_and_another_way_is_named() {
    let Some(host) = Host::with_user_namespaces() else { return };
    // The limit applies only inside the new user namespace. setpriv then drops the capabilities that came with it, as
    // a container does for root.
    for (user, advice) in [(ROOT, "CAP_SYS_ADMIN"), (USER, "user namespaces")] {
        let script = format!(
            "unshare --map-user={user} --map-group={user} --keep-caps sh -ec '
                echo 0 >/proc/sys/user/max_user_namespaces
                setpriv --bounding-set=-all --inh-caps=-all evensong sandbox --isolate -- echo started'"
        );
        let done = host.shell(USER, &script).run();
        assert_eq!((done.code(), done.stdout.as_str()), (Some(1), ""), "{}", done.stderr);
        assert!(done.stderr.contains(advice) && done.stderr.contains("foreign_ipc: yes"), "{}", done.stderr);
        assert_eq!(done.stderr.contains("sudo"), user == USER, "{}", done.stderr);
    }
    assert_eq!(host.output(USER, "ls /tmp"), "");
}

/// Starts a daemon with the commands that evensong(8) gives for hosts without user namespaces.
fn daemon_with_foreign_ipc(host: &Host, user: u32) -> Running {
    let page = std::fs::read_to_string(stage::root().join("man/evensong.8")).expect("the page");
    let section = page.lines().skip_while(|line| *line != ".SH ISOLATION");
    let example = section.skip_while(|line| *line != ".EX").skip(1).take_while(|line| *line != ".EE");
    let daemon = host.shell(user, &Vec::from_iter(example).join("\n").replace(r"\-", "-")).spawn();
    host.lab.wait_until("the daemon is ready", || daemon.stderr_text().contains("Ready for clients"));
    daemon
}

#[test]
fn an_explicit_foreign_ipc_works_in_any_run_directory() {
    let Some(mut host) = Host::new() else { return };
    let _daemon = daemon_with_foreign_ipc(&host, USER);
    host.clients.retain(|(_, library)| *library != "evensong");
    host.connect_all(USER, "", 1);
}

#[test]
fn a_second_daemon_with_foreign_ipc_leaves_the_first_its_clients() {
    let Some(host) = Host::new() else { return };
    host.use_socket_files();
    host.start_daemon();
    let second = daemon_with_foreign_ipc(&host, ROOT);
    assert!(second.stderr_text().contains("Cannot listen on /tmp/cpg"), "{}", second.stderr_text());
    host.connect_all(ROOT, "", HOST_NODE);
}

#[test]
fn status_names_the_library_of_each_client() {
    let Some(host) = Host::new() else { return };
    host.start_daemon();
    let running = host.connect_all(ROOT, "", HOST_NODE);
    let [text, json] = ["evensong status", "evensong status --json"].map(|line| host.shell(ROOT, line).run().stdout);
    let json: serde_json::Value = serde_json::from_str(&json).expect("JSON");
    for (command, library) in &host.clients {
        let name = command.rsplit('/').next().expect("a name");
        let client = json["clients"].as_array().expect("a list").iter().find(|client| client["program"] == name);
        assert_eq!(client.expect(name)["libraries"], serde_json::json!([library]));
    }
    assert!(text.lines().any(|line| line.starts_with("static-806") && line.ends_with(" openais")), "{text}");
    drop(running);
    let report = || host.shell(ROOT, "evensong report").run().stdout;
    host.lab.wait_until("only the keys of open connections are left", || {
        let report = report();
        report.contains(".library") && !report.lines().any(|line| line.contains(".library") && line.contains("openais"))
    });
}

#[test]
fn a_user_who_cannot_write_to_the_run_directory_is_told_what_to_do() {
    let Some(host) = Host::new() else { return };
    // The run directory is missing at first, and then belongs to root.
    for (preparation, status) in [("chmod 755 /run", 16), ("mkdir /run/evensong", 17)] {
        host.output(ROOT, &format!("rm -f /etc/corosync/corosync.conf; {preparation}"));
        let done = host.shell(USER, "evensongd -f").run();
        let has_advice = done.stderr.contains("set EVENSONG_RUN_DIR") && done.stderr.contains("evensong sandbox");
        assert!(done.code() == Some(status) && has_advice, "{:?}: {}", done.code(), done.stderr);
    }
}

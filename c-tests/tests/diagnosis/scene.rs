//! `Scene`: a cluster, usually of three nodes, with methods to inject faults and to query the diagnostic commands. Methods that
//! take no node act on node 3, where most faults are injected, unless they concern the whole cluster.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use c_tests::compile::source;
use c_tests::lab::Engine::Evensong;
use c_tests::lab::{Config, Group, Lab};
use c_tests::{compile, stage, Against, Finished, Program, Running};
use serde_json::Value;

pub const FILE: &str = "/etc/corosync/corosync.conf";
pub const KEY: &str = "/etc/corosync/authkey";
/// The timeout for commands and conditions. It is longer than any problem stays listed after its repair.
const TIMEOUT: Duration = Duration::from_secs(120);

pub fn udpu() -> Config {
    Config::default().token(2000).totem("token_coefficient: 0").section("quorum {\n  provider: corosync_votequorum\n}")
}

/// Encrypted knet with one link.
pub fn one_link() -> Config {
    udpu().knet().crypto("aes256", "sha256")
}

/// Encrypted knet with two links.
pub fn knet() -> Config {
    one_link().links(&[0, 1])
}

/// The commands that `advice` has in backquotes.
pub fn quoted(advice: &str) -> Vec<&str> {
    advice.split('`').skip(1).step_by(2).collect()
}

pub struct Scene {
    /// Programs that run until the repair.
    pub running: Vec<Running>,
    pub group: Option<Group>,
    /// A socket that occupies one of the daemon's ports until the repair.
    pub socket: Option<std::net::UdpSocket>,
    /// The correct configuration, which `restore_files` writes.
    pub config: Config,
    /// What status has advised for the fault.
    pub advice: String,
    /// All advice that status and reloads have given.
    shown: RefCell<BTreeSet<String>>,
    pub lab: Lab,
}

impl Scene {
    /// Configures this many nodes, and starts none.
    pub fn new(nodes: usize, config: Config) -> Option<Scene> {
        let lab = Lab::new(nodes)?;
        lab.configure(config.clone());
        lab.disable_gso();
        let shown = RefCell::default();
        Some(Scene { running: Vec::new(), group: None, socket: None, advice: String::new(), shown, config, lab })
    }

    pub fn form(config: Config) -> Option<Scene> {
        let scene = Scene::new(3, config)?;
        scene.start_all();
        Some(scene)
    }

    pub fn start_all(&self) {
        self.lab.form(&vec![Evensong; self.lab.nodes().len()]);
    }

    pub fn numbers(&self) -> Vec<usize> {
        (1..=self.lab.nodes().len()).collect()
    }

    pub fn note_shown(&self, advice: &str) {
        self.shown.borrow_mut().insert(advice.to_owned());
    }

    pub fn shown(&self) -> String {
        self.shown.borrow().iter().cloned().collect::<Vec<_>>().join("\n")
    }

    fn command(&self, node: usize, line: &str) -> Program {
        self.lab.node(node).program(stage::usr().join("bin/evensong")).args(line.split(' ')).timeout(TIMEOUT)
    }

    pub fn evensong(&self, node: usize, line: &str) -> Finished {
        self.command(node, line).run()
    }

    pub fn history(&self, node: usize) -> Vec<Value> {
        serde_json::from_str(&self.evensong(node, "history --json").expect_success().stdout).expect("JSON")
    }

    /// The problems that each of `nodes` lists. A busy machine causes real scheduling pauses. If status lists one
    /// and `pauses` is false, this method clears the daemons' records of pauses, as status advises, so that the next
    /// call does not list them.
    pub fn problems(&self, nodes: &[usize], pauses: bool) -> Vec<Vec<Value>> {
        let running: Vec<Running> = nodes.iter().map(|node| self.command(*node, "status --json").spawn()).collect();
        let problems = |running: Running| {
            let done = running.finish();
            let status: Value = serde_json::from_str(&done.stdout).unwrap_or_else(|_| panic!("{done:?}"));
            let problems = status["problems"].as_array().expect("a list").clone();
            assert_eq!(done.code() == Some(0), problems.is_empty() && status["quorum"]["quorate"] == true, "{done:?}");
            problems
        };
        let answers: Vec<Vec<Value>> = running.into_iter().map(problems).collect();
        for problem in answers.iter().flatten() {
            self.note_shown(problem["advice"].as_str().expect("a text"));
        }
        if !pauses && answers.concat().iter().any(|problem| problem["kind"] == "paused") {
            nodes.iter().for_each(|node| _ = self.lab.node(*node).tool("corosync-cmapctl -C schedmiss"));
        }
        answers
    }

    #[track_caller]
    pub fn await_ok(&self, what: &str, check: impl Fn(&Scene) -> Result<(), String>) {
        let deadline = Instant::now() + TIMEOUT;
        while let Err(found) = check(self) {
            assert!(Instant::now() < deadline, "{what}: {found}\n{}", self.lab.log_tails());
            std::thread::sleep(Duration::from_millis(700));
        }
    }

    /// Waits until `select` finds a problem among those of `node`, and returns it.
    #[track_caller]
    fn await_problem(&self, node: usize, what: &str, select: impl Fn(&[Value]) -> Option<&Value>) -> Value {
        let found = RefCell::new(Value::Null);
        self.await_ok(what, |scene| {
            let problems = scene.problems(&[node], false).remove(0);
            let problem = select(&problems).ok_or_else(|| format!("{problems:#?}"))?;
            found.replace(problem.clone());
            Ok(())
        });
        found.take()
    }

    /// Waits until `node` lists a problem of this `kind` whose advice contains `words`, and returns that advice.
    #[track_caller]
    pub fn await_advice(&self, node: usize, kind: &str, words: &str) -> String {
        let advice = |problem: &Value| problem["advice"].as_str().expect("a text").to_owned();
        let is_wanted = |problem: &&Value| problem["kind"] == kind && advice(problem).contains(words);
        advice(&self.await_problem(node, &format!("{kind}: {words}"), |problems| problems.iter().find(is_wanted)))
    }

    /// Waits until `node` lists just one problem, which has this `kind` and contains `words`, and returns it.
    #[track_caller]
    pub fn await_only(&self, node: usize, kind: &str, words: &str) -> Value {
        self.await_problem(node, &format!("only {kind}: {words}"), |problems| match problems {
            [problem] if problem["kind"] == kind && problem.to_string().contains(words) => Some(problem),
            _ => None,
        })
    }

    /// Waits until the part `quorum` of a node's status satisfies `holds`.
    #[track_caller]
    pub fn await_votes(&self, node: usize, what: &str, holds: impl Fn(&Value) -> bool) {
        self.await_ok(what, |scene| {
            let status: Value = serde_json::from_str(&scene.evensong(node, "status --json").stdout).expect("JSON");
            if holds(&status["quorum"]) {
                return Ok(());
            }
            Err(format!("{} {}", status["quorum"], status["problems"]))
        });
    }

    /// The command line in `advice` that begins with `program`. It ends with its clause.
    pub fn advised_command(&self, program: &str) -> &str {
        let start = self.advice.find(program).unwrap_or_else(|| panic!("no {program} in: {}", self.advice));
        let rest = &self.advice[start..];
        let ends = [". ", "; ", " there", " on that"].into_iter().filter_map(|end| rest.find(end));
        &rest[..ends.min().unwrap_or(rest.len())]
    }

    /// Runs that command line on `node`, and returns its output.
    pub fn run_advised(&self, node: usize, program: &str) -> String {
        self.lab.node(node).shell(self.advised_command(program))
    }

    /// Waits until no node that runs evensong lists a problem.
    #[track_caller]
    pub fn await_health(&self, when: &str) {
        let mut nodes = self.numbers();
        nodes.retain(|node| self.lab.node(*node).is_running());
        nodes.retain(|node| self.lab.node(*node).engine() == Some(Evensong));
        assert!(!nodes.is_empty(), "no daemon runs {when}\n{}", self.lab.log_tails());
        self.await_ok(&format!("health {when}"), |scene| {
            let problems = scene.problems(&nodes, false);
            problems.concat().is_empty().then_some(()).ok_or_else(|| format!("{problems:#?}"))
        });
    }

    pub fn shell(&self, command: &str) {
        self.lab.node(3).shell(command);
    }

    /// Asserts that evensong's configuration check, `evensongd -t`, on node 3 succeeds with a warning that contains
    /// `words`.
    pub fn assert_test_warns(&self, words: &str) {
        let done = self.lab.node(3).program(stage::daemon()).arg("-t").run();
        let is_warning = |line: &str| line.contains("warning: ") && line.contains(words);
        assert!(done.expect_success().stderr.lines().any(is_warning), "{done:?}");
    }

    /// Replaces text in node 3's corosync.conf.
    pub fn edit(&self, from: &str, to: &str) {
        let text = std::fs::read_to_string(self.lab.node(3).path(FILE)).expect("the file");
        assert!(text.contains(from), "{from}");
        self.lab.node(3).write(FILE, text.replace(from, to));
    }

    /// Stops node 3's daemon if it runs, calls `change`, and starts the daemon again.
    pub fn restart_with(&self, change: impl FnOnce(&Scene)) {
        if self.lab.node(3).is_running() {
            self.lab.node(3).stop();
        }
        change(self);
        self.lab.node(3).launch(Evensong);
        self.lab.node(3).wait_for_log("Ready for clients");
    }

    pub fn restart_edited(&self, from: &str, to: &str) {
        self.restart_with(|scene| scene.edit(from, to));
    }

    pub fn restore_files(&self) {
        self.lab.configure(self.config.clone());
    }

    pub fn reload(&self) -> Finished {
        self.reload_on(1)
    }

    pub fn reload_on(&self, node: usize) -> Finished {
        let cfgtool = self.lab.node(node).program(stage::usr().join("sbin/corosync-cfgtool"));
        let done = cfgtool.arg("-R").timeout(TIMEOUT).run();
        self.note_shown(&done.stderr);
        done
    }

    /// Makes this configuration the correct one and writes it to all nodes, without a reload.
    pub fn change_all(&mut self, config: Config) {
        self.config = config;
        self.restore_files();
    }

    /// Applies the changed files by a reload or by restarts, whichever the advice names.
    pub fn apply_as_advised(&mut self) {
        match ["corosync-cfgtool -R", " and reload", "restart"].map(|words| self.advice.contains(words)) {
            [false, false, false] => panic!("the advice does not say how to apply the change: {}", self.advice),
            [false, false, true] => {
                self.group = None;
                for node in self.lab.nodes() {
                    node.stop();
                    node.restart();
                }
            }
            _ => _ = self.reload().expect_success(),
        }
    }

    /// Adds a firewall rule on node 3 to the hook `input` or `output`.
    pub fn firewall(&self, hook: &str, rule: &str) {
        let chain = format!("add table inet f\nadd chain inet f {hook} {{ type filter hook {hook} priority 0; }}");
        self.lab.rules(3, &format!("{chain}\nadd rule inet f {hook} {rule}\n"));
    }

    /// Keeps the ring busy with frames of full size.
    pub fn talk(&mut self) {
        self.group.insert(Group::join(&self.lab, "talk", &[1, 2])).talk(&[0], 50, 3000);
    }

    pub fn client(&self, node: usize, name: &str) -> Program {
        self.lab.node(node).client(compile(&source(name), Against::Staged)).timeout(3 * TIMEOUT)
    }

    /// Starts a quorum device on a node. `vote` is "1" if the device casts its vote, and "0" if it withholds it.
    pub fn device(&mut self, node: usize, vote: &str) {
        self.running.push(self.client(node, "lab/device.c").arg(vote).spawn());
    }

    /// Starts a group member on node 3 that never reads, and sends it this many megabytes from node 1.
    pub fn stall_reader(&mut self, megabytes: usize) {
        for (node, commands) in [(3, ["stall", "join"]), (1, ["join", &format!("send {} 100000 0", 10 * megabytes)])] {
            let mut client = self.client(node, "lab/flow.c").args(["held", &node.to_string()]).spawn();
            for command in commands {
                client.say(command);
                client.line().expect("an answer");
            }
            self.running.push(client);
        }
    }

    /// Connects clients to node 3, and waits for each. The test's own commands could otherwise take their places.
    pub fn connect_idle_clients(&mut self, count: usize) {
        for id in 0..count {
            let mut client = self.client(3, "lab/flow.c").args(["idle", &id.to_string()]).spawn();
            client.say("state");
            client.expect_line("state");
            self.running.push(client);
        }
    }
}

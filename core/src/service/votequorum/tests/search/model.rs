//! The cluster model of the exhaustive quorum search. It drives real votequorum services through one step, and records
//! when one of the documented exceptions, which allow two quorate rings, starts to apply.
//!
//! A *primary* is a ring that was quorate. A *report* is the state that a node sends during synchronization.

use std::hash::{DefaultHasher, Hash, Hasher};

use super::super::*;
use super::setups::Setup;
use super::Set;
use crate::service::votequorum::history::{Epoch, History};

const DEVICE: &[u8] = b"Q";
/// A time after every timeout has expired. All other inputs happen at time 0.
const LATER: Instant = Instant(1 << 50);

/// What happens in a step. Nodes are given by index.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Action {
    /// A ring forms, and the device, if any, refuses its vote.
    Form,
    /// A ring forms. The ring's first member gets the device's vote, and on the other members the device times out.
    FormWithVote,
    /// A ring forms and outlasts `last_man_standing_window`.
    FormAndExpire,
    /// Synchronization is interrupted before the members send their reports.
    AbortUnreported,
    /// Synchronization is interrupted after all reports were delivered.
    AbortAtBarrier,
    /// All members send their reports, but only the nodes in the set receive them and complete synchronization.
    CompleteOn(Set),
    /// A restart with the stored quorum memory.
    Restart,
    /// A restart before the node's last change of its quorum memory has reached the disk.
    PowerCut,
    /// A restart without the quorum memory.
    LoseMemory,
    /// A node reloads one of the setup's configuration files. The fields are the indexes of the node and the file.
    Reload(u8, u8),
    /// `last_man_standing_window` or the device timeout expires on one node.
    Timeout(u8),
    CastVote(u8),
    /// A clean shutdown and a restart.
    Leave(u8),
    /// An operator sets the expected votes to the number of members in the node's ring.
    ExpectPresent(u8),
    /// An operator gives the node two votes.
    DoubleVotes(u8),
    CancelWait(u8),
}

/// The cases in "When two partitions can be quorate" in docs/concepts/QUORUM.md. Even in these cases, the members of
/// one ring must agree on quorum.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Exception {
    TwoNode,
    MasterWins,
    LastManWithoutWait,
    WindowDuringSplit,
    /// A node has restarted with a quorum memory that is lost, or that lacks the latest primary. This includes the case
    /// in which the half with the first id of a tie-breaker list does so and wins the tie.
    ForgottenPrimary,
    /// Running nodes are missing from the expected votes of others.
    UncountedNodes,
    Operator,
}

/// A quorate ring.
#[derive(Clone, Copy, Debug)]
pub struct Side {
    pub members: Set,
    pub has_device: bool,
    pub exception: Option<Exception>,
}

impl Side {
    pub fn of<'a>(mut hosts: impl Iterator<Item = &'a Host> + Clone) -> Option<Side> {
        hosts.clone().any(|host| host.announced).then(|| Side {
            members: hosts.clone().map(|host| 1 << host.index()).sum(),
            has_device: hosts.clone().any(|host| host.service.state.device.casts_vote()),
            exception: hosts.find_map(|host| host.exception),
        })
    }
}

/// One node of the model: its votequorum service, and what the search records about it.
#[derive(Clone)]
pub struct Host {
    service: Votequorum,
    /// The index of its configuration in the setup's `files`.
    file: u8,
    /// Messages that wait for a working ring.
    queue: Vec<Outgoing>,
    /// The quorum state that was last reported to clients.
    announced: bool,
    /// The quorum memory that the node has stored.
    disk: Option<QuorumMemory>,
    /// The quorum memory before the last step that changed it. A power cut leaves this one.
    synced: Option<QuorumMemory>,
    /// The latest primary that was lost with the quorum memory, if an option depends on it.
    forgotten: Epoch,
    /// The exception that applies to this node. It spreads to the nodes that share a ring with it.
    exception: Option<Exception>,
}

impl Host {
    pub fn index(&self) -> usize {
        self.service.state.nodes.me().node.0 as usize - 1
    }

    /// The node's ring, if its synchronization has completed.
    pub fn ring(&self) -> Option<(RingId, Set)> {
        let view = &self.service.state.view;
        (!view.synchronizing).then(|| (view.ring, view.members.iter().map(|node| 1 << (node.0 - 1)).sum()))
    }

    /// Whether nothing on this node can justify a loss of quorum: no exception other than `TwoNode` applies, the node
    /// uses the initial configuration file, and it has no unsent messages.
    pub fn is_ordinary(&self) -> bool {
        matches!(self.exception, None | Some(Exception::TwoNode)) && self.file == 0 && self.queue.is_empty()
    }

    pub fn fingerprint(&self) -> u64 {
        // The patterns have no `..`, so that a new field causes a compile error until it is handled here.
        let Votequorum { enabled: _, state, ballot, counter, stored, reported, lms_window_end, ended_withholding: _ } =
            &self.service;
        let LocalState {
            options: _,
            subscribers: _,
            extra: _,
            shown: _,
            suspension: _,
            withheld: _,
            settings,
            view,
            nodes,
            device,
            threshold,
            history,
            standing,
            quorate,
            waiting,
            id_range,
            outgrown,
        } = state;
        let mut hasher = DefaultHasher::new();
        (settings, view, device, threshold, history, quorate, waiting, id_range, outgrown).hash(&mut hasher);
        (ballot, view.synchronizing.then(|| counter.inherited()), reported, lms_window_end).hash(&mut hasher);
        (nodes.me(), nodes.device_votes, self.file, self.announced, self.forgotten, self.exception).hash(&mut hasher);
        (stored, standing, &self.disk, &self.synced).hash(&mut hasher);
        for node in 1..=super::NODES_MAX as u32 {
            // For an absent node, no field except its votes affects later steps.
            let known = nodes.get(NodeId(node));
            (known.map(|known| known.votes), known.filter(|known| known.presence != Presence::Dead)).hash(&mut hasher);
        }
        self.queue.iter().for_each(|message| message.bytes.hash(&mut hasher));
        hasher.finish()
    }
}

pub struct Runner<'a> {
    setup: &'a Setup,
    config: NodeConfig,
    maps: Maps,
    outputs: VecDeque<Output>,
    /// Whether the members of each ring have agreed on quorum throughout the current step.
    agreed: bool,
}

impl<'a> Runner<'a> {
    pub fn new(setup: &'a Setup) -> Runner<'a> {
        Runner { setup, config: NodeConfig::default(), maps: Maps::default(), outputs: VecDeque::new(), agreed: true }
    }

    fn call(&mut self, host: &mut Host, work: impl FnOnce(&mut Votequorum, &mut Context<'_>)) {
        self.config.node = host.service.state.nodes.me().node;
        let mut verdicts = Vec::new();
        let mut context = Context {
            now: Instant(0),
            config: &self.config,
            members: &[],
            all_evensong: true,
            links: &[],
            maps: &mut self.maps,
            outputs: &mut self.outputs,
            sends: &mut host.queue,
            verdicts: &mut verdicts,
            adjusted: &mut None,
        };
        work(&mut host.service, &mut context);
        store(&self.outputs, &mut host.disk);
        self.outputs.clear();
        host.announced = verdicts.last().map_or(host.announced, |verdict| verdict.quorate);
    }

    fn request(&mut self, host: &mut Host, request: Request) {
        self.call(host, |service, context| _ = service.request(CLIENT, request, context));
    }

    fn poll(&mut self, host: &mut Host, votes: bool) {
        self.request(host, Request::Poll { name: DEVICE.to_vec(), votes, ring: Some(host.service.state.view.ring) });
    }

    fn expire(&mut self, host: &mut Host) {
        self.call(host, |service, context| {
            context.now = LATER;
            service.tick(context);
        });
    }

    pub fn first_start(&mut self, at: usize) -> Host {
        let service = Votequorum::new(&NodeConfig { node: NodeId(at as u32 + 1), ..NodeConfig::default() });
        let exception = self.setup.exception();
        let mut hosts = [Host {
            service,
            file: 0,
            queue: Vec::new(),
            announced: false,
            disk: None,
            synced: None,
            forgotten: Epoch(0),
            exception,
        }];
        self.run(Action::Restart, &mut hosts);
        let [host] = hosts;
        host
    }

    /// Leaves only `left` of the node's quorum memory, and notes what the node forgets by that.
    fn damage(&mut self, host: &mut Host, left: Option<QuorumMemory>) {
        let whole = std::mem::replace(&mut host.disk, left).unwrap_or_default();
        // With one listed tie-breaker node and an even total, the winner of a tie does not depend on any primary.
        let is_fixed = self.setup.has("single") && self.setup.nodes.is_multiple_of(2);
        if is_fixed || host.disk.as_ref() == Some(&whole) {
            return;
        }
        let known = History::from_memory(&whole).candidates().map(|primary| primary.epoch).max().unwrap_or_default();
        // A threshold is lowered after its ring has formed, so that is later news than the ring itself.
        let lost = if whole.lowered_votes.is_some() { Epoch(known.0 + 1) } else { known };
        host.forgotten = host.forgotten.max(lost);
    }

    fn restart(&mut self, host: &mut Host) {
        let old = &host.service;
        let quorum = QuorumOptions {
            tracked_votes: old.state.threshold.tracked,
            ..self.setup.files[usize::from(host.file)].clone()
        };
        let ring = old.state.view.ring;
        let node = old.state.nodes.me().node;
        let quorum_memory = host.disk.clone();
        host.synced.clone_from(&host.disk);
        host.service = Votequorum::new(&NodeConfig { node, quorum, quorum_memory, ..NodeConfig::default() });
        (host.service.state.view.ring, host.announced, host.queue) = (ring, false, Vec::new());
        self.call(host, |service, context| {
            service.start(context);
            service.connect(CLIENT, context);
        });
        let alone = std::slice::from_mut(host);
        self.form(Action::Form, alone);
        if self.setup.has("device") {
            self.request(&mut alone[0], Request::Register { name: DEVICE.to_vec() });
            self.deliver(alone, Set::MAX);
            self.request(
                &mut alone[0],
                Request::MasterWins { name: DEVICE.to_vec(), wins: self.setup.has("master_wins") },
            );
            self.deliver(alone, Set::MAX);
        }
    }

    /// Delivers all queued messages to `receivers`, and compares the members' quorum states after each.
    fn deliver(&mut self, hosts: &mut [Host], receivers: Set) {
        while let Some(sender) = hosts.iter_mut().find(|host| !host.queue.is_empty()) {
            let (origin, message) = (sender.service.state.nodes.me().node, sender.queue.remove(0));
            let message = message.as_incoming().expect("valid headers");
            for host in hosts.iter_mut().filter(|host| receivers >> host.index() & 1 == 1) {
                self.call(host, |service, context| {
                    service.deliver(origin, &message, context).expect("a valid message")
                });
            }
            self.compare(hosts);
        }
    }

    fn compare(&mut self, hosts: &[Host]) {
        let says =
            |verdict| hosts.iter().any(|host| !host.service.state.view.synchronizing && host.announced == verdict);
        self.agreed &=
            !(says(true) && says(false)) && hosts.iter().all(|host| host.announced == host.service.state.quorate);
    }

    fn form(&mut self, action: Action, hosts: &mut [Host]) {
        let members: Vec<NodeId> = hosts.iter().map(|host| host.service.state.nodes.me().node).collect();
        let seq = hosts.iter().map(|host| host.service.state.view.ring.seq).max().unwrap_or(0) + 4;
        let ring = RingId { rep: members[0], seq };
        let change =
            Arc::new(TotemConfchg { transitional: false, ring, members, left: Vec::new(), joined: Vec::new() });
        hosts.iter_mut().for_each(|host| self.call(host, |service, context| service.on_config(&change, context)));
        let (receivers, completers) = match action {
            Action::AbortUnreported => return,
            Action::AbortAtBarrier => (Set::MAX, 0),
            Action::CompleteOn(set) => (set, set),
            _ => (Set::MAX, Set::MAX),
        };
        let latest = hosts.iter().map(|host| host.service.state.history.primary().epoch).max();
        // If no member remembers a primary, a forgotten one matters only for a tie-breaker list without
        // `wait_for_all` (the setup named "list"). No other option gives such a ring quorum without a majority.
        let has_claim = latest > Some(Epoch::START) || self.setup.name == "list";
        // `misled` is true if a member has forgotten a primary that is newer than any that the members remember.
        let misled = has_claim && hosts.iter().map(|host| host.forgotten).max() > latest;
        // Totem holds ordinary messages back during synchronization.
        let held: Vec<_> = hosts.iter_mut().map(|host| std::mem::take(&mut host.queue)).collect();
        for (at, host) in hosts.iter_mut().enumerate() {
            self.call(host, |service, context| service.process(context));
            match action {
                Action::FormWithVote if at > 0 => self.expire(host),
                _ if host.service.state.options.device.is_some() => self.poll(host, action == Action::FormWithVote),
                _ => {}
            }
        }
        self.deliver(hosts, receivers);
        let partial = hosts.len() < self.setup.nodes;
        for (host, held) in hosts.iter_mut().zip(held) {
            if completers >> host.index() & 1 == 1 {
                self.call(host, |service, context| service.activate(context));
                let is_majority = 2 * host.service.state.as_primary().votes() > host.service.state.settings.expected;
                if misled && host.announced && partial && (!is_majority || host.service.state.settings.wait_for_all) {
                    host.exception.get_or_insert(Exception::ForgottenPrimary);
                }
            }
            host.queue.extend(held);
        }
        self.compare(hosts);
        if completers == Set::MAX {
            self.deliver(hosts, Set::MAX);
        }
    }

    /// Applies an action to one node. `hosts` is its ring if that is intact, or else the node alone.
    fn input(&mut self, action: Action, at: u8, hosts: &mut [Host]) {
        let count = hosts.len();
        let at = hosts.iter().position(|host| host.index() == usize::from(at)).expect("a member");
        let host = &mut hosts[at];
        let intact = !host.service.state.view.synchronizing && host.service.state.view.members.len() == count;
        let before = *host.service.state.nodes.me();
        match action {
            Action::Reload(_, file) => {
                host.file = file;
                host.service.state.options = self.setup.files[usize::from(file)].clone();
                self.call(host, |service, context| service.state.reload(context));
            }
            Action::Timeout(_) => {
                self.expire(host);
                if !intact && host.service.state.nodes.me().expected < before.expected {
                    host.exception.get_or_insert(Exception::WindowDuringSplit);
                }
            }
            Action::CastVote(_) => self.poll(host, true),
            Action::Leave(_) => self.call(host, |service, context| service.leave(context)),
            Action::ExpectPresent(_) => self.request(host, Request::SetExpected { votes: count as u32 }),
            Action::DoubleVotes(_) => self.request(host, Request::SetVotes { node: before.node, votes: 2 }),
            _ => self.call(host, |_, context| send(context, Message::CancelWait { node: before.node })),
        }
        if matches!(action, Action::ExpectPresent(_) | Action::DoubleVotes(_)) {
            host.exception.get_or_insert(Exception::Operator);
        }
        if intact {
            self.compare(hosts);
            self.deliver(hosts, Set::MAX);
        }
        if matches!(action, Action::Leave(_)) {
            self.restart(&mut hosts[at]);
        }
    }

    /// Runs a step. Returns false if, at any point, the members of a ring announced different verdicts, or a node's
    /// announced verdict differed from its own state.
    pub fn run(&mut self, action: Action, hosts: &mut [Host]) -> bool {
        use Action::{CancelWait, CastVote, DoubleVotes, ExpectPresent, Leave, Reload, Timeout};
        self.agreed = true;
        let before: Vec<Option<QuorumMemory>> = hosts.iter().map(|host| host.disk.clone()).collect();
        match action {
            Action::Restart => self.restart(&mut hosts[0]),
            Action::PowerCut | Action::LoseMemory => {
                let left = if action == Action::PowerCut { hosts[0].synced.clone() } else { None };
                self.damage(&mut hosts[0], left);
                self.restart(&mut hosts[0]);
            }
            Reload(at, _)
            | Timeout(at)
            | CastVote(at)
            | Leave(at)
            | ExpectPresent(at)
            | DoubleVotes(at)
            | CancelWait(at) => self.input(action, at, hosts),
            _ => self.form(action, hosts),
        }
        if action == Action::FormAndExpire {
            hosts.iter_mut().for_each(|host| self.expire(host));
            self.deliver(hosts, Set::MAX);
        }
        let is_start = matches!(action, Action::Restart | Action::PowerCut | Action::LoseMemory);
        for (host, before) in hosts.iter_mut().zip(before) {
            if host.disk != before && !is_start {
                host.synced = before;
            }
        }
        self.maps.config.take_changes();
        // Once all nodes have been in one ring, they all count each other, which ends `UncountedNodes`.
        let complete = action == Action::Form && hosts.len() == self.setup.nodes;
        let inherited = hosts
            .iter()
            .find_map(|host| host.exception)
            .filter(|found| !complete || *found != Exception::UncountedNodes);
        let exception = inherited.or_else(|| hosts.iter().find_map(|host| self.exception_of(host)));
        hosts.iter_mut().for_each(|host| host.exception = exception);
        self.agreed
    }

    fn exception_of(&self, host: &Host) -> Option<Exception> {
        let service = &host.service;
        let file = &service.state.options;
        let undercounts = service.state.nodes.me().expected < self.setup.nodes as u32;
        if file.last_man_standing && file.wait_for_all != Some(true) && undercounts {
            return Some(Exception::LastManWithoutWait);
        }
        let is_low = file.nodes.is_empty() && file.expected_votes < Some(self.setup.nodes as u32);
        // File 1 omits the last node. If two nodelists differ by one node, a majority of one normally overlaps every
        // majority of the other. But the unlisted node can help to form a majority of the shorter list. So two disjoint
        // rings may be quorate if the number of nodes is even, or with `two_node`, a tie-breaker or a quorum device.
        let is_short = host.file == 1
            && (self.setup.nodes.is_multiple_of(2)
                || file.two_node && file.nodes.len() <= 2
                || file.auto_tie_breaker
                || file.device.is_some());
        (is_low && undercounts || is_short).then_some(Exception::UncountedNodes)
    }
}

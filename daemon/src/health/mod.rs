//! Health monitoring: finds out which node or link is at fault, and why.
//!
//! About once a second, the event loop runs a *review*. A review turns the local node's observations into *findings*,
//! and puts these into a *summary*, which is multicast to the other members when it changes. From all summaries, each
//! member then derives the same *problems*, which `evensong status` shows.
//!
//! | module | job |
//! |---|---|
//! | `peers`, `peer`, `link` | track the other nodes and the links to them |
//! | `local`, `overload`, `reloads`, `inspector` | collect evidence about the local node and its next start |
//! | `replicas` | defines what a summary says about the replicas of applications that wait |
//! | `register`, `roster` | remember the local replicas, and define what a summary says about all of them |
//! | `listing` | builds the records for `evensong replica status` |
//! | `setup` | extracts the settings that the diagnosis needs |
//! | `summary` | defines the findings and their encoding |
//! | `diagnosis` | derives the problems from all summaries |
//! | `alarms` | writes the problems to the log and the history |
//! | `guard` | stops all this after a panic |

mod alarms;
pub(crate) mod diagnosis;
#[cfg(test)]
mod fuzz;
mod guard;
mod inspector;
mod link;
mod listing;
mod local;
mod overload;
mod peer;
mod peers;
mod register;
mod reloads;
mod replicas;
mod roster;
mod setup;
mod summary;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::{Duration, Instant};

use evensong_core::health::{Delivery, Diagnosis, Fault, Report, Standing};
use evensong_core::links::Link;
use evensong_core::node::Node;
use evensong_core::observation::{Departure, Observation};
use evensong_core::time::Span;
use evensong_proto::ids::NodeId;
use evensong_proto::text::printable;
use evensong_proto::Value;
use serde_json::json;

use self::alarms::{Alarms, Circumstances};
use self::diagnosis::{diagnose, Cluster, Member, Problem};
pub use self::guard::Guarded;
use self::inspector::Inspector;
pub use self::inspector::IPV6_EXTRA;
use self::local::{ClientWatch, LossWatch};
use self::overload::OverloadWatch;
pub use self::peer::LivenessSign;
use self::peer::Viewpoint;
use self::peers::Peers;
use self::register::Register;
use self::reloads::Reloads;
use self::replicas::Replicas;
pub use self::setup::Setup;
pub use self::summary::{Finding, Kind, Summary};
use crate::failures::{self, Operation};
use crate::history::{event, History, Record};
use crate::ipc::Server;
use crate::net::{Transport, TransportKind};

/// The interval of periodic reviews. These run only when the event loop wakes up anyway, so an idle node without peers
/// has none.
const INTERVAL: Duration = Duration::from_secs(1);
/// The delay of a review after an event. A client's query also causes a review if the last one is at least this old.
const SOON: Duration = Duration::from_millis(100);
/// The delay of a review after an event is `SOON` times the number of node pairs (the square of the node count) divided
/// by this value, and at least `SOON`. Large clusters wait longer, because the cost of a review and of an exchange of
/// summaries grows with the number of pairs.
const PAIRS_PER_SOON: usize = 1024;
/// A summary in which only measurements have changed is sent at most this often.
const REFRESH: Duration = Duration::from_secs(5);
/// How long a scheduling pause remains a problem.
const PAUSE_MEMORY: Duration = Duration::from_secs(600);
/// A member is reported once it has caused this many recent stalls. A snapshot of a virtual machine causes two.
const STALLS_REPORTED: u32 = 3;
/// Shorter stalls are not recorded in the history, because a long token visit can cause them.
const STALL_MIN: Duration = Duration::from_millis(500);
/// A received packet counts as evidence for at least this long, however short the ping interval is.
const FRESH_MIN: Duration = Duration::from_secs(3);
/// The cmap key with the expected votes that `expected_votes_tracking` has stored.
pub(crate) const TRACKED_VOTES: &str = "runtime.votequorum.ev_tracking_barrier";

fn duration(span: Span) -> Duration {
    Duration::from_nanos(span.0)
}

fn ids(nodes: &[NodeId]) -> Vec<u32> {
    nodes.iter().map(|node| node.0).collect()
}

/// The health of the cluster, as this node knows it.
#[derive(Debug)]
pub struct Health {
    setup: Arc<Setup>,
    peers: Peers,
    clients: ClientWatch,
    loss: LossWatch,
    overload: OverloadWatch,
    reloads: Reloads,
    register: Register,
    inspector: Inspector,
    /// Whether the latest query has started a check of the files, for which its client should wait.
    awaits_check: bool,
    alarms: Alarms,
    history: History,
    /// Whether the partition is quorate, and since when.
    quorum: Option<(bool, Instant)>,
    /// The end and the length of the last scheduling pause.
    pause: Option<(Instant, Duration)>,
    /// Set if the daemon should have a sentinel, the helper process that reports its crash to the other nodes, but has
    /// none.
    pub lacks_sentinel: bool,
    /// Whether service synchronization has finished on the current ring. Summaries are sent only then.
    synchronized: bool,
    summary: Summary,
    sent: Option<(Summary, Instant)>,
    /// The encoded summary that has yet to be multicast.
    outgoing: Option<Vec<u8>>,
    problems: Vec<Problem>,
    reviewed: Option<Instant>,
    due: Instant,
    /// Whether the loop must wake up for the next review.
    urgent: bool,
}

impl Health {
    /// Starts the threads of the history writer and the inspector, and records the start of the daemon with this
    /// `version`.
    pub fn start(setup: Setup, version: &str) -> Health {
        let (mut history, setup) = (History::open(&setup.state_dir, setup.node), Arc::new(setup));
        let boot = std::fs::read_to_string("/proc/sys/kernel/random/boot_id").ok().map(|id| id.trim().to_owned());
        let text = format!("Started evensong {version} on {}", setup.layout.title(setup.node));
        history.add(Record { boot, ..Record::new(event::START, text) });
        Health {
            peers: Peers::new(setup.node),
            clients: ClientWatch::default(),
            loss: LossWatch::default(),
            overload: OverloadWatch::default(),
            reloads: Reloads::default(),
            register: Register::open(&setup.state_dir, setup.node),
            inspector: Inspector::start(Arc::clone(&setup)),
            awaits_check: false,
            alarms: Alarms::default(),
            history,
            quorum: None,
            pause: None,
            lacks_sentinel: false,
            synchronized: false,
            summary: Summary { version: version.to_owned(), ..Summary::default() },
            sent: None,
            outgoing: None,
            problems: Vec::new(),
            reviewed: None,
            due: Instant::now(),
            urgent: false,
            setup,
        }
    }

    /// Schedules a review soon.
    fn review_soon(&mut self, now: Instant) {
        self.due = self.due.min(now + SOON + self.slack());
        self.urgent = self.setup.has_peers || self.register.is_unsaved();
    }

    /// The extra delay for large clusters. It is zero for up to 45 nodes.
    fn slack(&self) -> Duration {
        SOON * (self.setup.layout.nodes.len().pow(2) / PAIRS_PER_SOON).saturating_sub(1) as u32
    }

    /// Records an observation of the protocol core, and schedules a review.
    #[cold]
    pub fn observe(&mut self, observation: Observation, now: Instant) {
        let layout = &self.setup.layout;
        let record = match observation {
            Observation::Departure { node, reason, detail } => {
                self.peers.on_departure(node.0, reason, detail, layout, now)
            }
            Observation::Stall { duration: span, charged } => {
                let (charged, mut text) = (ids(&charged), "Delivery resumed after a stall".to_owned());
                if !charged.is_empty() {
                    text += &format!(" in which {} did not answer", layout.names(&charged));
                }
                let cause = Some(if charged.is_empty() { Kind::Delivery } else { Kind::Silent }.name());
                let record = Record { cause, charged, ..Record::new(event::STALL, text) };
                (duration(span) >= STALL_MIN).then(|| record.lasting(duration(span)))
            }
            Observation::Ring { ring, members, joined, interruption } => {
                (self.synchronized, self.loss) = (false, LossWatch::default());
                Some(
                    self.peers.on_ring(ring, ids(&members), &ids(&joined), layout, now).lasting(duration(interruption)),
                )
            }
            Observation::Synchronized(announced) => {
                self.synchronized = true;
                self.peers.on_synchronized(&announced);
                None
            }
            Observation::Quorum(quorate) => self.on_quorum(quorate, now),
            Observation::Reload(by) => {
                self.reloads.on_request(by.0, self.peers.ring.seq);
                None
            }
            Observation::Summary(node, bytes) => {
                self.peers.on_summary(node, &bytes);
                if let Some(summary) = self.peers.records.get(&node.0).and_then(|peer| peer.summary.as_ref()) {
                    self.register.on_retirements(&summary.roster.retired);
                }
                None
            }
            Observation::Replica(event) => {
                let is_news = self.register.on_event(event);
                if !is_news && !self.register.is_unsaved() {
                    return;
                }
                None
            }
        };
        record.into_iter().for_each(|record| self.history.add(record));
        self.review_soon(now);
    }

    fn on_quorum(&mut self, quorate: bool, now: Instant) -> Option<Record> {
        let before = self.quorum;
        if before.is_some_and(|(was, _)| was == quorate) {
            return None;
        }
        self.quorum = Some((quorate, now));
        let layout = &self.setup.layout;
        let members = layout.names(&self.peers.members);
        match before {
            Some((_, since)) if quorate => {
                Some(Record::new(event::QUORUM, format!("Quorate with {members}")).lasting(now - since))
            }
            None if quorate => Some(Record::new(event::QUORUM, format!("Quorate with {members}"))),
            None => None,
            Some(_) => {
                let absent: Vec<u32> =
                    layout.nodes.keys().copied().filter(|node| !self.peers.is_member(*node)).collect();
                let text = format!("Quorum lost; the ring has only {members}");
                Some(Record { cause: Some(Kind::NoQuorum.name()), charged: absent, ..Record::new(event::QUORUM, text) })
            }
        }
    }

    /// Records the transport's current link states.
    pub fn on_links(&mut self, links: &[Link], now: Instant) {
        self.peers.on_links(links, &self.setup.layout, now).into_iter().for_each(|record| self.history.add(record));
        self.review_soon(now);
    }

    /// Records what a membership frame shows about the state of its sender `node`.
    pub fn on_sign(&mut self, node: NodeId, sign: LivenessSign, now: Instant) {
        self.peers.on_sign(node, sign, now);
    }

    /// Records that the event loop was not scheduled for `length`.
    pub fn on_pause(&mut self, length: Duration, now: Instant) {
        self.pause = Some((now, length));
        let record = Record::new(event::PAUSE, "The daemon was not scheduled").lasting(length);
        self.history.add(Record { cause: Some(Kind::Paused.name()), charged: vec![self.setup.node], ..record });
    }

    /// Records that the event loop woke up `delay` after its deadline.
    #[inline]
    pub fn on_wakeup(&mut self, delay: Duration, now: Instant) {
        self.overload.on_wakeup(delay, now);
    }

    /// Forgets the last scheduling pause. Called when an operator clears the `schedmiss` statistics.
    pub fn forget_pause(&mut self) {
        self.pause = None;
    }

    /// Called when the daemon begins to read its configuration for a reload.
    pub fn on_reload_started(&mut self) {
        self.reloads.begin();
    }

    /// Records the result of a reload.
    pub fn on_reloaded(&mut self, result: Result<Setup, String>, now: Instant) {
        let requester = self.reloads.end(result.as_ref().map(|setup| &setup.not_applied[..]));
        let by = requester.map_or("by a signal".to_owned(), |node| format!("from {}", self.setup.layout.title(node)));
        self.history.add(match result {
            Ok(setup) => {
                self.peers.retain_listed(&setup.layout);
                self.setup = Arc::new(setup.reloaded_over(&self.setup));
                Record::new(event::RELOAD, format!("Reloaded, as requested {by}"))
            }
            Err(error) => {
                let record = Record::new(event::RELOAD, format!("The reload requested {by} failed: {error}"));
                Record { cause: Some(Kind::ReloadFailed.name()), charged: vec![self.setup.node], ..record }
            }
        });
        // A client may be waiting for the result, so the next query must run a review.
        (self.reviewed, self.due) = (None, self.due.min(now + SOON));
        self.review_soon(now);
    }

    /// Called before a client reads the health data. Returns whether the last review is too old, so that the caller
    /// must run one first.
    fn on_query(&mut self, now: Instant) -> bool {
        let is_stale = self.reviewed.is_none_or(|at| now - at >= SOON);
        let checked: Option<Instant> = self.inspector.checked_at();
        // A node with peers checks its files regularly, so its clients need not wait for that.
        let is_checking = checked.is_none_or(|at| now - at >= SOON) && self.inspector.hurry();
        self.awaits_check = is_checking && !self.setup.has_peers;
        is_stale || checked > self.reviewed
    }

    /// Updates the evidence and the diagnosis. `report` is the node's answer to `Input::CheckHealth`.
    #[cold]
    pub fn review(
        &mut self,
        node: &Node,
        report: Report,
        net: Option<&mut dyn Transport>,
        server: &Server,
        now: Instant,
    ) {
        self.register.save();
        self.reviewed = Some(now);
        self.due = now + INTERVAL + self.slack();
        self.urgent = self.register.is_unsaved();
        let used = node.links().iter().filter_map(|link| Some(((link.node.0, link.number.0), link.address?)));
        let mut findings = self.inspector.compare_with(&self.setup, used.collect(), &self.peers.members);
        self.recognize_outdated(node, now);
        findings.extend(failure_findings(&findings, now));
        findings.extend(self.own_findings(node, &report, server, now));
        findings.extend(net.map(|net| self.network_findings(node, net, &report, now)).unwrap_or_default());
        findings.extend(self.overload.finding(&findings, now));
        let settings = self.setup.shared_settings(node.config(), |key| node.map().get(key));
        let (ring, version) = (self.peers.ring.seq, std::mem::take(&mut self.summary.version));
        let (reload, replicas) = (self.reloads.last.clone(), Replicas::new(node.replica_notices()));
        let addresses = self.setup.layout.link_digests();
        let roster = self.register.roster();
        self.summary = Summary { ring, version, settings, addresses, reload, findings, replicas, roster }.bounded();
        let progress = now.checked_sub(duration(report.since_progress)).unwrap_or(now);
        self.problems = diagnose(&self.observed_cluster(node, report));
        self.record_changes(progress, now);
        self.publish(now);
    }

    fn record_changes(&mut self, progress: Instant, now: Instant) {
        // Without a nodelist, the expected nodes are known only from the problems.
        let expected = self.setup.layout.nodes.keys().chain(self.problems.iter().flat_map(|it| &it.absent));
        let absent = Vec::from_iter(BTreeSet::from_iter(expected.copied().filter(|it| !self.peers.is_member(*it))));
        let circumstances = Circumstances { members: &self.peers.members, absent: &absent, progress, now };
        for record in self.alarms.update(&self.problems, circumstances) {
            self.history.add(record);
        }
    }

    /// Marks the peers that left because of an older `config_version`. With corosync's membership protocol, such a node
    /// joins, announces its version and then exits.
    fn recognize_outdated(&mut self, node: &Node, now: Instant) {
        let own = node.config().config_version;
        for (id, peer) in self.peers.records.iter_mut().filter(|(_, peer)| peer.left_soon_after_joining()) {
            let version = config_version(node, *id);
            if (1..own).contains(&version) {
                peer.on_departure(Departure::Outdated, format!("its config_version is {version}, not {own}"), now);
            }
        }
    }

    fn own_findings(&mut self, node: &Node, report: &Report, server: &Server, now: Instant) -> Vec<Finding> {
        let mut findings = Vec::new();
        let error = self.reloads.last.as_ref().and_then(|reload| reload.error.as_ref());
        findings.extend(error.map(|error| Finding::new(Kind::ReloadFailed, error)));
        findings.extend(
            self.lacks_sentinel
                .then(|| Finding::new(Kind::NoSentinel, ""))
                .filter(|_| node.failure_timeout().is_some()),
        );
        let pause = self.pause.filter(|(at, _)| now - *at < PAUSE_MEMORY);
        findings.extend(
            pause.map(|(_, length)| Finding { figure: length.as_millis() as u64, ..Finding::new(Kind::Paused, "") }),
        );
        let block = report.group.as_ref().map(|group| &group.fault);
        findings.extend(self.clients.findings(server, block, node.id(), now));
        findings.extend(self.loss.finding(&node.stats(), now));
        findings.extend(report.membership.iter().chain(&report.exclusion).filter_map(finding_of));
        let refusal =
            |it: &Diagnosis| Finding { advice: it.advice.to_owned(), ..Finding::new(Kind::Service, &it.what) };
        findings.extend(report.services.iter().map(refusal));
        for Standing { node, stalled, .. } in node.standings().into_iter().filter(|it| it.stalls >= STALLS_REPORTED) {
            let finding =
                Finding { peers: vec![node.0], figure: stalled.as_millis(), ..Finding::new(Kind::Stalling, "") };
            finding.merge_into(&mut findings);
        }
        findings
    }

    fn network_findings(
        &mut self,
        node: &Node,
        net: &mut dyn Transport,
        report: &Report,
        now: Instant,
    ) -> Vec<Finding> {
        let progress = now.checked_sub(duration(report.since_progress));
        self.peers.on_traffic(net.knet_stats().as_ref(), net.take_symptoms(), progress, now);
        let faults: BTreeMap<u8, String> =
            net.local_faults().into_iter().map(|(link, fault)| (link.0, fault)).collect();
        let own = evensong_core::links::of(node.links(), node.id()).map(|link| (link.number.0, link.address));
        let links = own.filter(|(number, _)| !faults.contains_key(number)).collect();
        let watched = self.setup.layout.transport == TransportKind::Knet;
        let view =
            Viewpoint { links: &links, watched, fresh: (2 * self.setup.ping_interval + INTERVAL).max(FRESH_MIN), now };
        let local = faults
            .into_iter()
            .map(|(link, fault)| Finding { link: Some(link), ..Finding::new(Kind::LocalLink, fault) });
        local.chain(self.peers.findings(&view)).collect()
    }

    /// The cluster with the faults that the core has observed.
    fn observed_cluster(&self, node: &Node, report: Report) -> Cluster<'_> {
        let delivery =
            report.ring.map(|ring| Problem::of_core(Kind::Delivery, ring, report.delivery == Delivery::Stalled));
        let group = report.group.map(|group| Problem::of_core(Kind::BlockedGroup, group, false));
        Cluster { withheld: report.quorum, observed: delivery.into_iter().chain(group).collect(), ..self.cluster(node) }
    }

    fn cluster(&self, node: &Node) -> Cluster<'_> {
        let member = |id: &u32| Member {
            node: *id,
            config_version: config_version(node, *id),
            flags: node.votes_of(NodeId(*id)).map(|info| info.flags),
            votes: node.votes_of(NodeId(*id)).map_or(0, |info| info.votes),
            summary: if *id == self.setup.node {
                Some(&self.summary)
            } else {
                self.peers.records.get(id).and_then(|peer| peer.summary.as_ref())
            },
        };
        Cluster {
            layout: &self.setup.layout,
            ring: self.peers.ring.seq,
            members: self.peers.members.iter().map(member).collect(),
            votes: node.votes_of(node.id()),
            tracked_votes: tracked_votes(node),
            awaited_tie_breaker: node.awaited_tie_breaker().map(|holder| holder.0),
            withheld: None,
            has_device: node.config().quorum.device.is_some(),
            observed: Vec::new(),
            replica_groups: replica_groups(node),
        }
    }

    /// Queues the local summary for multicast if it has changed. A new ring or reload result is sent at once. Other
    /// changes are rate-limited in large clusters, and in all clusters if only measurements have changed.
    fn publish(&mut self, now: Instant) {
        let must_send = |(sent, at): &(Summary, Instant)| {
            let is_awaited = (sent.ring, &sent.reload) != (self.summary.ring, &self.summary.reload);
            let gap = if sent.is_like(&self.summary) { REFRESH } else { Duration::ZERO } + 8 * self.slack();
            is_awaited || *sent != self.summary && now - *at >= gap
        };
        if self.synchronized && self.setup.has_peers && self.sent.as_ref().is_none_or(must_send) {
            (self.outgoing, self.sent) = (Some(self.summary.encode()), Some((self.summary.clone(), now)));
        }
    }

    /// The record of each node, for `evensong status` and `corosync-cfgtool -R`.
    fn records(&self, now: Instant) -> Vec<(u32, serde_json::Value)> {
        let (layout, Summary { version, reload, .. }) = (&self.setup.layout, &self.summary);
        let daemon = json!({ "implementation": "evensong", "version": version, "reports": true, "reload": reload });
        let own = json!({ "title": layout.title(self.setup.node), "listed": true, "member_since": 0, "daemon": daemon, "links": [] });
        let peers = self.peers.records.iter().map(|(node, peer)| {
            let links =
                peer.links.iter().map(|(link, record)| record.to_json(*link, layout.ports.get(link).copied(), now));
            let record = json!({
                "title": layout.title(*node),
                "listed": layout.nodes.contains_key(node) || layout.discovery,
                "member_since": peer.joined.map(|(_, ring)| ring).filter(|_| self.peers.is_member(*node)),
                "daemon": peer.daemon_json(),
                "departure": peer.departure_json(now),
                "links": links.collect::<Vec<_>>(),
            });
            (*node, record)
        });
        peers.chain([(self.setup.node, own)]).collect()
    }
}

/// The daemon's own failing operations, except for those that one of the `known` findings explains.
fn failure_findings(known: &[Finding], now: Instant) -> Vec<Finding> {
    let mut listed = failures::listed(now);
    if known.iter().any(|finding| finding.kind == Kind::StateDir) {
        listed.retain(|operation, _| !matches!(operation, Operation::State | Operation::History | Operation::Register));
    }
    listed.into_values().map(|detail| Finding::new(Kind::DaemonError, detail)).collect()
}

/// The members of each cpg group of replicas, by the name that their reports have.
fn replica_groups(node: &Node) -> BTreeMap<String, Vec<(u32, u32)>> {
    let mut groups = BTreeMap::new();
    for (name, members) in node.replica_groups() {
        if !members.is_empty() {
            groups.insert(printable(name.bytes()), members.iter().map(|(node, pid)| (node.0, *pid)).collect());
        }
    }
    groups
}

fn tracked_votes(node: &Node) -> u32 {
    match node.map().get(TRACKED_VOTES) {
        Some(Value::U32(votes)) => *votes,
        _ => 0,
    }
}

fn config_version(node: &Node, of: u32) -> u64 {
    node.map().get(&format!("runtime.members.{of}.config_version")).and_then(Value::as_u64).unwrap_or(0)
}

/// The finding for a fault of the membership that the core has observed.
fn finding_of(Diagnosis { fault, what, .. }: &Diagnosis) -> Option<Finding> {
    let finding = match fault {
        Fault::Unstable { .. } => Finding::new(Kind::Unstable, what),
        Fault::Probation { remaining, .. } | Fault::OwnProbation(remaining) => {
            Finding { figure: remaining.0.div_ceil(1_000_000_000), ..Finding::new(Kind::Probation, "") }
        }
        Fault::MergeBackoff(_) => Finding::new(Kind::DataPath, ""),
        Fault::PartialConnectivity(_) => Finding::new(Kind::Unreachable, ""),
        Fault::NotAdmitted(_) => Finding::new(Kind::Apart, ""),
        _ => return None,
    };
    Some(Finding { peers: ids(fault.nodes()), ..finding })
}

//! The checkers, which verify the guarantees of extended virtual synchrony (EVS) and of the services from the nodes'
//! outputs.
//!
//! The checkers watch each host through three clients, its *observers*: an evs client in all groups, a cpg client in no
//! group, and a quorum client. A *channel* is one ordered sequence of deliveries: channel 0 is evs, and each cpg group
//! has its own. A *key* identifies a delivered message or a group change; see [`order`].
//!
//! Sources: Moser, Amir, Melliar-Smith, Agarwal, "Extended Virtual Synchrony" (ICDCS 1994),
//! whose specifications are numbered below as in its section 3; Amir, Moser, Melliar-Smith,
//! Agarwal, Ciarfella, "The Totem Single-Ring Ordering and Membership Protocol" (ACM TOCS
//! 1995), sections 2 and 3.
//!
//! | property | reference | where |
//! |---|---|---|
//! | Basic delivery: a delivered message is intact and was sent by a member of the configuration; no message is delivered twice or in two rings | EVS 1.3, 1.4 | [`deliver`], [`order`] |
//! | Configuration changes: a node is in each configuration it installs; a transitional one precedes each regular one; the members are the previous members minus the left list plus the joined list; all members see the same configuration | EVS 1.1, 2.1, 2.2 | [`config`] |
//! | Self-delivery: a node delivers its own messages, unless it fails | EVS 3 | [`settle`] |
//! | Failure atomicity (virtual synchrony): nodes that go together from one configuration to the next deliver the same messages in the first | EVS 4 | [`config`] |
//! | Causal order: a sender's messages are delivered without gaps, and each only after all messages that its sender had delivered before sending it | EVS 5 | [`order`], `parts` |
//! | Total order: all nodes deliver a ring's messages in the same order, also in the transitional configurations after the ring splits | EVS 6.1, 6.2 | [`order`], `parts` |
//! | No gaps: a node that delivers a message has delivered all earlier messages from members of its transitional configuration | EVS 6.3 | `parts` |
//! | Safe delivery: if one member delivers a safe message in a regular configuration, all members install that configuration and deliver the message, unless they fail | EVS 7.1, 7.2 | [`settle`] |
//! | Termination: after the faults end, all members of the last configuration install it and stay in it | EVS 2.1 | [`settle`] |
//! | Ring ids: each id names one membership; ring sequence numbers increase on every node, also across restarts | Totem 3 | [`config`] |
//! | One token: no two nodes send a token with the same ring id and hop count | Totem 4 | [`token`] |
//! | Frame size: no multicast frame exceeds the configured size, including those retransmitted during recovery | corosync | here |
//! | Groups: member lists and reasons are consistent; all members see the same joins, leaves and messages in one order, and nothing from before their join; all have the same list after service synchronization | corosync's cpg | [`cpg`] |
//! | evs clients: a new client first receives the current configuration, and then the same events as the other clients | corosync's evs | [`deliver`] |
//! | Quorum: no two disjoint memberships are quorate; all members of a ring agree | votequorum(5) of corosync | [`quorum`] |
//! | Promptness: on an idle ring, a message, join or leave reaches all nodes within a few token rotations, independently of the timeouts and even if one frame is lost | Totem 4 | `prompt` |
//! | Flow control: load alone changes no membership; no sender starves; no disconnect below the limits; backlogs are bounded; backpressure ends when its slow reader is gone | `docs/concepts/FLOW-CONTROL.md` | [`flow`] |
//! | Links: a failure that leaves a working link changes no membership; link state and path MTU converge | `docs/concepts/KNET.md` | [`links`] |
//! | Fast membership: the minority loses quorum first; a short fault removes nobody; one bad node neither separates the others nor stalls them for long | `docs/internals/CONTRACT.md` | [`membership`] |
//! | SA Forum services: equal replicas, lock exclusion, order and single delivery of events and messages | `docs/programming/SAF.md` | [`crate::saf`] |
//! | Liveness: after the faults end, all running nodes form one ring, deliver all messages and agree on the group members | Totem 4 | [`settle`] |

pub mod config;
pub mod cpg;
pub mod deliver;
pub mod flow;
pub mod links;
pub mod membership;
pub mod order;
mod parts;
pub mod quorum;
pub mod settle;
pub mod token;

use std::collections::HashMap;
use std::fmt;
use std::sync::Arc;

use evensong_contract::Severity;
use evensong_core::seq::Seq;
use evensong_proto::ids::{NodeId, RingId};
use evensong_proto::TotemConfchg;

use self::config::Config;
use self::cpg::Stream;
use self::token::Tokens;
use crate::payload::Content;

/// The invariant that was violated; see the table above.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[allow(missing_docs)]
pub enum Property {
    BasicDelivery,
    Configuration,
    SelfDelivery,
    FailureAtomicity,
    SenderOrder,
    CausalOrder,
    TotalOrder,
    SafeDelivery,
    RingIds,
    OneToken,
    Groups,
    EvsClients,
    Quorum,
    FrameSize,
    Promptness,
    Liveness,
    StableMembership,
    Starvation,
    Disconnect,
    BoundedBacklog,
    Backpressure,
    Failover,
    LinkState,
    PathMtu,
    KeyRotation,
    UniqueNonces,
    ReplicaEquality,
    LockExclusion,
    DeliveryOrder,
    SingleDelivery,
    MinorityFirst,
    /// The nodes have formed one ring, but later than the measured bound.
    SlowConvergence,
    /// A backlog has grown further beyond a limit than the messages in flight explain.
    Overshoot,
    /// A sender has stayed blocked for long after the last reader has caught up.
    LateRelease,
    /// A reader was disconnected as its host resumed, because a part of the pause counted towards its timeout.
    PausedReader,
    /// A property of the membership contract, and what its violation means beside the faults of this run.
    Contract(evensong_contract::Property, Severity),
}

impl Property {
    /// What a violation means. An invariant counts as a promise unless it is listed here, so that a new one fails a
    /// campaign by default.
    pub fn severity(self) -> Severity {
        use Property::*;
        match self {
            Contract(_, severity) => severity,
            SlowConvergence => Severity::Miss,
            Promptness | LinkState | PathMtu | Starvation | Overshoot | LateRelease | PausedReader => {
                Severity::NoPromise
            }
            _ => Severity::BrokenPromise,
        }
    }
}

impl fmt::Display for Property {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Property::Contract(property, _) => write!(out, "{property}"),
            Property::SlowConvergence => out.write_str("slow-convergence"),
            _ => write!(out, "{self:?}"),
        }
    }
}

/// A violation of an invariant.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Wrong {
    /// The invariant.
    pub property: Property,
    /// A description of the violation.
    pub text: String,
}

/// Result of a check.
pub type Checked = Result<(), Box<Wrong>>;

/// Returns a violation as an error.
pub fn wrong(property: Property, text: String) -> Checked {
    Err(Box::new(Wrong { property, text }))
}

/// The frame type of a multicast.
const MCAST: u8 = 1;

/// The index that stands for no configuration, client or position.
pub const NONE: u32 = u32::MAX;

/// A message, or a fragment of a large cpg message, that a client sent.
#[derive(Clone, Copy, Debug)]
pub struct Message {
    /// Its sender.
    pub sender: u32,
    /// Its sequence number among its sender's messages, not counting those that are too short to carry a number.
    pub number: u32,
    /// Its length.
    pub len: u32,
    /// Groups of an evs message, one bit each.
    pub groups: u8,
    /// Whether its sender requested safe delivery.
    pub safe: bool,
    /// Whether it has been delivered back to its sender or, for evs, to the observer on the sender's node.
    pub own: bool,
    /// The sender's configuration and, if known, its delivery position when it sent the message. This is the causal
    /// history.
    pub after: (u32, Position),
    /// The regular configuration of the ring in which it was delivered. Deliveries in the transitional configurations
    /// that end this ring count too.
    pub regular: u32,
    /// Its position in that configuration; `NO_POSITION` if it is undelivered, or was delivered only in transitional
    /// configurations.
    pub at: Position,
    /// The last transitional configuration it was delivered in.
    pub transitional: u32,
}

/// A position in a channel's sequence of deliveries.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Position {
    /// The segment; see [`config::Channel`].
    pub segment: u32,
    /// The number of earlier entries in that segment.
    pub entries: u32,
}

/// An unknown position.
pub const NO_POSITION: Position = Position { segment: NONE, entries: NONE };

/// The checkers' record of a client. Its index in [`Checker::senders`] identifies the client throughout the run.
#[derive(Clone, Debug)]
pub struct Sender {
    /// Its host.
    pub host: usize,
    /// The incarnation of the host's daemon.
    pub life: u32,
    /// Its node's id.
    pub node: NodeId,
    /// Its process id.
    pub pid: u32,
    /// 0 for evs, else the number of its cpg group.
    pub channel: usize,
    /// Groups of an evs client, one bit each.
    pub groups: u8,
    /// Whether it has asked to leave its group.
    pub leaves: bool,
    /// True once the client has disconnected or its daemon has ended.
    pub gone: bool,
    /// How many messages it has sent that are long enough to carry a number.
    pub sent: u32,
    /// How many shorter messages it has sent, and how many of them were delivered back to it.
    pub short: (u32, u32),
    /// For an evs client, whether it has received a configuration change.
    pub told: bool,
    /// For an evs client, the node's count of evs messages at the last delivery to this client.
    serial: u64,
    /// The regular configuration in which a message of this client was last delivered, and that message's number.
    placed: (u32, u32),
}

/// The state of one node, as derived from its outputs.
#[derive(Debug)]
pub struct View {
    /// Its id.
    pub node: NodeId,
    /// The incarnation of the host's daemon.
    pub life: u32,
    /// Whether it runs.
    pub alive: bool,
    /// The evs client that is in all groups and sees everything.
    pub observer: u32,
    /// The cpg client that is in no group and receives a ring notification after each service synchronization.
    pub cpg_observer: u32,
    /// Its current EVS configuration, as an index in `Checker::configs`.
    pub config: Option<usize>,
    /// The last configuration change that its observer received.
    pub change: Option<Arc<TotemConfchg>>,
    /// The position up to which it has delivered the evs messages of its configuration.
    pub at: Position,
    /// The ring sequence number stored at its start. Its rings must have higher ones.
    floor: u64,
    /// Whether service synchronization has completed in this ring.
    pub synced: bool,
    /// The last regular configuration whose service synchronization completed.
    pub synced_change: Option<Arc<TotemConfchg>>,
    /// The nodes that have been in all its configurations since the last completed synchronization.
    together: Vec<NodeId>,
    /// The client and reason of each group change during this synchronization.
    told: Vec<(usize, u32)>,
    /// The key of the last delivered evs message, the count of delivered evs messages, and how many clients have yet to
    /// receive that last message.
    last: (u64, u64, usize),
    /// Its cpg clients that are members of a group.
    pub members: Vec<u32>,
    /// Its evs clients other than the observer.
    pub evs_clients: Vec<u32>,
}

/// All checkers of a run.
#[derive(Debug)]
pub struct Checker {
    /// Nodes, by host.
    pub views: Vec<View>,
    /// Configurations that any node ever installed.
    pub configs: Vec<Config>,
    rings: HashMap<RingId, usize>,
    /// All messages.
    pub messages: Vec<Message>,
    /// All clients.
    pub senders: Vec<Sender>,
    /// cpg clients in their groups, by client.
    streams: Vec<Option<Box<Stream>>>,
    /// The clients whose join has just got a position, as (join key, client, configuration, channel, position).
    newly_placed: Vec<(u64, u32, usize, usize, Position)>,
    tokens: Tokens,
    verdicts: quorum::Verdicts,
    /// Generates and verifies the content of messages.
    pub content: Content,
    /// The number of channels: one for evs, and one for each cpg group.
    pub channels: usize,
    /// Messages delivered, over all clients.
    pub delivered: u64,
    /// Multicast frames sent to a single node for relaying, counted at every hop.
    pub relayed: u64,
    /// Tokens that were sent while visits overlapped.
    pub overlapping: u64,
    /// The maximum size of a multicast frame.
    pub frame_size: usize,
    /// Whether the nodes implement safe delivery, instead of treating it as agreed.
    pub honour_safe: bool,
    /// Whether hosts may lose their stored ring sequence numbers.
    pub wiping: bool,
    /// Whether any node emulates corosync. A ring with such a node does not resend a fragmented message that a
    /// membership change interrupted, so joining nodes lose it. For large messages that span a change, only the content
    /// is checked.
    pub plain: bool,
}

impl Checker {
    /// Creates the checkers for these node ids and this many cpg groups.
    pub fn new(ids: &[u32], groups: usize, honour_safe: bool, wiping: bool) -> Checker {
        let view = |id: &u32| View {
            node: NodeId(*id),
            life: 0,
            alive: false,
            observer: NONE,
            cpg_observer: NONE,
            config: None,
            change: None,
            at: Position { segment: 0, entries: 0 },
            floor: 0,
            synced: false,
            synced_change: None,
            together: Vec::new(),
            told: Vec::new(),
            last: (0, 0, 0),
            members: Vec::new(),
            evs_clients: Vec::new(),
        };
        Checker {
            views: ids.iter().map(view).collect(),
            configs: Vec::new(),
            rings: HashMap::new(),
            messages: Vec::new(),
            senders: Vec::new(),
            streams: Vec::new(),
            newly_placed: Vec::new(),
            tokens: Tokens::new(ids.len()),
            verdicts: quorum::Verdicts::default(),
            content: Content::new(),
            channels: groups + 1,
            delivered: 0,
            relayed: 0,
            overlapping: 0,
            frame_size: usize::MAX,
            honour_safe,
            wiping,
            plain: false,
        }
    }

    /// Sets the first sequence number of every ring.
    pub fn number_from(&mut self, start: Seq) {
        self.tokens.number_from(start);
    }

    /// Records that a node starts with this stored ring sequence number.
    pub fn start(&mut self, host: usize, life: u32, stored: u64) {
        if self.wiping && stored == 0 {
            self.tokens.forget();
        }
        let view = &mut self.views[host];
        let node = view.node;
        *view = View {
            node,
            life,
            alive: true,
            observer: NONE,
            cpg_observer: NONE,
            config: None,
            change: None,
            at: Position { segment: 0, entries: 0 },
            floor: stored,
            synced: false,
            synced_change: None,
            together: Vec::new(),
            told: Vec::new(),
            last: (0, 0, 0),
            members: Vec::new(),
            evs_clients: Vec::new(),
        };
    }

    /// Records a new client and returns its index.
    pub fn connect(&mut self, host: usize, pid: u32, channel: usize, groups: u8) -> u32 {
        let view = &mut self.views[host];
        let number = u32::try_from(self.senders.len()).expect("the number of clients must fit in a u32");
        self.senders.push(Sender {
            host,
            life: view.life,
            node: view.node,
            pid,
            channel,
            groups,
            leaves: false,
            gone: false,
            sent: 0,
            short: (0, 0),
            told: false,
            serial: 0,
            placed: (NONE, 0),
        });
        self.streams.push(None);
        number
    }

    /// Records that a client has disconnected.
    pub fn disconnect(&mut self, client: u32) {
        let sender = &mut self.senders[client as usize];
        sender.gone = true;
        let view = &mut self.views[sender.host];
        view.members.retain(|other| *other != client);
        view.evs_clients.retain(|other| *other != client);
        self.streams[client as usize] = None;
    }

    /// Records that a daemon has crashed or stopped, which disconnects its clients.
    pub fn end(&mut self, host: usize) {
        let (life, config, at) = (self.views[host].life, self.views[host].config, self.views[host].at);
        if let Some(config) = config {
            self.configs[config].on_failure(host, life, at);
        }
        let view = &mut self.views[host];
        view.alive = false;
        view.config = None;
        view.last.2 = 0;
        for client in std::mem::take(&mut view.members) {
            self.streams[client as usize] = None;
        }
        for sender in self.senders.iter_mut().filter(|sender| sender.host == host && sender.life == life) {
            sender.gone = true;
        }
    }

    /// A counter that increases while messages are assigned sequence numbers or delivered.
    pub fn progress(&self) -> u64 {
        self.tokens.moved + self.delivered
    }

    /// Checks a frame that a node sends.
    pub fn on_frame(&mut self, host: usize, to: NodeId, frame: &[u8]) -> Checked {
        if frame.get(3) == Some(&MCAST) && frame.len() > self.frame_size {
            let text = format!("node {} sent an oversized frame of {} bytes", self.views[host].node.0, frame.len());
            return wrong(Property::FrameSize, text);
        }
        self.relayed += u64::from(frame.get(3) == Some(&MCAST) && to != NodeId(0));
        self.overlapping += u64::from(token::overlaps(frame));
        self.tokens.on_frame(self.views[host].node, to, frame)
    }
}

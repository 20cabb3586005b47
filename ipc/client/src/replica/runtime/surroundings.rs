//! The information that a replica needs from its daemon besides the group: the quorum state, the size of the
//! cluster, and an operator's requests to compare the digests or to confirm a backup.

use std::collections::BTreeSet;
use std::os::fd::{AsFd, BorrowedFd};
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};

use evensong_proto::replica::{CHECK_KEY, GROUP_PREFIX};
use evensong_proto::text::printable;

use super::announcer::Announcer;
use super::assessment::Assessment;
use super::barriers::Barriers;
use super::gauges::Gauges;
use super::reporter::{self, Reporter};
use super::shared::Shared;
use crate::replica::model::barrier::{BarrierMessage, BARRIER_KEY};
use crate::replica::public::{Spawn, StateMachine};
use crate::{Change, Daemon, Error, Group, Map, Quorum, Result, Value, Watch};

/// How long `refresh` waits for the daemon. It is short, because `refresh` blocks the replica's thread, which must go
/// on failing the calls that time out even if the daemon is frozen.
const REFRESH_TIMEOUT: Duration = Duration::from_millis(200);
const REFRESH_RETRY: Duration = Duration::from_secs(1);

/// The nodes of the configuration.
#[derive(Debug, PartialEq, Eq)]
struct Size {
    nodes: u64,
    /// Their ids, if there is a nodelist.
    listed: BTreeSet<u32>,
}

pub struct Surroundings {
    daemon: Daemon,
    group_name: String,
    quorum: Watch<Quorum>,
    is_quorate: bool,
    reloads: Watch<Change>,
    size: Size,
    /// The size of the current ring; 0 until that is known.
    ring_nodes: u64,
    /// When the size is to be read again.
    refresh_at: Option<Instant>,
    /// The error of the last attempt to read it, and whether the attempt before that has failed too.
    failure: Option<(Error, bool)>,
    /// Whether an operator has asked for a comparison that the replica has yet to start.
    is_check_requested: bool,
    barriers: Barriers,
}

impl Surroundings {
    /// Connects to the daemon. Also returns a `Group` for the replicas with this `name`, which is connected but has not
    /// joined yet.
    pub fn connect(daemon: &Daemon, name: &str) -> Result<(Surroundings, Group)> {
        let mut quorum = daemon.watch_quorum()?;
        let configuration = Map::configuration(daemon)?;
        let is_quorate = daemon.first(&mut quorum)?.quorate;
        let reloads = configuration.watch("config.")?;
        let group_name = format!("{GROUP_PREFIX}{name}");
        let size = read_size(&configuration)?;
        let group = Group::connect(daemon, group_name.as_bytes())?;
        let daemon = daemon.clone().with_timeout(REFRESH_TIMEOUT);
        let surroundings = Surroundings {
            daemon,
            group_name,
            quorum,
            is_quorate,
            reloads,
            size,
            ring_nodes: 0,
            refresh_at: None,
            failure: None,
            is_check_requested: false,
            barriers: Barriers::default(),
        };
        Ok((surroundings, group))
    }

    /// An announcer for this replica, whose thread `spawn` starts.
    pub fn announcer(&self, spawn: Spawn) -> Announcer {
        Announcer::new(&self.daemon, &self.group_name, spawn)
    }

    /// A reporter for this replica, whose thread `spawn` starts. `gauges` are those of its directory.
    pub fn reporter(&self, gauges: Option<Arc<Gauges>>, spawn: Spawn) -> Reporter {
        Reporter::new(&self.daemon, Assessment::new(&self.group_name, gauges), spawn)
    }

    /// Tells the daemon why this replica cannot start with the directory at `path`.
    pub fn report_refusal(&self, path: &Path, program_version: u32, error: &Error) {
        let mut assessment = Assessment::new(&self.group_name, Some(Arc::new(Gauges::new(path))));
        assessment.note_refusal(program_version, error);
        reporter::report_once(&self.daemon, assessment);
    }

    /// Whether `refresh` has seen a request to compare the digests since the last call.
    pub fn take_check_request(&mut self) -> bool {
        std::mem::take(&mut self.is_check_requested)
    }

    /// Works on the barriers that `refresh` has seen backups ask for.
    pub fn serve_backups<S: StateMachine>(&mut self, shared: &Shared<S>) {
        self.barriers.advance(shared, &self.daemon);
    }

    /// Becomes readable when there may be a new quorum state.
    pub fn quorum_fd(&self) -> BorrowedFd<'_> {
        self.quorum.as_fd()
    }

    /// The latest quorum state.
    pub fn is_quorate(&mut self) -> Result<bool> {
        while let Some(quorum) = self.quorum.try_recv()? {
            self.is_quorate = quorum.quorate;
        }
        Ok(self.is_quorate)
    }

    pub fn set_ring_nodes(&mut self, count: u64) {
        self.ring_nodes = count;
    }

    /// The size of the cluster: the configured size, or that of the ring if the ring is larger. It is 0 until the first
    /// ring event.
    pub fn nodes(&self) -> u64 {
        if self.ring_nodes == 0 {
            return 0;
        }
        self.ring_nodes.max(self.size.nodes)
    }

    /// The ids of the configured nodes, if there is a nodelist.
    pub fn listed(&self) -> &BTreeSet<u32> {
        &self.size.listed
    }

    /// Rereads the size if a reload or `invalidate` calls for it. Returns whether it was read.
    pub fn refresh(&mut self, now: Instant) -> Result<bool> {
        while let Some(change) = self.reloads.try_recv()? {
            self.on_change(&change, now);
        }
        let is_due = self.refresh_at.is_some_and(|at| at <= now);
        if !is_due {
            return Ok(false);
        }
        self.refresh_at = None;
        match Map::configuration(&self.daemon).and_then(|map| read_size(&map)) {
            Ok(size) => {
                self.size = size;
                self.failure = None;
            }
            Err(Error::UnknownSize) => return Err(Error::UnknownSize),
            // Retry later. If the daemon is gone, the group's connection reports that.
            Err(error) => {
                self.failure = Some((error, self.failure.is_some()));
                self.refresh_at = Some(now + REFRESH_RETRY);
            }
        }
        Ok(self.refresh_at.is_none())
    }

    fn on_change(&mut self, change: &Change, now: Instant) {
        let own = printable(&self.group_name);
        let text = change.new.as_ref().and_then(Value::as_str).unwrap_or_default();
        match change.key.as_str() {
            CHECK_KEY => self.is_check_requested |= text == own,
            BARRIER_KEY => match BarrierMessage::decode(text) {
                Some(BarrierMessage::Request { ticket, group }) if group == own => self.barriers.request(ticket),
                _ => {}
            },
            _ => self.invalidate(now),
        }
    }

    /// Why `refresh` keeps failing. A single failure is left out, because a busy daemon can exceed `REFRESH_TIMEOUT`.
    pub fn refresh_error(&self) -> Option<&Error> {
        let (error, is_repeated) = self.failure.as_ref()?;
        if !is_repeated {
            return None;
        }
        Some(error)
    }

    /// Makes `refresh` reread the size: on its next call, or at the time of a retry that is already scheduled. This is
    /// needed because the size can also change in cmap without a reload.
    pub fn invalidate(&mut self, now: Instant) {
        self.refresh_at.get_or_insert(now);
    }
}

/// Reads the configured size of the cluster from the first of these that is set: the nodelist, the `member` list,
/// `quorum.expected_votes`, `evensong.single_node`. The size of the ring is no substitute: each side of a partition
/// would consider itself the whole cluster.
fn read_size(configuration: &Map) -> Result<Size> {
    let nodelist = configuration.entries("nodelist.node.")?;
    // The daemon stores the id of every listed node as a `u32`, so a value of any other kind is not a node's id.
    let ids = nodelist.iter().filter(|(key, _)| key.ends_with(".nodeid")).filter_map(|(_, id)| id.as_u64());
    let listed = BTreeSet::from_iter(ids.filter_map(|id| u32::try_from(id).ok()));
    if !listed.is_empty() {
        return Ok(Size { nodes: listed.len() as u64, listed });
    }
    let members = configuration.entries("totem.interface.0.member.")?;
    let members = BTreeSet::from_iter(members.values().filter_map(Value::as_str)).len() as u64;
    let votes = configuration.get("quorum.expected_votes")?.and_then(|votes| votes.as_u64()).unwrap_or(0);
    let is_single = configuration.get("evensong.single_node")?.is_some_and(|value| value.as_str() == Some("yes"));
    let nodes = [members, votes, is_single.into()].into_iter().find(|count| *count > 0);
    nodes.map(|nodes| Size { nodes, listed }).ok_or(Error::UnknownSize)
}

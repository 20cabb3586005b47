//! Queries the daemon for quorum, votes and nodes.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::time::Duration;

use evensong_connection::{Service, Session};
use evensong_proto::control::{ControlAnswer, ControlEvent};
use evensong_proto::ids::{NodeId, RingId};
use evensong_proto::{cfg, quorum, votequorum, Status};

use crate::{code_name, Failure, Maps};

/// `CS_TRACK_*`.
const CURRENT: u32 = 1;
const CHANGES: u32 = 2;
/// How long to wait for the event with the current quorum state.
const EVENT_TIMEOUT: Duration = Duration::from_secs(10);

/// `VOTEQUORUM_INFO_*`. `DEVICE` stands for `QDEVICE_REGISTERED`, `DEVICE_VOTES` for `QDEVICE_CAST_VOTE`, and
/// `DEVICE_WINS` for `QDEVICE_MASTER_WINS`.
#[allow(missing_docs, reason = "the names are those of `votequorum.h`")]
pub mod flag {
    pub const TWO_NODE: u32 = 1;
    pub const QUORATE: u32 = 2;
    pub const WAIT_FOR_ALL: u32 = 4;
    pub const LAST_MAN_STANDING: u32 = 8;
    pub const AUTO_TIE_BREAKER: u32 = 16;
    pub const ALLOW_DOWNSCALE: u32 = 32;
    pub const DEVICE: u32 = 64;
    pub const DEVICE_ALIVE: u32 = 128;
    pub const DEVICE_VOTES: u32 = 256;
    pub const DEVICE_WINS: u32 = 512;
}

/// The names under which the cluster-wide flags are printed.
pub const FLAGS: [(u32, &str); 7] = [
    (flag::TWO_NODE, "2Node"),
    (flag::QUORATE, "Quorate"),
    (flag::WAIT_FOR_ALL, "WaitForAll"),
    (flag::LAST_MAN_STANDING, "LastManStanding"),
    (flag::AUTO_TIE_BREAKER, "AutoTieBreaker"),
    (flag::ALLOW_DOWNSCALE, "AllowDownscale"),
    (flag::DEVICE, "Qdevice"),
];

/// Connections to the quorum, CFG and votequorum services.
pub struct Cluster {
    quorum: Session,
    /// The CFG service.
    pub cfg: Session,
    /// Votequorum, if it is the quorum provider.
    pub votes: Option<Session>,
    /// Whether there is a quorum provider.
    pub has_provider: bool,
    /// The name of the quorum provider.
    pub provider: String,
    /// The local node id; 0 without votequorum, as in corosync.
    pub own: u32,
    names: BTreeMap<u32, String>,
}

/// This node's partition.
#[derive(Clone, Debug)]
pub struct Partition {
    /// Whether it has quorum.
    pub quorate: bool,
    /// Its ring.
    pub ring: RingId,
    /// Its members.
    pub members: Vec<u32>,
}

impl Cluster {
    /// Connects to the services.
    pub fn connect() -> Result<Cluster, Failure> {
        let failed = |words: &'static str| move |error| Failure::connect(words, error);
        let maps = Maps::config().map_err(failed("Cannot initialize CMAP service"))?;
        let quorum = Session::open_command(Service::Quorum).map_err(failed("Cannot initialize QUORUM service"))?;
        let cfg = Session::open_command(Service::Cfg).map_err(failed("Cannot initialise CFG service"))?;
        let probed = quorum.ask(quorum::Request::Model { model: 0 });
        let has_provider = matches!(probed, Ok(Some(ControlAnswer::Quorum(quorum::Answer::Provider { there: true }))));
        let provider = maps.text("quorum.provider").ok().flatten().unwrap_or_default();
        let (mut votes, mut own) = (None, 0);
        if has_provider {
            votes = Some(
                Session::open_command(Service::Votequorum).map_err(failed("Cannot initialise VOTEQUORUM service"))?,
            );
            let node = maps.number("runtime.votequorum.this_node_id").ok().flatten();
            own = node.and_then(|node| u32::try_from(node).ok()).unwrap_or_default();
        }
        Ok(Cluster { quorum, cfg, votes, has_provider, provider, own, names: names(&maps) })
    }

    /// The current state of the local partition.
    pub fn partition(&self) -> Result<Partition, Failure> {
        self.track(CURRENT)?;
        match self.next(EVENT_TIMEOUT)? {
            Some(partition) => Ok(partition),
            None => Err(Failure::new("Unable to dispatch quorum status: CS_ERR_TIMEOUT")),
        }
    }

    /// Starts tracking. `next` then returns the current state, followed by each change.
    pub fn follow(&self) -> Result<(), Failure> {
        self.track(CHANGES)
    }

    fn track(&self, flags: u32) -> Result<(), Failure> {
        let failed = |error| Failure::new(format!("Unable to start quorum status tracking: {}", code_name(error)));
        self.quorum.ask(quorum::Request::TrackStart { flags }).map(|_| ()).map_err(failed)
    }

    /// Waits for the next event. Returns `None` if none arrives within `timeout`, or if it is not a quorum event.
    pub fn next(&self, timeout: Duration) -> Result<Option<Partition>, Failure> {
        let failed = |error| Failure::new(format!("Unable to dispatch quorum status: {}", code_name(error)));
        let event = self.quorum.event(timeout).map_err(failed)?;
        Ok(event.and_then(|event| match event {
            ControlEvent::Quorum(quorum::Event::Quorum { quorate, ring, members }) => {
                Some(Partition { quorate, ring, members: members.into_iter().map(|node| node.0).collect() })
            }
            _ => None,
        }))
    }

    /// The votequorum information for a node; `None` if votequorum is not in use.
    pub fn info(&self, node: u32) -> Option<Result<votequorum::Info, Status>> {
        let info_reply = self.votes.as_ref()?.ask(votequorum::Request::Info { node: NodeId(node) });
        Some(info_reply.and_then(|answer| match answer {
            Some(ControlAnswer::Votequorum(votequorum::Answer::Info { info })) => Ok(info),
            _ => Err(Status::Library),
        }))
    }

    /// The name that the configuration gives a node.
    pub fn name(&self, node: u32) -> Option<&str> {
        self.names.get(&node).map(String::as_str)
    }

    /// The addresses of a node, one for each link whose address is resolved.
    pub fn addresses(&self, node: u32) -> Result<Vec<IpAddr>, Status> {
        match self.cfg.ask(cfg::Request::Addresses { node: NodeId(node) })? {
            Some(ControlAnswer::Cfg(cfg::Answer::Addresses { addresses })) => Ok(addresses),
            _ => Err(Status::Library),
        }
    }
}

/// Names of the listed nodes by id.
fn names(maps: &Maps) -> BTreeMap<u32, String> {
    let keys: BTreeMap<_, _> = maps.all("nodelist.node.").unwrap_or_default().into_iter().collect();
    let named = |(key, id): (&String, &evensong_proto::Value)| {
        let name = keys.get(&format!("{}.name", key.strip_suffix(".nodeid")?))?.as_text()?;
        Some((u32::try_from(id.as_u64()?).ok()?, name.to_owned()))
    };
    keys.iter().filter_map(named).filter(|(_, name)| !name.is_empty()).collect()
}

//! The address of the local daemon, connections to it, and queries of its node id, ring, quorum and groups.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::{Duration, Instant};

use evensong_connection::{Connection, Service};
use evensong_proto::control::ControlEvent;
use evensong_proto::ids::GroupName;
use evensong_proto::request::{self, kind};
use evensong_proto::{quorum, reply, IterationKind, Status, SOCKET_NAME};

use crate::error::from_status;
use crate::{event, Error, Member, Quorum, Result, Ring, Watch};

/// How long the daemon may take to answer.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(10);
/// How long a call is retried during a membership change, and a send during backpressure.
const RETRY_TIMEOUT: Duration = Duration::from_secs(120);
const RETRY_PAUSE: Duration = Duration::from_millis(2);
/// `CS_TRACK_CURRENT | CS_TRACK_CHANGES`.
const TRACK_CURRENT_AND_CHANGES: u32 = 3;

/// The address of a local daemon. Each handle that is made from it has its own connection.
///
/// Connecting fails with [`Error::NoDaemon`], [`Error::PermissionDenied`] or [`Error::Incompatible`]. Every call of
/// every handle returns [`Error::Timeout`] if the daemon does not answer for 10 s, or if a change of the ring or
/// backpressure holds it up for two minutes. [`Daemon::with_timeout`] changes both limits. Updates and reads of a
/// replica have their own timeout, which is set in `ReplicaOptions`.
///
/// ```
/// # let _daemon = evensong_lab::Daemon::for_example();
/// let daemon = evensong_client::Daemon::from_env();
/// assert!(daemon.ring()?.nodes.contains(&daemon.node_id()?));
/// println!("quorate: {}", daemon.quorum()?.quorate);
/// # Ok::<(), evensong_client::Error>(())
/// ```
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Daemon {
    run_dir: PathBuf,
    answer_timeout: Duration,
    pub(crate) retry_timeout: Duration,
}

impl Daemon {
    /// The daemon whose run directory is `EVENSONG_RUN_DIR`, or else `/run/evensong`. Set-user-ID programs ignore the
    /// variable.
    pub fn from_env() -> Daemon {
        Daemon::at(evensong_connection::run_dir())
    }

    /// The daemon with this run directory.
    pub fn at(run_dir: impl Into<PathBuf>) -> Daemon {
        Daemon { run_dir: run_dir.into(), answer_timeout: ANSWER_TIMEOUT, retry_timeout: RETRY_TIMEOUT }
    }

    /// Sets both timeouts, for an answer and for retries, of the handles that are made from the returned value.
    #[must_use]
    pub fn with_timeout(self, timeout: Duration) -> Daemon {
        Daemon { answer_timeout: timeout, retry_timeout: timeout, ..self }
    }

    /// The id of the daemon's node.
    pub fn node_id(&self) -> Result<u32> {
        self.ask_node_id(&self.connect(Service::Cpg)?)
    }

    /// The current ring.
    pub fn ring(&self) -> Result<Ring> {
        self.first(&mut self.watch_ring()?)
    }

    /// The current ring, and then each new one.
    pub fn watch_ring(&self) -> Result<Watch<Ring>> {
        self.track(|event| match event {
            ControlEvent::Quorum(quorum::Event::Nodes { ring, members, .. }) => Some(event::ring(ring, &members)),
            _ => None,
        })
    }

    /// The current quorum.
    pub fn quorum(&self) -> Result<Quorum> {
        self.first(&mut self.watch_quorum()?)
    }

    /// The current quorum, and then each change. After a network failure, a partition still reports its old quorum
    /// state until it has detected that failure.
    pub fn watch_quorum(&self) -> Result<Watch<Quorum>> {
        self.track(|event| match event {
            ControlEvent::Quorum(quorum::Event::Quorum { quorate, ring, members }) => {
                Some(Quorum { quorate, ring: event::ring(ring, &members) })
            }
            _ => None,
        })
    }

    /// The names of all groups in this partition, with all their members.
    pub fn groups(&self) -> Result<BTreeMap<Vec<u8>, Vec<Member>>> {
        let connection = self.connect(Service::Cpg)?;
        let start = request::cpg_iteration_start(IterationKind::All, &group_name(b"")?);
        let started = self.call(&connection, kind::CPG_ITERATION_START, &start).map_err(from_status)?;
        let next = request::cpg_iteration(reply::decode_iteration(&started).map_err(|_| Error::Incompatible)?);
        let mut groups: BTreeMap<Vec<u8>, Vec<Member>> = BTreeMap::new();
        loop {
            let item = match self.call(&connection, kind::CPG_ITERATION_NEXT, &next) {
                Err(Status::NoSections) => return Ok(groups),
                item => item.map_err(from_status)?,
            };
            let (group, node, pid) = reply::decode_iteration_item(&item).map_err(|_| Error::Incompatible)?;
            groups.entry(group.bytes().to_vec()).or_default().push(Member { node: node.0, pid });
        }
    }

    fn track<T>(&self, select: fn(ControlEvent) -> Option<T>) -> Result<Watch<T>> {
        let connection = self.connect(Service::Quorum)?;
        // Callback model 1 (`QUORUM_MODEL_V1`) reports membership changes as well as quorum.
        for request in
            [quorum::Request::Model { model: 1 }, quorum::Request::TrackStart { flags: TRACK_CURRENT_AND_CHANGES }]
        {
            let request = request.into();
            retry(self.retry_timeout, || connection.ask(Service::Quorum, &request)).map_err(from_status)?;
        }
        Ok(Watch::new(connection, select))
    }

    /// The current value, with which a watch of the ring or the quorum begins.
    pub(crate) fn first<T>(&self, watch: &mut Watch<T>) -> Result<T> {
        watch.recv_timeout(self.retry_timeout)?.ok_or(Error::Timeout)
    }

    pub(crate) fn connect(&self, service: Service) -> Result<Connection> {
        let connect = || Connection::connect_to(&self.run_dir, service, Some(self.answer_timeout));
        match retry(self.retry_timeout, connect) {
            Ok(connection) => Ok(connection.with_timeout(self.answer_timeout)),
            Err(Status::Library) => Err(Error::NoDaemon(self.run_dir.join(SOCKET_NAME))),
            Err(status) => Err(from_status(status)),
        }
    }

    pub(crate) fn ask_node_id(&self, connection: &Connection) -> Result<u32> {
        let body = self.call(connection, kind::CPG_LOCAL_GET, &[]).map_err(from_status)?;
        reply::decode_node(&body).map(|node| node.0).map_err(|_| Error::Incompatible)
    }

    fn call(&self, connection: &Connection, kind: u16, arguments: &[u8]) -> std::result::Result<Vec<u8>, Status> {
        retry(self.retry_timeout, || match connection.call(kind, arguments)? {
            (Status::Ok, body) => Ok(body),
            (status, _) => Err(status),
        })
    }
}

pub(crate) fn group_name(name: &[u8]) -> Result<GroupName> {
    GroupName::new(name).ok_or(Error::Invalid("a group name has at most 128 bytes"))
}

/// Repeats a call while the daemon answers `CS_ERR_TRY_AGAIN`. Once `timeout` has passed, it returns that error.
pub(crate) fn retry<T>(
    timeout: Duration,
    mut call: impl FnMut() -> std::result::Result<T, Status>,
) -> std::result::Result<T, Status> {
    let start = Instant::now();
    loop {
        match call() {
            Err(Status::TryAgain) if start.elapsed() < timeout => std::thread::sleep(RETRY_PAUSE),
            result => return result,
        }
    }
}

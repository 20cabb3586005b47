//! The start of a replica: connects to the daemon, opens the directory, and starts the threads.

use std::hash::{BuildHasher, RandomState};
use std::sync::Arc;
use std::thread::JoinHandle;
use std::time::SystemTime;

use super::disk_threads::DiskThreads;
use super::shared::Shared;
use super::surroundings::Surroundings;
use super::worker::{Worker, JOIN_FLAGS};
use crate::replica::disk::{self, Opened, Owner};
use crate::replica::protocol::Protocol;
use crate::replica::public::{ReplicaOptions, StateMachine};
use crate::{Daemon, Error, Group, Result};

/// A replica that is connected to its daemon and has opened its directory, but has no thread yet.
pub struct Start {
    surroundings: Surroundings,
    group: Group,
    directory: Option<Opened>,
    options: ReplicaOptions,
}

impl Start {
    pub fn prepare(daemon: &Daemon, name: &str, options: ReplicaOptions) -> Result<Start> {
        let (surroundings, group) = Surroundings::connect(daemon, name)?;
        let mut directory = None;
        if let Some(path) = &options.directory {
            let opened = disk::open_path(path, Owner { group: name, node: group.member().node });
            if let Err(error) = &opened {
                surroundings.report_refusal(path, options.program_version, error);
            }
            directory = Some(opened?);
        }
        Ok(Start { surroundings, group, directory, options })
    }

    #[cfg(feature = "tokio")]
    pub fn sender(&self) -> crate::Sender {
        self.group.sender()
    }

    /// Joins the group, unless the replica has a directory. Its thread then joins after loading the files, because the
    /// other members would wait for its report meanwhile.
    pub fn join_unless_loading(&self) -> Result<()> {
        if self.directory.is_some() {
            return Ok(());
        }
        self.group.request_join(JOIN_FLAGS)
    }

    /// Starts the replica's threads.
    pub fn spawn<S: StateMachine>(self, initial: S) -> Result<(Arc<Shared<S>>, JoinHandle<()>)> {
        let Start { mut surroundings, group, directory, mut options } = self;
        // A clock before 1970 or after 2554 counts as 0. A new history still exceeds all that the members remember.
        let clock = SystemTime::UNIX_EPOCH.elapsed().ok().and_then(|time| time.as_nanos().try_into().ok());
        let seed = RandomState::new().hash_one(group.member());
        let has_details = options.has_details;
        let observer = options.observer.take();
        let spawn = options.spawn;
        let path = options.directory.clone().unwrap_or_default();
        let mut protocol = Protocol::new(group.member(), seed, clock.unwrap_or(0), options);
        protocol.set_quorate(surroundings.is_quorate()?);
        protocol.set_nodes(0, surroundings.listed());
        let shared = Arc::new(Shared::new(&protocol, initial, directory.as_ref(), has_details, observer)?);

        let mut threads = None;
        let mut files = None;
        if let Some(Opened { contents, writer, .. }) = directory {
            threads = Some(DiskThreads::start(&path, contents.home().clone(), writer, spawn)?);
            files = Some(contents);
        }
        let worker = Worker::new(Arc::clone(&shared), protocol, group, surroundings, threads, spawn);
        let thread = spawn("replica", Box::new(move || worker.run(files)));
        Ok((shared, thread.map_err(|error| Error::Refused(format!("cannot start a thread: {error}")))?))
    }
}

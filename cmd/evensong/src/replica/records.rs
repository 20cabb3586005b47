//! Reads the daemon's records of the groups of replicas.

use std::collections::BTreeMap;
use std::sync::mpsc;
use std::time::Duration;

use evensong_command::output::record;
use evensong_command::output::replica::{Group, Groups, Replica};
use evensong_command::{code_name, printable, progress, Failure, Maps};
use evensong_daemon::{REPLICA_GROUPS, REPLICA_MEMBERS, REPLICA_UNLISTED};
use evensong_proto::replica::GROUP_PREFIX;
use evensong_proto::{Status, Value};

use crate::source::Keys;

/// The pause between two queries of a subcommand that waits for a change.
pub const POLL: Duration = Duration::from_millis(100);
/// A subcommand fails if the daemon sends no reply for this long.
const QUERY_TIMEOUT: Duration = Duration::from_secs(15);
const PREFIX: &str = "stats.replica.";
const FAILED: &str = "Cannot get the status of the replicas";

/// The connections to the daemon.
pub struct Records {
    pub config: Maps,
    pub statistics: Maps,
}

impl Records {
    /// Connects and runs `work`. Fails if the daemon freezes meanwhile.
    pub fn query(work: impl FnOnce(&Records) -> Result<u8, Failure> + Send + 'static) -> Result<u8, Failure> {
        let failed = |error| Failure::connect(FAILED, error);
        let records =
            Records { config: Maps::config().map_err(failed)?, statistics: Maps::statistics().map_err(failed)? };
        let (sender, result) = mpsc::channel();
        std::thread::spawn(move || sender.send(work(&records)));
        progress::wait(&result, QUERY_TIMEOUT).map_err(|error| match error {
            mpsc::RecvTimeoutError::Timeout => failed(Status::Timeout),
            mpsc::RecvTimeoutError::Disconnected => Failure::new(format!("{FAILED}: internal error")),
        })?
    }

    /// All groups.
    pub fn read(&self) -> Result<Groups, Failure> {
        let keys = Keys::from_iter(self.statistics.all(PREFIX).map_err(lost)?);
        if !keys.contains_key(REPLICA_UNLISTED) {
            return Err(Failure::connect(FAILED, Status::Version));
        }
        Ok(parse(&keys))
    }

    /// The group that an operator has named, with or without the prefix of its cpg group.
    pub fn find(&self, name: &str) -> Result<Option<Group>, Failure> {
        let mut groups = self.read()?.groups;
        let name = printable(name);
        for wanted in [format!("{GROUP_PREFIX}{name}"), name] {
            if let Some(at) = groups.iter().position(|group| group.group == wanted) {
                return Ok(Some(groups.swap_remove(at)));
            }
        }
        Ok(None)
    }

    /// As `find`, but the group must exist.
    pub fn get(&self, name: &str) -> Result<Group, Failure> {
        let unknown =
            format!("No member of this ring knows the group {name}: evensong replica status lists the groups");
        self.find(name)?.ok_or(Failure::new(unknown))
    }
}

pub fn lost(error: Status) -> Failure {
    Failure::connect(&format!("The daemon has not answered: {}", code_name(error)), error)
}

/// The groups in these keys of the statistics map.
pub fn parse(keys: &Keys) -> Groups {
    let mut groups = BTreeMap::new();
    for (_, group) in record::parse::<Group>(keys, REPLICA_GROUPS) {
        groups.insert(group.group.clone(), group);
    }
    // The daemon may renumber the records while they are read, so one can appear twice.
    let mut replicas = BTreeMap::new();
    for (_, replica) in record::parse::<Replica>(keys, REPLICA_MEMBERS) {
        replicas.insert((replica.group.clone(), replica.node, replica.pid, replica.directory.clone()), replica);
    }
    for replica in replicas.into_values() {
        if let Some(group) = groups.get_mut(&replica.group) {
            group.replicas.push(replica);
        }
    }
    let unlisted = keys.get(REPLICA_UNLISTED).and_then(Value::as_u64).unwrap_or(0);
    Groups { groups: groups.into_values().collect(), unlisted }
}

/// The names of these replicas' nodes, for a message.
pub fn names<'a>(replicas: impl Iterator<Item = &'a Replica>) -> String {
    let mut names = Vec::from_iter(replicas.map(|replica| replica.name.as_str()));
    names.dedup();
    printable(names.join(", "))
}

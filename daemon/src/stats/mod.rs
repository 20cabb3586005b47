//! Maps the daemon's statistics to keys of the statistics map.

mod health;
mod ipc;
mod network;
mod process;
mod replicas;

pub use health::{HealthKeys, CHECKING as HEALTH_CHECKING, PROBLEMS as HEALTH_PROBLEMS};
pub use ipc::IpcKeys;
pub use network::{foreign_protocol, network_fault, session_cipher};
pub use process::{longest_iteration, pauses, sentinel, Pause, CONFIG_FILE};
pub use replicas::{ReplicaKeys, GROUPS as REPLICA_GROUPS, MEMBERS as REPLICA_MEMBERS, UNLISTED as REPLICA_UNLISTED};

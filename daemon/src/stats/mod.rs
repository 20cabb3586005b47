//! Maps the daemon's statistics to keys of the statistics map.

mod ipc;

pub use ipc::IpcKeys;

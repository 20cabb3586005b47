//! Maps the daemon's statistics to keys of the statistics map.

mod ipc;
mod process;

pub use ipc::IpcKeys;
pub use process::{pauses, Pause, CONFIG_FILE};

//! Process management: the single-instance lock, daemonizing, resource limits and scheduling, and the state that must
//! survive a restart.

mod background;
pub mod cluster_mark;
mod endpoint;
mod instance;
mod migration;
mod pid_file;
mod privileges;
mod promises;
mod quorum_memory;
mod run_dir;
mod state;
mod writer;

pub use background::{into_background, Background};
pub use endpoint::check_endpoint;
pub use migration::restore;
pub use pid_file::PidFile;
pub use privileges::prepare;
pub use promises::PromiseRecord;
pub use quorum_memory::QuorumRecord;
pub use run_dir::RunDir;
pub use state::State;
pub use writer::Writer;

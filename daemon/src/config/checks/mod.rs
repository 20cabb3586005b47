//! The fourth stage: checks the settings against each other and against the host, and finds the local node.

mod addresses;
pub mod knet;
pub mod legacy;
pub mod logging;
pub mod membership;
mod nodes;
pub mod quorum;
pub mod resources;
mod ring;
pub mod system;
mod totem;
mod votes;

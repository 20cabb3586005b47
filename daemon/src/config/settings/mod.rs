//! The third stage: turns the keys into typed settings and cmap keys, with one module for each topic.
//!
//! A module reports the problems that it meets while it reads, such as a key file that cannot be opened.

pub mod crypto;
pub mod interface;
pub mod knet;
pub mod legacy;
pub mod logging;
pub mod map;
pub mod network;
pub mod nodes;
pub mod protocol;
pub mod quorum;
pub mod ring;
pub mod system;
pub mod totem;
pub mod uidgid;

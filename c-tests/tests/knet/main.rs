//! The knet transport in rings with Debian's corosync.

mod bad_input;
mod cluster;
mod crypto;
mod links;
mod membership;
mod tools;

//! Tests the knet transport, mostly in rings that contain Debian's corosync.

mod bad_input;
mod cluster;
mod crypto;
mod links;
mod membership;
mod tools;

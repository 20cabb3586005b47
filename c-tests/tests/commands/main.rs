//! The commands: those of Debian on our daemon, ours on it, and both against what Debian's print on the
//! original, in the same states of the same cluster.

mod blackbox;
mod cfgtool;
mod cmapctl;
mod cpgtool;
mod escaping;
mod evensong;
mod health;
mod keygen;
mod many;
mod metrics;
mod notifyd;
mod quorumtool;
mod same;
mod schema;
mod states;
mod totem;

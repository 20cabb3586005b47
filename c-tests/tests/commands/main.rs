//! Tests the command-line tools: `evensong` and the `corosync-*` commands.
//!
//! Most tests of a `corosync-*` command put a corosync cluster and an evensong cluster into the same state. Debian's
//! command on corosync gives the reference output. On evensong, both Debian's command and evensong's must print that
//! output (see `same.rs`).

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
mod operands;
mod quorumtool;
mod same;
mod schema;
mod states;
mod totem;

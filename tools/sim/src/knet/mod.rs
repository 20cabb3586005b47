//! Simulation of the knet transport. Each daemon has the real knet protocol engine between its node and the network.
//!
//! A datagram first passes through the [`Fabric`], where individual links can fail, and then through the
//! [network](crate::network), whose faults and bandwidth apply to all links of a host. Nothing is really encrypted: a
//! key is modelled by its overhead and an id.
//!
//! The model omits corosync's own key rotation, compression and send workers. It also omits the daemon's buffer for
//! packets that it cannot accept until its own reload has finished, such as those under a new key. It does not replay
//! fragments from before a restart, because knet's format cannot tell them from new ones. Invalid and spoofed packets
//! are left to `core/tests/knet.rs` and the fuzz target `knet_packet`.

mod blame;
mod datagram;
mod draw;
mod endpoint;
mod fabric;
mod faults;
mod key;
mod nonces;
mod options;
mod rollout;

pub use blame::{blame, Blame};
pub(crate) use datagram::Datagram;
pub(crate) use draw::draw;
pub use draw::over_knet;
pub(crate) use endpoint::Configuration;
pub use endpoint::Endpoint;
pub use fabric::{Congestion, Fabric, Lane};
pub use faults::{Injector, LinkEvent, LinkFault};
pub use key::{SimKey, SimSessionKey};
pub use nonces::Nonces;
pub use options::{KnetOptions, LinkSpec};
pub use rollout::{KeyEvent, Rollout};

use crate::check::links::Failover;

/// The additional simulator state of a run over knet.
#[derive(Debug)]
pub struct Knet {
    /// The configuration file, as edited so far.
    pub file: KnetOptions,
    /// The state of all links.
    pub fabric: Fabric,
    /// The source of link faults.
    pub injector: Injector,
    /// The key files.
    pub rollout: Rollout,
    /// Checks that link faults do not change the membership, in runs where every pair of hosts keeps a working link
    /// and nothing else fails (`KnetOptions::redundant`).
    pub failover: Failover,
    /// Checks that no nonce is reused under a session key.
    pub nonces: Nonces,
}

impl Knet {
    /// Creates the state with all links working.
    pub fn new(options: &KnetOptions, hosts: usize, seed: u64) -> Knet {
        Knet {
            file: options.clone(),
            fabric: Fabric::new(options.links, hosts, seed),
            injector: Injector::new(seed),
            rollout: Rollout::new(options.overhead, hosts, seed),
            failover: Failover::default(),
            nonces: Nonces::default(),
        }
    }
}

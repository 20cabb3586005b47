//! The read-only inputs and the output queue that all parts of the ring share.

use std::collections::VecDeque;

use evensong_proto::ids::{NodeId, RingId};

use super::mutation::Rules;
use crate::config::{NodeConfig, TotemConfig};
use crate::features::RingFeatures;
use crate::output::{LogEvent, LogLevel, Output};
use crate::run::Run;
use crate::time::Instant;

pub type Outputs = VecDeque<Output>;

/// The destination of a broadcast.
pub const ALL: NodeId = NodeId(0);

/// Configuration, negotiated features, and the time of the current input.
#[derive(Debug)]
pub struct Env {
    pub me: NodeId,
    pub config: TotemConfig,
    /// Whether other nodes are configured.
    pub has_peers: bool,
    pub honour_safe: bool,
    pub always_frame: bool,
    pub features: RingFeatures,
    pub(super) rules: Rules,
    pub now: Instant,
}

impl Env {
    pub fn new(config: &NodeConfig) -> Env {
        Env {
            me: config.node,
            config: config.totem,
            has_peers: config.has_peers(),
            honour_safe: config.honour_safe,
            always_frame: config.always_frame,
            features: RingFeatures::default(),
            rules: Rules::default(),
            now: Instant(0),
        }
    }

    /// Whether every member has congestion control.
    pub fn is_adaptive(&self) -> bool {
        self.features.adaptive_window.is_some()
    }
}

/// The ring on which the token circulates. During recovery this is the new ring.
#[derive(Clone, Copy, Debug)]
pub struct View<'a> {
    pub ring: RingId,
    /// Sorted.
    pub members: &'a [NodeId],
    pub operational: bool,
}

/// The member after `me` on a ring of sorted `members`.
pub fn successor(members: &[NodeId], me: NodeId) -> NodeId {
    members.iter().find(|node| **node > me).or(members.first()).copied().unwrap_or(me)
}

pub fn log(outputs: &mut Outputs, level: LogLevel, text: String) {
    outputs.push_back(Output::Log(Box::new(LogEvent { level, subsystem: "TOTEM", text })));
}

pub fn send(outputs: &mut Outputs, to: NodeId, frames: impl Into<Run>) {
    outputs.push_back(Output::Send { to, frames: Box::new(frames.into()) });
}

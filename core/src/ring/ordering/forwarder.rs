//! Sends relayed frames, which travel from each member to its successor instead of directly to all (`ring::relay`).
//!
//! Small frames are buffered until the token moves on, so that several share one datagram: a *bundle*. A small frame
//! that follows a large one is not, because it usually ends a transfer, and the token may still rest at its sender.

use bytes::Bytes;
use evensong_proto::ids::NodeId;

use crate::ring::env::{send, Env, Outputs};
use crate::run::Run;
use crate::wire::bundle::{self, HEADER, PREFIX};

/// The buffered frames, which fill at most one bundle.
#[derive(Debug, Default)]
pub struct Forwarder {
    /// The maximum size of a bundle, in bytes.
    pub limit: usize,
    to: NodeId,
    frames: Vec<Bytes>,
    bytes: usize,
    /// Whether the latest frame was too large for a bundle.
    follows_large: bool,
}

impl Forwarder {
    /// Buffers a single frame that takes at most half of a bundle, unless it follows a larger one. Anything else is sent
    /// at once. The order of the frames is preserved.
    #[inline]
    pub fn push(&mut self, to: NodeId, run: Run, env: &Env, outputs: &mut Outputs) {
        let len = PREFIX + run.bytes().len();
        let room = self.limit.min(u16::MAX.into()).saturating_sub(HEADER);
        let is_small = run.len() == 1 && 2 * len <= room;
        let waits = is_small && !self.follows_large;
        self.follows_large = !is_small;
        if !waits || self.bytes + len > room {
            self.flush(env, outputs);
        }
        if waits {
            self.frames.push(run.bytes().clone());
            self.to = to;
            self.bytes += len;
        } else {
            send(outputs, to, run);
        }
    }

    /// Sends the buffered frames.
    #[inline]
    pub fn flush(&mut self, env: &Env, outputs: &mut Outputs) {
        match &self.frames[..] {
            [] => return,
            [frame] => send(outputs, self.to, frame.clone()),
            frames => send(outputs, self.to, bundle::encode(env.me, frames)),
        }
        self.clear();
    }

    /// Drops the buffered frames.
    pub fn clear(&mut self) {
        self.frames.clear();
        self.bytes = 0;
    }
}

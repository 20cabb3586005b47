//! Hold cancels: the frames with which a member asks for a token that is held or resting at another member.

use bytes::Bytes;
use evensong_proto::ids::{NodeId, RingId};

use crate::ring::env::{send, Env, Outputs, ALL};
use crate::time::Instant;
use crate::wire::frame;

/// The hold cancels that this node has sent and received in the current rotation.
#[derive(Debug, Default)]
pub(super) struct Cancels {
    /// When this node has cancelled a hold since its last visit or, as the holder on a large ring, has received a
    /// cancel.
    requested: Option<Instant>,
    /// The member to which this node has sent a cancel since its last visit, or `ALL`, and when.
    asked: Option<(NodeId, Instant)>,
    /// When it sent the first of those cancels.
    first_asked_at: Instant,
    /// Whether another member has sent a cancel since the token last left this node.
    wanted: bool,
}

impl Cancels {
    /// The token has visited this node, which answers its cancels.
    pub fn on_visit(&mut self) {
        self.requested = None;
        self.asked = None;
    }

    /// The token leaves this node, which answers the other members' cancels.
    pub fn on_forward(&mut self) {
        self.wanted = false;
    }

    /// Whether another member has asked for the token.
    pub fn is_wanted(&self) -> bool {
        self.wanted
    }

    /// Whether a cancel of this rotation already ends a hold.
    #[inline]
    pub fn has_requested(&self) -> bool {
        self.requested.is_some()
    }

    /// When this node has last sent a cancel to `node`, if it has since its last visit.
    #[inline]
    pub fn asked_at(&self, node: NodeId) -> Option<Instant> {
        let (asked, at) = self.asked?;
        if asked != node && asked != ALL {
            return None;
        }
        Some(at)
    }

    #[inline]
    pub fn first_asked_at(&self) -> Instant {
        self.first_asked_at
    }

    /// Ends a hold. On a large ring, the cancel goes only to the `holder`. The other members need it only if the token
    /// is lost, to reset their retransmit backoff. [`Cancels::repeat`] sends it to them in that case.
    pub fn request(&mut self, holder: NodeId, ring: RingId, env: &Env, outputs: &mut Outputs) {
        self.requested = Some(env.now);
        self.ask(if env.is_large() { holder } else { ALL }, ring, env, outputs);
    }

    /// Sends a cancel to one member or to `ALL`.
    pub fn ask(&mut self, to: NodeId, ring: RingId, env: &Env, outputs: &mut Outputs) {
        if self.asked.is_none() {
            self.first_asked_at = env.now;
        }
        self.asked = Some((to, env.now));
        if to != env.me {
            send(outputs, to, Bytes::from(frame::hold_cancel(env.me, ring)));
        }
    }

    /// Repeats the cancel, or sends the first one if it `is_needed` only now. After `token_retransmit`, any hold has
    /// ended by itself, and further cancels would only compete with the token on a narrow path.
    ///
    /// On a large ring, only the `holder` repeats it to all members. If every waiting member did, a late token would
    /// cause traffic that grows with the square of their number, and that traffic would delay the token further.
    pub fn repeat(&mut self, is_needed: bool, holder: NodeId, ring: RingId, env: &Env, outputs: &mut Outputs) {
        if is_needed {
            self.requested = Some(env.now);
        }
        if self.requested.is_some_and(|at| env.now.since(at) <= env.config.token_retransmit) {
            self.ask(if env.is_large() && holder != env.me { holder } else { ALL }, ring, env, outputs);
        }
    }

    /// Records another member's cancel. Returns true, once per visit, if this node must pass it on when it retransmits
    /// the token, because it `is_holder` on a large ring.
    pub fn on_cancel(&mut self, is_holder: bool, env: &Env) -> bool {
        self.wanted = true;
        let must_pass_on = is_holder && env.is_large() && self.requested.is_none();
        if must_pass_on {
            self.requested = Some(env.now);
        }
        must_pass_on
    }
}

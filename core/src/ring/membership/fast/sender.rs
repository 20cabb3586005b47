//! Sends status frames.
//!
//! A *status* is a unicast frame by which nodes with fast membership prove two-way contact (see `exchange`), renew
//! their promises while the token is late, and report the members that they have rejected. `decisions::status` says
//! what it contains.

use bytes::Bytes;
use evensong_proto::cursor::Order;
use evensong_proto::ids::NodeId;

use super::context::Context;
use crate::config::DataPath;
use crate::ring::env::{send, Env, ALL};
use crate::ring::membership::admission::Admission;
use crate::ring::membership::contact::peers::Peers;
use crate::ring::membership::decisions::status::{commit_padding, status_for, HANDSHAKE};
use crate::ring::membership::lease::Leases;
use crate::ring::membership::monitor::Monitor;
use crate::ring::membership::situation::Situation;
use crate::votes::QuorumRule;
use crate::wire::status::{flag, Body, Status, StatusFrame};

/// The parts that sending a status uses, borrowed for its duration.
pub struct StatusSender<'a> {
    pub context: Context<'a>,
    pub rule: &'a QuorumRule,
    pub monitor: &'a Monitor,
    pub admission: &'a Admission,
    pub leases: &'a mut Leases,
    pub peers: &'a mut Peers,
}

impl StatusSender<'_> {
    /// Asks a node for its status. Every request to a member is evidence for the monitor, whatever its purpose, because
    /// all requests share the spacing of the path.
    pub fn request(&mut self, to: NodeId) {
        let now = self.context.env.now;
        let terms = self.situation().exchange_terms(self.context.env);
        let is_current = self.peers[to].contact.is_current(terms, now);

        let peer = self.peers.entry(to);
        peer.contact.on_request(terms, now);
        peer.candidacy.on_request();
        if let Some(member) = self.leases.watched_mut().get_mut(to) {
            member.responses_mut().on_request(now);
        }

        let replies = if is_current { 1 } else { HANDSHAKE };
        self.send(to, replies, self.peers[to].contact.echo.stamp);
    }

    /// Sends a status that asks for no reply.
    pub fn notify(&mut self, to: NodeId) {
        self.send(to, 0, self.peers[to].contact.echo.stamp);
    }

    /// Sends a status that echoes the timestamp `echo`, and asks for `replies` further frames.
    pub fn send(&mut self, to: NodeId, replies: u8, echo: u64) {
        let env = self.context.env;
        let mut status = status_for(self.situation(), to, replies, echo, env);
        status.stamp = self.peers.stamp(to, env.now);
        // A candidate drops its promise when it reads a status that shows neither quorum nor a majority.
        if self.situation().rank_flags() == 0 {
            self.leases.renounce_candidates(status.stamp);
        }

        // A padded status must test the path that data takes, so it is multicast if data is. Other receivers ignore it,
        // because it is not addressed to them.
        let is_multicast = status.flags & flag::PADDED != 0 && env.data_path == DataPath::Multicast;
        let destination = if is_multicast { ALL } else { to };
        let frame = self.encode(to, status, env);

        // The next daemon must know of the promise in the status before the status leaves.
        self.leases.record(env.now, self.context.outputs);
        send(self.context.outputs, destination, frame);
    }

    /// Encodes a status, and pads it to the size for which the path is tested.
    fn encode(&self, to: NodeId, status: Status, env: &Env) -> Bytes {
        let situation = self.situation();
        let full_frame = self.context.full_frame;
        let is_padded = status.flags & flag::PADDED != 0;
        let least_size = if is_padded { full_frame } else { commit_padding(situation, to, env).min(full_frame) };

        let incarnation = self.peers.own_incarnation();
        let frame =
            StatusFrame { from: env.me, to, incarnation, ring: situation.confirmed(), body: Body::Status(status) };
        let mut frame = frame.encode(Order::NATIVE);
        if frame.len() < least_size {
            frame.resize(least_size, 0);
        }
        Bytes::from(frame)
    }

    fn situation(&self) -> Situation<'_> {
        let StatusSender { context, rule, leases, monitor, peers, admission } = self;
        Situation { totem: &context.totem, rule, leases, monitor, peers, admission }
    }
}

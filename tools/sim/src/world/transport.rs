//! Drives the [stacks](crate::host::stack) of the hosts, as the daemon's event loop drives its transport.
//!
//! Each function leaves a host without a stack alone, so a run that models no stacks takes exactly the same steps as
//! if this module did not exist.

use bytes::Bytes;
use evensong_core::input::Input;
use evensong_core::run::Run;
use evensong_core::transport::unsent::{self, BulkLinks};
use evensong_core::transport::{Outbox, RingLimits};
use evensong_proto::ids::{LinkId, NodeId};

use super::World;
use crate::host::neighbours::Neighbours;
use crate::host::stack::{Addressing, Outgoing, Stack};
use crate::host::Daemon;
use crate::knet::Datagram;
use crate::options::Options;
use crate::rng::Rng;
use crate::shaper::{Queued, Shaper, Side};

/// The send sockets of a daemon. They hold the packets that wait in the uplink's queue or for an address.
struct Sockets<'a> {
    daemon: &'a Daemon,
    uplink: &'a Shaper,
    neighbours: &'a Neighbours,
    bulk_links: &'a BulkLinks,
    options: &'a Options,
    now: u64,
}

impl Sockets<'_> {
    /// The bytes that the daemon's transport reports to the token gate.
    fn unsent_bytes(&self) -> usize {
        let members = self.daemon.node.members();
        if let Some(endpoint) = &self.daemon.knet {
            let held_on = |link| Some(self.held(|packet| link_of(&packet.frame) == link));
            return self.bulk_links.unsent_bytes(members, endpoint.engine.silent_recipients(), held_on);
        }
        if self.options.multicast {
            return self.held(|_| true);
        }
        unsent::for_members(members, |peer| self.held(|packet| self.options.ids[packet.to[0]] == peer.0))
    }

    /// The bytes of the packets that belong to one socket.
    fn held(&self, is_in_socket: impl Fn(&Queued) -> bool) -> usize {
        let packets = self.uplink.frames().chain(self.neighbours.packets(self.now));
        let bytes: u64 = packets.filter(|packet| is_in_socket(packet)).map(Queued::wire_bytes).sum();
        bytes as usize
    }
}

/// The link of a knet datagram.
fn link_of(datagram: &Bytes) -> LinkId {
    LinkId(Datagram(datagram.clone()).link() as u8)
}

/// Why the token gate is asked.
enum Occasion {
    Received(Run),
    Timer,
}

impl World {
    /// Gives each evensong host a [`Stack`], so that its frames pass the token gate and the offload guard.
    pub fn model_stacks(&mut self) {
        let seeds = &mut Rng::new(self.options.seed, 70);
        for host in &mut self.hosts {
            if !host.plain {
                host.stack = Some(Box::new(Stack::new(Rng::new(seeds.draw(), 70))));
            }
        }
    }

    /// Sends the frames that a node has produced since the last call.
    pub(super) fn flush_stack(&mut self, at: usize) {
        if !self.hosts[at].stack().is_some_and(|stack| stack.has_frames()) {
            return;
        }
        let now = self.local(at);
        // The stack leaves its host meanwhile, because packing needs the rest of the world.
        let mut stack = self.hosts[at].stack.take().expect("checked above");
        let datagrams = stack.send(now, |part| self.pack(at, part));
        self.hosts[at].stack = Some(stack);

        for Outgoing { addressing, packet, .. } in datagrams {
            if addressing == Addressing::Unicast {
                self.emit(at, packet.to[0], packet.frame);
            } else if self.hosts[at].uplink.is_transparent() {
                for to in packet.to {
                    self.propagate(at, to, &packet.frame);
                }
            } else {
                self.enqueue(at, Side::Uplink, packet);
            }
        }
        self.flush_knet(at);
    }

    /// Turns frames into the datagrams of the run's transport.
    fn pack(&mut self, at: usize, frames: &Outbox) -> Vec<Outgoing> {
        let mut datagrams = Vec::new();
        for (to, run) in frames.runs() {
            if self.knet.is_some() {
                self.pack_for_knet(at, *to, run.bytes(), &mut datagrams);
            } else {
                self.pack_for_udp(at, *to, run.bytes(), &mut datagrams);
            }
        }
        datagrams
    }

    fn pack_for_udp(&self, at: usize, to: NodeId, frame: &Bytes, datagrams: &mut Vec<Outgoing>) {
        let receivers = (0..self.hosts.len()).filter(|other| self.is_receiver(at, to, *other));
        let datagram =
            |addressing, to| Outgoing { link: LinkId(0), addressing, packet: Queued { frame: frame.clone(), to } };
        if self.options.multicast && to.0 == 0 {
            datagrams.push(datagram(Addressing::Multicast, receivers.collect()));
            return;
        }
        for receiver in receivers {
            datagrams.push(datagram(Addressing::Unicast, vec![receiver]));
        }
    }

    fn pack_for_knet(&mut self, at: usize, to: NodeId, frame: &Bytes, datagrams: &mut Vec<Outgoing>) {
        let now = self.local(at);
        let (Some(knet), Some(endpoint)) = (&self.knet, self.hosts[at].endpoint()) else { return };
        endpoint.send(to, frame, now);
        while let Some((peer, Datagram(frame))) = endpoint.poll(&knet.fabric, now) {
            let receiver = self.options.ids.iter().position(|id| *id == peer.0).expect("a peer must be a host");
            let link = link_of(&frame);
            let packet = Queued { frame, to: vec![receiver] };
            datagrams.push(Outgoing { link, addressing: Addressing::Unicast, packet });
        }
    }

    /// Passes received frames to a node, except for a token that must wait.
    pub(super) fn admit(&mut self, at: usize, input: Input) {
        let now = self.local(at);
        let Some(stack) = self.hosts[at].stack() else { return self.feed(at, input) };
        let run = match input {
            Input::Packet { bytes } => Run::from(bytes),
            Input::Packets { run } => run,
            _ => unreachable!("a socket yields only frames"),
        };
        stack.rules.guard.receive(&run, now);
        stack.log.extend(stack.rules.guard.poll_log());
        self.pass_gate(at, Occasion::Received(run));
    }

    /// Passes a waiting token to its node, if the wait is over.
    pub(super) fn release_token(&mut self, at: usize) {
        if self.hosts[at].gate_deadline().is_some() {
            self.pass_gate(at, Occasion::Timer);
        }
    }

    fn pass_gate(&mut self, at: usize, occasion: Occasion) {
        let now = self.local(at);
        let host = &mut self.hosts[at];
        let (Some(daemon), Some(stack)) = (&host.daemon, host.stack.as_deref_mut()) else { return };
        let sockets = Sockets {
            daemon,
            uplink: &host.uplink,
            neighbours: &stack.neighbours,
            bulk_links: &stack.rules.bulk_links,
            options: &self.options,
            now: self.now,
        };
        let limits = RingLimits { rotation_limit: daemon.node.rotation_limit(), members: daemon.node.token_hops() };
        let passed = match occasion {
            Occasion::Received(run) => stack.rules.gate.admit(run, limits, now, || sockets.unsent_bytes()),
            Occasion::Timer => stack.rules.gate.release(now, || sockets.unsent_bytes()),
        };
        if let Some(run) = passed {
            self.feed(at, Input::Packets { run });
        }
        self.plan_tick(at);
    }
}

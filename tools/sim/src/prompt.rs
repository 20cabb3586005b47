//! Checks promptness: on an idle ring, a single message, join or leave must reach all nodes within a few token
//! rotations.
//!
//! One member of an idle ring holds the token, and releases it on a timer or on request. If a sender's request
//! is missing or lost, its message is still delivered, only late, which no other checker notices. The limit in
//! [`World::time_for`] therefore includes neither the hold time nor the token timeout.

use evensong_proto::{Request, Service};

use crate::check::{Property, Wrong};
use crate::clients::{group_name, State};
use crate::rng::Rng;
use crate::world::World;

const MILLI: u64 = 1_000_000;
/// The number of probes in one check. A probe is one action on the idle ring.
const PROBES: usize = 16;
/// The time for which a sender may keep a message, or the token that another sender has asked for.
const REST: u64 = MILLI;
/// The minimum time before a token is retransmitted.
const RESEND: u64 = 2 * MILLI;
/// A token is retransmitted after this many rotation times without traffic.
const RESEND_ROTATIONS: u64 = 4;

/// The action of a probe.
#[derive(Clone, Copy, Debug)]
enum Action {
    /// Messages were sent.
    Sent,
    /// A client joined its group.
    Joined(usize),
    /// A client left its group or disconnected.
    Left(usize),
}

impl World {
    /// Runs the probes. It does nothing unless the ring has several nodes, and no faults, slow hosts or workload.
    pub fn probe(&mut self) {
        // The number of running daemons.
        let runs = self.hosts.iter().filter(|host| host.daemon.is_some()).count();
        let loaded = !self.options.shapes.is_empty() || !self.options.programs.is_empty();
        if loaded || self.options.slow_hosts > 0 || runs < 2 || !self.network.is_good() {
            return;
        }
        // The ring counts as settled once cpg has synchronized, but votequorum may still wait for its device. So wait,
        // for up to a token timeout, until every node accepts messages.
        for _ in 0..self.totem.token.0 / MILLI {
            if self.hosts.iter().filter_map(|host| host.daemon.as_ref()).all(|daemon| daemon.node.has_room()) {
                break;
            }
            self.run_until(self.now + MILLI);
        }
        let rng = &mut Rng::new(self.options.seed ^ self.now, 12);
        let mut lost = false;
        for _ in 0..PROBES {
            let rest = self.draw_idle_time(rng);
            self.run_until(self.now + rest);
            // One frame may be lost on its way to one node, or to several.
            let loses = rng.one_in(3);
            if loses {
                self.network.lose_one(rng.below(4 * runs as u64), rng.pick(&[1, runs as u64 - 1]));
            }
            // A token that an earlier probe dropped may not have been retransmitted yet, so the time limit for a lost
            // frame also applies up to the next probe that has to wait for the ring.
            let has_waited = self.probe_once(rng, rest, loses || lost);
            lost = loses || (lost && !has_waited);
            self.network.lose_one(0, 0);
            if self.wrong.is_some() {
                return;
            }
        }
    }

    /// Draws the idle time before a probe. It is either within the rotations before the token is held, or any time up
    /// to one second.
    fn draw_idle_time(&self, rng: &mut Rng) -> u64 {
        if rng.one_in(3) {
            return rng.below(1000 * MILLI);
        }
        let visits = u64::from(self.totem.seqno_unchanged_const) + 3;
        rng.below(visits * self.rotation())
    }

    /// Performs one random action and checks how long it takes. `rest` is the idle time that preceded it, and `loses`
    /// is true if a lost frame may delay it. Returns false if there was nothing to wait for, as with an evs message
    /// that is too short to carry its number.
    fn probe_once(&mut self, rng: &mut Rng, rest: u64, loses: bool) -> bool {
        let first = self.checker.messages.len();
        let is_member = |world: &World, client: &usize| {
            let client = &world.clients[*client];
            let host = &world.hosts[client.host];
            client.state == State::Member && host.daemon.is_some() && host.life == client.life
        };
        let clients: Vec<usize> = (0..self.clients.len()).filter(|client| is_member(self, client)).collect();
        let client = rng.pick(&clients);
        // Channel 0 is evs; the others are cpg groups.
        let in_group = self.clients[client].channel != 0;
        let action = match rng.below(8) {
            0 => Action::Joined(
                self.probe_join(self.clients[client].host, rng.between(1, self.options.load.groups as u64) as usize),
            ),
            1 if in_group => {
                self.leave(client);
                Action::Left(client)
            }
            2 if in_group => {
                self.disconnect(client);
                Action::Left(client)
            }
            3 => {
                self.send(client);
                self.run_until(self.now + rng.below(self.rotation()));
                self.send(rng.pick(&clients));
                Action::Sent
            }
            _ => {
                self.send(client);
                Action::Sent
            }
        };
        let (began, bound) = (self.now, self.time_for(first, loses));
        let step = (bound / 64).max(10_000);
        let mut missing = self.missing_of(action, first);
        while missing.is_some() && self.now < began + bound + self.totem.token.0 && self.wrong.is_none() {
            self.run_until(self.now + step);
            missing = self.missing_of(action, first);
        }
        // Compute the limit again, because the wait also covered the messages that other clients sent meanwhile.
        let (took, bound) = (self.now - began, self.time_for(first, loses));
        if took > bound + step && self.wrong.is_none() {
            let lost = if loses { ", one frame lost" } else { "" };
            let text = format!(
                "{action:?} on node {} after {} us idle{lost}: took {} us, limit {} us; still pending: {missing:?}",
                self.hosts[self.clients[client].host].id.0,
                rest / 1000,
                took / 1000,
                bound / 1000
            );
            self.wrong = Some(Box::new(Wrong { property: Property::Promptness, text }));
        }
        took > 0
    }

    fn probe_join(&mut self, at: usize, channel: usize) -> usize {
        let client = self.add_client(at, channel, 0);
        self.connect(client, Service::Cpg);
        let pid = self.clients[client].pid;
        self.ask(client, Request::CpgJoin { pid, group: Box::new(group_name(channel)), flags: 0 });
        self.clients[client].state = State::Member;
        client
    }

    /// Describes which effects of the action, or which messages from number `first` on, are still to be delivered.
    fn missing_of(&self, action: Action, first: usize) -> Option<String> {
        let (client, joined) = match action {
            Action::Sent => return self.checker.missing_since(first),
            Action::Joined(client) => (client, true),
            Action::Left(client) => (client, false),
        };
        let subject = &self.checker.senders[client];
        let members = self.checker.views.iter().filter(|view| view.alive).flat_map(|view| &view.members);
        let same_group = |other: &&u32| self.checker.senders[**other as usize].channel == subject.channel;
        let lists_subject = |other: &u32| {
            let stream = self.checker.stream(*other);
            stream.is_some_and(|stream| stream.members.contains(&(subject.node, subject.pid)))
        };
        let all = members.filter(same_group).all(|other| lists_subject(other) == joined);
        let own = !joined || self.checker.stream(client as u32).is_some();
        if all && own {
            self.checker.missing_since(first)
        } else {
            Some("not all group members have received the confchg".to_owned())
        }
    }

    /// The longest time that the token needs for one rotation.
    fn rotation(&self) -> u64 {
        let link = self.knet.as_ref().map_or(0, |knet| knet.fabric.longest_delay());
        self.hosts.len() as u64 * (self.network.max_delay() + link)
    }

    /// The time limit for the messages from `first` on to reach all nodes.
    ///
    /// Requesting the token and receiving it take at most one rotation each. The sender transmits a limited number of
    /// frames per token visit, and possibly none on every second visit. Safe messages are confirmed up to two rotations
    /// after the last frame.
    ///
    /// If a frame may be lost (`loses`), a node that misses it waits `miss_count_const` visits before it requests a
    /// retransmit. A lost token is retransmitted after some rotations, and after twice as many if it is lost again.
    fn time_for(&self, first: usize, loses: bool) -> u64 {
        let messages = &self.checker.messages[first..];
        let payloads =
            self.hosts.iter().filter_map(|host| host.daemon.as_ref()?.knet.as_ref()?.engine.datagram_payload());
        // The payload of the smallest frame, with an allowance of 200 bytes for headers.
        let frame = u64::from(payloads.fold(self.options.frame_size, u32::min)) - 200;
        let frames: u64 = messages.iter().map(|message| u64::from(message.len) / frame + 1).sum();
        let visits = frames.max(1).div_ceil(u64::from(self.totem.max_messages.min(self.totem.window_size)));
        let usual = (2 * visits + 5) * self.rotation() + REST;
        if !loses {
            return usual;
        }
        let retransmit_wait = (u64::from(self.totem.miss_count_const) + 3) * self.rotation();
        usual + retransmit_wait + 3 * RESEND.max(2 * RESEND_ROTATIONS * self.rotation())
    }
}

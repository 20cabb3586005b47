//! A ring at rest: programs send, come and go one at a time, and all of it has to be everywhere at once.
//!
//! The token of an idle ring is kept, and sent again only after a while: whoever forgets to ask for it, or asks somebody
//! who has not heard, delivers everything in the end, but late. So there is a bound that no timer of the ring has a part
//! in, see [`World::time_for`].

use evensong_proto::{Request, Service};

use crate::check::{Property, Wrong};
use crate::clients::{group_name, State};
use crate::rng::Rng;
use crate::world::World;

const MILLI: u64 = 1_000_000;
/// How often something is done on a ring at rest.
const PROBES: usize = 16;
/// Longest rest of the token with a node that alone sends.
const REST: u64 = MILLI;
/// Least time before a token is sent again.
const RESEND: u64 = 2 * MILLI;
/// Rotations without a sign of life before that.
const RESEND_ROTATIONS: u64 = 4;

/// What was done, and what must be true when it is everywhere.
#[derive(Clone, Copy, Debug)]
enum Done {
    /// Messages were sent.
    Sent,
    /// A client joined its group.
    Joined(usize),
    /// A client left it, or is gone.
    Left(usize),
}

impl World {
    /// Does a few things on a ring at rest. Only for networks and hosts on which nothing is wrong.
    pub fn probe(&mut self) {
        let runs = self.hosts.iter().filter(|host| host.daemon.is_some()).count();
        let loaded = !self.options.shapes.is_empty() || !self.options.programs.is_empty();
        if loaded || self.options.slow_hosts > 0 || runs < 2 || !self.network.is_good() {
            return;
        }
        // The ring counts as settled once cpg has synchronized, but votequorum may still wait for its device.
        for _ in 0..self.totem.token.0 / MILLI {
            if self.hosts.iter().filter_map(|host| host.daemon.as_ref()).all(|daemon| daemon.node.has_room()) {
                break;
            }
            self.run_until(self.now + MILLI);
        }
        let rng = &mut Rng::new(self.options.seed ^ self.now, 12);
        let mut lost = false;
        for _ in 0..PROBES {
            let rest = self.draw_rest(rng);
            self.run_until(self.now + rest);
            // One frame may be lost on its way to one node, or to several.
            let loses = rng.one_in(3);
            if loses {
                self.network.lose_one(rng.below(4 * runs as u64), rng.pick(&[1, runs as u64 - 1]));
            }
            // A token that was lost last time may not have been missed yet.
            self.probe_once(rng, rest, loses || lost);
            lost = loses;
            self.network.lose_one(0, 0);
            if self.wrong.is_some() {
                return;
            }
        }
    }

    /// A rest that ends at any moment of the ring's becoming idle, or much later.
    fn draw_rest(&self, rng: &mut Rng) -> u64 {
        if rng.one_in(3) {
            return rng.below(1000 * MILLI);
        }
        let visits = u64::from(self.totem.seqno_unchanged_const) + 3;
        rng.below(visits * self.rotation())
    }

    fn probe_once(&mut self, rng: &mut Rng, rest: u64, loses: bool) {
        let first = self.checker.messages.len();
        let there = |world: &World, client: &usize| {
            let client = &world.clients[*client];
            let host = &world.hosts[client.host];
            client.state == State::Member && host.daemon.is_some() && host.life == client.life
        };
        let clients: Vec<usize> = (0..self.clients.len()).filter(|client| there(self, client)).collect();
        let client = rng.pick(&clients);
        let in_group = self.clients[client].channel != 0;
        let done = match rng.below(8) {
            0 => Done::Joined(
                self.probe_join(self.clients[client].host, rng.between(1, self.options.load.groups as u64) as usize),
            ),
            1 if in_group => {
                self.leave(client);
                Done::Left(client)
            }
            2 if in_group => {
                self.disconnect(client);
                Done::Left(client)
            }
            3 => {
                self.send(client);
                self.run_until(self.now + rng.below(self.rotation()));
                self.send(rng.pick(&clients));
                Done::Sent
            }
            _ => {
                self.send(client);
                Done::Sent
            }
        };
        let (sent, bound) = (self.now, self.time_for(first, loses));
        let step = (bound / 64).max(10_000);
        let mut missing = self.missing_of(done, first);
        while missing.is_some() && self.now < sent + bound + self.totem.token.0 && self.wrong.is_none() {
            self.run_until(self.now + step);
            missing = self.missing_of(done, first);
        }
        // The wait covered every message since `first`, also those that other clients sent meanwhile.
        let (took, bound) = (self.now - sent, self.time_for(first, loses));
        if took > bound + step && self.wrong.is_none() {
            let lost = if loses { ", one frame lost" } else { "" };
            let text = format!(
                "{done:?} on node {} after {} us of rest{lost}: {} us instead of {} at most; {missing:?}",
                self.hosts[self.clients[client].host].id.0,
                rest / 1000,
                took / 1000,
                bound / 1000
            );
            self.wrong = Some(Box::new(Wrong { property: Property::Promptness, text }));
        }
    }

    fn probe_join(&mut self, at: usize, channel: usize) -> usize {
        let client = self.add_client(at, channel, 0);
        self.connect(client, Service::Cpg);
        let pid = self.clients[client].pid;
        self.ask(client, Request::CpgJoin { pid, group: Box::new(group_name(channel)), flags: 0 });
        self.clients[client].state = State::Member;
        client
    }

    fn missing_of(&self, done: Done, first: usize) -> Option<String> {
        let (client, joined) = match done {
            Done::Sent => return self.checker.missing_since(first),
            Done::Joined(client) => (client, true),
            Done::Left(client) => (client, false),
        };
        let who = &self.checker.senders[client];
        let members = self.checker.views.iter().filter(|view| view.alive).flat_map(|view| &view.members);
        let same_group = |other: &&u32| self.checker.senders[**other as usize].channel == who.channel;
        let told = |other: &u32| {
            let stream = self.checker.stream(*other);
            stream.is_some_and(|stream| stream.members.contains(&(who.node, who.pid)))
        };
        let all = members.filter(same_group).all(|other| told(other) == joined);
        let own = !joined || self.checker.stream(client as u32).is_some();
        if all && own {
            self.checker.missing_since(first)
        } else {
            Some("not everyone was told".to_owned())
        }
    }

    /// The longest time that the token needs for one rotation.
    fn rotation(&self) -> u64 {
        let link = self.knet.as_ref().map_or(0, |knet| knet.fabric.longest_delay());
        self.hosts.len() as u64 * (self.network.longest_way() + link)
    }

    /// How long it may take until the messages from `first` on are everywhere: the token is asked for and comes (a
    /// rotation each at most), takes so many frames at a time, every other time none, and confirms safe ones, two rotations
    /// after the last frame was late. Who misses a frame waits for a number of visits before it asks. A lost token is sent
    /// again after some rotations, and if that one is lost, too, after twice as many.
    fn time_for(&self, first: usize, loses: bool) -> u64 {
        let messages = &self.checker.messages[first..];
        let payloads =
            self.hosts.iter().filter_map(|host| host.daemon.as_ref()?.knet.as_ref()?.engine.datagram_payload());
        let frame = u64::from(payloads.fold(self.options.frame_size, u32::min)) - 200;
        let frames: u64 = messages.iter().map(|message| u64::from(message.len) / frame + 1).sum();
        let visits = frames.max(1).div_ceil(u64::from(self.totem.max_messages.min(self.totem.window_size)));
        let usual = (2 * visits + 5) * self.rotation() + REST;
        if !loses {
            return usual;
        }
        let asks = (u64::from(self.totem.miss_count_const) + 3) * self.rotation();
        usual + asks + 3 * RESEND.max(2 * RESEND_ROTATIONS * self.rotation())
    }
}

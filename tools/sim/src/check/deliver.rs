//! Checks each delivered message: it was sent, it is intact, and it reaches exactly the clients that should get it.
//!
//! Each host has an *observer*, an evs client in all groups. The observer gets each evs message first, and so defines
//! which deliveries the host's other evs clients must get.

use std::sync::Arc;

use evensong_proto::ids::NodeId;
use evensong_proto::TotemConfchg;

use super::order::short_key;
use super::{wrong, Checked, Checker, Message, Property, Wrong, NONE, NO_POSITION};
use crate::payload::{Content, NUMBERED};

impl Checker {
    /// Records a message that a client sends, and returns the number that its payload must carry: its index in
    /// `messages`. A message shorter than [`NUMBERED`] bytes cannot carry a number. It is only counted, and the
    /// returned value is just a hash from which its content is made.
    pub fn on_send(&mut self, client: u32, len: u32, groups: u8, safe: bool) -> u64 {
        let sender = &mut self.senders[client as usize];
        if (len as usize) < NUMBERED {
            sender.short.0 += 1;
            return crate::rng::mix(u64::from(sender.short.0) ^ u64::from(client) << 32);
        }
        sender.sent += 1;
        let (number, host) = (sender.sent, sender.host);
        let seen = match self.stream(client) {
            Some(stream) => stream.position(),
            None => (self.senders[client as usize].channel == 0).then_some(self.views[host].at),
        };
        let config = self.views[host].config.map_or(NONE, |config| config as u32);
        self.messages.push(Message {
            sender: client,
            number,
            len,
            groups,
            safe,
            own: false,
            after: (config, seen.unwrap_or(NO_POSITION)),
            regular: NONE,
            at: NO_POSITION,
            transitional: NONE,
        });
        self.messages.len() as u64 - 1
    }

    /// Undoes [`Checker::on_send`] for the client's last message, which the node rejected.
    pub fn undo_send(&mut self, client: u32, len: u32) {
        let sender = &mut self.senders[client as usize];
        if (len as usize) < NUMBERED {
            sender.short.0 -= 1;
        } else {
            sender.sent -= 1;
            self.messages.pop();
        }
    }

    /// Verifies a delivered message and returns the key that identifies it: its number, or its `short_key` if it is too
    /// short to carry one. `pid` is 0 for evs, which does not report the sending process.
    #[inline]
    fn key(&self, host: usize, origin: NodeId, pid: u32, bytes: &[u8]) -> Result<u64, Box<Wrong>> {
        let bad = |text: String| {
            let text = format!("node {}: delivery from node {} pid {pid}: {text}", self.views[host].node.0, origin.0);
            Box::new(Wrong { property: Property::BasicDelivery, text })
        };
        let Some(number) = Content::number(bytes) else {
            return Ok(short_key(origin.0, pid, bytes));
        };
        let Some(message) = self.messages.get(number as usize).filter(|_| number < 1 << 40) else {
            return Err(bad(format!("a message of {} bytes that no client sent", bytes.len())));
        };
        let sender = &self.senders[message.sender as usize];
        if message.len as usize != bytes.len() || !self.content.is_intact(number, bytes) {
            return Err(bad(format!("{} differs from the payload that was sent", self.name_of(number))));
        }
        if sender.node != origin || pid != 0 && sender.pid != pid {
            return Err(bad(format!("{} is attributed to the wrong sender", self.name_of(number))));
        }
        Ok(number)
    }

    /// Checks a message that an evs client receives.
    #[inline]
    pub fn on_evs(&mut self, host: usize, client: u32, origin: NodeId, bytes: &[u8]) -> Checked {
        self.delivered += 1;
        let key = self.key(host, origin, 0, bytes)?;
        if client == self.views[host].observer {
            self.drained(host)?;
            return self.on_observed(host, key);
        }
        let (last, serial, due) = self.views[host].last;
        let sender = &mut self.senders[client as usize];
        let fresh = sender.serial < serial && due > 0;
        sender.serial = serial;
        let wanted = self.messages.get(key as usize).is_none_or(|message| message.groups & sender.groups != 0);
        if key != last || !fresh || !wanted {
            let text = format!("client {client} got {} out of order, twice or in the wrong group", self.name_of(key));
            return wrong(Property::EvsClients, text);
        }
        self.views[host].last.2 -= 1;
        Ok(())
    }

    fn on_observed(&mut self, host: usize, key: u64) -> Checked {
        let view = &self.views[host];
        let Some(config) = view.config else {
            let text = format!("node {} delivered a message before its first configuration", view.node.0);
            return wrong(Property::Configuration, text);
        };
        let mut at = view.at;
        self.follow(host, config, 0, &mut at, key)?;
        let view = &mut self.views[host];
        view.at = at;
        // Only messages that are too short to carry a number are missing from `messages`. Clients send such messages
        // only to the first group (mask 1).
        let groups = match self.messages.get_mut(key as usize) {
            Some(message) => {
                let sender = &self.senders[message.sender as usize];
                message.own |= (sender.host, sender.life) == (host, view.life);
                message.groups
            }
            None => 1,
        };
        let reached = |client: &&u32| self.senders[**client as usize].groups & groups != 0;
        let due = view.evs_clients.iter().filter(reached).count();
        view.last = (key, view.last.1 + 1, due);
        Ok(())
    }

    /// Checks that the host's last evs message has reached all its evs clients in that message's groups. Call it once
    /// the node's outputs are drained.
    #[inline]
    pub fn drained(&mut self, host: usize) -> Checked {
        let (key, _, due) = self.views[host].last;
        if due == 0 {
            return Ok(());
        }
        let text = format!("node {}: {due} evs clients did not get {}", self.views[host].node.0, self.name_of(key));
        wrong(Property::EvsClients, text)
    }

    /// Checks that an evs client receives the same configuration as the observer of its host.
    pub fn on_evs_config(&mut self, host: usize, client: u32, change: &Arc<TotemConfchg>) -> Checked {
        self.senders[client as usize].told = true;
        if self.views[host].change.as_ref().is_some_and(|current| current == change) {
            return Ok(());
        }
        let text = format!("client {client} received {change:?}, but its node is in {:?}", self.views[host].change);
        wrong(Property::EvsClients, text)
    }

    /// Checks a message that a cpg client receives.
    #[inline]
    pub fn on_cpg(&mut self, host: usize, client: u32, from: (NodeId, u32), bytes: &[u8]) -> Checked {
        self.delivered += 1;
        let key = self.key(host, from.0, from.1, bytes)?;
        if let Some(message) = self.messages.get_mut(key as usize) {
            message.own |= message.sender == client;
        } else if (self.senders[client as usize].node, self.senders[client as usize].pid) == from {
            self.senders[client as usize].short.1 += 1;
        }
        self.on_group_message(host, client, from, key)
    }
}

//! Checks total order and sender order.
//!
//! Each channel (evs, or one cpg group) of each configuration has one sequence of deliveries. The first node to reach a
//! position records its delivery there, and every other node must deliver the same. A check thus costs one look-up.
//!
//! The sequence holds *keys*. The key of a message is the number in its payload, which is its index in
//! `Checker::messages`. Messages that are too short to carry that number, and group changes, have a key with a marker
//! bit instead.

use super::cpg::JOIN;
use super::{wrong, Checked, Checker, Message, Position, Property, NONE, NO_POSITION};

/// Marks the key of a message that is too short to carry its number.
pub const SHORT: u64 = 1 << 63;
/// Marks the key of a group change.
pub const CHANGE: u64 = 1 << 62;

/// An upper bound on the bytes of the frame and message headers.
const HEADERS: usize = 400;

/// The key of a message that is too short to carry its number: its length in the low three bits, and above them a hash
/// of its sender and content.
pub fn short_key(node: u32, pid: u32, bytes: &[u8]) -> u64 {
    let mut word = [0; 8];
    word[..bytes.len()].copy_from_slice(bytes);
    let mixed = crate::rng::mix(u64::from_le_bytes(word) ^ (u64::from(node) << 32 | u64::from(pid)).rotate_left(17));
    SHORT | (mixed >> 8) << 3 & !(SHORT | CHANGE) | bytes.len() as u64
}

impl Checker {
    /// Describes a key for error messages.
    pub fn name_of(&self, key: u64) -> String {
        if key & SHORT != 0 {
            return format!("a message of {} bytes", key & 7);
        }
        if key & CHANGE != 0 {
            let what = if key & JOIN != 0 { "join" } else { "leave" };
            return format!("{what} of process {}", key as u32);
        }
        let Some(message) = self.messages.get(key as usize) else { return "a message".to_owned() };
        let sender = &self.senders[message.sender as usize];
        format!(
            "message {key} (number {} of process {} on node {}, {} bytes)",
            message.number, sender.pid, sender.node.0, message.len
        )
    }

    /// Compares a delivery with that of other nodes at position `at`, and advances `at`. A message that some nodes may
    /// lose (`may_be_interrupted`) is skipped.
    #[inline]
    pub fn follow(&mut self, host: usize, config: usize, channel: usize, at: &mut Position, key: u64) -> Checked {
        let regular = self.configs[config].from.unwrap_or(config);
        if self.messages.get(key as usize).is_some_and(|message| self.may_be_interrupted(regular, message)) {
            return Ok(());
        }
        let sequence = &mut self.configs[config].channels[channel].segments[at.segment as usize];
        let position = *at;
        at.entries += 1;
        match sequence.get(position.entries as usize) {
            Some(recorded) if *recorded == key => Ok(()),
            Some(recorded) => {
                let recorded = *recorded;
                let text = format!(
                    "node {} delivered {} in {}, channel {channel}, position {}, where other nodes delivered {}",
                    self.views[host].node.0,
                    self.name_of(key),
                    self.configs[config].name(),
                    position.entries,
                    self.name_of(recorded)
                );
                wrong(Property::TotalOrder, text)
            }
            None => {
                sequence.push(key);
                self.on_first(config, channel, position, key)
            }
        }
    }

    /// Whether some nodes may lose this message: the run has corosync nodes, and the message is fragmented and was sent
    /// before the configuration `regular` was installed. A ring with corosync does not resend a fragmented message that
    /// a membership change has interrupted, so the joining nodes lose it.
    fn may_be_interrupted(&self, regular: usize, message: &Message) -> bool {
        self.plain && message.len as usize + HEADERS > self.frame_size && message.after.0 != regular as u32
    }

    /// Checks a delivery that no other node has made yet in this configuration.
    fn on_first(&mut self, config: usize, channel: usize, position: Position, key: u64) -> Checked {
        if key & SHORT != 0 {
            return Ok(());
        }
        if key & CHANGE != 0 {
            if key & JOIN != 0 {
                self.on_join_placed(config, channel, position, key);
            }
            return Ok(());
        }
        let message = self.messages[key as usize];
        let transitional = self.configs[config].transitional;
        let regular = self.configs[config].from.unwrap_or(config);
        let bad = |checker: &Checker, text: &str| {
            let name = checker.configs[config].name();
            wrong(Property::BasicDelivery, format!("{} in {name}: {text}", checker.name_of(key)))
        };
        let node = self.senders[message.sender as usize].node;
        if !self.configs[regular].members.contains(&node) {
            return bad(self, "its sender is not a member of the ring");
        }
        if message.regular != NONE && message.regular != regular as u32 {
            let text = format!("it was delivered in {} too", self.configs[message.regular as usize].name());
            return bad(self, &text);
        }
        if transitional {
            let twice = message.transitional == config as u32
                || message.at != NO_POSITION
                    && self.configs[regular].left_at.get(&(config, channel)).is_some_and(|left| message.at < *left);
            if twice {
                return bad(self, "it was delivered twice");
            }
        } else if message.at != NO_POSITION {
            return bad(self, "it was delivered twice");
        }
        let message = &mut self.messages[key as usize];
        message.regular = regular as u32;
        if transitional {
            message.transitional = config as u32;
            self.check_causal_order(config, regular, channel, key)?;
        } else {
            message.at = position;
        }
        self.check_sender_order(config, regular, channel, key)
    }

    /// Checks that a sender's messages have no gaps within a ring and the transitional configuration that ends it. Only
    /// messages that some nodes may lose (`may_be_interrupted`) may be missing.
    fn check_sender_order(&mut self, config: usize, regular: usize, channel: usize, key: u64) -> Checked {
        let Message { sender, number, .. } = self.messages[key as usize];
        let before = if config == regular {
            let placed = &mut self.senders[sender as usize].placed;
            let (placed_in, last) = std::mem::replace(placed, (config as u32, number));
            (placed_in == config as u32).then_some(last)
        } else {
            // The partitions of one ring deliver the same sender's messages at the same time, so each needs a record.
            let last = self.configs[config].last_numbers.insert(sender, number);
            last.or_else(|| self.last_before(regular, config, channel, sender))
        };
        let Some(before) = before.filter(|before| number != before + 1) else { return Ok(()) };
        let is_between =
            |message: &&Message| message.sender == sender && (before + 1..number).contains(&message.number);
        let lost = self.messages.iter().filter(is_between).all(|message| self.may_be_interrupted(regular, message));
        if self.plain && before < number && lost {
            return Ok(());
        }
        let text = format!(
            "{} was delivered in {} directly after number {} of the same sender",
            self.name_of(key),
            self.configs[config].name(),
            before
        );
        wrong(Property::SenderOrder, text)
    }

    /// The number of a sender's last message that nodes delivered in `regular` before they moved on to `config`.
    fn last_before(&self, regular: usize, config: usize, channel: usize, sender: u32) -> Option<u32> {
        let left = self.configs[regular].left_at.get(&(config, channel))?;
        let segments = &self.configs[regular].channels[channel].segments;
        let last = &segments[left.segment as usize][..left.entries as usize];
        let earlier = segments[..left.segment as usize].iter().rev().flat_map(|segment| segment.iter().rev());
        last.iter()
            .rev()
            .chain(earlier)
            .filter(|key| **key & (SHORT | CHANGE) == 0)
            .map(|key| &self.messages[*key as usize])
            .find(|message| message.sender == sender)
            .map(|message| message.number)
    }
}

#[cfg(test)]
mod tests {
    use evensong_proto::ids::{NodeId, RingId};

    use super::*;
    use crate::check::config::Config;

    #[test]
    fn each_partition_must_deliver_a_senders_messages_without_gaps() {
        let mut checker = Checker::new(&[1, 2], 0, true, false);
        let (regular, left, right) = (0, 1, 2);
        let ring = RingId { rep: NodeId(1), seq: 4 };
        checker.configs.push(Config::new(ring, &[NodeId(1), NodeId(2)], None, false, 1));
        for node in [NodeId(1), NodeId(2)] {
            checker.configs.push(Config::new(RingId { rep: node, seq: 8 }, &[node], Some(regular), true, 1));
        }
        let client = checker.connect(0, 100, 0, 1);
        let keys = [(); 3].map(|()| checker.on_send(client, 64, 1, false));

        let mut is_accepted =
            |config, index: usize| checker.check_sender_order(config, regular, 0, keys[index]).is_ok();
        assert!(is_accepted(left, 0));
        assert!(is_accepted(right, 0));
        assert!(is_accepted(left, 1));
        assert!(!is_accepted(right, 2), "the other partition's deliveries must not hide a gap");
        assert!(is_accepted(left, 2));
    }

    #[test]
    fn keys_of_short_messages_tell_sender_and_bytes_apart() {
        let keys = [short_key(1, 2, b""), short_key(1, 3, b""), short_key(2, 2, b""), short_key(1, 2, b"a")];
        for (n, key) in keys.iter().enumerate() {
            assert!(*key & SHORT != 0 && *key & CHANGE == 0);
            assert!(keys[n + 1..].iter().all(|other| other != key));
        }
        assert_eq!(short_key(1, 2, b"abc") & 7, 3);
    }
}

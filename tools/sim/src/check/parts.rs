//! Checks the last deliveries of a ring that has split.
//!
//! Each partition ("part") delivers the ring's remaining messages in its own transitional configuration. All partitions
//! must use one order, skip no message from their own members, and preserve causal order.

use std::collections::{BTreeSet, HashMap};

use super::config::Next;
use super::order::{CHANGE, SHORT};
use super::{wrong, Checked, Checker, Position, Property, NONE};

fn is_numbered(key: u64) -> bool {
    key & (SHORT | CHANGE) == 0
}

impl Checker {
    /// Checks the partitions of a regular configuration, at the end of the run. Only the first segment of each channel
    /// is compared; `config::Channel` explains segments.
    pub(super) fn check_partitions(&self, config: usize) -> Checked {
        let regular = &self.configs[config];
        let next_configs = regular.stays.iter().filter_map(|visit| match visit.next {
            Next::Config(next) => Some(next),
            _ => None,
        });
        let parts: BTreeSet<usize> = next_configs.collect();
        for channel in 0..self.channels {
            let of = |config: usize| &self.configs[config].channels[channel].segments[0];
            let mut sequences: Vec<&Vec<u64>> = parts.iter().map(|part| of(*part)).collect();
            sequences.push(of(config));
            sequences.retain(|sequence| !sequence.is_empty());
            for (n, one) in sequences.iter().enumerate() {
                for other in &sequences[n + 1..] {
                    self.check_same_order(config, one, other)?;
                }
            }
            for part in &parts {
                for other in &sequences {
                    self.check_gaps(config, *part, channel, other)?;
                }
            }
        }
        Ok(())
    }

    fn check_same_order(&self, config: usize, one: &[u64], other: &[u64]) -> Checked {
        let numbered = |key: &&u64| is_numbered(**key);
        let places: HashMap<u64, usize> = one.iter().filter(numbered).enumerate().map(|(at, key)| (*key, at)).collect();
        let mut before = NONE as usize;
        for key in other.iter().filter(numbered) {
            let Some(at) = places.get(key) else { continue };
            if before != NONE as usize && *at <= before {
                let text = format!("{} and another message of {}", self.name_of(*key), self.configs[config].name());
                return wrong(Property::TotalOrder, format!("partitions disagree on the delivery order of {text}"));
            }
            before = *at;
        }
        Ok(())
    }

    /// A partition that delivers a message must have delivered all earlier messages that its own members sent. `order`
    /// defines which are earlier: it is the sequence of deliveries in the ring `config` or in one of its partitions.
    fn check_gaps(&self, config: usize, part: usize, channel: usize, order: &[u64]) -> Checked {
        let partition = &self.configs[part];
        let Some(left) = self.configs[config].left_at.get(&(part, channel)).filter(|left| left.segment == 0) else {
            return Ok(());
        };
        let late: BTreeSet<u64> = partition.channels[channel].segments[0].iter().copied().collect();
        let mut missing = None;
        for key in order.iter().copied().filter(|key| is_numbered(*key)) {
            let message = &self.messages[key as usize];
            if late.contains(&key) || message.regular == config as u32 && message.at < *left {
                let Some(before) = missing else { continue };
                let (name, before) = (self.name_of(key), self.name_of(before));
                let text = format!("{} delivered {name}, but skipped the earlier {before}", partition.name());
                return wrong(Property::TotalOrder, text);
            }
            let sender = &self.senders[message.sender as usize];
            if partition.members.contains(&sender.node) {
                missing = Some(key);
            }
        }
        Ok(())
    }

    /// Checks causal order: before a message is delivered in a transitional configuration, all messages that its sender
    /// had received before sending it must have been delivered.
    pub(super) fn check_causal_order(&self, config: usize, regular: usize, channel: usize, key: u64) -> Checked {
        let (sent_in, after) = self.messages[key as usize].after;
        let Some(left) = self.configs[regular].left_at.get(&(config, channel)) else { return Ok(()) };
        if sent_in as usize != regular || after.segment != left.segment || after.entries <= left.entries {
            return Ok(());
        }
        let Position { segment, entries } = after;
        let before = &self.configs[regular].channels[channel].segments[segment as usize];
        let before = &before[left.entries as usize..entries as usize];
        let here = &self.configs[config].channels[channel].segments[0];
        match before.iter().find(|cause| is_numbered(**cause) && !here.contains(cause)) {
            None => Ok(()),
            Some(cause) => {
                let (name, cause) = (self.name_of(key), self.name_of(*cause));
                let text = format!("{} delivered {name} without its dependency {cause}", self.configs[config].name());
                wrong(Property::CausalOrder, text)
            }
        }
    }
}

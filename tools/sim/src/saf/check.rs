//! Checks what the SA Forum programs observe: equal replicas, lock exclusion, order and single delivery.

use std::collections::{BTreeMap, BTreeSet};

use evensong_proto::ids::NodeId;

use crate::check::{wrong, Checked, Property};

/// An event or message: the program that sent it, and its number there.
pub type Item = (u32, u32);

/// A program that believes that it holds the lock.
#[derive(Clone, Copy, Debug)]
pub struct Holder {
    pub exclusive: bool,
    /// The ring configuration (membership) in which a successful call last confirmed that the program holds the lock.
    pub config: Option<usize>,
}

#[derive(Debug, Default)]
struct Received {
    all: BTreeSet<Item>,
    /// By sending program: the number of its latest item in `ordered`.
    last: BTreeMap<u32, u32>,
    /// The items whose order is checked, in the order of arrival.
    ordered: Vec<Item>,
}

impl Received {
    fn add(&mut self, what: &str, item: Item, is_ordered: bool) -> Checked {
        let (sender, number) = item;
        if !self.all.insert(item) {
            return wrong(Property::SingleDelivery, format!("{what} {number} of client {sender} arrived twice"));
        }
        if is_ordered {
            self.ordered.push(item);
            if let Some(last) = self.last.insert(sender, number).filter(|last| *last > number) {
                return wrong(
                    Property::DeliveryOrder,
                    format!("{what} {number} of client {sender} arrived after number {last}"),
                );
            }
        }
        Ok(())
    }
}

#[derive(Debug, Default)]
pub struct Observations {
    /// The hash of the replicated state for each hash of the operation history. Equal histories must give equal state.
    replicas: BTreeMap<u64, u64>,
    /// By program.
    holders: BTreeMap<usize, Holder>,
    events: BTreeMap<usize, Received>,
    /// By host and daemon incarnation. A node that crashes in isolation forgets which messages it has consumed, so its
    /// next incarnation may receive them again.
    messages: BTreeMap<(usize, u32), Received>,
}

impl Observations {
    pub fn replica(&mut self, node: NodeId, (history, contents): (u64, u64)) -> Checked {
        if *self.replicas.entry(history).or_insert(contents) != contents {
            let text = format!("the replica of node {} differs from another with the same history", node.0);
            return wrong(Property::ReplicaEquality, text);
        }
        Ok(())
    }

    /// Records that a program holds the lock, and checks for a conflicting holder in the same configuration.
    pub fn hold(&mut self, program: usize, new: Holder) -> Checked {
        self.holders.insert(program, new);
        for (other, old) in &self.holders {
            if *other != program && old.config == new.config && (old.exclusive || new.exclusive) {
                let text = format!("clients {other} and {program} hold conflicting locks: {old:?}, {new:?}");
                return wrong(Property::LockExclusion, text);
            }
        }
        Ok(())
    }

    pub fn release(&mut self, program: usize) {
        self.holders.remove(&program);
    }

    /// Records an event that a program has received. The order of retained events is not checked, because they may
    /// arrive late, at a subscription or a merge.
    pub fn event(&mut self, program: usize, item: Item, is_retained: bool) -> Checked {
        self.events.entry(program).or_default().add("event", item, !is_retained)
    }

    pub fn message(&mut self, reader: (usize, u32), item: Item) -> Checked {
        self.messages.entry(reader).or_default().add("message", item, true)
    }

    /// Checks that any two subscribers got their common events in the same order.
    pub fn check_event_order(&self) -> Checked {
        for (one, first) in &self.events {
            for (other, second) in self.events.range(..*one) {
                let common = first.ordered.iter().filter(|item| second.all.contains(*item));
                if !common.eq(second.ordered.iter().filter(|item| first.all.contains(*item))) {
                    let text = format!("clients {one} and {other} got events in different orders");
                    return wrong(Property::DeliveryOrder, text);
                }
            }
        }
        Ok(())
    }
}

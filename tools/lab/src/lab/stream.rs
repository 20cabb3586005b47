//! The stream of one group member: the events that it received, in order, parsed from the output of `lab/member.c`.
//!
//! The checks here and in `compare` are those of extended virtual synchrony (Moser, Amir, Melliar-Smith, Agarwal 1994),
//! as a client observes it: one total order, no gap in a sender's numbered messages, no message from a non-member, and
//! the same messages for all members that move from one ring to the next together.

use std::collections::{BTreeMap, BTreeSet};

use super::RingId;

/// Node id and process id of a member. The process id of an evs member is always 0.
pub type Address = (u32, u32);
/// `CPG_REASON_JOIN`: the process has just joined, so its messages must start at number 0.
const JOINED: u32 = 1;

/// An event that a member received.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Event {
    /// Consecutively numbered messages of one sender.
    Row {
        /// The sender.
        sender: Address,
        /// Number of the first.
        first: u64,
        /// How many.
        count: u64,
    },
    /// A change of the group.
    View {
        /// The members after the change.
        members: BTreeSet<Address>,
        /// The members that joined, and the reason.
        joined: Vec<(Address, u32)>,
        /// The members that left, and the reason.
        left: Vec<(Address, u32)>,
    },
    /// A new ring: its id, and the node ids of its members.
    Ring(RingId, Vec<u32>),
    /// A marker message (see `Group::settle`): its sender and its text.
    Mark(Address, String),
}

/// The events that one member received.
#[derive(Clone, Debug, Default)]
pub struct Stream {
    /// The member's own address.
    pub own: Address,
    /// In order; consecutive rows of one sender are merged.
    pub events: Vec<Event>,
    /// Output lines that report an error, such as a corrupt message, or that cannot be parsed.
    pub bad: Vec<String>,
    /// Whether its daemon is corosync.
    pub on_corosync: bool,
    /// How many messages the member sent; for an evs member, the serial number that its next message would have had.
    /// Known when the member has ended.
    pub sent: Option<u64>,
    /// The longest time for which the daemon refused one message; known when the member has ended.
    pub longest_wait_ms: Option<u64>,
    /// The library call whose failure ended the member, and its error code. An evs member reports only the code.
    pub gone: Option<String>,
}

impl Stream {
    /// Parses an output line of `lab/member.c`.
    pub fn take(&mut self, line: &str) {
        let (kind, rest) = line.split_once(' ').unwrap_or((line, ""));
        let numbers = || rest.split(' ').map_while(|word| word.parse::<u64>().ok()).collect::<Vec<u64>>();
        let address = |numbers: &[u64]| (numbers[0] as u32, numbers[1] as u32);
        match (kind, &numbers()[..]) {
            ("self", own @ [_, _]) => self.own = address(own),
            ("m", &[node, pid, first, count]) => self.row((node as u32, pid as u32), first, count),
            ("v", _) => self.events.push(view(rest)),
            ("r", [rep, seq, members @ ..]) => {
                let members = members.iter().map(|id| *id as u32).collect();
                self.events.push(Event::Ring(RingId { seq: *seq, rep: *rep as u32 }, members));
            }
            ("mark", sender @ [_, _, ..]) => {
                let text = rest.splitn(3, ' ').nth(2).unwrap_or_default().to_owned();
                self.events.push(Event::Mark(address(sender), text));
            }
            ("sent", [sent, wait]) => (self.sent, self.longest_wait_ms) = (Some(*sent), Some(*wait)),
            ("gone", _) => self.gone = Some(rest.to_owned()),
            _ => self.bad.push(line.to_owned()),
        }
    }

    fn row(&mut self, sender: Address, first: u64, count: u64) {
        add_row(&mut self.events, sender, first, count);
    }

    /// The members in its latest view.
    pub fn members(&self) -> BTreeSet<Address> {
        let view = self.events.iter().rev().find_map(|event| match event {
            Event::View { members, .. } => Some(members.clone()),
            _ => None,
        });
        view.unwrap_or_default()
    }

    /// The nodes of the members in its first view; empty if a message preceded that view.
    pub fn first_members(&self) -> Vec<u32> {
        match self.events.iter().find(|event| !matches!(event, Event::Ring(..))) {
            Some(Event::View { members, .. }) => members.iter().map(|(node, _)| *node).collect(),
            _ => Vec::new(),
        }
    }

    /// The reasons for each join and leave of a member, in order.
    pub fn reasons(&self, of: Address) -> Vec<u32> {
        let mut reasons = Vec::new();
        for event in &self.events {
            let Event::View { joined, left, .. } = event else { continue };
            let changes = joined.iter().chain(left).filter(|(member, _)| *member == of);
            reasons.extend(changes.map(|(_, reason)| *reason));
        }
        reasons
    }

    /// All members that have left at least once.
    pub fn departures(&self) -> BTreeSet<Address> {
        let left = |event: &Event| match event {
            Event::View { left, .. } => left.iter().map(|(member, _)| *member).collect(),
            _ => Vec::new(),
        };
        self.events.iter().flat_map(left).collect()
    }

    /// The number of messages that it received.
    pub fn count(&self) -> u64 {
        let count = |event: &Event| if let Event::Row { count, .. } = event { *count } else { 0 };
        self.events.iter().map(count).sum()
    }

    /// The number of messages that it received from a sender.
    pub fn count_of(&self, of: Address) -> u64 {
        let count = |event: &Event| match event {
            Event::Row { sender, count, .. } if *sender == of => *count,
            _ => 0,
        };
        self.events.iter().map(count).sum()
    }

    /// The rings that it was notified of.
    pub fn rings(&self) -> Vec<(RingId, Vec<u32>)> {
        let ring = |event: &Event| match event {
            Event::Ring(id, members) => Some((*id, members.clone())),
            _ => None,
        };
        self.events.iter().filter_map(ring).collect()
    }

    /// The latest ring that it was notified of.
    pub fn ring(&self) -> Option<RingId> {
        self.events.iter().rev().find_map(|event| match event {
            Event::Ring(id, _) => Some(*id),
            _ => None,
        })
    }

    /// Drops the events before the second-to-last ring. They must have been compared already; the next comparison
    /// starts at that ring.
    pub(super) fn forget(&mut self) {
        let last = self.ring();
        let earlier = |event: &Event| matches!(event, Event::Ring(id, _) if Some(*id) != last);
        let Some(from) = self.events.iter().rposition(earlier) else { return };
        let kept = self.events.split_off(from);
        let members = self.members();
        self.events = kept;
        if !members.is_empty() {
            // Keep the membership at that point, as a view without changes.
            self.events.insert(1, Event::View { members, joined: Vec::new(), left: Vec::new() });
        }
    }

    /// The number of ring notifications that it received.
    pub fn changes(&self) -> usize {
        self.events.iter().filter(|event| matches!(event, Event::Ring(..))).count()
    }

    /// Checks the properties that need only this stream.
    pub(super) fn check(&self) -> Result<(), String> {
        if let Some(line) = self.bad.first() {
            return Err(format!("{} bad messages, the first: {line}", self.bad.len()));
        }
        let mut view: Option<BTreeSet<Address>> = None;
        let mut next: BTreeMap<Address, u64> = BTreeMap::new();
        for event in &self.events {
            match event {
                Event::View { members, joined, left } => {
                    let change = self.check_view(view.as_ref(), members, joined, left);
                    change.map_err(|why| format!("{why}: {event:?} after {view:?}"))?;
                    for (member, _) in left {
                        next.remove(member);
                    }
                    next.extend(joined.iter().filter(|(_, why)| *why == JOINED).map(|(member, _)| (*member, 0)));
                    view = Some(members.clone());
                }
                Event::Row { sender, first, count } => {
                    if !view.as_ref().is_some_and(|members| members.contains(sender)) {
                        return Err(format!("{sender:?} has sent a message but is no member: {event:?}, {view:?}"));
                    }
                    let expected = next.insert(*sender, first + count);
                    if expected.is_some_and(|number| number != *first) {
                        return Err(format!("{sender:?}: number {first} instead of {expected:?}"));
                    }
                }
                Event::Ring(..) | Event::Mark(..) => {}
            }
        }
        Ok(())
    }

    fn check_view(
        &self,
        before: Option<&BTreeSet<Address>>,
        members: &BTreeSet<Address>,
        joined: &[(Address, u32)],
        left: &[(Address, u32)],
    ) -> Result<(), String> {
        // The first view has no predecessor to compare with.
        let Some(before) = before else { return Ok(()) };
        let mut expected = before.clone();
        if joined.iter().any(|(member, _)| !expected.insert(*member)) {
            return Err("a process joined that was already a member".to_owned());
        }
        if left.iter().any(|(member, _)| !expected.remove(member)) {
            return Err("a process left that was not a member".to_owned());
        }
        match &expected == members {
            true => Ok(()),
            false => Err("the members are not the previous ones plus joined minus left".to_owned()),
        }
    }

    /// Its last events, for a failure message.
    pub fn tail(&self) -> String {
        let last = &self.events[self.events.len().saturating_sub(40)..];
        last.iter().map(|event| format!("    {event:?}\n")).collect()
    }

    /// Its events from shortly before one ring until shortly after another, but at most 40, for a failure message.
    pub(super) fn around(&self, first: RingId, last: RingId) -> String {
        let place = |ring| self.events.iter().position(|event| matches!(event, Event::Ring(id, _) if *id == ring));
        let (from, to) = (place(first).unwrap_or_default(), place(last).unwrap_or_default());
        let shown = self.events[from.saturating_sub(8)..(to + 4).min(self.events.len())].iter().take(40);
        shown.map(|event| format!("    {event:?}\n")).collect()
    }

    /// The messages that it received on each ring, with the ids of that ring and the next. Only rings during which it
    /// was in the group from beginning to end are included.
    pub(super) fn stays(&self) -> Vec<((RingId, RingId), Vec<Event>)> {
        let mut stays = Vec::new();
        // An evs client (pid 0) receives ring changes before it joins its groups. It has joined once it receives its
        // own message.
        let mut joined = self.own.1 != 0;
        // `member` is true while its latest view includes it. `began` holds the current ring, and whether that ring is
        // to be compared.
        let (mut member, mut began): (bool, Option<(RingId, bool)>) = (false, None);
        let mut got = Vec::new();
        for event in &self.events {
            match event {
                // A new member is notified of the current ring again.
                Event::Ring(id, _) if began.is_some_and(|(before, _)| before == *id) => {}
                Event::Ring(id, _) => {
                    if let Some((before, true)) = began {
                        stays.push(((before, *id), std::mem::take(&mut got)));
                    }
                    // A member that joins during a ring has missed its earlier messages, so that ring is not compared.
                    began = Some((*id, member && joined && began.is_some()));
                    got.clear();
                }
                Event::Row { .. } | Event::Mark(..) => {
                    joined |= matches!(event, Event::Row { sender, .. } if *sender == self.own);
                    got.push(event.clone());
                }
                Event::View { members, .. } => member = members.contains(&self.own),
            }
        }
        stays
    }
}

/// Appends consecutive messages, extending the last row if they continue it.
pub(super) fn add_row(events: &mut Vec<Event>, sender: Address, first: u64, count: u64) {
    match events.last_mut() {
        Some(Event::Row { sender: last, first: began, count: so_far })
            if *last == sender && *began + *so_far == first =>
        {
            *so_far += count;
        }
        _ => events.push(Event::Row { sender, first, count }),
    }
}

/// Parses the words of a view: `NODE:PID`, `+NODE:PID:REASON`, `-NODE:PID:REASON`.
fn view(text: &str) -> Event {
    let (mut members, mut joined, mut left) = (BTreeSet::new(), Vec::new(), Vec::new());
    for word in text.split_whitespace() {
        let numbers: Vec<u32> = word.trim_start_matches(['+', '-']).split(':').flat_map(str::parse).collect();
        match (word.as_bytes()[0], &numbers[..]) {
            (b'+', &[node, pid, reason]) => joined.push(((node, pid), reason)),
            (b'-', &[node, pid, reason]) => left.push(((node, pid), reason)),
            (_, &[node, pid]) => drop(members.insert((node, pid))),
            _ => panic!("not a view: {text}"),
        }
    }
    Event::View { members, joined, left }
}

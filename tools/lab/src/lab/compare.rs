//! Checks extended virtual synchrony across the streams (see `stream`) of a group's members.
//!
//! All members must deliver their common messages in the same order. Members that move from one ring to the next
//! together must have delivered the same messages in between. The events of a member between two rings are called a
//! *stay*. A *row* is a series of consecutively numbered messages of one sender.

use std::collections::{BTreeMap, BTreeSet};

use super::stream::{add_row, Address, Event, Stream};
use super::RingId;

/// Checks each stream alone, and then all pairs of streams.
pub fn check(streams: &[&Stream]) -> Result<(), String> {
    for stream in streams {
        stream.check().map_err(|why| format!("{:?}: {why}", stream.own))?;
    }
    let positions = streams.iter().map(|stream| Positions::of(stream)).collect::<Result<Vec<_>, _>>()?;
    for (n, one) in streams.iter().enumerate() {
        for other in &streams[n + 1..] {
            let differ = |why| format!("{:?} and {:?} differ in order: {why}", one.own, other.own);
            same_order(&positions[n], other).map_err(differ)?;
        }
    }
    let on_corosync = streams.iter().filter(|stream| stream.on_corosync).map(|stream| stream.own).collect();
    let mut stays: BTreeMap<(RingId, RingId), Vec<Stay>> = BTreeMap::new();
    for stream in streams {
        for (rings, got) in stream.stays() {
            let (earlier, stay) = (stays.entry(rings).or_default(), (*stream, got));
            let with_corosync = came_with_corosync(streams, rings.0);
            for other in earlier.iter().filter(|(other, _)| !were_partitioned(rings, stream, other)) {
                same_stay(rings, stay.clone(), other.clone(), &on_corosync, &with_corosync)?;
            }
            earlier.push(stay);
        }
    }
    Ok(())
}

/// The members that entered `ring` from a ring that had a member on a corosync node.
fn came_with_corosync(streams: &[&Stream], ring: RingId) -> BTreeSet<Address> {
    let previous = |stream: &Stream| {
        let mut rings = stream.events.iter().rev().filter_map(|event| match event {
            Event::Ring(id, _) => Some(*id),
            _ => None,
        });
        rings.find(|id| *id == ring).and_then(|_| rings.next())
    };
    let mixed: Vec<RingId> = streams.iter().filter(|it| it.on_corosync).filter_map(|it| previous(it)).collect();
    streams.iter().filter(|it| previous(it).is_some_and(|id| mixed.contains(&id))).map(|it| it.own).collect()
}

/// A member and its events between two rings.
type Stay<'a> = (&'a Stream, Vec<Event>);

/// `CPG_REASON_NODEDOWN`.
const NODE_DOWN: u32 = 3;
/// The difference between the sequence numbers of successive rings.
const RING_STEP: u64 = 4;

/// Whether two cpg members were on different rings between `from` and `to`. cpg does not report a ring that ends before
/// its synchronization does. Such a ring uses up a sequence number and carries no messages, and each member sees the
/// other's node go down just before the next ring. For evs members (pid 0) the result is always false, because they are
/// notified of every ring.
fn were_partitioned((from, to): (RingId, RingId), one: &Stream, other: &Stream) -> bool {
    let lost = |stream: &Stream, peer: &Stream| {
        let end = stream.events.iter().position(|event| matches!(event, Event::Ring(id, _) if *id == to));
        let mut departures = stream.events[..end.unwrap_or(0)].iter().rev().map_while(|event| match event {
            Event::View { left, .. } => Some(left),
            _ => None,
        });
        stream.own.1 != 0 && departures.any(|left| left.contains(&(peer.own, NODE_DOWN)))
    };
    to.seq > from.seq + RING_STEP && lost(one, other) && lost(other, one)
}

/// The position of every message in a stream. Maps a row's sender and first number to its length and position.
struct Positions(BTreeMap<(Address, u64), (u64, u64)>);

impl Positions {
    fn of(stream: &Stream) -> Result<Positions, String> {
        let (mut positions, mut at) = (BTreeMap::new(), 0);
        for event in &stream.events {
            let Event::Row { sender, first, count } = event else { continue };
            let before = positions.range(..(*sender, first + count)).next_back();
            if before.is_some_and(|((of, began), (many, _))| of == sender && began + many > *first) {
                return Err(format!("{sender:?}: numbers from {first} on came twice"));
            }
            positions.insert((*sender, *first), (*count, at));
            at += count;
        }
        Ok(Positions(positions))
    }

    /// The position of a message, and the number of messages from it to the end of its row.
    fn find(&self, sender: Address, number: u64) -> Option<(u64, u64)> {
        let ((of, first), (count, at)) = self.0.range(..=(sender, number)).next_back()?;
        (*of == sender && number < first + count).then(|| (at + number - first, first + count - number))
    }
}

/// Checks that two streams have their common messages in the same order.
fn same_order(one: &Positions, other: &Stream) -> Result<(), String> {
    let mut last: Option<(u64, Address, u64)> = None;
    for event in &other.events {
        let Event::Row { sender, first, count } = event else { continue };
        let mut number = *first;
        while number < first + count {
            let Some((at, run)) = one.find(*sender, number) else {
                number += 1;
                continue;
            };
            if let Some((before, of, was)) = last.filter(|(before, ..)| *before >= at) {
                return Err(format!(
                    "number {number} of {sender:?} (position {at}) came after {was} of {of:?} ({before})"
                ));
            }
            let run = run.min(first + count - number);
            last = Some((at + run - 1, *sender, number + run - 1));
            number += run;
        }
    }
    Ok(())
}

/// Checks that two members that moved from one ring to the next together delivered the same messages in between, except
/// for those that `comparable_from` excuses.
fn same_stay(
    rings: (RingId, RingId),
    (one, mut got): (&Stream, Vec<Event>),
    (other, mut expected): (&Stream, Vec<Event>),
    on_corosync: &BTreeSet<Address>,
    with_corosync: &BTreeSet<Address>,
) -> Result<(), String> {
    let from = comparable_from(
        on_corosync,
        with_corosync,
        (one.own, &number_ranges(&got)),
        (other.own, &number_ranges(&expected)),
    );
    if !from.is_empty() {
        (got, expected) = (from_number(got, &from), from_number(expected, &from));
    }
    let Some(at) = (0..got.len().max(expected.len())).find(|at| got.get(*at) != expected.get(*at)) else {
        return Ok(());
    };
    let (a, b) = (got.get(at), expected.get(at));
    let mut text = format!("{:?} and {:?} went from {rings:?} together: {a:?}, {b:?}", one.own, other.own);
    for stream in [one, other] {
        text += &format!("\n{:?} saw:\n{}", stream.own, stream.around(rings.0, rings.1));
    }
    Err(text)
}

/// Allows for the messages that a newly merged member may legitimately lack. Returns, for each sender of such messages,
/// the number of the first message that both members must have.
///
/// A membership change can interrupt a fragmented message. If the sender or a new member runs corosync, the new member
/// unavoidably loses that message. If both run corosync, it loses all of that sender's messages until the sender's
/// queue is empty. An evensong sender normally restarts the message. It cannot if it comes from a ring with a corosync
/// member (`with_corosync`), because that member already holds the first fragment and would discard frames that do not
/// continue it.
fn comparable_from(
    on_corosync: &BTreeSet<Address>,
    with_corosync: &BTreeSet<Address>,
    (one, of_one): (Address, &BTreeMap<Address, (u64, u64)>),
    (other, of_other): (Address, &BTreeMap<Address, (u64, u64)>),
) -> BTreeMap<Address, u64> {
    let mut from = BTreeMap::new();
    let missing = |reader: Address, has: &BTreeMap<Address, (u64, u64)>, sender: Address, first: u64, end: u64| {
        let began = has.get(&sender).map_or(end, |(began, _)| *began);
        let most = match (on_corosync.contains(&sender), on_corosync.contains(&reader)) {
            (true, true) => u64::MAX,
            (false, false) => u64::from(with_corosync.contains(&sender) && !with_corosync.contains(&reader)),
            _ => 1,
        };
        (began > first && began - first <= most).then_some(began)
    };
    for (sender, (first, end)) in of_one {
        from.extend(missing(other, of_other, *sender, *first, *end).map(|number| (*sender, number)));
    }
    for (sender, (first, end)) in of_other {
        from.extend(missing(one, of_one, *sender, *first, *end).map(|number| (*sender, number)));
    }
    from
}

/// For each sender, the number of its first message and the number after its last.
fn number_ranges(events: &[Event]) -> BTreeMap<Address, (u64, u64)> {
    let mut number_ranges = BTreeMap::new();
    for event in events {
        if let Event::Row { sender, first, count } = event {
            number_ranges.entry(*sender).or_insert((*first, 0)).1 = first + count;
        }
    }
    number_ranges
}

/// Returns the events without the messages whose number is below their sender's entry in `from`.
fn from_number(events: Vec<Event>, from: &BTreeMap<Address, u64>) -> Vec<Event> {
    let mut rest = Vec::new();
    for event in events {
        match event {
            Event::Row { sender, first, count } => {
                let (end, first) = (first + count, first.max(from.get(&sender).copied().unwrap_or(0)));
                if first < end {
                    add_row(&mut rest, sender, first, end - first);
                }
            }
            other => rest.push(other),
        }
    }
    rest
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A stream from output lines of `lab/member.c`: `r REP SEQ NODE...` is a ring, `m NODE PID FIRST COUNT` a row of
    /// messages, and `v` a group change with its members, `+NODE:PID:REASON` for a join and `-NODE:PID:REASON` for a
    /// departure.
    fn stream(own: Address, lines: &[&str]) -> Stream {
        let mut stream = Stream { own, ..Stream::default() };
        lines.iter().for_each(|line| stream.take(line));
        stream
    }

    fn verdict(one: &[&str], other: &[&str]) -> Result<(), String> {
        check(&[&stream((1, 1), one), &stream((2, 1), other)])
    }

    const VIEW: &str = "v 1:1 2:1 +1:1:1 +2:1:1";

    #[test]
    fn only_a_mutual_departure_counts_as_an_unreported_partition() {
        let one = [VIEW, "r 1 2 1 2", "r 1 4 1 2", "m 1 1 0 9", "v 1:1 -2:1:3", "v 1:1 2:1 +2:1:4", "r 1 12 1 2"];
        let other = [VIEW, "r 1 2 1 2", "r 1 4 1 2", "m 1 1 0 5", "v 2:1 -1:1:3", "v 1:1 2:1 +1:1:4", "r 1 12 1 2"];
        assert_eq!(verdict(&one, &other), Ok(()));
        assert!(verdict(&one, &[VIEW, "r 1 2 1 2", "r 1 4 1 2", "m 1 1 0 5", "r 1 12 1 2"]).is_err());
        // Each replacement removes the excuse, so the check must fail: the processes left instead of their nodes
        // (reason 2), no ring sequence number was skipped, or a message separates the departure from the next ring.
        for (old, new) in [(":1:3", ":1:2"), ("r 1 12", "r 1 8"), (":1:4", ":1:4\nm 2 1 0 1")] {
            let texts = [one, other].map(|lines| lines.join("\n").replace(old, new));
            let [one, other] = texts.each_ref().map(|text| text.lines().collect::<Vec<_>>());
            assert!(verdict(&one, &other).is_err_and(|why| why.contains("together")), "{new}");
        }
    }

    #[test]
    fn equal_streams_pass_however_their_rows_are_split() {
        let one = [VIEW, "m 1 1 0 3", "m 2 1 0 1", "m 1 1 3 1"];
        let other = [VIEW, "m 1 1 0 1", "m 1 1 1 2", "m 2 1 0 1", "m 1 1 3 1", "m 2 1 1 9"];
        assert_eq!(verdict(&one, &other), Ok(()));
        assert_eq!(stream((1, 1), &other).events.len(), 5);
    }

    #[test]
    fn every_kind_of_violation_is_found() {
        let good = [VIEW, "m 1 1 0 3", "m 2 1 0 1"];
        let wrong = |other: &[&str], what: &str| {
            let found = verdict(&good, other).expect_err(what);
            assert!(found.contains(what), "{found}");
        };
        wrong(&[VIEW, "m 1 1 0 2", "m 2 1 0 1", "m 1 1 2 1"], "differ in order");
        wrong(&[VIEW, "m 1 1 0 1", "m 1 1 2 1"], "number 2 instead of");
        wrong(&[VIEW, "m 1 1 1 1"], "number 1 instead of");
        wrong(&[VIEW, "m 3 1 0 1"], "no member");
        wrong(&[VIEW, "v 1:1 -3:1:2"], "not a member");
        wrong(&[VIEW, "v 1:1 2:1 +1:1:1"], "already a member");
        wrong(&[VIEW, "v 1:1"], "members are not");
        wrong(&[VIEW, "bad 1 1 0 checksum"], "checksum");
    }

    #[test]
    fn members_that_move_together_must_deliver_the_same_messages() {
        let rings = |middle: &'static str| ["r 1 4 1 2", VIEW, "r 1 8 1 2", "m 1 1 0 3", middle, "r 1 12 1 2"];
        assert_eq!(verdict(&rings("m 2 1 0 1"), &rings("m 2 1 0 1")), Ok(()));
        let found = verdict(&rings("m 2 1 0 1"), &rings("m 1 1 3 1")).expect_err("they differ");
        assert!(found.contains("together"), "{found}");
    }

    /// An evs client receives ring changes from the start, but messages only once it has joined.
    #[test]
    fn an_evs_program_misses_what_came_before_it_joined() {
        let lines = |own, early, row| {
            let rings = ["r 1 4 1 2", "v 1:0 2:0 +1:0:4 +2:0:4", early, "r 1 8 1 2", row, "r 1 12 1 2"];
            stream((own, 0), &rings)
        };
        let verdict = |early| check(&[&lines(1, "m 1 0 0 1", "m 1 0 1 2"), &lines(2, early, "m 1 0 2 1")]);
        // Repeating the ring's line has no effect, so member 2 has not yet received a message of its own. It therefore
        // does not count as joined, and may lack message 1 of member 1.
        assert_eq!(verdict("r 1 4 1 2"), Ok(()));
        assert!(verdict("m 2 0 0 1").is_err_and(|why| why.contains("together")));
    }

    #[test]
    fn a_newcomer_to_a_mixed_ring_may_miss_an_interrupted_message() {
        let verdict = |row: &str, on_corosync: [bool; 2]| {
            let lines = |row| ["r 1 4 1 2", "v 1:1 2:1 +1:1:4 +2:1:4", "r 1 8 1 2", row, "m 2 1 0 1", "r 1 12 1 2"];
            let one = Stream { on_corosync: on_corosync[0], ..stream((1, 1), &lines("m 1 1 5 3")) };
            let other = Stream { on_corosync: on_corosync[1], ..stream((2, 1), &lines(row)) };
            check(&[&one, &other]).is_ok()
        };
        // Member 2 misses none, one or two messages of member 1. Each case has three verdicts: with corosync on
        // neither node, on node 2 only, and on both.
        for (row, expected) in
            [("m 1 1 5 3", [true; 3]), ("m 1 1 6 2", [false, true, true]), ("m 1 1 7 1", [false, false, true])]
        {
            assert_eq!(
                [[false, false], [false, true], [true, true]].map(|on_corosync| verdict(row, on_corosync)),
                expected
            );
        }
    }

    #[test]
    fn a_sender_that_comes_with_corosync_cannot_restart_a_message() {
        let verdict = |row: &str, on_corosync: bool| {
            let lines =
                |before, row| [before, "v 1:1 2:1 3:1 +1:1:4 +2:1:4 +3:1:4", "r 1 8 1 2 3", row, "r 1 12 1 2 3"];
            let [sender, peer] = [1, 2].map(|node| stream((node, 1), &lines("r 1 4 1 2", "m 1 1 5 3")));
            check(&[&sender, &Stream { on_corosync, ..peer }, &stream((3, 1), &lines("r 3 4 3", row))]).is_ok()
        };
        assert_eq!(
            [verdict("m 1 1 6 2", true), verdict("m 1 1 6 2", false), verdict("m 1 1 7 1", true)],
            [true, false, false]
        );
    }

    #[test]
    fn comparison_continues_after_old_events_are_dropped() {
        let past = ["r 1 4 1 2", VIEW, "m 1 1 0 3", "r 1 8 1 2", "m 2 1 0 5", "r 1 12 1 2", "m 1 1 3 1"];
        let verdict = |row: &str| {
            let [mut one, mut other] = [stream((1, 1), &past), stream((2, 1), &past)];
            one.forget();
            other.forget();
            assert_eq!(one.count(), 6, "{:?}", one.events);
            [row, "r 1 16 1 2"].into_iter().for_each(|line| one.take(line));
            ["m 1 1 4 1", "r 1 16 1 2"].into_iter().for_each(|line| other.take(line));
            check(&[&one, &other])
        };
        assert_eq!(verdict("m 1 1 4 1"), Ok(()));
        assert!(verdict("m 1 1 5 1").is_err_and(|why| why.contains("number 5 instead of")));
        assert!(verdict("m 1 1 4 2").is_err_and(|why| why.contains("together")));
        assert!(verdict("v 1:1 2:1 +2:1:1").is_err_and(|why| why.contains("already a member")));
    }
}

//! The daemon's end of an event ring buffer: encodes events as records and publishes them.

use std::sync::atomic::Ordering;

use evensong_proto::event::{self, kind};
use evensong_proto::{control, event_quota, RecordHeader};
use evensong_shm::{record_size, Body, Control, EventPosition, Memory, Producer, Reach, Return};

use crate::ipc::backlog::{Backlog, Queued, SharedBody};
use crate::ipc::burst::Burst;
use crate::ipc::connection::{BacklogState, Event, QueueLevel};
use crate::ipc::fault::Fault;
use crate::ipc::reassembly::Fragment;

/// On a single node, the daemon reuses only this many bytes at the start of the ring buffer as long as the client keeps
/// up. They stay in the CPU cache, and the other pages never become resident.
const WARM: u32 = 256 * 1024;
/// The reused part while wake-ups are coalesced, which lets more events accumulate.
const WARM_STREAM: u32 = 1 << 20;
/// With several nodes, writing wraps early to the start of the ring buffer only if `free` bytes are free there and at
/// most `unread` bytes are unread. The free space takes the messages that still arrive in the token visits after flow
/// control has begun to slow down the senders. Using this much of the buffer makes a new connection slower at first,
/// because of page faults.
const WARM_MULTI_NODE: Return = Return { free: 6_000_000, unread: 2_000_000 };

/// Events of one client.
#[derive(Debug)]
pub struct EventQueue {
    producer: Producer,
    /// Bytes written since the client connected.
    written: u64,
    /// The position that the next flush publishes.
    tail: u32,
    /// The backlog state that was last published to the client.
    backlog: BacklogState,
    /// Bytes of the ring buffer that events may fill before the senders are slowed down.
    quota: u32,
    /// Whether the Totem ring has several nodes.
    multi_node: bool,
}

impl EventQueue {
    /// The queue of a new connection.
    pub fn new(memory: &Memory) -> EventQueue {
        let (producer, quota) = (Producer::new(memory.events(), Return::within(WARM)), memory.events().size());
        EventQueue { producer, written: 0, tail: 0, backlog: BacklogState::Empty, quota, multi_node: false }
    }

    /// Derives the quota from that of the request ring buffer.
    pub fn set_quota(&mut self, memory: &Memory, request_quota: u32, multi_node: bool) {
        self.quota = event_quota(request_quota, memory.events().size());
        self.producer.set_quota(self.quota);
        self.multi_node = multi_node;
        self.producer.set_return(if multi_node { WARM_MULTI_NODE } else { Return::within(WARM) });
    }

    /// On a single node, widens the reused part (see `WARM`) for the events that accumulate while a wake-up is held.
    /// The part grows to at most an eighth of the quota. With many senders the quota is small, so the part stays at
    /// `WARM`.
    pub fn expect_stream(&mut self) {
        if !self.multi_node {
            self.producer.set_return(Return::within((self.quota / 8).clamp(WARM, WARM_STREAM)));
        }
    }

    /// Encodes an event into the ring buffer or the backlog.
    #[inline]
    pub fn push(
        &mut self,
        memory: &Memory,
        event: &Event<'_>,
        shared: SharedBody<'_>,
        backlog: &mut Backlog,
    ) -> Result<(), Fault> {
        let (kind, body) = match *event {
            Event::CpgDeliver { node, pid, payload, data } => {
                return self.push_record(memory, event::cpg_deliver(node, pid, payload.len()), data, shared, backlog);
            }
            Event::CpgNote(note) => {
                return self.push_record(memory, event::cpg_note(note), &[Body::of_slice(&note.data)], shared, backlog);
            }
            Event::EvsDeliver { node, data } => {
                return self.push_record(memory, event::evs_deliver(node, data.len()), &[data], shared, backlog);
            }
            Event::CpgConfchg(change) => (kind::CPG_CONFCHG, encoded(change, event::encode_cpg_confchg)),
            Event::CpgTotemConfchg(change) => (kind::CPG_TOTEM_CONFCHG, encoded(change, event::encode_totem_confchg)),
            Event::EvsConfchg(change) => (kind::EVS_CONFCHG, encoded(change, event::encode_evs_confchg)),
            Event::Control(event) => (event.kind(), control::fields(|writer| event.write_fields(writer))),
        };
        let header = RecordHeader { len: body.len() as u32, kind, ..RecordHeader::default() };
        self.push_record(memory, header, &[Body::of_slice(&body)], shared, backlog)
    }

    /// Writes a record into the ring buffer or the backlog.
    #[inline]
    pub fn push_record(
        &mut self,
        memory: &Memory,
        header: RecordHeader,
        body: &[Body<'_>],
        shared: SharedBody<'_>,
        backlog: &mut Backlog,
    ) -> Result<(), Fault> {
        if backlog.may_bypass(shared) && self.write(memory, header, body)? {
            return Ok(());
        }
        backlog.push(&header.to_bytes(), body, shared)
    }

    /// Writes a burst; false if it does not fit.
    pub fn push_burst(&mut self, memory: &Memory, burst: &Burst<'_>) -> Result<bool, Fault> {
        let header = burst.pid.map_or(event::evs_deliver(burst.node, 0), |pid| event::cpg_deliver(burst.node, pid, 0));
        let headers = burst.lens.iter().map(|len| RecordHeader { len: *len, ..header });
        let pushed = self.producer.push_records(memory, position(memory), headers, burst.records)?;
        if pushed {
            self.written += u64::from(burst.records.len());
            self.tail = self.producer.tail();
        }
        Ok(pushed)
    }

    /// Writes an entry of the backlog; false if it does not fit.
    pub fn push_queued(&mut self, memory: &Memory, entry: Queued<'_>) -> Result<bool, Fault> {
        match entry {
            Queued::Record(record, rest) => {
                let (header, body) = record.split_first_chunk().expect("push_record stores the header first");
                self.write(memory, RecordHeader::from_bytes(header), &[body, rest].map(Body::of_slice))
            }
            Queued::Fragment(Fragment { from: (node, pid), part, total, .. }, data) => {
                let header = event::cpg_partial_deliver(node, pid, part, data.len() as u32);
                self.write(memory, header, &[Body::of_slice(&event::partial_prefix(total)), Body::of_slice(data)])
            }
        }
    }

    #[inline]
    fn write(&mut self, memory: &Memory, header: RecordHeader, body: &[Body<'_>]) -> Result<bool, Fault> {
        if !self.producer.push(memory, position(memory), header, body, Reach::All)? {
            // The client can free only what is published, and an unpublished record may be all that is in the way.
            if header.kind != kind::LOAN_BACK {
                self.tail = self.producer.tail();
            }
            return Ok(false);
        }
        self.written += u64::from(record_size(header.len));
        // The record that returns a zero-copy buffer causes no callback, so it is published only with the next event.
        if header.kind != kind::LOAN_BACK {
            self.tail = self.producer.tail();
        }
        Ok(true)
    }

    /// Whether a message of `len` bytes fits into the quota.
    #[inline]
    pub fn fits(&mut self, memory: &Memory, len: u32) -> Result<bool, Fault> {
        Ok(self.producer.has_space(position(memory), len, Reach::Quota)?)
    }

    /// How full the ring buffer is.
    pub fn level(&mut self, memory: &Memory) -> Result<QueueLevel, Fault> {
        let control = Control(memory);
        let unread = self.producer.unread(position(memory))?;
        Ok(QueueLevel {
            unread,
            occupied: self.producer.occupied(position(memory))?,
            quota: self.quota,
            read: (self.written + self.producer.skipped()).saturating_sub(unread.into()),
            in_call: control.call_waits().load(Ordering::Relaxed) != 0,
        })
    }

    /// Publishes the written events. The flag that tells the client of a backlog is set before the events are
    /// published, or cleared after they are. So a client that sees neither events nor that flag has read everything.
    pub fn publish(&mut self, memory: &Memory, backlog: BacklogState) {
        let control = Control(memory);
        let changed = std::mem::replace(&mut self.backlog, backlog) != backlog;
        if changed && backlog != BacklogState::Empty {
            control.event_backlog().store(if backlog == BacklogState::Full { 2 } else { 1 }, Ordering::Relaxed);
        }
        control.event_tail().store(self.tail, Ordering::Release);
        if changed && backlog == BacklogState::Empty {
            control.event_backlog().store(0, Ordering::Release);
        }
    }

    /// The position after the last event.
    pub fn tail(&self) -> u32 {
        self.tail
    }
}

#[inline]
fn position(memory: &Memory) -> EventPosition<'_> {
    EventPosition(Control(memory))
}

fn encoded<T>(value: &T, encode: fn(&T, &mut Vec<u8>)) -> Vec<u8> {
    let mut bytes = Vec::new();
    encode(value, &mut bytes);
    bytes
}

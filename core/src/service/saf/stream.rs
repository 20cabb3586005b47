//! Each node sends its SA Forum records as a byte stream. This file splits that stream into ring messages, and
//! reassembles the records on the receiving side.

use std::borrow::Cow;
use std::collections::VecDeque;

use bytes::{Buf, Bytes};
use evensong_proto::cursor::{DecodeError, Fault, Order};
use evensong_proto::ids::RingId;

use super::wire::{self, LENGTH, RECORD_MAX};
use crate::service::context::Outgoing;

/// Appends to a large buffer. It grows in bounded steps, so that little memory is reserved in advance.
pub fn append(buffer: &mut Vec<u8>, bytes: &[u8]) {
    if buffer.capacity() - buffer.len() < bytes.len() {
        buffer.reserve_exact(bytes.len().max(buffer.len().min(8 << 20)));
    }
    buffer.extend_from_slice(bytes);
}

/// A queue of encoded records.
#[derive(Clone, Debug, Default)]
pub struct Records {
    queue: VecDeque<Bytes>,
    bytes: usize,
    /// The bytes that have been cut from the first element of `queue`.
    begun: usize,
}

impl Records {
    pub fn bytes(&self) -> usize {
        self.bytes
    }

    /// How many bytes of the next record have been taken already.
    pub fn begun(&self) -> usize {
        self.begun
    }

    pub fn push(&mut self, records: Bytes) {
        self.bytes += records.len();
        self.queue.push_back(records);
    }

    /// Takes up to `max` bytes as one message.
    pub fn cut(&mut self, ring: RingId, max: usize) -> Option<Outgoing> {
        let mut left = self.queue.front()?.len().min(max);
        // Add further records only if they fit completely, because receivers must copy a record that spans messages.
        for next in self.queue.iter().skip(1) {
            if left + next.len() > max {
                break;
            }
            left += next.len();
        }
        self.bytes -= left;
        Some(Outgoing::new(|out| {
            wire::begin(ring, left, out);
            while left > 0 {
                let first = &mut self.queue[0];
                let len = first.len().min(left);
                out.extend_from_slice(&first[..len]);
                first.advance(len);
                left -= len;
                self.begun += len;
                if first.is_empty() {
                    self.queue.pop_front();
                    self.begun = 0;
                }
            }
        }))
    }
}

/// The records of local clients that the ring has not delivered yet, each with the number of events in it.
#[derive(Debug, Default)]
pub struct Undelivered {
    queue: VecDeque<(Bytes, usize)>,
    bytes: usize,
    events: usize,
}

impl Undelivered {
    pub fn bytes(&self) -> usize {
        self.bytes
    }

    pub fn events(&self) -> usize {
        self.events
    }

    pub fn push(&mut self, record: Bytes, events: usize) {
        self.bytes += record.len();
        self.events += events;
        self.queue.push_back((record, events));
    }

    pub fn pop(&mut self) -> Option<(Bytes, usize)> {
        let (record, events) = self.queue.pop_front()?;
        self.bytes -= record.len();
        self.events -= events;
        Some((record, events))
    }

    /// Reverses the queue, so that the records are resent in the wrong order. This is only for the simulator's
    /// self-test, which switches off `Rule::ResendOrder`.
    pub fn reverse(&mut self) {
        self.queue.make_contiguous().reverse();
    }
}

/// The incomplete record of one sender.
#[derive(Debug, Default)]
pub struct RecordAssembler(Vec<u8>);

impl RecordAssembler {
    pub fn bytes(&self) -> u64 {
        self.0.len() as u64
    }

    /// The full size of the incomplete record, once its length field has arrived.
    pub fn expected(&self, order: Order) -> Option<usize> {
        record_size(&self.0, order)
    }

    /// Consumes `input` up to the end of the next record, which is returned with its length field. Returns `None` if
    /// `input` ends before that record does.
    pub fn next<'a>(&mut self, input: &mut &'a [u8], order: Order) -> Result<Option<Cow<'a, [u8]>>, DecodeError> {
        let size = |bytes: &[u8]| record_size(bytes, order);
        if self.0.is_empty() {
            if let Some((record, rest)) = size(input).and_then(|size| input.split_at_checked(size)) {
                *input = rest;
                return Ok(Some(record.into()));
            }
        }
        while !input.is_empty() {
            let wanted = size(&self.0).unwrap_or(LENGTH);
            if wanted > RECORD_MAX {
                self.0.clear();
                return Err(DecodeError { field: "record length", offset: 0, fault: Fault::TooMany });
            }
            let (part, rest) = input.split_at(input.len().min(wanted - self.0.len()));
            append(&mut self.0, part);
            *input = rest;
            if size(&self.0) == Some(self.0.len()) {
                return Ok(Some(std::mem::take(&mut self.0).into()));
            }
        }
        Ok(None)
    }
}

/// The size, with the length field, of the record that starts with `bytes`.
fn record_size(bytes: &[u8], order: Order) -> Option<usize> {
    bytes.first_chunk().map(|len| LENGTH.saturating_add(order.u32(*len) as usize))
}

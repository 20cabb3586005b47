//! Events that do not fit into a client's event queue, in delivery order.
//!
//! Records are opaque: the client's dialect encoded them. Fragments of large messages are stored unencoded, because
//! all recipients share them.

use std::collections::VecDeque;

use evensong_shm::Body;

use super::chunk::{Chunk, Pool};
use super::fault::Fault;
use super::reassembly::{Fragment, Stored};

/// Size of a chunk that holds small records.
const CHUNK: usize = 256 * 1024;
/// Each record follows its length.
const LENGTH: usize = size_of::<u32>();

/// An entry on its way from the backlog to the event queue.
#[derive(Clone, Copy, Debug)]
pub enum Queued<'a> {
    /// The bytes that were given to [`Backlog::push`].
    Record(&'a [u8]),
    /// A fragment of a complete cpg message, and its bytes. The fragments of one message are consecutive.
    Fragment(Fragment, &'a [u8]),
}

#[derive(Debug)]
enum Entry {
    /// Records, and the offset of the next one.
    Records(Chunk, usize),
    Fragment(Stored),
}

/// The backlog of one client.
#[derive(Debug)]
pub struct Backlog {
    pool: Pool,
    entries: VecDeque<Entry>,
    events: usize,
    record_bytes: u64,
    fragment_bytes: u64,
}

impl Backlog {
    /// An empty backlog that allocates from `pool`.
    pub fn new(pool: Pool) -> Backlog {
        Backlog { pool, entries: VecDeque::new(), events: 0, record_bytes: 0, fragment_bytes: 0 }
    }

    /// Number of events.
    pub fn len(&self) -> usize {
        self.events
    }

    /// Whether there are no events.
    pub fn is_empty(&self) -> bool {
        self.events == 0
    }

    /// Bytes of all events.
    pub fn bytes(&self) -> u64 {
        self.record_bytes + self.fragment_bytes
    }

    /// Bytes of all events but fragments.
    pub fn record_bytes(&self) -> u64 {
        self.record_bytes
    }

    /// Drops all events.
    pub fn clear(&mut self) {
        *self = Backlog::new(self.pool.clone());
    }

    /// Appends one record that consists of `head` and `body`.
    pub fn push(&mut self, head: &[u8], body: &[Body<'_>]) -> Result<(), Fault> {
        let len = head.len() as u32 + body.iter().map(|part| part.len()).sum::<u32>();
        let size = LENGTH + len as usize;
        if !matches!(self.entries.back(), Some(Entry::Records(chunk, _)) if chunk.free() >= size) {
            // Larger records would leave too much of a shared chunk unused.
            let chunk = self.pool.allocate(if size > CHUNK / 8 { size } else { CHUNK });
            let chunk = chunk.ok_or_else(|| Fault::slow("out of memory for its unread events"))?;
            self.entries.push_back(Entry::Records(chunk, 0));
        }
        if let Some(Entry::Records(chunk, _)) = self.entries.back_mut() {
            chunk.append(&[Body::of_slice(&len.to_ne_bytes()), Body::of_slice(head)]);
            chunk.append(body);
        }
        self.events += 1;
        self.record_bytes += u64::from(len);
        Ok(())
    }

    /// Appends the fragments of a complete message.
    pub fn push_message(&mut self, fragments: Vec<Stored>) {
        self.events += fragments.len();
        self.fragment_bytes += fragments.iter().map(|(_, data)| data.len() as u64).sum::<u64>();
        self.entries.extend(fragments.into_iter().map(Entry::Fragment));
    }

    /// Hands the oldest events to `sink` until it returns false.
    pub fn drain(&mut self, mut sink: impl FnMut(Queued<'_>) -> Result<bool, Fault>) -> Result<(), Fault> {
        while let Some(entry) = self.entries.front_mut() {
            match entry {
                Entry::Records(chunk, at) => {
                    while let Some((len, rest)) = chunk[*at..].split_first_chunk() {
                        let len = u32::from_ne_bytes(*len);
                        if !sink(Queued::Record(&rest[..len as usize]))? {
                            return Ok(());
                        }
                        *at += LENGTH + len as usize;
                        self.events -= 1;
                        self.record_bytes -= u64::from(len);
                    }
                }
                Entry::Fragment((fragment, data)) => {
                    if !sink(Queued::Fragment(*fragment, data))? {
                        return Ok(());
                    }
                    self.events -= 1;
                    self.fragment_bytes -= data.len() as u64;
                }
            }
            self.entries.pop_front();
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn records_leave_in_order_and_free_their_memory() {
        let pool = Pool::default();
        let mut backlog = Backlog::new(pool.clone());
        let sizes = [1, 30_000, 7, CHUNK * 2, 100].repeat(8);
        let records: Vec<Vec<u8>> = (0..).zip(sizes).map(|(byte, len)| vec![byte; len]).collect();
        for record in &records {
            backlog.push(&record[..1], &[Body::of_slice(&record[1..])]).expect("memory");
        }
        assert!(pool.used() >= backlog.bytes());
        let mut taken = Vec::new();
        for limit in [0, 3, 4, records.len()] {
            let sink = |entry: Queued<'_>| match entry {
                Queued::Record(record) if taken.len() < limit => {
                    taken.push(record.to_vec());
                    Ok(true)
                }
                _ => Ok(false),
            };
            backlog.drain(sink).expect("no fault");
            assert_eq!(backlog.len(), records.len() - limit);
        }
        assert!(taken == records);
        assert_eq!((backlog.bytes(), pool.used()), (0, 0));
    }
}

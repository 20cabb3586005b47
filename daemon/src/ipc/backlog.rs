//! A client's backlog: the events that do not fit into its event queue yet, in delivery order.
//!
//! An event is stored as an opaque record, already encoded in the client's IPC protocol. A record has a head and a body
//! (the message), and several clients' records may share one copy of the body. Fragments of large cpg messages are
//! always shared, and are stored unencoded.
//!
//! The backlog also counts the bytes of messages that the client itself sent, because flow control treats these
//! differently from other senders' messages.

use std::collections::VecDeque;
use std::rc::Rc;

use evensong_shm::Body;

use super::chunk::{Chunk, Pool, CHUNK};
use super::fault::Fault;
use super::reassembly::{Fragment, Stored};

/// The client's own messages are counted per stretch of this many backlog bytes, instead of one by one.
const STRETCH: u64 = 64 * 1024;
/// The size of a backlog's first chunk of records; later chunks grow up to `CHUNK`. If the pool has a cached chunk, the
/// backlog uses the size `CHUNK` at once.
const FIRST_CHUNK: usize = 4096;
/// Size of the length field that precedes each record.
const LENGTH: usize = size_of::<u32>();
/// Set in the length of a record whose body is shared.
const SHARED: u32 = 1 << 31;

/// A copy of an event's message that the backlogs of several clients share, if the server has made one.
pub type SharedBody<'a> = Option<&'a Rc<Chunk>>;

/// An entry on its way from the backlog to the event queue.
#[derive(Clone, Copy, Debug)]
pub enum Queued<'a> {
    /// The bytes that were given to [`Backlog::push`], in two parts. The first contains all of the head.
    Record(&'a [u8], &'a [u8]),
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
#[derive(Debug, Default)]
pub struct Backlog {
    pool: Pool,
    entries: VecDeque<Entry>,
    /// The shared bodies of the stored records, in order.
    bodies: VecDeque<Rc<Chunk>>,
    events: usize,
    record_bytes: u64,
    fragment_bytes: u64,
    /// Bytes ever pushed.
    pushed: u64,
    /// One entry per stretch that has messages from the client itself: the value of `pushed` after the last of them,
    /// and their bytes.
    own: VecDeque<(u64, u64)>,
    own_bytes: u64,
}

impl Backlog {
    /// An empty backlog that allocates from `pool`.
    pub fn new(pool: Pool) -> Backlog {
        Backlog { pool, ..Backlog::default() }
    }

    /// Number of events.
    pub fn len(&self) -> usize {
        self.events
    }

    /// Whether it has no events.
    pub fn is_empty(&self) -> bool {
        self.events == 0
    }

    /// Whether an event may go straight to the event queue. It must not overtake the backlog. And if its message has a
    /// `shared` copy, the server has no time left for another one.
    #[inline]
    pub fn may_bypass(&self, shared: SharedBody<'_>) -> bool {
        self.is_empty() && shared.is_none()
    }

    /// Bytes of all events.
    pub fn bytes(&self) -> u64 {
        self.record_bytes + self.fragment_bytes
    }

    /// Bytes of fragments.
    pub fn fragment_bytes(&self) -> u64 {
        self.fragment_bytes
    }

    /// Bytes of the client's own messages. The count may be too high by up to one stretch (see `STRETCH`).
    pub fn own_bytes(&self) -> u64 {
        self.own_bytes.min(self.bytes())
    }

    /// Counts the last `bytes` pushed as a message that the client itself sent.
    pub fn mark_own(&mut self, bytes: u64) {
        self.own_bytes += bytes;
        match self.own.back_mut() {
            Some((end, own)) if *end / STRETCH == self.pushed / STRETCH => {
                *end = self.pushed;
                *own += bytes;
            }
            _ => self.own.push_back((self.pushed, bytes)),
        }
    }

    /// Drops all events.
    pub fn clear(&mut self) {
        *self = Backlog::new(self.pool.clone());
    }

    /// Appends one record that consists of `head` and `body`. The record refers to `shared` instead of copying `body`.
    pub fn push(&mut self, head: &[u8], body: &[Body<'_>], shared: SharedBody<'_>) -> Result<(), Fault> {
        let len = head.len() + body.iter().map(|part| part.len() as usize).sum::<usize>();
        // The shared copy is used only if it is the body of this record. That is not so for a message in a zero-copy
        // buffer, whose record holds only the offset of the buffer.
        let shared = shared.filter(|shared| head.len() + shared.len() == len);
        let (stored, flag, body) = if shared.is_some() { (head.len(), SHARED, &[][..]) } else { (len, 0, body) };
        let size = LENGTH + stored;
        if !matches!(self.entries.back(), Some(Entry::Records(chunk, _)) if chunk.free() >= size) {
            // Chunks of the standard size come from a cache, but a large record can leave much of one unused. That
            // waste adds up in a long backlog, which therefore gives each large record a chunk of exactly its size.
            let exact = size > CHUNK / 8 && self.bytes() > 8 * CHUNK as u64;
            // Without a cached chunk, a backlog starts small, because new pages are expensive and a thousand backlogs
            // may start at once.
            let usual = match self.entries.back() {
                _ if self.pool.has_cache() => CHUNK,
                Some(Entry::Records(last, _)) => (4 * last.len()).clamp(FIRST_CHUNK, CHUNK),
                _ => FIRST_CHUNK,
            };
            let chunk = self.pool.allocate(if exact { size } else { size.max(usual) });
            let chunk = chunk.ok_or_else(|| Fault::slow("out of memory for its unread events"))?;
            self.entries.push_back(Entry::Records(chunk, 0));
        }
        if let Some(Entry::Records(chunk, _)) = self.entries.back_mut() {
            chunk.append(&[Body::of_slice(&(stored as u32 | flag).to_ne_bytes()), Body::of_slice(head)]);
            chunk.append(body);
        }
        self.bodies.extend(shared.cloned());
        self.events += 1;
        self.record_bytes += len as u64;
        self.pushed += len as u64;
        Ok(())
    }

    /// Appends the fragments of a complete message.
    pub fn push_message(&mut self, fragments: Vec<Stored>) {
        self.events += fragments.len();
        let bytes: u64 = fragments.iter().map(|(_, data)| data.len() as u64).sum();
        self.fragment_bytes += bytes;
        self.pushed += bytes;
        self.entries.extend(fragments.into_iter().map(Entry::Fragment));
    }

    /// Hands the events to `sink`, oldest first, until `sink` returns false. The event that it refused stays queued.
    pub fn drain(&mut self, sink: impl FnMut(Queued<'_>) -> Result<bool, Fault>) -> Result<(), Fault> {
        self.drain_entries(sink)?;
        while let Some(&(_, bytes)) = self.own.front().filter(|(end, _)| *end <= self.pushed - self.bytes()) {
            self.own.pop_front();
            self.own_bytes -= bytes;
        }
        Ok(())
    }

    fn drain_entries(&mut self, mut sink: impl FnMut(Queued<'_>) -> Result<bool, Fault>) -> Result<(), Fault> {
        while let Some(entry) = self.entries.front_mut() {
            match entry {
                Entry::Records(chunk, at) => {
                    while let Some((word, rest)) = chunk[*at..].split_first_chunk() {
                        let word = u32::from_ne_bytes(*word);
                        let (stored, shared) = (&rest[..(word & !SHARED) as usize], word & SHARED != 0);
                        let body = if shared { &self.bodies[0][..] } else { &[] };
                        if !sink(Queued::Record(stored, body))? {
                            return Ok(());
                        }
                        *at += LENGTH + stored.len();
                        self.events -= 1;
                        self.record_bytes -= (stored.len() + body.len()) as u64;
                        if shared {
                            self.bodies.pop_front();
                        }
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
            let mut shared = None;
            if record.len() == 30_000 {
                let mut body = pool.allocate(record.len()).expect("memory");
                body.append(&[Body::of_slice(&record[1..])]);
                shared = Some(Rc::new(body));
            }
            backlog.push(&record[..1], &[Body::of_slice(&record[1..])], shared.as_ref()).expect("memory");
            if record.len() > CHUNK {
                backlog.mark_own(record.len() as u64);
            }
        }
        assert!(pool.used() >= backlog.bytes());
        let mut taken = Vec::new();
        for limit in [0, 3, 4, records.len()] {
            let sink = |entry: Queued<'_>| match entry {
                Queued::Record(record, body) if taken.len() < limit => {
                    assert_eq!(body.len(), if record[0] % 5 == 1 { 29_999 } else { 0 });
                    taken.push([record, body].concat());
                    Ok(true)
                }
                _ => Ok(false),
            };
            backlog.drain(sink).expect("no fault");
            assert_eq!(backlog.len(), records.len() - limit);
            let own = records[limit..].iter().map(Vec::len).filter(|len| *len > CHUNK);
            assert_eq!(backlog.own_bytes(), own.sum::<usize>() as u64);
        }
        assert!(taken == records);
        assert_eq!((backlog.bytes(), pool.used()), (0, 0));
    }
}

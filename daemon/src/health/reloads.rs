//! Tracks which reload request each reload result answers, so that `corosync-cfgtool -R` can wait for the results of
//! all members.

use super::summary::Reload;

/// The reloads of this node.
#[derive(Debug, Default)]
pub struct Reloads {
    /// The id of the last request: the ring sequence number, and the count of requests on that ring. Requests are
    /// delivered in agreed order, so the id is the same on all members.
    requested: (u64, u64),
    /// The node that made that request. It is `None` before the first request, and once `begin` has moved it to
    /// `reading`.
    requester: Option<u32>,
    /// The request that the latest read of the file answers, and the node that made it. `end` clears the node.
    reading: ((u64, u64), Option<u32>),
    pub last: Option<Reload>,
}

impl Reloads {
    pub fn on_request(&mut self, by: u32, ring_seq: u64) {
        let (ring, count) = self.requested;
        (self.requested, self.requester) = ((ring_seq, if ring == ring_seq { count + 1 } else { 1 }), Some(by));
    }

    /// Called when the daemon begins to read the file. The result of this read will answer all requests so far. If a
    /// signal caused the reload, there may be no new request.
    pub fn begin(&mut self) {
        self.reading = (self.requested, self.requester.take().or(self.reading.1));
    }

    /// Records the result: the changed keys that were not applied, or the error. Returns the node that requested the
    /// reload, if any.
    pub fn end(&mut self, result: Result<&[String], &String>) -> Option<u32> {
        let not_applied = result.ok().filter(|keys| !keys.is_empty()).map(|keys| keys.join(", "));
        self.last = Some(Reload { request: self.reading.0, error: result.err().cloned(), not_applied });
        self.reading.1.take()
    }
}

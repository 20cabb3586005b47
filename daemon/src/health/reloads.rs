//! Matches readings of the configuration with the requests that the ring has ordered.

use super::summary::Reload;

/// The reloads of this node.
#[derive(Debug, Default)]
pub struct Reloads {
    /// The last request, which has the same number on all members, and the node that made it.
    requested: (u64, u64),
    requester: Option<u32>,
    /// The same when the current reading began.
    reading: ((u64, u64), Option<u32>),
    pub last: Option<Reload>,
}

impl Reloads {
    pub fn on_request(&mut self, by: u32, ring_seq: u64) {
        let (ring, count) = self.requested;
        (self.requested, self.requester) = ((ring_seq, if ring == ring_seq { count + 1 } else { 1 }), Some(by));
    }

    /// A reading covers all earlier requests. After a signal there may be no new one.
    pub fn begin(&mut self) {
        self.reading = (self.requested, self.requester.take().or(self.reading.1));
    }

    /// Takes the keys that were not applied, or the error. Returns the node that asked for the reading, if one did.
    pub fn end(&mut self, result: Result<&[String], &String>) -> Option<u32> {
        let not_applied = result.ok().filter(|keys| !keys.is_empty()).map(|keys| keys.join(", "));
        self.last = Some(Reload { request: self.reading.0, error: result.err().cloned(), not_applied });
        self.reading.1.take()
    }
}

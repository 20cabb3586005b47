//! Publishes the SA Forum events of one session. The library assigns the event ids from a block that it reserves in the
//! daemon, so most events can be sent without waiting for a reply.

use std::io::IoSlice;
use std::ops::Range;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use evensong_proto::saf::evt::{EventRef, Op};
use evensong_proto::saf::{Answer, Blob, Request, PUBLISH};
use evensong_proto::{fallible, Status};
use evensong_runtime::dispatch::Source;
use parking_lot::Mutex;

use crate::object::Object;
use crate::session::Session;
use crate::{time, Result};

/// How long a publish call waits under backpressure. It must outlast a membership change, because Asterisk, a client of
/// this service, does not retry after `SA_AIS_ERR_TRY_AGAIN`.
const BACKPRESSURE_TIMEOUT: Duration = Duration::from_secs(30);

#[derive(Default)]
pub struct Publisher {
    /// The unused ids of the reserved block, and a buffer for encoding.
    state: Mutex<(Range<u64>, Vec<u8>)>,
    active: AtomicBool,
}

impl Publisher {
    /// Whether the session has ever published.
    pub fn is_active(&self) -> bool {
        self.active.load(Ordering::Relaxed)
    }

    /// Publishes `data` with the attributes of `template`, and returns the event's id.
    pub fn publish(&self, channel: &Object, template: EventRef<'_>, data: &[u8]) -> Result<u64> {
        let Object { session, handle, .. } = channel;
        let (ids, head) = &mut *session.connection().lock(&self.state).ok_or(Status::TryAgain)?;
        if Range::is_empty(ids) {
            let Some(Answer::EventIds { first, count }) = session.ask(&Request::EventIds)? else {
                return Err(Status::Library);
            };
            *ids = first..first + u64::from(count);
            self.active.store(true, Ordering::Relaxed);
        }
        let id = ids.next().ok_or(Status::Library)?;
        let event = EventRef { id, time: time::now(), data: &[], ..template };
        head.clear();
        fallible::reserve(head, size_of_val(handle) + size_of::<u32>() + event.encoded_size())?;
        if event.retention != 0 {
            // A retained event counts against the memory limit, so the daemon may refuse it. Wait for the reply.
            event.encode(head);
            session.run(Op::Publish { handle: *handle, event: Blob(fallible::concat(&[head, data])?) })?;
        } else {
            // Encode `Request::Publish` here, so that the data need not be copied into it. `head` gets everything
            // before the data: the channel handle, the length of the event, and the event's attributes.
            head.extend_from_slice(&handle.to_ne_bytes());
            let length = head.len()..head.len() + size_of::<u32>();
            head.resize(length.end, 0);
            event.encode(head);
            let size = (head.len() - length.end + data.len()) as u32;
            head[length].copy_from_slice(&size.to_ne_bytes());
            send(session, head, data)?;
        }
        Ok(id)
    }
}

/// Sends an event without waiting for a reply. Under backpressure, it retries with pauses that grow to 10 ms.
fn send(session: &Session, head: &[u8], data: &[u8]) -> Result {
    let mut blocked = None;
    loop {
        let result = session.connection().send(PUBLISH, &[IoSlice::new(head), IoSlice::new(data)]);
        if result != Err(Status::TryAgain) {
            return result;
        }
        match blocked.get_or_insert_with(Instant::now).elapsed() {
            waited if waited >= BACKPRESSURE_TIMEOUT => return result,
            waited => std::thread::sleep((waited / 16).min(Duration::from_millis(10))),
        }
    }
}

//! Sends cmap change notifications in batches of limited size. One change can match thousands of trackers, and each
//! notification copies two values of up to 16 KiB.

use std::collections::VecDeque;
use std::sync::Arc;

use evensong_proto::cmap::Event;
use evensong_proto::ids::ClientId;

use crate::map::Change;
use crate::service::context::Context;

/// A batch ends once it has reached this many bytes.
const BATCH_BYTES: usize = 1 << 20;
/// If more than this many notifications are pending, the oldest are sent immediately. They then wait in the clients'
/// backlogs, which have memory limits.
const PENDING_MAX: usize = 1 << 17;
/// The bytes that a notification counts for in addition to its values.
const OVERHEAD: usize = 512;

/// A change that has yet to be reported to one tracker.
#[derive(Debug)]
pub struct Notification {
    pub client: ClientId,
    /// The id by which the client library identifies the tracker.
    pub mark: u64,
    pub event: u32,
    pub change: Arc<Change>,
}

/// Pending notifications, in order.
#[derive(Debug, Default)]
pub struct Notifications(VecDeque<Notification>);

impl Notifications {
    /// Queues notifications, and sends one batch unless earlier notifications are still pending.
    pub fn add(&mut self, new: impl Iterator<Item = Notification>, context: &mut Context<'_>) {
        let was_empty = self.is_empty();
        self.0.extend(new);
        if was_empty {
            self.send_batch(context);
        }
        while self.0.len() > PENDING_MAX {
            self.send_batch(context);
        }
    }

    pub fn send_batch(&mut self, context: &mut Context<'_>) {
        let mut sent = 0;
        while sent < BATCH_BYTES {
            let Some(Notification { client, mark, event, change }) = self.0.pop_front() else {
                return self.0.shrink_to(64);
            };
            let Change { key, old, new } = Arc::unwrap_or_clone(change);
            sent += OVERHEAD + old.iter().chain(&new).map(|value| value.bytes().len()).sum::<usize>();
            context.send_event(client, Event::Changed { mark, event, key, old, new });
        }
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub fn disconnect(&mut self, client: ClientId) {
        self.0.retain(|notification| notification.client != client);
    }
}

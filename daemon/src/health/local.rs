//! Finds local problems that show only over time: clients that make no progress, and a high rate of retransmit
//! requests.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use evensong_core::health::Fault;
use evensong_core::stats::Stats;
use evensong_proto::ids::{ClientId, NodeId};

use super::summary::{Finding, Kind};
use crate::ipc::{ClientStats, Server};

/// A client with a backlog, or under backpressure, is stuck if it makes no progress for this long. A backlog or
/// backpressure alone shows no fault, because both come and go under load.
const STUCK: Duration = Duration::from_millis(400);
/// Retransmit requests are counted over this period. They indicate a network fault if they reach both limits below.
const LOSS_PERIOD: Duration = Duration::from_secs(3);
/// The minimum number of requests, as a percentage of the frames received in the period.
const LOSS_PERCENT: u64 = 2;
/// The minimum number of requests in the period.
const LOSS_MIN: u64 = 15;

/// For each connection: its process id, a progress counter, and when that counter last changed.
#[derive(Debug, Default)]
struct ProgressTracker(BTreeMap<ClientId, (i32, u64, Instant)>);

impl ProgressTracker {
    /// Returns those of the `waiting` connections whose `progress` counter has not changed for `STUCK`.
    fn update(
        &mut self,
        waiting: impl Iterator<Item = (ClientId, ClientStats)>,
        progress: fn(&ClientStats) -> u64,
        now: Instant,
    ) -> Vec<ClientStats> {
        let (before, mut stuck) = (std::mem::take(&mut self.0), Vec::new());
        for (id, stats) in waiting {
            let same = before.get(&id).filter(|(pid, count, _)| (*pid, *count) == (stats.pid, progress(&stats)));
            let since = same.map_or(now, |(.., since)| *since);
            self.0.insert(id, (stats.pid, progress(&stats), since));
            stuck.extend((now - since >= STUCK).then_some(stats));
        }
        stuck
    }
}

/// Watches the local clients.
#[derive(Debug, Default)]
pub struct ClientWatch {
    readers: ProgressTracker,
    senders: ProgressTracker,
}

impl ClientWatch {
    /// Reports at most one stuck client, and any exhausted connection limit. `block` describes the CPG group that flow
    /// control has blocked longest.
    pub fn findings(&mut self, server: &Server, block: Option<&Fault>, me: NodeId, now: Instant) -> Vec<Finding> {
        let all = || server.clients.iter().map(|(id, client)| (id, client.stats()));
        let read = |stats: &ClientStats| stats.counters.events.wrapping_sub(stats.queued as u64);
        let readers = self.readers.update(all().filter(|(_, it)| it.queued > 0), read, now);
        let senders = self.senders.update(all().filter(|(_, it)| it.blocked), |it| it.counters.requests, now);
        let backlog_of = |pid: i32| all().filter(|(_, it)| it.pid == pid).map(|(_, it)| it.queued).sum::<usize>();
        let blocked = senders.first().map(|sender| {
            let cause = match block {
                Some(Fault::Blocked { node, .. }) if *node != me => "a reader on another node is behind".to_owned(),
                Some(Fault::Blocked { pid, .. }) if *pid as i32 != sender.pid => {
                    format!("{} is behind by {} events", title(*pid as i32), backlog_of(*pid as i32))
                }
                _ => format!("it is behind by {} events", backlog_of(sender.pid)),
            };
            Finding::new(Kind::ClientBlocked, format!("{} is blocked by flow control: {cause}", title(sender.pid)))
        });
        let behind = || {
            let reader = readers.iter().max_by_key(|reader| reader.queued)?;
            Some(Finding { figure: reader.queued as u64, ..Finding::new(Kind::ClientBehind, title(reader.pid)) })
        };
        let limit = server
            .exhausted_limit(server.limits().ring_buffer_size.into(), 0)
            .map(|key| Finding::new(Kind::ClientLimit, key));
        blocked.or_else(behind).into_iter().chain(limit).collect()
    }
}

fn title(pid: i32) -> String {
    format!("{} (process {pid})", crate::sys::process::name(pid))
}

/// Watches the rate of the local node's retransmit requests.
#[derive(Debug, Default)]
pub struct LossWatch {
    /// The start of the period, with the counts of retransmit requests and received frames at that time.
    start: Option<(Instant, u64, u64)>,
    /// The retransmit requests in the last complete period, as a percentage of the received frames. It is `None` until
    /// a period is complete, and if the requests stayed below `LOSS_PERCENT` or below `LOSS_MIN`.
    percent: Option<u64>,
}

impl LossWatch {
    pub fn finding(&mut self, stats: &Stats, now: Instant) -> Option<Finding> {
        let current = (now, stats.ring.asked, stats.received.mcast);
        let (since, asked, received) = *self.start.get_or_insert(current);
        if now - since >= LOSS_PERIOD {
            let (asked, received) = (current.1.saturating_sub(asked), current.2.saturating_sub(received));
            let percent = (100 * asked / received.max(1)).min(100);
            *self = LossWatch {
                start: Some(current),
                percent: Some(percent).filter(|it| *it >= LOSS_PERCENT && asked >= LOSS_MIN),
            };
        }
        self.percent.map(|figure| Finding { figure, ..Finding::new(Kind::Retransmits, "") })
    }
}

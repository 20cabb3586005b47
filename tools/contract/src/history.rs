//! The history of a run: the quorum notifications, deliveries and departures that the client on each node recorded.

use std::fmt;
use std::ops::Range;
use std::time::Duration;

use crate::nodes::Nodes;

/// The client on each node multicasts a message at this interval.
pub const PROBE_INTERVAL: Duration = Duration::from_millis(250);

/// A quorum notification.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct View {
    /// When it arrived. The view that is current at the start of the scenario has the time 0.
    pub at: Duration,
    /// The sequence number of the ring.
    pub ring: u64,
    /// Its members.
    pub members: Nodes,
    /// Whether it has quorum.
    pub quorate: bool,
}

/// What the client on one node saw, across restarts of its daemon. Each list is in the order of time.
#[derive(Clone, Debug, Default)]
pub struct Record {
    /// Its quorum notifications.
    pub views: Vec<View>,
    /// The time and the sender of each message.
    pub deliveries: Vec<(Duration, usize)>,
    /// The time and the node of each reported departure, even if that node joined again in the same change.
    pub departures: Vec<(Duration, usize)>,
    /// The nodes to which the daemon has reported the loss of its last knet link.
    pub lost_links: Nodes,
}

/// The records of all nodes.
#[derive(Clone, Debug, Default)]
pub struct History {
    /// In the order of the node numbers.
    pub records: Vec<Record>,
    /// How far the recorded times may be off.
    pub resolution: Duration,
    /// A description of the failure, if a daemon crashed or another checker found a broken invariant. The records are
    /// incomplete then.
    pub broken: Option<String>,
    /// A description of the rings, if the running nodes did not form one after all faults had ended. Only the simulator
    /// goes on after the end of the scenario to see that.
    pub apart: Option<String>,
}

impl History {
    /// The part before this time.
    pub(crate) fn until(&self, end: Duration) -> History {
        let mut history = self.clone();
        for record in &mut history.records {
            record.views.retain(|view| view.at <= end);
            record.deliveries.retain(|(at, _)| *at <= end);
            record.departures.retain(|(at, _)| *at <= end);
        }
        history
    }

    /// The parts of `period` between two messages that `receiver` got from `sender`.
    pub(crate) fn gaps(&self, sender: usize, receiver: usize, period: &Range<Duration>) -> Vec<Range<Duration>> {
        let deliveries = self.records[receiver - 1].deliveries.iter();
        let arrivals = deliveries.filter(|(at, from)| *from == sender && period.contains(at)).map(|(at, _)| *at);
        let times = Vec::from_iter([period.start].into_iter().chain(arrivals).chain([period.end]));
        times.windows(2).map(|pair| pair[0]..pair[1]).collect()
    }

    /// The time, the witness and the node of the first departure.
    pub(crate) fn first_departure(&self) -> Option<(Duration, usize, usize)> {
        let numbered = (1..).zip(&self.records);
        numbered.filter_map(|(witness, it)| it.departures.first().map(|(at, node)| (*at, witness, *node))).min()
    }
}

/// Lists the views of all nodes in the order of time, without those that were current at the start.
impl fmt::Display for History {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let numbered = (1..).zip(&self.records);
        let mut views = Vec::from_iter(numbered.flat_map(|(node, it)| it.views.iter().map(move |view| (node, view))));
        views.sort_by_key(|(_, view): &(usize, &View)| view.at);
        for (node, View { at, members, quorate, .. }) in views.into_iter().filter(|(_, view)| !view.at.is_zero()) {
            let with = if *quorate { "with" } else { "without" };
            writeln!(f, "  at {:.3}: {node} sees {members} {with} quorum", at.as_secs_f64())?;
        }
        Ok(())
    }
}

//! What the transport has to say: to the log once, or once in a while, and to the statistics map.

use std::time::{Duration, Instant};

use evensong_core::output::LogLevel;
use evensong_proto::ids::NodeId;

use super::Net;

/// How often packets of strangers are mentioned in the log.
const STRANGERS_SAID: Duration = Duration::from_secs(60);

impl Net {
    /// Listed nodes that speak something else since this was last asked.
    pub fn take_foreign(&mut self) -> Vec<(NodeId, &'static str)> {
        let news = self.foreign.iter_mut().filter(|(_, (_, is_news))| *is_news);
        let take = |(node, (what, is_news)): (&NodeId, &mut (&'static str, bool))| {
            *is_news = false;
            (*node, *what)
        };
        news.map(take).collect()
    }

    /// Why nobody can be reached, empty when that is over, if it is not what was told last.
    pub fn take_trouble(&mut self) -> Option<String> {
        (self.told != self.trouble).then(|| {
            self.told.clone_from(&self.trouble);
            self.told.clone()
        })
    }

    /// Says why there are no sockets, once.
    pub(super) fn complain(&mut self, why: String) {
        if why != self.trouble {
            self.log.push((LogLevel::Error, format!("{why}; it is tried again")));
            self.trouble = why;
        }
    }

    /// Says once of each node that it speaks something else.
    pub(super) fn tell_of_dialects(&mut self) {
        let Some((from, what)) = self.counters.foreign.take() else { return };
        let Some(peer) = self.peers.list().iter().find(|peer| peer.address == Some(from)) else { return };
        let node = peer.node;
        if self.foreign.get(&node).is_some_and(|(known, _)| *known == what) {
            return;
        }
        self.foreign.insert(node, (what, true));
        // Whoever can send from its address could have it say one thing and another, and fill the disk.
        if !self.foreign_said.insert((node, what)) {
            return;
        }
        let text = format!(
            "Node {} ({from}) speaks {what}: it cannot be on this ring. All nodes need the same totem {{ transport }} \
             and a release of corosync 3 or evensong",
            node.0
        );
        self.log.push((LogLevel::Error, text));
    }

    /// Says whose packets are dropped, once in a while.
    pub(super) fn tell_of_strangers(&mut self, now: Instant) {
        let Some(from) = self.stranger.take() else { return };
        if self.strangers_said.is_none_or(|at| now.duration_since(at) >= STRANGERS_SAID) {
            self.strangers_said = Some(now);
            let count = self.counters.unlisted;
            let text =
                format!("Packets from {from} are dropped, no node of the list has that address ({count} so far)");
            self.log.push((LogLevel::Warning, text));
        }
    }
}

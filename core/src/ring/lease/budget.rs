//! Stalls of the ring, and the members that they are charged to.
//!
//! During a stall every member is asked for its status, and the answers are sampled. The stall is charged to the members
//! that missed far more samples than most, so one that all share is charged to nobody.

use std::collections::{BTreeMap, VecDeque};

use evensong_proto::ids::NodeId;

use super::cause::Cause;
use crate::time::{Instant, Span};

/// A ring without progress for this long has stalled. A short failure timeout does not lower it, since a busy host
/// delays the token by more than its ticks.
pub const STALL: Span = Span::from_millis(600);
const SAMPLE: Span = Span::from_millis(200);
/// The budget: at least this many stalls, which total more than `TOKENS` token timeouts within `WINDOW_TOKENS`.
const STALLS: u32 = 3;
const TOKENS: u64 = 3;
const WINDOW_TOKENS: u64 = 20;
/// A member that answers now and then has not paused, so this many of its misses count as a further stall.
const SPORADIC_PER_STALL: u32 = 5;
const REMEMBERED: usize = 256;

/// One period without progress.
#[derive(Debug, Default)]
pub struct Stall {
    start: Instant,
    /// The first progress after it.
    end: Option<Instant>,
    sampled: Instant,
    /// The time in which a long visit was still arriving, or a quorum device was awaited.
    excused: Span,
    pub samples: u32,
    pub misses: BTreeMap<NodeId, u32>,
    /// Those of the misses at which every member had answered within the time of a stall.
    sporadic: BTreeMap<NodeId, u32>,
    pub charged: Vec<NodeId>,
}

impl Stall {
    pub fn duration(&self) -> Span {
        Span(self.end.unwrap_or(self.sampled).since(self.start).0.saturating_sub(self.excused.0))
    }
}

/// The recent stalls.
#[derive(Debug, Default)]
pub struct StallBudget {
    progress: Instant,
    /// The stall limit counts from here, if that is after the last progress.
    restarted: Instant,
    current: Option<Stall>,
    past: VecDeque<Stall>,
}

impl StallBudget {
    #[inline]
    pub fn on_progress(&mut self, now: Instant) {
        self.progress = now;
        if let Some(stall) = &mut self.current {
            stall.end.get_or_insert(now);
        }
    }

    /// From when status requests must be sent.
    #[inline]
    pub fn due(&self) -> Instant {
        self.current.as_ref().map_or(self.progress.after(STALL), |stall| stall.start)
    }

    pub fn is_stalled(&self, now: Instant) -> bool {
        now.since(self.progress) >= STALL
    }

    /// For how long nothing has happened that could end the stall.
    pub fn waited(&self, now: Instant) -> Span {
        now.since(self.progress.max(self.restarted))
    }

    pub fn restart_wait(&mut self, now: Instant) {
        self.restarted = now;
    }

    /// After a pause of this node, the answers are still unread.
    pub fn skip_sample(&mut self, now: Instant) {
        if let Some(stall) = &mut self.current {
            stall.sampled = now;
        }
    }

    /// The time of the previous sample if the next one is due. Status requests must follow.
    pub fn sample_due(&mut self, now: Instant) -> Option<Instant> {
        if self.current.is_none() && self.is_stalled(now) {
            self.current = Some(Stall { start: self.progress, sampled: now, ..Stall::default() });
        }
        self.current.as_ref().map(|stall| stall.sampled).filter(|sampled| now.since(*sampled) >= SAMPLE)
    }

    /// Records which of the `peers` have `missed` a request, and for how long each has not answered; `None` if the delay
    /// has an excuse. Returns the stall if it has ended.
    pub fn sample(
        &mut self,
        peers: &[NodeId],
        missed: Option<Vec<(NodeId, Span)>>,
        token: Span,
        now: Instant,
    ) -> Option<&Stall> {
        let stall = self.current.as_mut()?;
        let since = now.since(std::mem::replace(&mut stall.sampled, now));
        match missed {
            Some(missed) => {
                stall.samples += 1;
                // A silent member explains the stall, whatever the others miss.
                let is_sporadic = missed.iter().all(|(_, silence)| *silence < STALL);
                for (node, _) in missed {
                    *stall.misses.entry(node).or_default() += 1;
                    *stall.sporadic.entry(node).or_default() += u32::from(is_sporadic);
                }
            }
            None => stall.excused.0 += since.0,
        }
        stall.charged = outliers(peers, 2, |node| stall.misses.get(&node).copied().unwrap_or(0));
        // The start and the end of a long visit look like a stall.
        if stall.excused >= stall.duration() {
            stall.charged.clear();
        }
        let window = Span(token.0.saturating_mul(WINDOW_TOKENS));
        self.past.retain(|stall| now.since(stall.sampled) <= window);
        let ended = self.current.take_if(|stall| stall.end.is_some())?;
        if self.past.len() == REMEMBERED {
            self.past.pop_front();
        }
        self.past.push_back(ended);
        self.past.back()
    }

    fn stalls(&self) -> impl Iterator<Item = &Stall> {
        self.past.iter().chain(&self.current)
    }

    /// The samples that a member has missed in recent stalls.
    pub fn misses(&self, node: NodeId) -> u32 {
        self.stalls().filter_map(|stall| stall.misses.get(&node)).sum()
    }

    /// The number and total time of the stalls charged to a member in the window that ends at `now`.
    pub fn charges(&self, node: NodeId, token: Span, now: Instant) -> (u32, Span) {
        let recent = |stall: &&Stall| now.since(stall.sampled).0 <= token.0.saturating_mul(WINDOW_TOKENS);
        let charged = self.stalls().filter(recent).filter(|stall| stall.charged.contains(&node));
        let weight = |stall: &Stall| 1 + stall.sporadic.get(&node).map_or(0, |misses| misses / SPORADIC_PER_STALL);
        charged.fold((0, Span(0)), |(count, total), stall| (count + weight(stall), Span(total.0 + stall.duration().0)))
    }

    /// A member that is charged with the latest stall and has exhausted its budget. `at_limit`: that stall is too long
    /// by itself.
    pub fn exhausted(&self, peers: &[NodeId], at_limit: bool, token: Span, now: Instant) -> Option<(NodeId, Cause)> {
        let charged = &self.current.as_ref()?.charged;
        // Under loss on all links, single stalls are charged at random.
        let suspects = if charged.is_empty() { Vec::new() } else { outliers(peers, 4, |node| self.misses(node)) };
        charged.iter().filter(|node| suspects.contains(node)).find_map(|node| {
            let (count, total) = self.charges(*node, token, now);
            let over = count >= STALLS && total.0 > token.0.saturating_mul(TOKENS);
            (over || at_limit).then_some((*node, Cause::Stalls { count, total }))
        })
    }

    /// Forgets a node that has left the ring.
    pub fn forget(&mut self, node: NodeId) {
        for stall in self.past.iter_mut().chain(&mut self.current) {
            stall.misses.remove(&node);
            stall.sporadic.remove(&node);
            stall.charged.retain(|charged| *charged != node);
        }
    }
}

/// The nodes whose count is more than `factor` times the median.
fn outliers(nodes: &[NodeId], factor: u32, count: impl Fn(NodeId) -> u32) -> Vec<NodeId> {
    let mut counts: Vec<(u32, NodeId)> = nodes.iter().map(|node| (count(*node), *node)).collect();
    counts.sort_unstable();
    let Some(&(median, _)) = counts.get(counts.len().saturating_sub(1) / 2) else { return Vec::new() };
    counts
        .into_iter()
        .rev()
        .take_while(|(count, _)| *count > median.saturating_mul(factor))
        .map(|(_, node)| node)
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    const PEERS: [NodeId; 2] = [NodeId(2), NodeId(3)];
    const TOKEN: Span = Span::from_millis(3000);

    /// Stalls of these lengths in ms, `gap` ms apart, in which `silent` do not answer. Returns when a budget is exhausted.
    fn run(stalls: &[u64], gap: u64, silent: &[NodeId]) -> Option<(u64, NodeId)> {
        let (mut budget, mut start) = (StallBudget::default(), 0);
        let at = |ms: u64| Instant(ms * 1_000_000);
        for lasts in stalls {
            budget.on_progress(at(start));
            for ms in (start + 600..=start + lasts).step_by(200) {
                if ms == start + lasts {
                    budget.on_progress(at(ms));
                }
                if budget.sample_due(at(ms)).is_some() {
                    budget.sample(&PEERS, Some(silent.iter().map(|node| (*node, STALL)).collect()), TOKEN, at(ms));
                }
                if let Some((node, _)) = budget.exhausted(&PEERS, false, TOKEN, at(ms)) {
                    return Some((ms, node));
                }
            }
            start += lasts + gap;
        }
        None
    }

    #[test]
    fn the_third_stall_exhausts_the_budget_once_the_total_exceeds_three_tokens() {
        assert_eq!(run(&[4000; 3], 4000, &PEERS[1..]), Some((17_200, PEERS[1])));
        assert_eq!(run(&[2000; 4], 4000, &PEERS[1..]), None);
    }

    #[test]
    fn two_pauses_rare_ones_and_shared_ones_never_do() {
        assert_eq!(run(&[7000; 2], 1000, &PEERS[1..]), None);
        assert_eq!(run(&[4000; 9], 31_000, &PEERS[1..]), None);
        assert_eq!(run(&[4000; 9], 1000, &PEERS), None);
    }
}

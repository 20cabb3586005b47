//! Computes rates and latencies from the times that the members of `cpgpattern` print.

use std::collections::BTreeMap;

use serde::Deserialize;

/// The output of one member. Times are in seconds.
#[derive(Deserialize)]
pub struct Member {
    messages: u64,
    /// The start of each of its rounds.
    started: Vec<f64>,
    /// For each sending node, when each of its rounds was delivered to this member.
    delivered: BTreeMap<usize, Vec<f64>>,
}

/// The members of one run, in the order of their nodes.
pub struct Trace(pub Vec<Member>);

impl Trace {
    /// Fails unless every member has received all rounds of every sender.
    pub fn check(&self) -> Result<(), String> {
        for (sender, member) in (1..).zip(&self.0).filter(|(_, member)| !member.started.is_empty()) {
            if let Some(node) = (1..=self.0.len()).find(|at| self.delivered(sender, *at).len() != member.started.len())
            {
                return Err(format!(
                    "node {node} has not received the {} rounds of node {sender}",
                    member.started.len()
                ));
            }
        }
        Ok(())
    }

    fn delivered(&self, sender: usize, receiver: usize) -> &[f64] {
        self.0[receiver - 1].delivered.get(&sender).map_or(&[], Vec::as_slice)
    }

    /// The number of messages that a node has sent.
    pub fn messages(&self, sender: usize) -> f64 {
        self.0[sender - 1].messages as f64
    }

    /// For each round of a sender, the time until all nodes had received it.
    pub fn times_to_all(&self, sender: usize) -> Vec<f64> {
        let last = |round| (1..=self.0.len()).map(|at| self.delivered(sender, at)[round]).fold(0.0, f64::max);
        self.0[sender - 1].started.iter().enumerate().map(|(round, start)| last(round) - start).collect()
    }

    /// For each round of a sender, the time until it received the same round of `answerer`, which can be itself.
    pub fn round_trips(&self, sender: usize, answerer: usize) -> Vec<f64> {
        let starts = self.0[sender - 1].started.iter();
        starts.zip(self.delivered(answerer, sender)).map(|(start, end)| end - start).collect()
    }

    /// A sender's messages per second, from its first message until all nodes had received its last. `pause` is the
    /// pause before the first round, which counts too.
    pub fn rate(&self, sender: usize, pause: f64) -> f64 {
        let started = &self.0[sender - 1].started;
        match (started.first(), started.last(), self.times_to_all(sender).last()) {
            (Some(first), Some(last), Some(time)) => self.messages(sender) / (pause + last - first + time),
            _ => 0.0,
        }
    }

    /// The messages per second of all senders, from the first one's start until all nodes had received everything.
    pub fn total_rate(&self) -> f64 {
        let start = self.0.iter().flat_map(|member| &member.started).copied().fold(f64::INFINITY, f64::min);
        let end = self.0.iter().flat_map(|member| member.delivered.values().flatten()).copied().fold(start, f64::max);
        self.0.iter().map(|member| member.messages as f64).sum::<f64>() / (end - start)
    }
}

/// The least of the values that is not exceeded by more than `100 - percent` percent of them.
pub fn percentile(mut values: Vec<f64>, percent: usize) -> f64 {
    values.sort_by(f64::total_cmp);
    values.get((values.len() * percent).div_ceil(100).saturating_sub(1)).copied().unwrap_or(f64::NAN)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn trace(second: &str) -> Trace {
        let first = r#"{"messages": 20, "started": [1, 5], "delivered": {"1": [2, 8], "2": [4, 10]}}"#;
        Trace([first, second].map(|line| serde_json::from_str(line).expect("it is valid")).into())
    }

    #[test]
    fn a_round_ends_on_the_slowest_node_and_a_round_trip_on_the_sender() {
        let trace = trace(r#"{"messages": 0, "started": [], "delivered": {"1": [3, 7]}}"#);
        assert_eq!(trace.check(), Ok(()));
        assert_eq!(trace.times_to_all(1), [2.0, 3.0]);
        assert_eq!([trace.round_trips(1, 1), trace.round_trips(1, 2)], [[1.0, 3.0], [3.0, 5.0]]);
        assert_eq!([trace.rate(1, 3.0), trace.rate(2, 3.0)], [2.0, 0.0]);
        assert_eq!(trace.total_rate(), 20.0 / 9.0);
    }

    #[test]
    fn a_missing_round_is_an_error() {
        assert!(trace(r#"{"messages": 0, "started": [], "delivered": {"1": [3]}}"#).check().is_err());
    }

    #[test]
    fn a_high_percentile_of_few_values_is_their_maximum() {
        assert_eq!([50, 99].map(|percent| percentile(vec![3.0, 1.0, 2.0], percent)), [2.0, 3.0]);
        assert_eq!(percentile(Vec::from_iter((1..=200).map(f64::from)), 99), 198.0);
    }
}

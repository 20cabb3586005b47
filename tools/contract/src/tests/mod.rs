//! Tests of the checks. They use synthetic histories, which can be made to just meet or just miss each bound.

mod comparison;
mod exceptions;
mod format;
mod frontier;
mod model;
mod properties;
mod searches;
mod tiers;
mod wire;

use std::time::Duration;

use crate::{judge, parse, Engine, History, Nodes, Property, Record, Repeats, Scenario, View, PROBE_INTERVAL};

/// A history under construction. It begins with one quorate ring, in which every message arrives.
#[derive(Clone)]
struct Story {
    scenario: Scenario,
    history: History,
    ring: u64,
}

fn time(seconds: f64) -> Duration {
    Duration::from_secs_f64(seconds)
}

impl Story {
    /// Starts the history of a scenario. In `text`, semicolons separate the scenario's lines.
    fn of(text: &str) -> Story {
        let scenario = parse(&text.replace(';', "\n")).expect("it is valid");
        let all = scenario.cluster.all();
        let times = (1..).map(|number| PROBE_INTERVAL * number).take_while(|at| *at < scenario.end());
        let record = Record {
            views: vec![View { at: Duration::ZERO, ring: 0, members: all, quorate: true }],
            deliveries: times.flat_map(|at| all.iter().map(move |sender| (at, sender))).collect(),
            ..Record::default()
        };
        Story { history: History { records: vec![record; all.len()], ..History::default() }, scenario, ring: 0 }
    }

    /// Starts the history of a file in `scenarios`.
    fn named(name: &str) -> Story {
        let file = crate::scenario_files().into_iter().find(|file| file.ends_with(format!("{name}.txt")));
        Story::of(&std::fs::read_to_string(file.expect("the scenario exists")).expect("it is readable"))
    }

    /// These nodes install a ring.
    fn ring(mut self, at: f64, nodes: &[usize], quorate: bool) -> Story {
        let (at, members) = (time(at), Nodes::from_iter(nodes.iter().copied()));
        self.ring += 4;
        for node in nodes {
            let record = &mut self.history.records[node - 1];
            let left = record.views.last().expect("it has a view").members - members;
            record.departures.extend(left.iter().map(|node| (at, node)));
            record.views.push(View { at, ring: self.ring, members, quorate });
        }
        self
    }

    /// Makes the comparison with corosync a check, and applies the other checks outside the fault model too.
    fn guarded(mut self) -> Story {
        self.scenario.guards_a_gain = true;
        self
    }

    /// Nothing is delivered between these times.
    fn stall(mut self, from: f64, to: f64) -> Story {
        for record in &mut self.history.records {
            record.deliveries.retain(|(at, _)| *at <= time(from) || time(to) <= *at);
        }
        self
    }

    /// The violated properties if corosync has the same history.
    fn violated(&self) -> Vec<Property> {
        self.judged(self)
    }

    /// The violated properties if evensong has this history, and must be no worse than corosync with the other.
    fn beside(&self, corosync: &Story) -> Vec<Property> {
        self.clone().guarded().judged(corosync)
    }

    fn judged(&self, corosync: &Story) -> Vec<Property> {
        let play = |engine, _| if engine == Engine::Evensong { &self.history } else { &corosync.history }.clone();
        let mut found = Vec::from_iter(judge(&self.scenario, Repeats::LAB, play).iter().map(|it| it.property));
        found.sort();
        found.dedup();
        found
    }
}

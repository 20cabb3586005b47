//! The load tests of the `ring` section: throughput with one and with three senders, round-trip time, and packet loss.

use super::{Bench, Samples, NODES};
use crate::cluster::Flood;
use crate::plan::{Extent, Goal};

/// The write size, and the required and the desired ratio to corosync's rate.
const SIZES: [(usize, f64, f64); 9] = [
    (64, 12.0, 20.0),
    (320, 10.0, 18.0),
    (1000, 10.0, 18.0),
    (1400, 18.0, 28.0),
    (1600, 18.0, 28.0),
    (8000, 14.0, 20.0),
    (40_000, 14.0, 20.0),
    (200_000, 14.0, 20.0),
    (1_000_000, 14.0, 20.0),
];
/// Sizes of a quick run.
const QUICK: [usize; 3] = [64, 1400, 200_000];
/// The number of rounds with three senders in a full run. There are many, because corosync's rate can collapse in one
/// round and not in the others.
const ROUNDS: usize = 10;

fn rounds(extent: Extent) -> usize {
    if extent.is_full() {
        ROUNDS
    } else {
        extent.runs
    }
}

impl Bench<'_> {
    /// Measures one sender at each size.
    pub(super) fn throughput(&mut self) -> Result<(), String> {
        let quick = self.extent.quick;
        for (size, must, aim) in SIZES.into_iter().filter(|(size, ..)| !quick || QUICK.contains(size)) {
            let runs = self.floods(1, size, self.extent.runs)?;
            let rates = runs.each_ref().map(|runs| runs.iter().map(|run| run.per_second).collect());
            self.row(&format!("{size} B"), "msg/s", Goal::RatioAtLeast { must, aim }, rates);
            if size == 1400 {
                let costs = runs.map(|runs| runs.iter().map(|run| run.cpu_us).collect());
                let goal = Goal::RatioAtMost { must: 0.1, aim: 0.05 };
                self.row("processor time of all daemons per message of 1400 B", "us", goal, costs);
            }
        }
        Ok(())
    }

    /// Compares three senders with one, and then measures the round-trip time and the effect of packet loss.
    pub(super) fn load(&mut self) -> Result<(), String> {
        for size in [64, 1400] {
            let (mut one, mut all): ([Vec<Flood>; 2], [Vec<Flood>; 2]) = Default::default();
            // Alternate, so that other load on the machine affects both cases equally.
            for _ in 0..rounds(self.extent) {
                for (senders, results) in [(1, &mut one), (NODES as u32, &mut all)] {
                    let round = self.floods(senders, size, 1)?;
                    results.iter_mut().zip(round).for_each(|(results, round)| results.extend(round));
                }
            }
            let rates = all.each_ref().map(|runs| runs.iter().map(|run| run.per_second).collect::<Vec<f64>>());
            self.row(&format!("3 senders, {size} B: sum"), "msg/s", Goal::None, rates.clone());
            // Divides a rate by the median rate of one sender on the side `n` (0: evensong, 1: corosync).
            let share = |n: usize, figure: f64| {
                let alone = median(one[n].iter().map(|run| run.per_second).collect());
                if alone > 0.0 {
                    vec![figure / alone]
                } else {
                    Vec::new()
                }
            };
            let sums = [share(0, median(rates[0].clone())), share(1, median(rates[1].clone()))];
            self.row(&format!("3 senders, {size} B: sum / one sender"), "", Goal::ValueAtLeast(0.8), sums);
            let least = |rates: &[f64]| rates.iter().copied().fold(f64::INFINITY, f64::min);
            let worst = [share(0, least(&rates[0])), share(1, least(&rates[1]))];
            self.row(&format!("3 senders, {size} B: worst round / one sender"), "", Goal::ValueAtLeast(0.5), worst);
        }
        self.latency()?;
        self.loss()
    }

    fn latency(&mut self) -> Result<(), String> {
        // Each pair is a field of cpglat's result, and the highest ratio to corosync's time that meets the goal.
        let figures = [("p50_us", 0.7), ("p99_us", 1.0)];
        let mut samples: [Samples; 2] = Default::default();
        for _ in 0..self.extent.runs {
            for n in 0..self.sides.len() {
                self.session.interrupt.check()?;
                let side = &self.sides[n];
                self.session.screen.now(&format!("{} cpglat", side.name));
                let value = side.round_trips(self.session, self.extent.seconds)?;
                for (figure, (field, _)) in samples.iter_mut().zip(figures) {
                    figure[n].extend(value[field].as_f64());
                }
            }
        }
        for (samples, (field, must)) in samples.into_iter().zip(figures) {
            let name = format!("round trip of 100 B, polling: {}", field.trim_end_matches("_us"));
            self.row(&name, "us", Goal::RatioAtMost { must, aim: must }, samples);
        }
        Ok(())
    }

    /// Compares the rates without loss and with 1 % loss. Offload is disabled first, because the packet-loss filter
    /// would otherwise drop whole GSO batches.
    fn loss(&mut self) -> Result<(), String> {
        self.sides.iter().for_each(|side| side.lab.disable_gso());
        let none = self.floods(1, 1400, self.extent.runs)?;
        for side in &self.sides {
            (1..=NODES).for_each(|number| side.lab.loss(number, 1));
        }
        let some = self.floods(1, 1400, self.extent.runs)?;
        for side in &self.sides {
            (1..=NODES).for_each(|number| side.lab.loss(number, 0));
        }
        let share = |n: usize| {
            let rate = |runs: &[Vec<Flood>; 2]| median(runs[n].iter().map(|run| run.per_second).collect());
            if none[n].is_empty() {
                Vec::new()
            } else {
                vec![rate(&some) / rate(&none)]
            }
        };
        let shares = [share(0), share(1)];
        self.row("1 % of datagrams lost, 1400 B: share of the rate without", "", Goal::ValueAtLeast(0.6), shares);
        Ok(())
    }

    /// Measures throughput `runs` times, alternating between evensong and corosync.
    fn floods(&mut self, senders: u32, size: usize, runs: usize) -> Result<[Vec<Flood>; 2], String> {
        let mut results: [Vec<Flood>; 2] = Default::default();
        for run in 1..=runs {
            for (n, side) in self.sides.iter().enumerate() {
                self.session.interrupt.check()?;
                self.session.screen.now(&format!("{} {senders} senders, {size} B, run {run} of {runs}", side.name));
                match side.flood(self.session, senders, size, self.extent.seconds) {
                    Ok(result) => results[n].push(result),
                    Err(why) => {
                        let note = format!("{senders} senders of {size} B on {}: {why}", side.name);
                        self.session.screen.line(&note);
                        self.report.notes.push(note);
                    }
                }
            }
        }
        Ok(results)
    }
}

fn median(mut values: Vec<f64>) -> f64 {
    values.sort_by(f64::total_cmp);
    values.get(values.len() / 2).copied().unwrap_or(0.0)
}

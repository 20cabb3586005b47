//! The `setups` section: the throughput of one sender in the usual deployment, which is three nodes on encrypted knet,
//! and in faster and slower setups.

use evensong_lab::lab::{Config, DEEP_QUEUE};

use crate::bare;
use crate::knet::{Suite, ENCRYPTED, PLAIN};
use crate::plan::{Extent, Goal};
use crate::plot::Axis;
use crate::process;
use crate::report::{Column, Report, Row, Samples};
use crate::section::{RunPlan, Spec};
use crate::session::Session;
use crate::target::{Build, Target};

pub const SPEC: Spec = Spec {
    key: "setups",
    title: "One sender: the usual deployment, and best cases",
    programs: &["ringbench", "udpflood"],
    needs: &[],
    run_plans: [RunPlan(1, 0.05, 12.0), RunPlan(1, 0.5, 50.0), RunPlan(5, 2.0, 760.0), RunPlan(5, 3.0, 1000.0)],
    all_cases_by_default: true,
    axis: Some(Axis::BYTES),
    measure,
};

const SIZES: [usize; 3] = [64, 1400, 40_000];

/// The `ringbench` options that set the sender's retry pause (`-p`) and window (`-w`). corosync's rate depends on them,
/// so corosync is measured with the entry that gives it the highest rate for each size, except in a quick run.
const PACINGS: [&str; 4] = ["-p 50", "-p 1000", "-p 50 -w 50", "-p 200 -w 1000"];
const PACING_SECONDS: f64 = 0.25;
/// The index in `SIZES` of the bulk messages, with which CPU time is measured.
const BULK: usize = 2;
const GIGABIT_MBIT: u32 = 1000;

#[derive(Clone, Copy, PartialEq)]
enum Network {
    /// All members are on one node.
    None,
    /// veth links, which pass a GSO batch as one packet.
    Offload,
    /// The sender's kernel segments each batch, and the receiver merges the packets (GRO), as with physical network
    /// cards.
    Gro,
    /// As `Gro`, and each node sends at most 1 Gbit/s.
    Gigabit,
    /// Nothing is merged, so the sender's CPU runs the bridge and the receivers' network stacks for each packet.
    NoOffload,
}

/// An additional reference, measured alternately with the builds.
#[derive(Clone, Copy, PartialEq)]
enum Extra {
    /// Another ring of the same build, which shows the measurement noise.
    Noise,
    /// Another ring of the same build, without encryption.
    Plain,
    /// Plain UDP, which shows the capacity of the network.
    Bare,
}

struct Setup {
    name: &'static str,
    members: usize,
    network: Network,
    /// Whether the nodes use encrypted knet instead of unencrypted udpu.
    encrypted: bool,
    /// Whether the setup is part of the documentation and of a plain `make bench`.
    published: bool,
    extras: &'static [Extra],
    /// For each size, the ratio to corosync's rate that release 0.1.0 reached on the machine where the goals were set.
    release: Option<[f64; 3]>,
    /// The required and the desired ratios to corosync's rate, for each size.
    goals: Option<[[f64; 3]; 2]>,
}

const ONE_NODE: Setup = Setup {
    name: "one node, sender alone",
    members: 1,
    network: Network::None,
    encrypted: false,
    published: true,
    extras: &[],
    release: Some([31.0, 95.0, 150.0]),
    goals: Some([[31.0, 95.0, 150.0]; 2]),
};

const USUAL: Setup = Setup {
    name: "three nodes, encrypted knet with GRO",
    members: 3,
    network: Network::Gro,
    encrypted: true,
    published: true,
    extras: &[Extra::Noise, Extra::Bare],
    release: None,
    goals: Some([[60.0, 10.0, 6.0], [150.0, 25.0, 12.0]]),
};

const SETUPS: [Setup; 9] = [
    USUAL,
    Setup {
        name: "three nodes, encrypted knet at 1 Gbit/s",
        network: Network::Gigabit,
        extras: &[],
        goals: None,
        ..USUAL
    },
    Setup {
        name: "three nodes, encrypted knet without offload",
        network: Network::NoOffload,
        extras: &[],
        // At 40 kB, the kernel's work for each packet takes three quarters of the daemons' time. corosync's large
        // frames need as many packets, so batching gains least here.
        goals: Some([[40.0, 5.0, 2.0], [80.0, 8.0, 3.0]]),
        ..USUAL
    },
    Setup {
        name: "three nodes, encrypted knet with offload",
        network: Network::Offload,
        extras: &[Extra::Plain],
        goals: Some([[25.0, 8.0, 6.0], [60.0, 14.0, 11.0]]),
        ..USUAL
    },
    ONE_NODE,
    Setup {
        name: "one node, one more member",
        members: 2,
        published: false,
        release: Some([24.0, 74.0, 47.0]),
        goals: Some([[35.0, 80.0, 55.0], [60.0, 120.0, 100.0]]),
        ..ONE_NODE
    },
    Setup {
        name: "one node, 8 more members",
        members: 9,
        published: false,
        release: Some([31.0, 20.0, 11.0]),
        goals: Some([[35.0, 25.0, 12.0], [60.0, 40.0, 20.0]]),
        ..ONE_NODE
    },
    Setup {
        name: "three nodes, udpu with offload",
        members: 3,
        network: Network::Offload,
        published: false,
        release: Some([40.0, 40.0, 36.0]),
        goals: Some([[40.0, 40.0, 36.0], [70.0, 55.0, 45.0]]),
        ..ONE_NODE
    },
    Setup {
        name: "three nodes, udpu without offload",
        members: 3,
        network: Network::NoOffload,
        published: false,
        release: Some([20.0, 8.0, 4.0]),
        goals: Some([[25.0, 8.0, 4.0], [40.0, 12.0, 6.0]]),
        ..ONE_NODE
    },
];

impl Setup {
    fn nodes(&self) -> usize {
        if self.network == Network::None {
            1
        } else {
            self.members
        }
    }

    /// The goal for `SIZES[index]`. `release_here` is the ratio to corosync that release 0.1.0 reaches on this machine.
    /// If it is known and the setup has a `release` ratio, the goal is multiplied by `release_here / release[index]`.
    fn goal(&self, index: usize, release_here: Option<f64>) -> Goal {
        let scale = self.release.zip(release_here).map_or(1.0, |(there, here)| here / there[index]);
        let scaled = |ratios: [f64; 3]| (ratios[index] * scale * 10.0).round() / 10.0;
        self.goals
            .map_or(Goal::None, |[minimums, aims]| Goal::RatioAtLeast { must: scaled(minimums), aim: scaled(aims) })
    }

    fn form<'a>(
        &self,
        session: &'a Session,
        builds: &[Build],
        suite: Option<&Suite>,
    ) -> Result<Vec<Target<'a>>, String> {
        let config = suite.map_or_else(Config::default, |suite| suite.config(Config::default()));
        let targets = Target::form(session, builds, self.nodes(), &config)?;
        for lab in targets.iter().filter_map(Target::lab) {
            suite.inspect(|suite| suite.wait_for_mtu(lab));
            match self.network {
                Network::Gro | Network::Gigabit => lab.enable_gro(),
                Network::NoOffload => lab.disable_gso(),
                Network::None | Network::Offload => {}
            }
            if self.network == Network::Gigabit {
                (1..=self.members).for_each(|node| lab.uplink(node).shape(GIGABIT_MBIT, DEEP_QUEUE));
            }
        }
        Ok(targets)
    }

    fn rate(&self, target: &Target, pacing: &str, size: usize, seconds: f64) -> Result<f64, String> {
        // With `-H`, the members check only the order and the length of the messages instead of every byte.
        let checks = if self.network == Network::None { "-H" } else { "" };
        let (_receivers, sender) = target.receivers(self.members, &format!("{checks} {pacing}"), seconds);
        Ok(target.rates(target.build.name(), &sender, &[size], seconds)?[0])
    }

    /// Milliseconds of CPU time per MB of bulk messages: that of the sender's daemon, and the other daemons' mean.
    fn cpu_per_mb(&self, target: &Target, pacing: &str, seconds: f64) -> Result<Vec<f64>, String> {
        let nodes = target.lab().ok_or("no lab")?.nodes();
        let cpu_seconds = || Vec::from_iter(nodes.iter().map(|node| process::cpu_seconds(node.pid())));
        let (_receivers, sender) = target.receivers(self.members, pacing, seconds);
        let before = cpu_seconds();
        // There is no warm-up, because its messages would cost CPU time without being counted.
        let line = format!("{sender} -j -t {seconds} -u 0 -s {}", SIZES[BULK]);
        let result = target.run(target.build.name(), &line, seconds)?.pop().unwrap_or_default();
        let megabytes = result["delivered"].as_f64().ok_or("ringbench printed no result")? * SIZES[BULK] as f64 / 1e6;
        let used = Vec::from_iter(cpu_seconds().iter().zip(before).map(|(now, then)| (now - then) * 1e3 / megabytes));
        Ok(vec![used[0], used[1..].iter().sum::<f64>() / (used.len() - 1) as f64])
    }

    /// The payload's share of the sender's link, from the `rates` of each size.
    fn link_shares(&self, rates: &[Row; 3]) -> [(Row, Goal); 3] {
        let share = |index: usize, name: &str, select: fn(&Samples) -> Vec<f64>| {
            let name = format!("{}, {} B: {name}", self.name, SIZES[index]);
            let mut row = Row::new(SPEC.key, &name, "%", "corosync");
            let percent = |rate: f64| rate * SIZES[index] as f64 * 8.0 / (f64::from(GIGABIT_MBIT) * 1e4);
            select(&rates[index].ours).into_iter().for_each(|rate| row.ours.push(percent(rate)));
            select(&rates[index].reference).into_iter().for_each(|rate| row.reference.push(percent(rate)));
            row
        };
        let all = |samples: &Samples| samples.values.clone();
        let worst = |samples: &Samples| Vec::from_iter(samples.values.iter().copied().reduce(f64::min));
        [
            (share(1, "share of the link", all), Goal::ValueAtLeast(70.0)),
            (share(BULK, "share of the link", all), Goal::None),
            (share(BULK, "share in the worst run", worst), Goal::ValueAtLeast(80.0)),
        ]
    }

    /// The sender's options for each size. Evensong and quick runs use the first of `PACINGS`; otherwise corosync gets
    /// the one that is fastest in a short trial.
    fn pacings(&self, target: &Target, extent: Extent) -> [&'static str; 3] {
        let best = |size| {
            // A trial that fails counts as a rate of zero.
            let rates = PACINGS.map(|pacing| (self.rate(target, pacing, size, PACING_SECONDS).unwrap_or(0.0), pacing));
            rates.into_iter().max_by(|one, other| one.0.total_cmp(&other.0)).map_or(PACINGS[0], |(_, pacing)| pacing)
        };
        SIZES.map(|size| if target.build == Build::Corosync && !extent.quick { best(size) } else { PACINGS[0] })
    }

    fn rows(&self, prefix: &str, reference: &str) -> [Row; 3] {
        SIZES.map(|size| Row::new(SPEC.key, &format!("{prefix}{}, {size} B", self.name), "msg/s", reference))
    }

    fn measure(&self, session: &Session, extent: Extent, report: &mut Report) -> Result<(), String> {
        let rates = |target: &Target, pacings: [&str; 3]| {
            SIZES
                .into_iter()
                .zip(pacings)
                .map(|(size, pacing)| self.rate(target, pacing, size, extent.seconds))
                .collect()
        };
        let targets = self.form(session, &session.builds(), self.encrypted.then_some(&ENCRYPTED))?;
        let pacings = Vec::from_iter(targets.iter().map(|target| self.pacings(target, extent)));
        let mut rows = self.rows("", "corosync");
        let mut extras = Vec::new();
        for extra in self.extras {
            let twin = |suite| self.form(session, &[Build::Evensong], Some(suite)).map(|mut one| one.pop());
            extras.push(match extra {
                Extra::Noise => (self.rows("noise: ", "the same build"), twin(&ENCRYPTED)?, Goal::None),
                Extra::Plain => {
                    (self.rows("cost: ", "plain knet"), twin(&PLAIN)?, Goal::RatioAtLeast { must: 0.7, aim: 0.9 })
                }
                Extra::Bare => (self.rows("limit: ", bare::NAME), None, Goal::None),
            });
        }
        let mut cpu = ["the sending daemon", "a receiving daemon"].map(|daemon| {
            Row::new(SPEC.key, &format!("{}, {} B: CPU time of {daemon}", self.name, SIZES[BULK]), "ms/MB", "corosync")
        });
        // The gigabit setup has a goal for its worst run, which needs more runs than a median does.
        let needs_more_runs = self.network == Network::Gigabit && !extent.quick;
        for _ in 0..extent.runs * if needs_more_runs { 2 } else { 1 } {
            for (target, pacings) in targets.iter().zip(&pacings) {
                session.sample(&mut rows, target.build, report, || rates(target, *pacings))?;
                if self.network == Network::Gro {
                    let measure = || self.cpu_per_mb(target, pacings[BULK], extent.seconds);
                    session.sample(&mut cpu, target.build, report, measure)?;
                }
            }
            for (rows, twin, _) in &mut extras {
                session.sample(rows, Column::Reference, report, || match twin {
                    Some(twin) => rates(twin, [PACINGS[0]; 3]),
                    None => bare::rate(session, targets[0].lab().ok_or("no lab")?, extent.seconds)
                        .map(|bytes| SIZES.map(|size| bytes / size as f64).into()),
                })?;
            }
        }
        for (index, (row, size)) in rows.iter().zip(SIZES).enumerate() {
            let release_here = row.baseline.ratio_to(&row.reference).filter(|_| session.baseline_is_first_release());
            session.add(row.clone().plotted(self.name, "evensong", size), self.goal(index, release_here), report);
        }
        let additional_rows = match self.network {
            Network::Gro => cpu.map(|row| (row, Goal::RatioAtMost { must: 0.25, aim: 0.1 })).into(),
            Network::Gigabit => self.link_shares(&rows).into(),
            _ => Vec::new(),
        };
        additional_rows.into_iter().for_each(|(row, goal)| session.add(row, goal, report));
        for (extra, _, goal) in extras {
            for (extra, row) in extra.into_iter().zip(&rows) {
                session.add(Row { ours: row.ours.clone(), ..extra }, goal, report);
            }
        }
        Ok(())
    }
}

fn measure(session: &mut Session, extent: Extent, report: &mut Report) -> Result<(), String> {
    // `--case` can also select the unpublished setups.
    let all = !extent.is_selective() || !session.cases.is_empty();
    for setup in SETUPS.iter().filter(|setup| setup.published || all) {
        if session.begin_case(setup.name, setup.nodes(), report) {
            setup.measure(session, extent, report)?;
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_share_of_a_link_counts_the_payload() {
        // 2500 messages of 40 kB per second are 800 Mbit/s, which is 80 % of the link.
        let mut rates = USUAL.rows("", "corosync");
        [2500.0, 1250.0, 2500.0].into_iter().for_each(|rate| rates[BULK].ours.push(rate));
        let [_, (all, _), (worst, _)] = USUAL.link_shares(&rates);
        assert_eq!((all.ours.value(), worst.ours.values), (Some(80.0), vec![40.0]));
    }

    #[test]
    fn goals_scale_with_the_ratio_of_the_first_release() {
        assert_eq!(SETUPS[5].goal(0, None), Goal::RatioAtLeast { must: 35.0, aim: 60.0 });
        // Release 0.1.0 reached a ratio of 24 where the goals were set, so a ratio of 12 here halves them.
        assert_eq!(SETUPS[5].goal(0, Some(12.0)), Goal::RatioAtLeast { must: 17.5, aim: 30.0 });
        assert_eq!(USUAL.goal(0, Some(12.0)), USUAL.goal(0, None));
    }
}

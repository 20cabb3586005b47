//! The `network` section: throughput on links with limited bandwidth, and the latency of a lightly loaded group while
//! another group floods the ring.
//!
//! Every run has a new udpu ring of three nodes, so that it inherits neither a congestion window nor queued messages.

use std::time::Duration;

use evensong_lab::lab::{Config, Engine, Lab, Link, DEEP_QUEUE, SHALLOW_QUEUE};
use evensong_lab::Running;
use serde_json::Value;

use crate::plan::{Extent, Goal};
use crate::report::{Report, Row};
use crate::section::{Need, RunPlan, Spec};
use crate::session::Session;
use crate::target::duration;
use crate::{cluster, latency, table};

pub const SPEC: Spec = Spec {
    key: "network",
    title: "Three nodes under a flood: shaped links and a light group",
    programs: &["cpgflood", "cpglat"],
    needs: &[Need::Namespaces],
    run_plans: [RunPlan(1, 0.3, 7.0), RunPlan(1, 1.0, 15.0), RunPlan(5, 2.0, 110.0), RunPlan(3, 3.0, 190.0)],
    all_cases_by_default: false,
    axis: None,
    measure,
};

const NODES: usize = 3;
/// The node that floods.
const SENDER: usize = 1;
/// Message size on shaped links: large enough that cpg headers take only 1 % of the link.
const BULK_SIZE: usize = 20_000;
/// Message size of the flood in `Scenario::LightGroup`.
const FLOOD_SIZE: usize = 1400;
const TIMEOUT: Duration = Duration::from_secs(30);

/// Where the bottleneck is.
#[derive(Clone, Copy)]
enum Queue {
    /// On each node's interface. The token waits behind the data.
    Deep,
    /// On each switch port. Bursts overflow it.
    Shallow,
}

#[derive(Clone, Copy)]
enum Scenario {
    /// A flood on links of this many Mbit/s.
    Shaped(u32, Queue),
    /// The round-trip time in a lightly loaded ("light") group, while another group floods unshaped links.
    LightGroup,
}

impl Scenario {
    fn all(extent: Extent) -> Vec<Scenario> {
        let mut all = if extent.is_selective() {
            vec![Scenario::Shaped(100, Queue::Deep)]
        } else if extent.quick {
            vec![Scenario::Shaped(10, Queue::Deep), Scenario::Shaped(100, Queue::Shallow)]
        } else {
            [10, 100, 1000]
                .map(|mbit| [Queue::Deep, Queue::Shallow].map(|queue| Scenario::Shaped(mbit, queue)))
                .concat()
        };
        all.push(Scenario::LightGroup);
        all
    }

    fn name(self) -> String {
        match self {
            Scenario::Shaped(mbit, Queue::Deep) => format!("{mbit} Mbit/s, deep queue"),
            Scenario::Shaped(mbit, Queue::Shallow) => format!("{mbit} Mbit/s, shallow queue"),
            Scenario::LightGroup => "light group, round trip p50".to_owned(),
        }
    }

    /// The scenario's empty rows, in the order in which a run returns its results.
    fn rows(self) -> Vec<(Row, Goal)> {
        let row = |name, unit, goal| (Row::new(SPEC.key, &format!("{}: {name}", self.name()), unit, "corosync"), goal);
        match self {
            Scenario::Shaped(..) => vec![
                row("throughput", "Mbit/s", Goal::RatioAtLeast { must: 0.95, aim: 1.0 }),
                row("payload share of the link", "%", Goal::None),
                row("packets dropped", "%", Goal::ValueAtMost(10.0)),
                row("token losses", "", Goal::Never),
            ],
            Scenario::LightGroup => vec![
                row("flood from another node", "us", Goal::RatioAtMost { must: 0.9, aim: 0.5 }),
                row("flood on its own node", "us", Goal::None),
                row("own node / another node", "", Goal::ValueAtMost(2.0)),
            ],
        }
    }
}

/// Measures all scenarios and adds their rows. A failed run adds a note to the report instead of a sample.
fn measure(session: &mut Session, extent: Extent, report: &mut Report) -> Result<(), String> {
    for scenario in Scenario::all(extent) {
        let mut rows = scenario.rows();
        for (name, engine) in cluster::engines(session.compare).repeat(extent.runs) {
            session.interrupt.check()?;
            session.screen.now(&format!("{name} {}", scenario.name()));
            let lab = Lab::build(NODES, 1500)?;
            lab.configure(Config::default().realtime());
            lab.form(&[engine; NODES]);
            cluster::record_daemon(report, name, engine, &lab);
            let run = Run { session, lab, seconds: extent.seconds };
            let results = match scenario {
                Scenario::Shaped(mbit, queue) => run.shaped(mbit, queue),
                Scenario::LightGroup => run.light_group(),
            };
            let results = results.unwrap_or_else(|why| {
                report.notes.push(format!("{} on {name}: {why}", scenario.name()));
                Vec::new()
            });
            for ((row, _), value) in rows.iter_mut().zip(results) {
                if engine == Engine::Evensong { &mut row.ours } else { &mut row.reference }.push(value);
            }
        }
        for (mut row, goal) in rows {
            row.judge(goal);
            session.screen.line(&format!("         {}", table::summary(&row)));
            report.rows.push(row);
        }
    }
    session.interrupt.check()
}

/// One run of one scenario on one daemon.
struct Run<'a> {
    session: &'a Session,
    lab: Lab,
    seconds: f64,
}

impl Run<'_> {
    fn shaped(&self, mbit: u32, queue: Queue) -> Result<Vec<f64>, String> {
        let (links, queue_kb): (Vec<Link>, _) = match queue {
            Queue::Deep => ((1..=NODES).map(|node| self.lab.uplink(node)).collect(), DEEP_QUEUE),
            Queue::Shallow => {
                self.lab.disable_gso();
                ((1..=NODES).map(|node| self.lab.switch_port(node)).collect(), SHALLOW_QUEUE)
            }
        };
        links.iter().for_each(|link| link.shape(mbit, queue_kb));
        let mut members = self.flood(BULK_SIZE)?;
        let mut slowest = f64::INFINITY;
        for member in &mut members {
            slowest = slowest.min(field(&self.line(member)?, "per_second")?);
        }
        let throughput = slowest * BULK_SIZE as f64 * 8.0 / 1e6;
        let dropped = links.iter().map(|link| link.stats().dropped_percent()).fold(0.0, f64::max);
        let share = 100.0 * throughput / f64::from(mbit);
        Ok(vec![throughput, share, dropped, self.lab.token_losses() as f64])
    }

    fn light_group(&self) -> Result<Vec<f64>, String> {
        let mut members = self.flood(FLOOD_SIZE)?;
        let p50 = |node: usize| {
            let program = self.lab.node(node).client(self.session.program("cpglat"));
            let mut light = program.args(format!("-p 4000 -j {}", duration(self.seconds)).split(' ')).spawn();
            field(&self.line(&mut light)?, "p50_us")
        };
        let (other, own) = (p50(NODES)?, p50(SENDER)?);
        match members.iter_mut().find_map(|member| member.ended().map(|_| member.stderr_text())) {
            Some(stderr_text) => Err(format!("the flood ended early: {}", stderr_text.trim())),
            None => Ok(vec![other, own, own / other]),
        }
    }

    /// Starts a member on each node, the sender last, and waits until the flood has warmed up.
    fn flood(&self, size: usize) -> Result<Vec<Running>, String> {
        let mut members = Vec::new();
        for node in (SENDER..=NODES).rev() {
            let mode = if node == SENDER { "send" } else { "receive" };
            let program = self.lab.node(node).client(self.session.program("cpgflood"));
            let mut member =
                program.args(["-m", mode, "-s", &size.to_string(), "-t", &self.seconds.to_string()]).spawn();
            self.line(&mut member)?;
            members.push(member);
        }
        for member in &mut members {
            self.line(member)?;
        }
        Ok(members)
    }

    /// Waits for a program's next line. `cpgflood` prints "joined", then "warm", and then its result.
    fn line(&self, program: &mut Running) -> Result<String, String> {
        program.line_within(TIMEOUT + Duration::from_secs_f64(self.seconds)).ok_or_else(|| {
            format!("no result ({} token losses) {}", self.lab.token_losses(), program.stderr_text().trim())
        })
    }
}

/// A number from a program's JSON line. `name` can also be a percentile of the line's histogram, such as `p50_us`.
pub fn field(line: &str, name: &str) -> Result<f64, String> {
    let mut value: Value = serde_json::from_str(line).map_err(|e| format!("{e}: {line}"))?;
    latency::summarize(&mut value)?;
    value[name].as_f64().ok_or_else(|| format!("no {name} in {line}"))
}

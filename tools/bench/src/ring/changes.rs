//! What a ring costs at rest, and how long it takes to notice that nodes come and go.

use std::time::{Duration, Instant};

use evensong_lab::lab::Config;
use nix::sys::signal::Signal;

use super::{Bench, Cluster, Samples, NODES, SPEC};
use crate::plan::{Extent, Goal};
use crate::process::CpuMeter;
use crate::report::Row;
use crate::section::Level;

/// Seconds in which the processor time of a ring at rest is counted.
const REST: f64 = 10.0;
/// Changes of membership after which memory must not have grown.
const CHANGES: usize = 300;
/// Longest wait for a ring.
const PATIENCE: Duration = Duration::from_secs(30);
/// The sentinel reports a crash, so no timeout is involved.
const NOTICED_MS: f64 = 500.0;

impl Bench<'_> {
    pub(super) fn changes(&mut self) -> Result<(), String> {
        self.rest()?;
        let [mut killed, mut stopped, mut started]: [Samples; 3] = Default::default();
        for run in 1..=self.extent.runs {
            for (n, side) in self.sides.iter().enumerate() {
                self.session.interrupt.check()?;
                self.session.screen.now(&format!("{} membership changes, run {run}", side.name));
                let last = side.lab.node(NODES);
                killed[n].push(until(side, &[1, 2], || last.signal(Signal::SIGKILL))?);
                last.kill();
                started[n].push(until(side, &[1, 2, 3], || last.launch(side.engine))?);
                last.ready();
                stopped[n].push(until(side, &[1, 2], || last.signal(Signal::SIGTERM))?);
                last.start(side.engine);
                side.lab.ring_within(&[1, 2, 3], PATIENCE)?;
            }
        }
        self.row("SIGKILL of a node to the new ring", "ms", Goal::ValueAtMost(NOTICED_MS), killed);
        self.row("orderly stop of a node to the new ring", "ms", Goal::ValueAtMost(300.0), stopped);
        self.row("start of a node to the common ring", "ms", Goal::ValueAtMost(1500.0), started);
        self.memory()
    }

    fn rest(&mut self) -> Result<(), String> {
        let seconds = if self.extent.is_full() { REST } else { (self.extent.seconds * 10.0).min(REST) };
        self.session.screen.now("idle ring");
        self.session.interrupt.sleep(seconds.min(1.0))?;
        let cpu: Vec<_> = self.sides.iter().map(|side| CpuMeter::start(&side.lab)).collect();
        self.session.interrupt.sleep(seconds)?;
        let mut shares: Samples = Default::default();
        shares.iter_mut().zip(cpu).for_each(|(share, cpu)| share.push(cpu.per_daemon()));
        let goal = Goal::RatioAtMost { must: 1.0, aim: 0.5 };
        self.row("processor time of a daemon at rest in a ring", "ms/s", goal, shares);
        Ok(())
    }

    /// Only ours: the original would need an hour.
    fn memory(&mut self) -> Result<(), String> {
        let changes = match self.extent {
            Extent { level: Level::Full, .. } => CHANGES,
            Extent { quick: true, .. } => 6,
            _ => CHANGES / 3,
        };
        let side = &self.sides[0];
        let lab = &side.lab;
        // The flight recorder keeps the lines of the last changes: it would fill up to its limit meanwhile.
        lab.configure(Config::default().realtime().section("logging {\n  blackbox: off\n}"));
        lab.form(&[side.engine; NODES]);
        let (first, last) = (lab.node(1), lab.node(NODES));
        // A block that frames are packed into is touched from end to end first, some hundred bytes with each change.
        let mut early = 0;
        for change in 1..=changes {
            self.session.interrupt.check()?;
            self.session.screen.now(&format!("memory after {} membership changes", change * 2));
            last.stop();
            lab.ring_within(&[1, 2], PATIENCE)?;
            last.restart();
            lab.ring_within(&[1, 2, 3], PATIENCE)?;
            if change == changes / 2 {
                early = first.resident_kib();
            }
        }
        let name = format!("memory after {} changes of membership, and after {changes}", changes * 2);
        let mut row = Row::new(SPEC.key, &name, "KiB", "itself early on");
        row.ours.push(first.resident_kib() as f64);
        row.reference.push(early as f64);
        row.judge(Goal::RatioAtMost { must: 1.05, aim: 1.0 });
        self.session.screen.line(&format!("         {}", crate::table::summary(&row)));
        self.report.rows.push(row);
        Ok(())
    }
}

/// Milliseconds from what `happens` until these nodes are a ring.
fn until(side: &Cluster, nodes: &[usize], happens: impl FnOnce()) -> Result<f64, String> {
    let began = Instant::now();
    happens();
    side.lab.ring_within(nodes, PATIENCE).map_err(|seen| format!("{}: no ring of {nodes:?}: {seen}", side.name))?;
    Ok(began.elapsed().as_secs_f64() * 1000.0)
}

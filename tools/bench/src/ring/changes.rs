//! The membership tests of the `ring` section: the CPU time of an idle ring, the time for a node to leave or join, and
//! the memory after many membership changes.

use std::time::{Duration, Instant};

use evensong_lab::lab::Config;
use nix::sys::signal::Signal;

use super::{Bench, Cluster, Samples, NODES, SPEC};
use crate::plan::{Extent, Goal};
use crate::process::CpuMeter;
use crate::report::Row;
use crate::section::Level;

/// The longest time for which the CPU time of an idle ring is measured, in seconds.
const IDLE_SECONDS: f64 = 10.0;
/// The number of node restarts with which `--full` checks that memory does not grow. Each is two membership changes.
const CHANGES: usize = 300;
/// Longest wait for a ring.
const RING_TIMEOUT: Duration = Duration::from_secs(30);
/// The goal for the time until a killed daemon is removed from the ring. Its helper process (the sentinel) reports the
/// crash, so no timeout applies.
const NOTICED_MS: f64 = 500.0;

impl Bench<'_> {
    pub(super) fn changes(&mut self) -> Result<(), String> {
        self.idle()?;
        let [mut killed, mut stopped, mut started]: [Samples; 3] = Default::default();
        for run in 1..=self.extent.runs {
            for (n, side) in self.sides.iter().enumerate() {
                self.session.interrupt.check()?;
                self.session.screen.now(&format!("{} membership changes, run {run}", side.name));
                let last = side.lab.node(NODES);
                killed[n].push(time_until_ring(side, &[1, 2], || last.signal(Signal::SIGKILL))?);
                last.kill();
                started[n].push(time_until_ring(side, &[1, 2, 3], || last.launch(side.engine))?);
                last.ready();
                stopped[n].push(time_until_ring(side, &[1, 2], || last.signal(Signal::SIGTERM))?);
                last.start(side.engine);
                side.lab.ring_within(&[1, 2, 3], RING_TIMEOUT)?;
            }
        }
        self.row("SIGKILL of a node to the new ring", "ms", Goal::ValueAtMost(NOTICED_MS), killed);
        self.row("orderly stop of a node to the new ring", "ms", Goal::ValueAtMost(300.0), stopped);
        self.row("start of a node to the common ring", "ms", Goal::ValueAtMost(1500.0), started);
        self.memory()
    }

    fn idle(&mut self) -> Result<(), String> {
        let seconds = if self.extent.is_full() { IDLE_SECONDS } else { (self.extent.seconds * 10.0).min(IDLE_SECONDS) };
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

    /// Checks that memory does not grow with membership changes. Only evensong is measured, because corosync would
    /// need an hour for that many changes.
    fn memory(&mut self) -> Result<(), String> {
        let changes = match self.extent {
            Extent { level: Level::Full, .. } => CHANGES,
            Extent { quick: true, .. } => 6,
            _ => CHANGES / 3,
        };
        let side = &self.sides[0];
        let lab = &side.lab;
        // Disable the blackbox, whose log buffer would grow to its limit during the test.
        lab.configure(Config::default().realtime().section("logging {\n  blackbox: off\n}"));
        lab.form(&[side.engine; NODES]);
        let (first, last) = (lab.node(1), lab.node(NODES));
        // Take the first reading only after half of the changes, because the early ones raise the resident size without
        // a leak: each touches a few hundred new bytes of the buffer that frames are packed into.
        let mut early = 0;
        for change in 1..=changes {
            self.session.interrupt.check()?;
            self.session.screen.now(&format!("memory after {} membership changes", change * 2));
            last.stop();
            lab.ring_within(&[1, 2], RING_TIMEOUT)?;
            last.restart();
            lab.ring_within(&[1, 2, 3], RING_TIMEOUT)?;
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

/// Runs `action`, and returns the milliseconds until these nodes form a ring.
fn time_until_ring(side: &Cluster, nodes: &[usize], action: impl FnOnce()) -> Result<f64, String> {
    let began = Instant::now();
    action();
    side.lab.ring_within(nodes, RING_TIMEOUT).map_err(|seen| format!("{}: no ring of {nodes:?}: {seen}", side.name))?;
    Ok(began.elapsed().as_secs_f64() * 1000.0)
}

//! The `evs` section: openais's evsbench of 2005 on four nodes, and each version of the evs API on one node.
//!
//! corosync has had no evs since 2.0, so evensong is compared only with its own builds, settings and APIs.

use evensong_lab::lab::Config;

use crate::compile::{OLD_EVS, STATIC_EVS};
use crate::knet::{Suite, ENCRYPTED, PLAIN};
use crate::plan::{Extent, Goal};
use crate::plot::Axis;
use crate::report::{Column, Report, Row};
use crate::section::{RunPlan, Spec};
use crate::session::Session;
use crate::target::{Build, Target};

pub const SPEC: Spec = Spec {
    key: "evs",
    title: "evsbench",
    programs: &["evsbench", "evsbench-2005", "evsbench-0.80", STATIC_EVS],
    needs: &[],
    run_plans: [RunPlan(1, 0.03, 8.0), RunPlan(1, 0.3, 7.0), RunPlan(5, 2.0, 140.0), RunPlan(5, 0.25, 420.0)],
    all_cases_by_default: true,
    axis: Some(Axis { label: "bytes per write", logarithmic: false }),
    measure,
};

pub const NODES: usize = 4;
/// The sizes in the table. With `--full`, the plot has all fifty sizes of openais's evsbench: 1, 1001, ... 49001.
const TABULATED: [usize; 4] = [1, 1001, 10_001, 49_001];

fn measure(session: &mut Session, extent: Extent, report: &mut Report) -> Result<(), String> {
    let sizes = if extent.is_full() { (1..=49_001).step_by(1000).collect() } else { TABULATED.to_vec() };
    let mut evs = Evs { session, extent, sizes, report };
    evs.udpu()?;
    if extent.is_full() {
        evs.knet("four nodes, plain knet", &PLAIN)?;
    }
    if extent.is_selective() {
        evs.sizes = vec![TABULATED[1], TABULATED[3]];
    }
    evs.knet("four nodes, encrypted knet", &ENCRYPTED)?;
    // The default and published runs omit the one-node case, unless it is the only one that this host can run.
    if !extent.is_selective() || evs.session.namespaces.is_err() {
        evs.one_node()?;
    }
    Ok(())
}

struct Evs<'a> {
    session: &'a Session,
    extent: Extent,
    sizes: Vec<usize>,
    report: &'a mut Report,
}

impl Evs<'_> {
    fn rows(&self, case: &str, line: &str, reference: &str) -> Vec<Row> {
        let row = |size: &usize| Row {
            plot_only: !TABULATED.contains(size),
            ..Row::new(SPEC.key, &format!("{case}, {size} B"), "msg/s", reference).plotted(case, line, *size)
        };
        self.sizes.iter().map(row).collect()
    }

    fn sweep(
        &mut self,
        rows: &mut [Row],
        column: Column,
        label: &str,
        program: &str,
        target: &Target,
    ) -> Result<(), String> {
        let rates = || target.rates(label, program, &self.sizes, self.extent.seconds);
        self.session.sample(rows, column, self.report, rates)
    }

    /// Four nodes over udpu. This is the only case with a baseline build, because release 0.1.0 has no knet.
    fn udpu(&mut self) -> Result<(), String> {
        let case = "four nodes, udpu";
        if !self.session.begin_case(case, NODES, self.report) {
            return Ok(());
        }
        let mut builds = self.session.builds();
        builds.retain(|build| *build != Build::Corosync);
        let targets = Target::form(self.session, &builds, NODES, &Config::default())?;
        let first_release = self.session.baseline_is_first_release();
        let mut linked = self.rows(case, "evensong's libevs", "");
        let mut old = self.rows(&format!("{case}, static binary"), "static binary of 2005", "");
        old.iter_mut().flat_map(|row| &mut row.plot).for_each(|at| case.clone_into(&mut at.panel));
        for target in (0..self.extent.runs).flat_map(|_| &targets) {
            self.sweep(&mut linked, target.build.into(), target.build.name(), "evsbench-2005", target)?;
            // Release 0.1.0 does not support the protocol of static binaries.
            if !(first_release && target.build == Build::Baseline) {
                self.sweep(&mut old, target.build.into(), "static", STATIC_EVS, target)?;
            }
        }
        let goal = if first_release { Goal::OverBaseline { must: 1.0, aim: 2.0 } } else { Goal::None };
        linked.into_iter().for_each(|row| self.session.add(row, goal, self.report));
        old.into_iter().for_each(|row| self.session.add(row, Goal::None, self.report));
        Ok(())
    }

    fn knet(&mut self, case: &str, suite: &Suite) -> Result<(), String> {
        if !self.session.begin_case(case, NODES, self.report) {
            return Ok(());
        }
        let settings = [("threads: 0", Column::Ours), ("threads: 2", Column::Reference)];
        let mut targets = Vec::new();
        for (setting, _) in settings {
            let config = suite.config(Config::default().totem(setting));
            targets.extend(Target::form(self.session, &[Build::Evensong], NODES, &config)?);
        }
        targets.iter().filter_map(Target::lab).for_each(|lab| suite.wait_for_mtu(lab));
        let mut rows = self.rows(case, "no send workers", "2 send workers");
        for (target, (setting, column)) in (0..self.extent.runs).flat_map(|_| targets.iter().zip(settings)) {
            self.sweep(&mut rows, column, setting, "evsbench-2005", target)?;
        }
        rows.into_iter().for_each(|row| self.session.add(row, Goal::None, self.report));
        Ok(())
    }

    /// Makes two comparisons, both on evensong. The first is between cpgbench and evsbench, which uses the evs API of
    /// corosync 1 and runs here without a limit on its outstanding messages. The second is between each older evs API
    /// and that of corosync 1, with a limit of 10 outstanding messages on both sides.
    fn one_node(&mut self) -> Result<(), String> {
        if !self.session.begin_case("one node", 1, self.report) {
            return Ok(());
        }
        let target = Target::form(self.session, &[Build::Evensong], 1, &Config::default())?.remove(0);
        let mut pairs = vec![(String::new(), "evsbench", "cpgbench", &[1, 1001, 2001, 3001][..], 0.5)];
        pairs.extend(OLD_EVS.map(|(old, ..)| (format!("{old}, "), old, "evsbench -w 10", &TABULATED[..2], 0.9)));
        for (prefix, program, reference, sizes, must) in pairs {
            let row = |size| Row::new(SPEC.key, &format!("{prefix}{size} B"), "msg/s", &format!("our {reference}"));
            let mut rows: Vec<Row> = sizes.iter().map(row).collect();
            for (line, column) in [(program, Column::Ours), (reference, Column::Reference)].repeat(self.extent.runs) {
                let rates = || target.rates(line, line, sizes, self.extent.seconds);
                self.session.sample(&mut rows, column, self.report, rates)?;
            }
            rows.into_iter().for_each(|row| self.session.add(row, Goal::RatioAtLeast { must, aim: 1.0 }, self.report));
        }
        Ok(())
    }
}

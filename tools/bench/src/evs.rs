//! The `evs` section: evsbench of 2005 on four nodes, and the APIs of each generation on one.
//!
//! Corosync has had no evs since 2.0, so all references run on evensong.

use evensong_lab::lab::Config;

use crate::compile::OLD_EVS;
use crate::knet::{Suite, ENCRYPTED, PLAIN};
use crate::plan::{Extent, Goal};
use crate::plot::Axis;
use crate::report::{Column, Report, Row};
use crate::section::{Pace, Spec};
use crate::session::Session;
use crate::target::{Build, Target};

pub const SPEC: Spec = Spec {
    key: "evs",
    title: "evsbench",
    programs: &["evsbench", "evsbench-2005", "evsbench-0.80"],
    needs: &[],
    paces: [Pace(1, 0.03, 8.0), Pace(1, 0.04, 17.0), Pace(5, 0.1, 175.0), Pace(5, 0.25, 340.0)],
    all_cases_by_default: true,
    axis: Some(Axis { label: "bytes per write", logarithmic: false }),
    measure,
};

const NODES: usize = 4;
/// The sizes in the table. The plot has all fifty.
const TABULATED: [usize; 4] = [1, 1001, 10_001, 49_001];

fn measure(session: &mut Session, extent: Extent, report: &mut Report) -> Result<(), String> {
    let sizes = if extent.quick { TABULATED.to_vec() } else { (1..=49_001).step_by(1000).collect() };
    let mut evs = Evs { session, extent, sizes, report };
    evs.udpu()?;
    if !extent.quick {
        evs.knet("four nodes, plain knet", &PLAIN)?;
    }
    evs.knet("four nodes, encrypted knet", &ENCRYPTED)?;
    evs.one_node()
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

    fn sweep(&mut self, rows: &mut [Row], column: Column, label: &str, target: &Target) -> Result<(), String> {
        let rates = || target.rates(label, "evsbench-2005", &self.sizes, self.extent.seconds);
        self.session.sample(rows, column, self.report, rates)
    }

    /// The only one of these transports that 0.1.0 has.
    fn udpu(&mut self) -> Result<(), String> {
        let case = "four nodes, udpu";
        if !self.session.begin_case(case, NODES, self.report) {
            return Ok(());
        }
        let mut builds = self.session.builds();
        builds.retain(|build| *build != Build::Corosync);
        let targets = Target::form(self.session, &builds, NODES, &Config::default())?;
        let mut rows = self.rows(case, "evensong", "");
        for target in (0..self.extent.runs).flat_map(|_| &targets) {
            self.sweep(&mut rows, target.build.into(), target.build.name(), target)?;
        }
        let goal = if self.session.baseline_is_first_release() {
            Goal::OverBaseline { must: 1.0, aim: 2.0 }
        } else {
            Goal::None
        };
        rows.into_iter().for_each(|row| self.session.add(row, goal, self.report));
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
            self.sweep(&mut rows, column, setting, target)?;
        }
        rows.into_iter().for_each(|row| self.session.add(row, Goal::None, self.report));
        Ok(())
    }

    /// Corosync 1's evsbench, which has no window, beside cpgbench; then the older APIs beside corosync 1's.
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

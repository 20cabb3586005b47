//! The `failover` section, which measures how one failed or faulty node affects the others.
//!
//! A *trial* applies one fault to a new ring, so that the daemons remember no earlier fault. Trials mostly wait, so
//! they run concurrently in batches. Starting daemons takes much CPU time, so all rings of a batch form before its
//! first fault. *Service* is the percentage of test messages that reach all healthy nodes in time during a fault.

mod case;
mod trial;
mod verdict;

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use evensong_lab::lab::{Lab, DEEP_QUEUE};
use evensong_lab::Running;

use crate::plan::{Extent, Goal};
use crate::report::{Report, Row};
use crate::section::{Need, RunPlan, Spec};
use crate::session::{catch_panic, Session};
use case::{Case, Extra, Ring, Variant};
use trial::{Outcome, Trial};
use verdict::Histories;

pub const SPEC: Spec = Spec {
    key: "failover",
    title: "Failover: one node fails, flaps or loses packets",
    programs: &["cpgflood"],
    needs: &[Need::Namespaces],
    run_plans: [RunPlan(1, 16.0, 200.0), RunPlan(1, 60.0, 740.0), RunPlan(5, 60.0, 3700.0), RunPlan(3, 60.0, 2220.0)],
    all_cases_by_default: true,
    axis: None,
    measure,
};

/// The cases of one batch run at the same time. Most batches have a single case, because two stalled rings of 16
/// evensong nodes together with two rings of corosync would saturate two cores.
const BATCHES: [&[Case]; 8] = [
    &[Case::Killed, Case::Silent],
    &[Case::Rejecting],
    &[Case::TwoSilent],
    &[Case::ShortCut, Case::Stopped],
    &[Case::Flapping],
    &[Case::Lossy],
    &[Case::Deaf],
    &[Case::Idle],
];
/// Seconds between the formation of the last ring and the first fault.
const SETTLE: f64 = 1.0;
/// The speed of each node's link with `--bulk`, in Mbit/s.
const BULK_MBIT: u32 = 20;

/// Returns the nodes for which a trial violated a rule.
type Check = fn(&Histories) -> Vec<usize>;
const CHECKS: [(&str, Check); 2] = [
    ("healthy nodes that lost quorum or each other", Histories::harmed),
    ("nodes removed while still quorate", Histories::removed_while_quorate),
];

/// The samples of all runs.
#[derive(Default)]
struct Results {
    /// Seconds for which service is measured.
    window: f64,
    results: BTreeMap<(Ring, Case), Vec<f64>>,
    extras: BTreeMap<(Ring, Case, Extra), Vec<f64>>,
    /// By ring and index into [`CHECKS`], and then by run: the number of nodes that fail the check, summed over cases.
    violations: BTreeMap<(Ring, usize), BTreeMap<usize, f64>>,
}

fn measure(session: &mut Session, extent: Extent, report: &mut Report) -> Result<(), String> {
    let runs = if extent.runs == 1 { "One run".to_owned() } else { format!("Median of {} runs", extent.runs) };
    let (usual, flapping) = (extent.seconds, Case::Flapping.window(extent.seconds));
    report.method =
        Some(format!("{runs}, with service measured for {usual} s, and for {flapping} s beside a flapping node"));
    let mut results = Results { window: extent.seconds, ..Results::default() };
    let sizes: &[usize] = if extent.quick { &[3] } else { &[3, 16] };
    for run in 0..extent.runs {
        for cases in BATCHES {
            let plans = plans(session, sizes, cases, report);
            for (plan, outcome) in plans.iter().zip(run_batch(session, &plans, extent.seconds)?) {
                results.record(session, *plan, run, outcome, report);
            }
        }
    }
    for (row, goal) in results.rows() {
        session.add(row, goal, report);
    }
    Ok(())
}

/// The selected trials of a batch, in the order in which their rings start. corosync's rings come first, because their
/// start would disturb any running ring that has the short failure timeout.
fn plans(session: &Session, sizes: &[usize], cases: &[Case], report: &mut Report) -> Vec<(Ring, Case)> {
    let mut plans = Vec::new();
    for &case in cases {
        for &nodes in sizes {
            if session.begin_case(&format!("{nodes} nodes, {}", case.name()), nodes, report) {
                let variants = [Variant::Corosync, Variant::Default, Variant::Short];
                plans.extend(variants.map(|variant| (Ring { nodes, variant }, case)));
                plans.extend((case == Case::Flapping).then_some((Ring { nodes, variant: Variant::Budget }, case)));
            }
        }
    }
    plans.retain(|(ring, _)| session.side(ring.build()).is_ok());
    plans.sort_by_key(|(ring, _)| ring.variant);
    plans
}

fn launch(session: &Session, ring: Ring, case: Case) -> Result<Lab, String> {
    session.interrupt.check()?;
    session.screen.now(&format!("starting {}: {}", ring.name(), case.name()));
    let lab = Lab::build(ring.nodes, 1500)?;
    lab.pin_neighbours();
    if case == Case::Lossy {
        lab.disable_gso();
    }
    lab.configure(if session.realtime { ring.config().realtime() } else { ring.config() });
    let side = session.side(ring.build())?;
    lab.nodes().iter().for_each(|node| side.launch_on(node));
    lab.nodes().iter().for_each(|node| node.ready());
    session.record_daemon(side, lab.node(1).pid())?;
    Ok(lab)
}

/// Starts the load of `--bulk`. The faulty node is the sender's successor, so it has to relay the data.
fn flood(session: &Session, lab: &Lab) -> Running {
    (1..=lab.nodes().len()).for_each(|node| lab.uplink(node).shape(BULK_MBIT, DEEP_QUEUE));
    let sender = lab.node(1).client(session.program("cpgflood")).args(["-m", "send", "-s", "20000"]);
    sender.spawn()
}

/// Seconds until the fault of each trial. A stalled ring of 16 takes much of a small host's CPU time, which would
/// distort the trials that measure fractions of a second. So those trials get their faults first, one at a time.
fn delays(plans: &[(Ring, Case)]) -> Vec<f64> {
    let rank = |&(ring, case): &(Ring, Case)| (Reverse(ring.variant), case, Reverse(ring.nodes));
    let earlier = |plan| plans.iter().filter(move |other| rank(other) < rank(plan));
    plans
        .iter()
        .map(|plan| SETTLE + earlier(plan).map(|(ring, case)| case.seconds_to_next_fault(*ring)).sum::<f64>())
        .collect()
}

/// An outcome, and logs of its daemons.
type Finished = (Result<Outcome, String>, String);

fn run_batch(session: &Session, plans: &[(Ring, Case)], window: f64) -> Result<Vec<Finished>, String> {
    let interrupt = &session.interrupt;
    let labs = Vec::from_iter(plans.iter().map(|&(ring, case)| catch_panic(|| launch(session, ring, case)).flatten()));
    let floods = |lab: &Lab| catch_panic(|| flood(session, lab));
    let _floods: Vec<Running> = labs
        .iter()
        .flatten()
        .filter(|_| session.bulk && plans.iter().all(|(_, case)| *case != Case::Idle))
        .map(floods)
        .collect::<Result<_, _>>()?;
    let mut trials = Vec::from_iter(plans.iter().zip(labs).map(|(&(ring, case), lab)| {
        interrupt.check()?;
        lab.and_then(|lab| catch_panic(|| Trial::prepare(case, ring, lab, interrupt)))
    }));
    session.screen.now(&format!("{} trials", plans.len()));
    // The clients and rings are stopped only after all trials have ended, because stopping them takes CPU time too.
    let outcomes = std::thread::scope(|scope| {
        let threads = Vec::from_iter(trials.iter_mut().zip(delays(plans)).map(|(trial, delay)| {
            scope.spawn(move || catch_panic(|| trial.as_mut().map_err(|why| why.clone())?.run(delay, window)).flatten())
        }));
        Vec::from_iter(threads.into_iter().map(|thread| thread.join().unwrap_or_else(|_| Err("panic".to_owned()))))
    });
    interrupt.check()?;
    let logs = trials.iter().map(|trial| trial.as_ref().map(Trial::logs).unwrap_or_default());
    Ok(outcomes.into_iter().zip(logs).collect())
}

impl Results {
    /// Records a trial. Prints the daemons' logs if evensong failed in it or missed a goal.
    fn record(&mut self, session: &Session, plan: (Ring, Case), run: usize, finished: Finished, report: &mut Report) {
        let ((ring, case), (outcome, logs)) = (plan, finished);
        let label = format!("{}: {}", ring.name(), case.name());
        let ours = ring.variant != Variant::Corosync;
        let mut notes = Vec::new();
        let figure = outcome.and_then(|Outcome { figure, extras, histories }| {
            for (extra, seconds) in extras {
                self.extras.entry((ring, case, extra)).or_default().push(seconds);
            }
            for (index, (rule, check)) in CHECKS.iter().enumerate() {
                let nodes = check(&histories);
                *self.violations.entry((ring, index)).or_default().entry(run).or_default() += nodes.len() as f64;
                if ours && !nodes.is_empty() {
                    notes.push(format!("{label}: {rule}: {nodes:?}"));
                }
            }
            figure
        });
        let missed = figure.as_ref().is_ok_and(|value| {
            let mut row = Row::new(SPEC.key, &label, "", "");
            row.ours.push(*value);
            row.judge(case.goal(ring, self.window));
            row.met == Some(false)
        });
        let samples = self.results.entry(plan).or_default();
        match figure {
            Ok(value) => {
                session.screen.line(&format!("{label}: {value:.2} {}", case.row(ring).1));
                samples.push(value);
            }
            Err(why) => {
                notes.push(format!("{label}: {why}"));
                report.failed |= ours;
            }
        }
        if ours && (missed || !notes.is_empty()) {
            session.screen.line(&logs);
        }
        notes.iter().for_each(|note| session.screen.line(note));
        report.notes.extend(notes);
    }

    /// The rows for each evensong ring: first its cases, and then each check summed over all cases.
    fn rows(&self) -> Vec<(Row, Goal)> {
        let row = |name: &str, unit, [ours, reference]: [Vec<f64>; 2]| {
            let mut row = Row { reference_optional: true, ..Row::new(SPEC.key, name, unit, "corosync") };
            ours.into_iter().for_each(|value| row.ours.push(value));
            reference.into_iter().for_each(|value| row.reference.push(value));
            row
        };
        let rings = BTreeSet::from_iter(self.results.keys().map(|(ring, _)| *ring));
        let mut rows = Vec::new();
        for ring in rings.into_iter().filter(|ring| ring.variant != Variant::Corosync) {
            let both = [ring, Ring { variant: Variant::Corosync, ..ring }];
            for &(_, case) in self.results.keys().filter(|(of, _)| *of == ring) {
                let mut samples = both.map(|ring| self.results.get(&(ring, case)).cloned().unwrap_or_default());
                if case == Case::ShortCut && ring.variant == Variant::Short {
                    // The length of the cut scales with the failure timeout, so corosync's ring had a longer cut, and
                    // its result is not comparable.
                    samples[1].clear();
                }
                let (name, unit) = case.row(ring);
                rows.push((row(&name, unit, samples), case.goal(ring, self.window)));
                for &(.., extra) in self.extras.keys().filter(|(of, about, _)| (*of, *about) == (ring, case)) {
                    let samples = both.map(|ring| self.extras.get(&(ring, case, extra)).cloned().unwrap_or_default());
                    let (name, goal) = extra.row(ring, case);
                    rows.push((row(&name, "s", samples), goal));
                }
            }
            for (index, (rule, _)) in CHECKS.iter().enumerate() {
                let sums = |ring| self.violations.get(&(ring, index)).into_iter().flat_map(BTreeMap::values);
                let samples = both.map(|ring| sums(ring).copied().collect());
                rows.push((row(&format!("{}: {rule}", ring.name()), "", samples), Goal::Never));
            }
        }
        rows
    }
}

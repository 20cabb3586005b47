//! The `everyday` section: the traffic of real programs, on encrypted knet with default timers and links that have a
//! delay and a limited rate. Each row also has the network's limit, which [`Case::metrics`] derives.

mod case;
mod links;
mod ring;
mod trace;
mod workloads;

use evensong_lab::lab::Config;

use crate::knet::ENCRYPTED;
use crate::plan::{Extent, Goal};
use crate::report::{Report, Row};
use crate::section::{Need, RunPlan, Spec};
use crate::session::Session;
use case::{Case, Gain, Metric, Pattern};
use ring::Ring;
pub use workloads::Variation;

pub const SPEC: Spec = Spec {
    key: "everyday",
    title: "Everyday traffic on encrypted knet, with delay and links of 1 Gbit/s",
    programs: &["cpgpattern"],
    needs: &[Need::Namespaces],
    run_plans: [RunPlan(1, 0.1, 4.0), RunPlan(1, 0.8, 220.0), RunPlan(5, 2.0, 1700.0), RunPlan(5, 3.0, 2200.0)],
    all_cases_by_default: true,
    axis: None,
    measure,
};

/// The sweep has many cases, so each gets only this share of the measuring time.
const SWEEP_SHARE: f64 = 0.4;
/// The goal for the size of a sweep at which evensong compares worst.
const WORST_SIZE: Goal = Goal::RatioAtLeast { must: 1.3, aim: 3.0 };

fn share_a_cluster(one: &Case, other: &Case) -> bool {
    (one.nodes, one.network) == (other.nodes, other.network)
}

fn measure(session: &mut Session, extent: Extent, report: &mut Report) -> Result<(), String> {
    let is_selected = |case: &Case| match session.cases.is_empty() {
        true => !extent.quick || case.is_quick(),
        false => session.selects(&case.name()),
    };
    let selected = workloads::all().into_iter().filter(is_selected);
    let cases = Vec::from_iter(selected.map(|case| session.variation.apply(case)));
    cases.chunk_by(share_a_cluster).try_for_each(|cases| measure_cluster(session, cases, extent, report))
}

/// Measures cases that share a cluster. Each run has new clusters, so that its first case finds a new ring.
fn measure_cluster(session: &Session, cases: &[Case], extent: Extent, report: &mut Report) -> Result<(), String> {
    let nodes = cases[0].nodes;
    session.screen.line(&format!("-- {nodes} nodes"));
    // A quick run has more frequent pings than the default, with which the links come up sooner.
    let config = if extent.quick { ENCRYPTED.config(Config::default()) } else { ENCRYPTED.with_default_timers() };
    let mut rows = Vec::from_iter(cases.iter().map(empty_rows));
    for _ in 0..extent.runs {
        session.screen.now(&format!("starting {nodes} nodes"));
        let rings = Ring::form(session, cases, &config)?;
        for (case, rows) in cases.iter().zip(&mut rows) {
            let share = if matches!(case.pattern, Pattern::Sweep(_)) { SWEEP_SHARE } else { 1.0 };
            let seconds = (extent.seconds * share).max(0.001);
            for ring in &rings {
                session.sample(rows, ring.target.build, report, || ring.run(session, case, seconds))?;
            }
        }
    }
    let results = Vec::from_iter(cases.iter().zip(rows));
    for results in results.chunk_by(|(one, _), (other, _)| one.delay_ms == other.delay_ms) {
        for (case, rows) in results {
            for (row, metric) in rows.iter().zip(case.metrics()) {
                let goal = if metric.gain.is_some() { goal(&metric) } else { goal_of_several_senders(case, results) };
                session.add(row.clone(), goal, report);
            }
        }
        let sweep = results.iter().filter(|(case, _)| matches!(case.pattern, Pattern::Sweep(_)));
        if let Some(row) = worst_size(&Vec::from_iter(sweep.map(|(_, rows)| &rows[0]))) {
            let name = format!("{nodes} nodes, {} ms: evsbench's pattern, worst size", results[0].0.delay_ms);
            session.add(Row { name, ..row.clone() }, WORST_SIZE, report);
        }
    }
    Ok(())
}

fn empty_rows(case: &Case) -> Vec<Row> {
    let row = |metric: Metric| Row {
        limit: Some(metric.limit),
        ..Row::new(SPEC.key, &(case.name() + metric.suffix), metric.unit, "corosync")
    };
    case.metrics().into_iter().map(row).collect()
}

fn goal(metric: &Metric) -> Goal {
    let inverse = |gain: f64| (100.0 / gain).round() / 100.0;
    match metric.gain {
        None => Goal::None,
        Some(Gain { floor, aim }) if metric.is_rate => Goal::RatioAtLeast { must: floor, aim },
        Some(Gain { floor, aim }) => Goal::RatioAtMost { must: inverse(floor), aim: inverse(aim) },
    }
}

/// Several senders together must carry as much as one does alone on the same cluster, if that was measured.
fn goal_of_several_senders(case: &Case, cluster: &[(&Case, Vec<Row>)]) -> Goal {
    let Pattern::Windows(count) = case.pattern else { return Goal::None };
    let alone = cluster.iter().find(|(other, _)| other.pattern == Pattern::Window(count));
    alone
        .and_then(|(_, rows)| rows[0].ours.median)
        .map_or(Goal::None, |rate| Goal::ValueAtLeast((rate * 10.0).round() / 10.0))
}

/// The row of a sweep with the lowest ratio to corosync, if all sizes have a ratio.
fn worst_size<'a>(sweep: &[&'a Row]) -> Option<&'a Row> {
    let ratios = Vec::from_iter(sweep.iter().filter_map(|row| Some((row.ours.ratio_to(&row.reference)?, *row))));
    let worst = ratios.iter().min_by(|one, other| one.0.total_cmp(&other.0));
    worst.filter(|_| ratios.len() >= workloads::SWEEP.len()).map(|(_, row)| *row)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_worst_size_has_the_lowest_ratio_of_a_complete_sweep() {
        let rows = workloads::SWEEP.map(|size| {
            let mut row = Row::new(SPEC.key, &size.to_string(), "msg/s", "corosync");
            row.ours.push(size as f64);
            row.reference.push(if size == 3001 { 3000.0 } else { size as f64 / 2.0 });
            row
        });
        let sweep = Vec::from_iter(&rows);
        assert_eq!(worst_size(&sweep).map(|row| &*row.name), Some("3001"));
        assert!(worst_size(&sweep[1..]).is_none());
    }

    #[test]
    fn a_gain_is_a_higher_rate_or_a_lower_time() {
        let gain = Some(Gain { floor: 0.95, aim: 2.0 });
        let goal = |is_rate| goal(&Metric { suffix: "", unit: "", is_rate, limit: 0.0, gain });
        assert_eq!(goal(true), Goal::RatioAtLeast { must: 0.95, aim: 2.0 });
        assert_eq!(goal(false), Goal::RatioAtMost { must: 1.05, aim: 0.5 });
    }
}

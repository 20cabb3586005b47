//! The `zc` section, which compares evensong's zero-copy call `cpg_zcb_mcast_joined` with corosync's, and with
//! evensong's own `cpg_mcast_joined`.

use evensong_lab::lab::Config;

use crate::plan::{Extent, Goal};
use crate::plot::Axis;
use crate::report::{Column, Report, Row};
use crate::section::{RunPlan, Spec};
use crate::session::Session;
use crate::target::{Build, Target};

pub const SPEC: Spec = Spec {
    key: "zc",
    title: "cpgbenchzc: zero-copy buffers",
    programs: &["cpgbenchzc", "ringbench"],
    needs: &[],
    run_plans: [RunPlan(1, 0.05, 2.0), RunPlan(1, 0.1, 7.0), RunPlan(5, 2.0, 120.0), RunPlan(9, 0.7, 320.0)],
    all_cases_by_default: true,
    axis: Some(Axis::BYTES),
    measure,
};

/// The name, the number of nodes and the number of group members of each comparison with `cpg_mcast_joined`.
const GROUPS: [(&str, usize, usize); 3] =
    [("one node, sender alone", 1, 1), ("one node, one more member", 1, 2), ("three nodes", 3, 3)];

fn measure(session: &mut Session, extent: Extent, report: &mut Report) -> Result<(), String> {
    beside_corosync(session, extent, report)?;
    let sizes: &[usize] = if extent.quick || extent.is_selective() {
        &[1400, 262_144]
    } else {
        &[1400, 16_384, 65_536, 262_144, 1_000_000]
    };
    for (case, nodes, members) in GROUPS.into_iter().skip(if extent.is_selective() { 2 } else { 0 }) {
        if !session.begin_case(case, nodes, report) {
            continue;
        }
        let target = Target::form(session, &[Build::Evensong], nodes, &Config::default())?.remove(0);
        let row = |size: &usize| {
            Row::new(SPEC.key, &format!("{case}, {size} B"), "msg/s", "cpg_mcast_joined").plotted(
                case,
                "cpg_zcb_mcast_joined",
                *size,
            )
        };
        let mut rows: Vec<Row> = sizes.iter().map(row).collect();
        for (mode, column) in [("zcb", Column::Ours), ("copy", Column::Reference)].repeat(extent.runs) {
            session.sample(&mut rows, column, report, || {
                let (_receivers, sender) = match members {
                    1 => (Vec::new(), "cpgbenchzc".to_owned()),
                    _ => target.receivers(members, "-H", extent.seconds),
                };
                target.rates(mode, &format!("{sender} -m {mode}"), sizes, extent.seconds)
            })?;
        }
        for (row, size) in rows.into_iter().zip(sizes) {
            // Zero-copy must not be slower. The bound is 0.95 instead of 1 to allow for measurement noise.
            session.add(row, Goal::RatioAtLeast { must: 0.95, aim: if *size >= 65_536 { 1.3 } else { 1.0 } }, report);
        }
    }
    Ok(())
}

/// Compares evensong's `cpg_zcb_mcast_joined` with corosync's, on one node.
fn beside_corosync(session: &Session, extent: Extent, report: &mut Report) -> Result<(), String> {
    let case = "one node, beside corosync";
    if !session.begin_case(case, 1, report) {
        return Ok(());
    }
    let sizes: &[usize] =
        if extent.is_selective() { &[200, 1400, 12_000] } else { &[200, 600, 1000, 1400, 4000, 8000, 12_000] };
    let targets = Target::form(session, &session.builds(), 1, &Config::default())?;
    let mut rows =
        Vec::from_iter(sizes.iter().map(|size| {
            Row::new(SPEC.key, &format!("{size} B"), "msg/s", "corosync").plotted(case, "evensong", *size)
        }));
    for target in (0..extent.runs).flat_map(|_| &targets) {
        let rates = || target.rates(target.build.name(), "cpgbenchzc", sizes, extent.seconds);
        session.sample(&mut rows, target.build, report, rates)?;
    }
    rows.into_iter().for_each(|row| session.add(row, Goal::RatioAtLeast { must: 10.0, aim: 30.0 }, report));
    Ok(())
}

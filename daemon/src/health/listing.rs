//! The records of the groups of replicas, for `evensong replica status` and the metrics.
//!
//! A value of the statistics map is too small for a large group, so each replica has a record of its own.

use evensong_proto::replica::{Activity, Comparison};
use serde_json::{json, Value};

use super::diagnosis::{self, Cluster, Group, Seat};

/// Most records of replicas. They are built on the event loop.
const REPLICAS_MAX: usize = 2048;

/// The records of all groups, and those of their replicas.
#[derive(Debug, Default)]
pub struct Listing {
    pub groups: Vec<Value>,
    pub replicas: Vec<Value>,
    /// The number of groups that are left out, because there are too many.
    pub unlisted: usize,
}

impl Listing {
    pub(super) fn new(cluster: &Cluster<'_>) -> Listing {
        let mut groups = diagnosis::survey(cluster);
        groups.sort_by_key(|group| !group.has_directories);
        let mut listing = Listing::default();
        for group in &groups {
            if listing.replicas.len() + group.seats.len() > REPLICAS_MAX {
                listing.unlisted += 1;
                continue;
            }
            listing.groups.push(group_record(cluster, group));
            listing.replicas.extend(group.seats.iter().map(|seat| replica_record(cluster, group, seat)));
        }
        listing
    }
}

fn group_record(cluster: &Cluster<'_>, group: &Group<'_>) -> Value {
    let problem = diagnosis::group_problem(cluster, group);
    // A replica that waits does not know whether its group will be durable.
    let is_durable = match group.best {
        Some(best) if best.activity == Activity::Serving => best.is_durable,
        _ => group.has_directories,
    };
    json!({
        "group": group.name,
        "durable": is_durable,
        "protected": group.is_protected(),
        "version": group.best.map(|report| report.group_version),
        "voters": group.voters(),
        "expected": group.expected(),
        "spare": group.spare(),
        "margin": diagnosis::margin(group),
        "problem": problem.as_ref().map(|problem| &problem.what),
        "advice": problem.as_ref().map(|problem| &problem.advice),
    })
}

fn replica_record(cluster: &Cluster<'_>, group: &Group<'_>, seat: &Seat<'_>) -> Value {
    let mut record = json!({
        "group": group.name,
        "node": seat.node,
        "name": cluster.layout.title(seat.node),
        "pid": seat.pid,
        "state": seat.state,
        "lag": seat.lag,
        "remarks": [],
    });
    // The group knows that an expected node does not count yet, even if no replica has run there.
    let is_expected = group.expected().contains(&seat.node);
    if seat.report.is_none() && is_expected && !group.voters().is_empty() && !group.voters().contains(&seat.node) {
        record["role"] = json!("learner");
    }
    let Some(report) = seat.report else { return record };
    for (name, text) in [("reason", &report.reason), ("role", &report.role), ("directory", &report.directory)] {
        if !text.is_empty() {
            record[name] = json!(text);
        }
    }
    record["program_version"] = json!(report.program_version);
    record["remarks"] = json!(report.remarks);
    record["comparison"] = json!(report.comparison.as_ref().map(comparison_record));
    if let Some(measurements) = report.measurements {
        record["digest"] = json!(report.has_digest);
        record["history"] = json!(measurements.applied.0.to_string());
        record["position"] = json!(measurements.applied.1);
        record["disk_bytes"] = json!(measurements.disk_bytes);
        record["sync_us"] = json!(measurements.sync_us);
    }
    record
}

fn comparison_record(comparison: &Comparison) -> Value {
    json!({
        "count": comparison.count,
        "history": comparison.stamp.0.to_string(),
        "position": comparison.stamp.1,
        "agreeing": comparison.agreeing,
        "differing": comparison.differing,
        "majority": comparison.has_majority,
    })
}

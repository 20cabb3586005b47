//! `evensong replica check`: has a local replica start a comparison of digests, and waits for its report of the result.

use std::time::{Duration, Instant};

use evensong_command::output::replica::{Comparison, Group, Replica, State};
use evensong_command::{print, printable, Failure};
use evensong_proto::cmap::Request;
use evensong_proto::replica::CHECK_KEY;
use evensong_proto::{Status, Value};

use super::records::{lost, names, Records, POLL};
use crate::source::local_node;
use crate::DEGRADED;

/// How long a replica that has just started may take to report that it serves.
const START_WAIT: Duration = Duration::from_secs(2);
/// How long the reports of the other nodes may take.
const OTHERS_WAIT: Duration = Duration::from_secs(7);

pub fn run(name: &str, timeout: Duration) -> Result<u8, Failure> {
    let name = name.to_owned();
    Records::query(move |records| {
        let starter = await_starter(records, &name, local_node()?)?;
        request(records, &starter.group)?;
        let (group, comparison) = await_result(records, &starter, timeout)?;
        let (text, status) = verdict(&group, &starter, &comparison)?;
        print(&format!("{}\n", printable(format!("Group {}: {text}", group.group))));
        Ok(status)
    })
}

fn await_starter(records: &Records, name: &str, node: u32) -> Result<Replica, Failure> {
    let began = Instant::now();
    loop {
        let group = records.get(name)?;
        let mut local = group.replicas.iter().filter(|replica| replica.node == node);
        if let Some(starter) = local.find(|replica| can_start(replica)) {
            return Ok(starter.clone());
        }
        if began.elapsed() >= START_WAIT {
            return Err(no_starter(&group));
        }
        std::thread::sleep(POLL);
    }
}

fn can_start(replica: &Replica) -> bool {
    matches!(replica.state, State::Serving | State::Behind) && replica.digest.is_some()
}

fn no_starter(group: &Group) -> Failure {
    let others = names(group.replicas.iter().filter(|replica| can_start(replica)));
    let mut remedy = format!("run this command on one of {others}");
    if others.is_empty() {
        remedy = "check evensong replica status".to_owned();
    }
    Failure::new(format!("No replica of the group {} serves on this node and reports to it: {remedy}", group.group))
}

/// Only a change of the key reaches the replicas, so the key is absent before and after.
fn request(records: &Records, group: &str) -> Result<(), Failure> {
    let delete = || match records.config.session().ask(Request::Delete { key: CHECK_KEY.to_owned() }) {
        Ok(_) | Err(Status::NotExist) => Ok(()),
        Err(error) => Err(lost(error)),
    };
    delete()?;
    records.config.set(CHECK_KEY, Value::text(group)).map_err(lost)?;
    delete()
}

fn await_result(records: &Records, starter: &Replica, timeout: Duration) -> Result<(Group, Comparison), Failure> {
    let began = Instant::now();
    let name = &starter.group;
    let ended = |reason: &str| Failure::new(format!("The local replica of the group {name} has ended: {reason}"));
    while began.elapsed() < timeout {
        std::thread::sleep(POLL);
        let group = records.get(name)?;
        let is_starter = |replica: &&Replica| (replica.node, replica.pid) == (starter.node, starter.pid);
        let own = group.replicas.iter().find(is_starter).cloned();
        if let Some(comparison) = own.as_ref().and_then(|own| own.comparison.clone()) {
            if is_later(&comparison, starter) {
                return Ok((group, comparison));
            }
        }
        match own {
            Some(own) if own.state.is_running() => {}
            Some(Replica { reason: Some(reason), .. }) => return Err(ended(&reason)),
            _ => {
                let result = await_overruling(records, starter)?;
                return result.ok_or_else(|| ended("check evensong status, and the program's log"));
            }
        }
    }
    let remedy = "check evensong replica status, or raise --timeout for a large state";
    Err(Failure::new(format!("The replicas of the group {name} have not finished the comparison: {remedy}")))
}

/// A replica without a directory leaves no report when it stops. If it has differed, the others report that.
fn await_overruling(records: &Records, starter: &Replica) -> Result<Option<(Group, Comparison)>, Failure> {
    let overrules = |comparison: &&Comparison| {
        comparison.majority && comparison.differing.contains(&starter.node) && covers(comparison, starter)
    };
    let began = Instant::now();
    while began.elapsed() < OTHERS_WAIT {
        let Some(group) = records.find(&starter.group)? else { break };
        let mut comparisons = group.replicas.iter().filter_map(|replica| replica.comparison.as_ref());
        if let Some(comparison) = comparisons.find(overrules).cloned() {
            return Ok(Some((group, comparison)));
        }
        std::thread::sleep(POLL);
    }
    Ok(None)
}

/// Whether the replica has finished the comparison after the request.
fn is_later(comparison: &Comparison, before: &Replica) -> bool {
    let count = before.comparison.as_ref().map_or(0, |earlier| earlier.count);
    comparison.count > count && covers(comparison, before)
}

/// Whether the comparison covers all that the replica was known to have applied before the request.
fn covers(comparison: &Comparison, before: &Replica) -> bool {
    let number = |history: &str| history.parse::<u64>().ok();
    let known = (before.history.as_deref().and_then(number), before.position);
    (number(&comparison.history), Some(comparison.position)) >= known
}

/// The result in words, and the exit status.
fn verdict(group: &Group, starter: &Replica, comparison: &Comparison) -> Result<(String, u8), Failure> {
    let Comparison { position, agreeing, differing, .. } = comparison;
    if differing.is_empty() {
        require_all_digests(group, *agreeing)?;
        return Ok((format!("the states are equal at position {position}. Compared replicas: {agreeing}"), 0));
    }
    let title = |node: &u32| match group.replicas.iter().chain([starter]).find(|replica| replica.node == *node) {
        Some(replica) => replica.name.clone(),
        None => format!("node {node}"),
    };
    let differing = Vec::from_iter(differing.iter().map(title)).join(", ");
    if comparison.majority {
        let text = format!("the state on {differing} differs from that of {agreeing} replicas at position {position}");
        return Ok((format!("{text}. A replica that differs from the majority stops, and keeps its files"), DEGRADED));
    }
    Ok((format!("the states on {differing} differ at position {position}, and none has a majority"), DEGRADED))
}

/// A comparison that leaves out a running replica must not pass as a success.
fn require_all_digests(group: &Group, compared: u64) -> Result<(), Failure> {
    let name = &group.group;
    if compared == 0 {
        let remedy = "add a digest callback, or in Rust the method for the digest";
        return Err(Failure::new(format!("Cannot compare the group {name}: its program has no digest; {remedy}")));
    }
    let running = group.replicas.iter().filter(|replica| replica.state.is_running());
    let expected = running.filter(|replica| replica.role.as_deref() != Some("follower")).count() as u64;
    if compared < expected {
        return Err(Failure::new(format!(
            "Only {compared} of the {expected} replicas of the group {name} have sent a digest, and those are equal. \
             The others have no digest, are of release 0.7.0, or are too slow: check evensong replica status"
        )));
    }
    Ok(())
}

//! `corosync-cfgtool -R`: asks all members to reload their configuration, and waits for their results. The local daemon
//! collects those results from the other members and publishes them in its statistics map.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use evensong_command::output::cfg::{MemberFailure, Outcome};
use evensong_command::output::record::{self, NodeRecord};
use evensong_command::{code_name, complain, print, print_json, printable, Failure, Maps};
use evensong_proto::cfg::{Answer, Request};
use evensong_proto::Status;

use crate::{ask, connect};

/// How long to wait for the members. A reload can take 15 s if a name server is slow.
const RESULT_TIMEOUT: Duration = Duration::from_secs(20);
const UNSUPPORTED: &str = "it runs an unsupported release, so upgrade it to 0.7.0 and restart its daemon";

/// The results of one reload request on all members.
#[derive(Debug, Default)]
struct Results {
    /// The members whose reload failed: id, name and error.
    failed: Vec<(u32, String, String)>,
    /// The members whose result is unknown: id, name and reason.
    unknown: Vec<(u32, String, &'static str)>,
    /// The members that could not apply some keys: name and keys.
    partial: Vec<(String, String)>,
    /// Whether a result is still missing from a member that is able to report one.
    incomplete: bool,
}

impl Results {
    /// The results of the reload `request`, from the `records` of the nodes that were `members` just after it was sent.
    /// A request is identified by a ring sequence number and its position among the requests on that ring.
    fn of(request: [u64; 2], members: &[u32], records: &BTreeMap<u32, NodeRecord>) -> Results {
        let mut results = Results::default();
        // A node that the new file no longer lists cannot apply that file, so its result is ignored.
        for (node, record) in records.iter().filter(|(node, record)| members.contains(node) && record.listed) {
            let (daemon, title) = (record.daemon.as_ref(), record.title.clone());
            // A node reports only its latest reload. The result of a later request therefore counts for this one too.
            let why = match daemon.and_then(|daemon| daemon.reload.as_ref()).filter(|reload| reload.request >= request)
            {
                Some(reload) => {
                    results.partial.extend(reload.not_applied.clone().map(|keys| (title.clone(), keys)));
                    results.failed.extend(reload.error.clone().map(|error| (*node, title, error)));
                    continue;
                }
                None if record.member_since.is_none_or(|ring| ring > request[0]) => "the membership has changed",
                None if daemon.is_some_and(|daemon| daemon.implementation == "corosync") => "it runs corosync",
                None if daemon.is_some_and(|daemon| !daemon.reports) => UNSUPPORTED,
                None => {
                    results.incomplete = true;
                    "it has not answered"
                }
            };
            results.unknown.push((*node, title, why));
        }
        results
    }

    /// Waits for the members' results of the latest reload that the local node `own` has handled. Fails if the local
    /// daemon has no record of that reload, because its diagnosis has stopped.
    fn collect(own: u32) -> Result<Results, Status> {
        let statistics = Maps::statistics()?;
        let deadline = Instant::now() + RESULT_TIMEOUT;
        // The subscription precedes the first read, so that no result can arrive unnoticed between them.
        statistics.track_statistics(record::PREFIX)?;
        let mut records = record::read(&statistics)?;
        let request = records.get(&own).and_then(|record| Some(record.daemon.as_ref()?.reload.as_ref()?.request));
        let request = request.ok_or(Status::NotExist)?;
        let members: Vec<u32> =
            records.iter().filter(|(_, it)| it.member_since.is_some()).map(|(node, _)| *node).collect();
        loop {
            let results = Results::of(request, &members, &records);
            if !results.incomplete || Instant::now() >= deadline {
                return Ok(results);
            }
            statistics.await_change(deadline.saturating_duration_since(Instant::now()))?;
            records = record::read(&statistics)?;
        }
    }
}

/// Requests the reload and prints its results. The exit status of a failed reload is its `cs_error_t` value.
pub fn run(json: bool) -> Result<u8, Failure> {
    if !json {
        print("Reloading corosync.conf...\n");
    }
    let session = connect(true)?;
    let local = session.ask(Request::Reload).err();
    // `local` is the error of the local reload. `InvalidParam` means that the local daemon rejected its own file. The
    // request has still reached the other members, so their results are collected in that case too.
    let results = match (local, ask(&session, Request::LocalGet)) {
        (None | Some(Status::InvalidParam), Ok(Answer::Node { node })) => Results::collect(node.0).ok(),
        _ => None,
    };
    if results.is_none() && local.is_none() {
        complain("Cannot ask for the results of the other members; see evensong status");
    }
    let Results { failed, unknown, partial, incomplete } = results.unwrap_or_default();
    let error =
        local.or((!failed.is_empty()).then_some(Status::InvalidParam)).or(incomplete.then_some(Status::Timeout));
    if json {
        let failed =
            failed.iter().map(|(node, _, error)| MemberFailure { node: *node, error: error.clone() }).collect();
        print_json(&Outcome {
            failed,
            unknown: unknown.iter().map(|(node, ..)| *node).collect(),
            ..Outcome::new(error)
        })?;
    } else if error.is_none() {
        print("Done\n");
    }
    if let Some(error) = error {
        complain(&format!("Could not reload configuration. Error {}", code_name(error)));
    }
    for (_, title, error) in &failed {
        complain(&printable(format!("{title} keeps its previous configuration: {error}")));
    }
    for (title, keys) in &partial {
        complain(&printable(format!("{title} keeps its previous {keys} until its daemon restarts")));
    }
    if local.is_some() && failed.is_empty() {
        complain("The active configuration is unchanged; see the daemon's log for the cause");
    }
    for (_, title, why) in &unknown {
        complain(&printable(format!("The result on {title} is unknown: {why}; see its log")));
    }
    Ok(error.map_or(0, |error| error as u8))
}

#[cfg(test)]
mod tests {
    use evensong_command::output::record::{Daemon, Reload};

    use super::*;

    #[test]
    fn a_member_of_a_release_without_reports_must_be_upgraded() {
        let daemon = Some(Daemon { implementation: "evensong".to_owned(), ..Daemon::default() });
        let record = NodeRecord { listed: true, member_since: Some(4), daemon, ..NodeRecord::default() };
        let results = Results::of([8, 2], &[3], &[(3, record)].into());
        assert_eq!(results.unknown, [(3, String::new(), UNSUPPORTED)]);
        assert!(!results.incomplete);
    }

    #[test]
    fn only_a_member_that_can_answer_is_awaited() {
        let record = |implementation: &str, reports, since, reload: Option<([u64; 2], Option<&str>)>| {
            let reload =
                reload.map(|(request, error)| Reload { request, error: error.map(str::to_owned), not_applied: None });
            let daemon = Some(Daemon { implementation: implementation.to_owned(), version: None, reports, reload });
            NodeRecord { listed: true, member_since: since, daemon, ..NodeRecord::default() }
        };
        // The request `[8, 2]` is the second on the ring with sequence number 8. Each row has a node's record and the
        // expected outcome: the number of failed results, the number of unknown results, and whether the command keeps
        // waiting.
        for (record, expected) in [
            (record("evensong", true, Some(4), Some(([8, 2], None))), (0, 0, false)),
            (record("evensong", true, None, Some(([12, 1], Some("error")))), (1, 0, false)),
            (record("evensong", true, Some(8), Some(([8, 1], Some("earlier")))), (0, 1, true)),
            (record("evensong", true, Some(12), None), (0, 1, false)),
            (record("evensong", true, None, None), (0, 1, false)),
            (record("corosync", false, Some(4), None), (0, 1, false)),
            (
                NodeRecord { listed: false, ..record("evensong", true, Some(4), Some(([8, 2], Some("error")))) },
                (0, 0, false),
            ),
        ] {
            let Results { failed, unknown, incomplete, .. } = Results::of([8, 2], &[3], &[(3, record.clone())].into());
            assert_eq!((failed.len(), unknown.len(), incomplete), expected, "{record:?}");
        }
    }
}

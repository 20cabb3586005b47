//! `evensong replica retire`: makes the daemons forget a durable group, so that its replicas are no longer missed.

use std::time::{Duration, Instant};

use evensong_command::output::replica::{Group, Replica, State};
use evensong_command::{print, Failure};
use evensong_proto::replica::RETIRE_KEY;
use evensong_proto::Value;

use super::records::{lost, names, Records, POLL};

/// How long the other members may take to forget the group.
const TIMEOUT: Duration = Duration::from_secs(30);

pub fn run(name: &str) -> Result<u8, Failure> {
    let name = name.to_owned();
    Records::query(move |records| retire(records, &records.get(&name)?))
}

fn retire(records: &Records, group: &Group) -> Result<u8, Failure> {
    let name = &group.group;
    let running = names(group.replicas.iter().filter(|replica| may_run_with_directory(replica)));
    if !running.is_empty() {
        return Err(Failure::new(format!("The group {name} still runs on {running}: stop its replicas first")));
    }
    if group.replicas.iter().all(|replica| replica.directory.is_none()) {
        return Err(Failure::new(format!("The group {name} has no directories, so it is never missed")));
    }
    records.statistics.set(RETIRE_KEY, Value::text(name.as_str())).map_err(lost)?;
    let began = Instant::now();
    loop {
        let replicas = records.find(name)?.map(|group| group.replicas).unwrap_or_default();
        let remembering = names(replicas.iter().filter(|replica| replica.directory.is_some()));
        if remembering.is_empty() {
            print(&format!("Retired the group {name}. Its directories are unchanged.\n"));
            return Ok(0);
        }
        if began.elapsed() >= TIMEOUT {
            let remedy = "check evensong status, stop any replica there, and try again";
            return Err(Failure::new(format!("The group {name} is still known on {remembering}: {remedy}")));
        }
        std::thread::sleep(POLL);
    }
}

fn may_run_with_directory(replica: &Replica) -> bool {
    replica.state == State::Unreported || (replica.state.is_running() && replica.directory.is_some())
}

//! Reads process statistics from `/proc`.

use evensong_lab::lab::{Lab, Node};
use std::fs;
use std::time::Instant;

/// The scheduling class and priority, such as `SCHED_RR 99`.
pub fn scheduling(pid: u32) -> Option<String> {
    let stat = fs::read_to_string(format!("/proc/{pid}/stat")).ok()?;
    // Count fields from the end of the process name, which may contain spaces and parentheses.
    let fields: Vec<&str> = stat.get(stat.rfind(')')? + 2..)?.split(' ').collect();
    // These are the fields rt_priority and policy of proc(5).
    let priority = fields.get(37)?;
    let policy: u32 = fields.get(38)?.parse().ok()?;
    Some(match policy {
        0 => "SCHED_OTHER".to_owned(),
        1 => format!("SCHED_FIFO {priority}"),
        2 => format!("SCHED_RR {priority}"),
        3 => "SCHED_BATCH".to_owned(),
        5 => "SCHED_IDLE".to_owned(),
        6 => "SCHED_DEADLINE".to_owned(),
        other => format!("class {other}"),
    })
}

/// Resident memory in KiB.
pub fn resident_kib(pid: u32) -> Option<f64> {
    status_field(&format!("/proc/{pid}/status"), "VmRSS:")
}

/// Peak resident memory in KiB.
pub fn peak_resident_kib(pid: u32) -> Option<f64> {
    status_field(&format!("/proc/{pid}/status"), "VmHWM:")
}

/// The voluntary context switches of a process's threads so far. Each corresponds to one wake-up.
pub fn sleeps(pid: u32) -> Option<f64> {
    let mut sum = 0.0;
    for task in fs::read_dir(format!("/proc/{pid}/task")).ok()?.flatten() {
        // The thread may have exited since the directory was read.
        sum += status_field(&task.path().join("status").to_string_lossy(), "voluntary_ctxt_switches:").unwrap_or(0.0);
    }
    Some(sum)
}

/// Measures the CPU time of a lab's daemons, including their helper processes (sentinels).
pub struct CpuMeter {
    pids: Vec<u32>,
    daemons: usize,
    start: Instant,
    before: f64,
}

impl CpuMeter {
    pub fn start(lab: &Lab) -> CpuMeter {
        let pids = with_children(&Vec::from_iter(lab.nodes().iter().map(Node::pid)));
        let before = pids.iter().copied().map(cpu_seconds).sum();
        CpuMeter { pids, daemons: lab.nodes().len(), start: Instant::now(), before }
    }

    /// The mean CPU usage of one daemon since the start, in milliseconds per second.
    pub fn per_daemon(&self) -> f64 {
        let used = self.pids.iter().copied().map(cpu_seconds).sum::<f64>() - self.before;
        used * 1e3 / self.start.elapsed().as_secs_f64() / self.daemons as f64
    }
}

/// CPU seconds that the threads of a process have used.
pub fn cpu_seconds(pid: u32) -> f64 {
    let tasks = fs::read_dir(format!("/proc/{pid}/task")).into_iter().flatten().flatten();
    let nanoseconds = |task: fs::DirEntry| {
        fs::read_to_string(task.path().join("schedstat")).ok()?.split(' ').next()?.parse::<f64>().ok()
    };
    tasks.filter_map(nanoseconds).sum::<f64>() / 1e9
}

/// Returns `parents` and their child processes. A daemon's sentinel is its child, and counts towards its cost.
pub fn with_children(parents: &[u32]) -> Vec<u32> {
    let is_child = |pid: &u32| {
        status_field(&format!("/proc/{pid}/status"), "PPid:").is_some_and(|parent| parents.contains(&(parent as u32)))
    };
    let all = fs::read_dir("/proc").into_iter().flatten().flatten();
    let children = all.filter_map(|entry| entry.file_name().to_str()?.parse().ok()).filter(is_child);
    parents.iter().copied().chain(children).collect()
}

fn status_field(path: &str, name: &str) -> Option<f64> {
    let text = fs::read_to_string(path).ok()?;
    let rest = text.lines().find_map(|line| line.strip_prefix(name))?;
    rest.split_whitespace().next()?.parse().ok()
}

/// The processes that run the executable `program` in the caller's mount namespace. Those in a container or a lab have
/// their own files, and so do not conflict with the benchmark's daemon.
pub fn running(program: &str) -> Vec<u32> {
    let mut found = Vec::new();
    let own = fs::read_link("/proc/self/ns/mnt").ok();
    for entry in fs::read_dir("/proc").into_iter().flatten().flatten() {
        let Some(pid) = entry.file_name().to_str().and_then(|name| name.parse().ok()) else { continue };
        let same_namespace = fs::read_link(entry.path().join("ns/mnt")).ok() == own;
        if same_namespace
            && fs::read_link(entry.path().join("exe")).is_ok_and(|exe| exe == std::path::Path::new(program))
        {
            found.push(pid);
        }
    }
    found
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn proc_can_be_read() {
        let pid = std::process::id();
        assert!(scheduling(pid).is_some_and(|class| class.starts_with("SCHED_")));
        assert!(resident_kib(pid).is_some_and(|kib| kib > 100.0));
        assert!(sleeps(pid).is_some());
        assert!(with_children(&[std::os::unix::process::parent_id()]).contains(&pid));
        let exe = std::env::current_exe().expect("an executable");
        assert!(running(&exe.to_string_lossy()).contains(&pid));
    }
}

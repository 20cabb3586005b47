//! Measures the CPU time that unrelated processes use during a benchmark. Results from a busy machine are not
//! comparable, so the report marks them.

use std::fs;
use std::time::{Duration, Instant};

/// A run counts as disturbed if other processes use more than this fraction of all CPUs.
pub const DISTURBED: f64 = 0.10;
/// The sampling period for deciding whether the machine is idle.
const WATCH: Duration = Duration::from_millis(400);

/// The CPU counters at the start of a measurement.
pub struct Watch {
    started: Instant,
    busy: f64,
    own: f64,
}

impl Watch {
    /// Starts a measurement. `pids` are processes that belong to the benchmark.
    pub fn start(pids: &[u32]) -> Watch {
        Watch { started: Instant::now(), busy: busy_ticks(), own: own_ticks(pids) }
    }

    /// The fraction of all CPUs that other processes have used since the start. Child processes that have exited and
    /// been waited for count as part of the benchmark.
    pub fn share(&self, pids: &[u32]) -> f64 {
        let foreign = (busy_ticks() - self.busy) - (own_ticks(pids) - self.own);
        let processors = std::thread::available_parallelism().map_or(1, usize::from) as f64;
        let ticks = self.started.elapsed().as_secs_f64() * 100.0 * processors;
        (foreign / ticks.max(1.0)).clamp(0.0, 1.0)
    }
}

/// Waits until the machine is nearly idle, for at most `timeout`. An error from `check_interrupt` ends the wait.
pub fn wait_for_quiet(
    pids: &[u32],
    timeout: Duration,
    mut check_interrupt: impl FnMut() -> Result<(), String>,
) -> Result<(), String> {
    let deadline = Instant::now() + timeout;
    while Instant::now() < deadline {
        check_interrupt()?;
        let watch = Watch::start(pids);
        std::thread::sleep(WATCH);
        if watch.share(pids) < DISTURBED {
            break;
        }
    }
    Ok(())
}

/// The clock ticks (10 ms each) in which a CPU was not idle, including time stolen by a hypervisor.
fn busy_ticks() -> f64 {
    let text = fs::read_to_string("/proc/stat").unwrap_or_default();
    let Some(line) = text.lines().next() else { return 0.0 };
    let fields: Vec<f64> = line.split_whitespace().skip(1).filter_map(|field| field.parse().ok()).collect();
    // user nice system idle iowait irq softirq steal
    [0, 1, 2, 5, 6, 7].iter().filter_map(|at| fields.get(*at)).sum()
}

/// The ticks used by this process, its exited children and `pids`.
fn own_ticks(pids: &[u32]) -> f64 {
    let of = |pid: &str, fields: &[usize]| {
        let stat = fs::read_to_string(format!("/proc/{pid}/stat")).unwrap_or_default();
        // The process name may contain spaces and parentheses, so the fields are numbered from 0 after that name.
        let rest = stat.rfind(')').and_then(|end| stat.get(end + 2..)).unwrap_or_default();
        let values: Vec<&str> = rest.split(' ').collect();
        fields.iter().filter_map(|at| values.get(*at)?.parse::<f64>().ok()).sum::<f64>()
    };
    // Fields 11 and 12 are utime and stime. Fields 13 and 14 are the same for children that were waited for.
    of("self", &[11, 12, 13, 14]) + pids.iter().map(|pid| of(&pid.to_string(), &[11, 12])).sum::<f64>()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn own_work_is_not_foreign() {
        let watch = Watch::start(&[]);
        let before = own_ticks(&[]);
        let deadline = Instant::now() + Duration::from_secs(5);
        while own_ticks(&[]) < before + 10.0 {
            assert!(Instant::now() < deadline, "the test got less than 0.1 s of CPU time within 5 s");
            std::hint::black_box((0..10_000u64).sum::<u64>());
        }
        assert!((0.0..=1.0).contains(&watch.share(&[])));
        assert!(busy_ticks() - watch.busy >= 5.0);
    }

    #[test]
    fn waiting_for_quiet_ends() {
        let start = Instant::now();
        assert!(wait_for_quiet(&[], Duration::from_millis(1), || Ok(())).is_ok());
        assert!(wait_for_quiet(&[], Duration::from_secs(9), || Err("stop".to_owned())).is_err());
        assert!(start.elapsed() < Duration::from_secs(5));
    }
}

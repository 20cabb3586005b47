//! The cases of the `replica` section, and their goals.

use std::time::Duration;

use crate::advantage::more_is_better;
use crate::plan::Goal;
use crate::report::Row;

/// No result may be worse than that of the `--baseline` build by more than this fraction.
const REGRESSION_MAX: f64 = 0.1;

/// Where the members keep their logs.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Storage {
    Disk,
    /// On tmpfs, with syncs that take this time.
    SlowSync(Duration),
    /// Evensong has no log. A peer always keeps one, which is then on tmpfs.
    NoDirectory,
}

/// The conditions that all systems get, and the cases that one group of each system runs under them.
pub struct Setting {
    /// The delay of each direction of a link.
    pub delay: Duration,
    pub storage: Storage,
    pub cases: &'static [Case],
}

/// The writers of a case. Node 1 is the leader of libraft and etcd; evensong has no leader.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Load {
    Leader,
    Follower,
    AllThree,
    Pipelined,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Metric {
    Time,
    Rate,
    Packets,
}

/// One row of the section.
pub struct Case {
    pub load: Load,
    metric: Metric,
    goal: Goal,
}

/// The results of one load.
#[derive(Clone, Copy)]
pub struct Outcome {
    /// The median time of an update. For several writers, it is the mean of their medians.
    pub time_us: f64,
    pub per_second: f64,
    /// Only the switch of a network with delay counts packets.
    pub packets_per_update: Option<f64>,
}

pub const SETTINGS: [Setting; 4] = [
    Setting {
        delay: Duration::from_micros(250),
        storage: Storage::SlowSync(Duration::from_millis(1)),
        cases: &[
            time(Load::Leader, 1.2, 1.1),
            Case { load: Load::Leader, metric: Metric::Packets, goal: Goal::CountAtMost { must: 5.0, aim: 4.0 } },
            time(Load::Follower, 0.9, 0.8),
            time(Load::AllThree, 1.0, 0.8),
            rate(1.7, 3.0),
        ],
    },
    Setting {
        delay: Duration::from_millis(1),
        storage: Storage::SlowSync(Duration::from_millis(5)),
        cases: &[time(Load::Leader, 1.15, 1.0), time(Load::Follower, 0.9, 0.75)],
    },
    Setting {
        delay: Duration::ZERO,
        storage: Storage::Disk,
        cases: &[time(Load::Leader, 2.2, 1.7), without_goal(Load::AllThree, Metric::Time), rate(1.3, 2.0)],
    },
    Setting {
        delay: Duration::ZERO,
        storage: Storage::NoDirectory,
        cases: &[
            time(Load::Leader, 2.5, 1.5),
            without_goal(Load::AllThree, Metric::Time),
            without_goal(Load::Pipelined, Metric::Rate),
        ],
    },
];

const fn time(load: Load, must: f64, aim: f64) -> Case {
    Case { load, metric: Metric::Time, goal: Goal::RatioAtMost { must, aim } }
}

const fn rate(must: f64, aim: f64) -> Case {
    Case { load: Load::Pipelined, metric: Metric::Rate, goal: Goal::RatioAtLeast { must, aim } }
}

/// A case that only the baseline limits.
const fn without_goal(load: Load, metric: Metric) -> Case {
    Case { load, metric, goal: Goal::None }
}

impl Setting {
    pub fn name(&self) -> String {
        let milliseconds = |time: Duration| time.as_micros() as f64 / 1e3;
        let delay =
            if self.delay.is_zero() { "no delay".to_owned() } else { format!("delay {} ms", milliseconds(self.delay)) };
        match self.storage {
            Storage::Disk => format!("{delay}, disk"),
            Storage::SlowSync(time) => format!("{delay}, sync {} ms", milliseconds(time)),
            Storage::NoDirectory => format!("{delay}, no directory"),
        }
    }

    /// An update must reach another node, be synced there, and be acknowledged. A shorter time shows that a system has
    /// bypassed the delay or the slow sync, for example with another system call.
    pub fn check_applied(&self, outcome: Outcome) -> Result<(), String> {
        let mut least = 2 * self.delay;
        if let Storage::SlowSync(time) = self.storage {
            least += time;
        }
        let least_us = least.as_micros() as f64;
        if outcome.time_us < least_us {
            return Err(format!(
                "an update took {:.0} us, but two delays and a sync take {least_us} us: see whether slowsync.c covers \
                 this system's sync",
                outcome.time_us
            ));
        }
        Ok(())
    }
}

impl Load {
    /// The nodes that write.
    pub fn writers(self) -> &'static [usize] {
        match self {
            Load::Leader | Load::Pipelined => &[1],
            Load::Follower => &[2],
            Load::AllThree => &[1, 2, 3],
        }
    }

    /// The updates that each writer keeps in flight.
    pub fn outstanding(self) -> usize {
        match self {
            Load::Leader | Load::Follower | Load::AllThree => 1,
            Load::Pipelined => 64,
        }
    }
}

impl Case {
    /// The name of its row, which `--case` matches.
    pub fn name(&self, setting: &Setting) -> String {
        let work = match (self.metric, self.load) {
            (Metric::Packets, _) => "packets for each serial update",
            (_, Load::Leader) => "one writer at the leader",
            (_, Load::Follower) => "one writer at a follower",
            (_, Load::AllThree) => "all three write",
            (_, Load::Pipelined) => "64 outstanding",
        };
        format!("{}: {work}", setting.name())
    }

    pub fn unit(&self) -> &'static str {
        match self.metric {
            Metric::Time => "us",
            Metric::Rate => "msg/s",
            Metric::Packets => "",
        }
    }

    pub fn value(&self, outcome: Outcome) -> Result<f64, String> {
        match self.metric {
            Metric::Time => Ok(outcome.time_us),
            Metric::Rate => Ok(outcome.per_second),
            Metric::Packets => outcome.packets_per_update.ok_or_else(|| "no count of the packets".to_owned()),
        }
    }

    /// A row must meet the goal of its case, and must not fall behind the baseline, if there is one.
    pub fn judge(&self, row: &mut Row) {
        row.judge(self.goal);
        let Some(ratio) = row.ours.ratio_to(&row.baseline) else { return };
        let (bound, is_kept) = if more_is_better(row) {
            (format!(">= {}", 1.0 - REGRESSION_MAX), ratio >= 1.0 - REGRESSION_MAX)
        } else {
            (format!("<= {}", 1.0 + REGRESSION_MAX), ratio <= 1.0 + REGRESSION_MAX)
        };
        if !is_kept || self.goal == Goal::None {
            row.met = Some(is_kept);
        }
        if !row.goal.is_empty() {
            row.goal += ", ";
        }
        row.goal += &format!("over baseline {bound}");
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn is_met(case: Case, ours: f64, libraft: f64, baseline: f64) -> Option<bool> {
        let mut row = Row::new("replica", "a case", case.unit(), "libraft");
        row.ours.push(ours);
        row.reference.push(libraft);
        row.baseline.push(baseline);
        case.judge(&mut row);
        row.met
    }

    #[test]
    fn a_row_must_meet_its_floor_and_keep_up_with_the_baseline() {
        assert_eq!(is_met(time(Load::Leader, 1.2, 1.1), 109.0, 100.0, 100.0), Some(true));
        assert_eq!(is_met(time(Load::Leader, 1.2, 1.1), 111.0, 100.0, 100.0), Some(false));
        assert_eq!(is_met(time(Load::Leader, 1.2, 1.1), 121.0, 100.0, 200.0), Some(false));
        assert_eq!(is_met(rate(1.3, 2.0), 200.0, 100.0, 100.0), Some(true));
        assert_eq!(is_met(rate(1.3, 2.0), 89.0, 10.0, 100.0), Some(false));
        assert_eq!(is_met(without_goal(Load::AllThree, Metric::Time), 100.0, 1.0, 100.0), Some(true));
    }

    #[test]
    fn an_update_that_is_faster_than_two_delays_and_a_sync_is_refused() {
        let check = |time_us| SETTINGS[0].check_applied(Outcome { time_us, per_second: 1.0, packets_per_update: None });
        assert!(check(1499.0).is_err());
        assert_eq!(check(1500.0), Ok(()));
    }
}

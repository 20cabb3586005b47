//! The cases of the `replica` section, and the rows and goals that compare their results.

use crate::plan::Goal;
use crate::report::{Column, Row, Samples};

pub const KEY: &str = "replica";

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum System {
    Evensong,
    Libraft,
    Etcd,
}

impl System {
    pub fn name(self) -> &'static str {
        match self {
            System::Evensong => "evensong",
            System::Libraft => "libraft",
            System::Etcd => "etcd",
        }
    }
}

/// Where a system keeps its log.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Storage {
    Disk,
    Tmpfs,
    NoDirectory,
}

impl Storage {
    fn name(self) -> &'static str {
        match self {
            Storage::Disk => "on disk",
            Storage::Tmpfs => "on tmpfs",
            Storage::NoDirectory => "without a directory",
        }
    }

    /// The storage of the peers that evensong is compared with. They always keep a log.
    fn of_peers(self) -> Storage {
        match self {
            Storage::Disk => Storage::Disk,
            Storage::Tmpfs | Storage::NoDirectory => Storage::Tmpfs,
        }
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Load {
    Single,
    Pipelined,
}

impl Load {
    pub const ALL: [Load; 2] = [Load::Single, Load::Pipelined];

    pub fn outstanding(self) -> usize {
        match self {
            Load::Single => 1,
            Load::Pipelined => 64,
        }
    }

    pub fn name(self) -> &'static str {
        match self {
            Load::Single => "one update",
            Load::Pipelined => "64 outstanding",
        }
    }

    /// The key of its figure in a client's line of JSON.
    pub fn field(self) -> &'static str {
        match self {
            Load::Single => "p50_us",
            Load::Pipelined => "per_second",
        }
    }

    fn unit(self) -> &'static str {
        match self {
            Load::Single => "us",
            Load::Pipelined => "msg/s",
        }
    }
}

/// A system on one kind of storage, and its results so far.
pub struct Case {
    pub system: System,
    pub storage: Storage,
    /// A row for each of [`Load::ALL`], whose samples are in [`Case::column`].
    pub rows: [Row; 2],
}

impl Case {
    /// All cases, in the order in which their runs alternate.
    pub fn all() -> Vec<Case> {
        let mut cases = Vec::new();
        for storage in [Storage::Disk, Storage::Tmpfs] {
            cases.extend([System::Evensong, System::Libraft, System::Etcd].map(|system| Case::new(system, storage)));
        }
        cases.push(Case::new(System::Evensong, Storage::NoDirectory));
        cases
    }

    fn new(system: System, storage: Storage) -> Case {
        let reference = if system == System::Evensong { "" } else { system.name() };
        let row = |load: Load| Row::new(KEY, &format!("{} {}", load.name(), storage.name()), load.unit(), reference);
        Case { system, storage, rows: Load::ALL.map(row) }
    }

    /// The name that `--case` matches.
    pub fn name(&self) -> String {
        format!("{} {}", self.system.name(), self.storage.name())
    }

    pub fn column(&self) -> Column {
        match self.system {
            System::Evensong => Column::Ours,
            System::Libraft | System::Etcd => Column::Reference,
        }
    }

    fn peer_samples(&self, load: Load) -> &Samples {
        &self.rows[load as usize].reference
    }
}

/// The rows of the report: each result of evensong beside that of each peer, or alone if no peer has run.
pub fn comparisons(cases: &[Case]) -> Vec<(Row, Goal)> {
    let mut rows = Vec::new();
    for ours in cases.iter().filter(|case| case.system == System::Evensong) {
        let is_peer = |case: &&Case| case.system != System::Evensong && case.storage == ours.storage.of_peers();
        let peers = Vec::from_iter(cases.iter().filter(is_peer));
        for load in Load::ALL {
            let alone = &ours.rows[load as usize];
            if peers.is_empty() {
                rows.push((alone.clone(), Goal::None));
            }
            for peer in &peers {
                let mut row = alone.clone();
                row.name = format!("{}, beside {}", alone.name, peer.name());
                row.reference_name = peer.system.name().to_owned();
                row.reference = peer.peer_samples(load).clone();
                rows.push((row, goal(ours.storage, load, peer, &peers)));
            }
        }
    }
    rows
}

/// The goals on disk apply to the better peer. The rows of both peers have them, which is the same condition.
fn goal(storage: Storage, load: Load, peer: &Case, peers: &[&Case]) -> Goal {
    match (storage, load, peer.system) {
        (Storage::Disk, Load::Single, _) => Goal::RatioAtMost { must: 1.5, aim: 1.0 },
        (Storage::Disk, Load::Pipelined, _) => Goal::RatioAtLeast { must: 3.0, aim: 8.0 },
        (Storage::NoDirectory, Load::Single, System::Etcd) => goal_in_memory(peer, peers),
        _ => Goal::None,
    }
}

/// The floor is etcd's time, and the aim is 1.5 times libraft's. A goal has one reference, so the aim is converted to a
/// ratio to etcd's time.
fn goal_in_memory(etcd: &Case, peers: &[&Case]) -> Goal {
    let must = 1.0;
    let libraft = peers.iter().find(|peer| peer.system == System::Libraft);
    let ratio =
        libraft.and_then(|libraft| libraft.peer_samples(Load::Single).ratio_to(etcd.peer_samples(Load::Single)));
    let Some(ratio) = ratio else { return Goal::RatioAtMost { must, aim: must } };
    let aim = (1.5 * ratio * 100.0).round() / 100.0;
    Goal::RatioAtMost { must, aim: aim.min(must) }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The judged rows for cases with these names, times of one update, and rates.
    fn judged(results: &[(&str, f64, f64)]) -> Vec<Row> {
        let mut cases = Vec::new();
        for mut case in Case::all() {
            let Some((_, time, rate)) = results.iter().find(|result| result.0 == case.name()) else { continue };
            let column = case.column();
            case.rows[0].column(column).push(*time);
            case.rows[1].column(column).push(*rate);
            cases.push(case);
        }
        let mut rows = Vec::new();
        for (mut row, goal) in comparisons(&cases) {
            row.judge(goal);
            rows.push(row);
        }
        rows
    }

    #[test]
    fn on_disk_a_miss_against_the_better_peer_shows() {
        let rows = judged(&[
            ("evensong on disk", 800.0, 50e3),
            ("libraft on disk", 500.0, 10e3),
            ("etcd on disk", 900.0, 20e3),
        ]);
        let missed = Vec::from_iter(rows.iter().filter(|row| row.met != Some(true)).map(|row| &row.name));
        assert_eq!(rows.len(), 4);
        assert_eq!(
            missed,
            ["one update on disk, beside libraft on disk", "64 outstanding on disk, beside etcd on disk"]
        );
    }

    #[test]
    fn without_a_directory_the_floor_is_etcd_on_tmpfs_and_the_aim_follows_libraft() {
        let rows = judged(&[
            ("evensong without a directory", 300.0, 1.0),
            ("etcd on disk", 900.0, 1.0),
            ("libraft on tmpfs", 80.0, 1.0),
            ("etcd on tmpfs", 240.0, 1.0),
        ]);
        let goals = Vec::from_iter(rows.iter().filter(|row| row.met.is_some()).map(|row| (&*row.goal, row.ratio)));
        assert_eq!(goals, [("ratio <= 1 (aim 0.5)", Some(1.25))]);
    }

    #[test]
    fn without_peers_the_results_stand_alone() {
        let rows = judged(&[("evensong on disk", 800.0, 50e3), ("etcd on tmpfs", 240.0, 1.0)]);
        let results = Vec::from_iter(rows.iter().map(|row| (&*row.name, row.ours.median, &*row.reference_name)));
        assert_eq!(results, [("one update on disk", Some(800.0), ""), ("64 outstanding on disk", Some(50e3), "")]);
    }
}

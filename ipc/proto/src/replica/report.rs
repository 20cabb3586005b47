//! The report with which every replica tells its daemon how it is doing, for `evensong replica status`.
//!
//! A report is the binary value of a cmap `Set` of [`REPORT_KEY`] in the statistics map. A daemon of release 0.7.0
//! refuses that request. The daemons pass reports on to each other, and store them, in the same encoding.
//!
//! The value is UTF-8, with a tab between two fields. Each field is `name=value`, and a list has commas. A field with a
//! default value is left out, and a reader ignores unknown ones.

use std::collections::BTreeMap;
use std::fmt::Display;
use std::str::FromStr;

use super::field;
use crate::ids::NODES_MAX;

/// The key that takes a report. It cannot be read.
pub const REPORT_KEY: &str = "stats.replica.report";

/// Most remarks in a report.
const REMARKS_MAX: usize = 4;
/// Most nodes that a report names as behind, or as differing.
const NAMED_MAX: usize = 16;

/// What a replica does.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Activity {
    /// It applies the group's updates.
    Serving,
    /// It applies updates too slowly, or not at all, although it waits for no other replica.
    Behind,
    /// It is starting, or has waited for a second.
    #[default]
    Waiting,
    /// It has stopped with an error.
    Stopped,
    /// Its connection has ended without an error: the program has closed the replica, or has exited.
    Ended,
}

impl Activity {
    const ALL: [Activity; 5] =
        [Activity::Serving, Activity::Behind, Activity::Waiting, Activity::Stopped, Activity::Ended];

    /// Its name in the encoding.
    pub fn name(self) -> &'static str {
        match self {
            Activity::Serving => "serving",
            Activity::Behind => "behind",
            Activity::Waiting => "waiting",
            Activity::Stopped => "stopped",
            Activity::Ended => "ended",
        }
    }

    /// Whether the replica is still in its group.
    pub fn is_running(self) -> bool {
        !matches!(self, Activity::Stopped | Activity::Ended)
    }
}

/// The condition of one replica.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Report {
    /// The name of its cpg group.
    pub group: String,
    /// The process id by which the group knows it.
    pub pid: u32,
    /// What it does.
    pub activity: Activity,
    /// Why it does not serve: its failure, or what it waits for.
    pub reason: String,
    /// The absolute path of its directory; empty without one.
    pub directory: String,
    /// `voter`, `learner` or `follower`.
    pub role: String,
    /// Whether an update survives the restart of all replicas.
    pub is_durable: bool,
    /// Whether only replicas with a directory count in the group.
    pub is_protected: bool,
    /// The nodes that count for the group's majority.
    pub voters: Vec<u32>,
    /// The nodes on which the group is to run.
    pub expected: Vec<u32>,
    /// The voting nodes that have failed to acknowledge entries for seconds, each with the number of committed entries
    /// that it lacks, if that is known.
    pub behind: BTreeMap<u32, Option<u64>>,
    /// The version that its program declares.
    pub program_version: u32,
    /// The version of the group.
    pub group_version: u32,
    /// False if its program had no digest of the state when it was last asked for one.
    pub has_digest: bool,
    /// Whether the digests differ, and none has a majority.
    pub is_diverged: bool,
    /// The latest comparison of digests.
    pub comparison: Option<Comparison>,
    /// The texts of its remarks.
    pub remarks: Vec<String>,
    /// The values that change with each update.
    pub measurements: Option<Measurements>,
}

/// The result of a comparison of digests.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Comparison {
    /// Grows with each comparison that the replica finishes.
    pub count: u64,
    /// The history and the position at which the states were compared.
    pub stamp: (u64, u64),
    /// The number of replicas that agree.
    pub agreeing: u64,
    /// The nodes of the replicas that differ.
    pub differing: Vec<u32>,
    /// Whether the agreeing replicas are a majority.
    pub has_majority: bool,
}

/// The progress of a replica, and the load on its disk.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Measurements {
    /// The history and the position of its state.
    pub applied: (u64, u64),
    /// The committed entries that it has yet to log or apply, if it knows.
    pub lag: Option<u64>,
    /// The space that its directory takes.
    pub disk_bytes: Option<u64>,
    /// The moving average of the time to write and sync a batch of its log.
    pub sync_us: Option<u64>,
}

impl Report {
    /// Whether the replica keeps its state on disk.
    pub fn has_directory(&self) -> bool {
        !self.directory.is_empty()
    }

    /// The value for [`REPORT_KEY`]. The values that change most often come last.
    pub fn encode(&self) -> String {
        let mut out = Fields(format!("group={}", field(&self.group)));
        out.put("pid", self.pid);
        out.put("is", self.activity.name());
        out.put("reason", &self.reason);
        out.put("dir", &self.directory);
        out.put("role", &self.role);
        out.put("durable", u8::from(self.is_durable));
        out.put("protected", u8::from(self.is_protected));
        out.put_list("voters", self.voters.iter().take(NODES_MAX));
        out.put_list("expected", self.expected.iter().take(NODES_MAX));
        out.put("program", self.program_version);
        out.put("version", self.group_version);
        out.put("digest", u8::from(self.has_digest));
        out.put("diverged", u8::from(self.is_diverged));
        for remark in self.remarks.iter().take(REMARKS_MAX) {
            out.put("remark", remark);
        }
        if let Some(Comparison { count, stamp, agreeing, differing, has_majority }) = &self.comparison {
            out.put_list("compared", [*count, stamp.0, stamp.1, *agreeing, u64::from(*has_majority)]);
            out.put_list("differing", differing.iter().take(NAMED_MAX));
        }
        for (node, lag) in self.behind.iter().take(NAMED_MAX) {
            out.put_list("behind", [u64::from(*node)].into_iter().chain(*lag));
        }
        if let Some(Measurements { applied, lag, disk_bytes, sync_us }) = self.measurements {
            out.put_list("applied", [applied.0, applied.1]);
            out.put_list("lag", lag);
            out.put_list("bytes", disk_bytes);
            out.put_list("sync", sync_us);
        }
        out.0
    }

    /// Reads a report, makes its texts printable, and applies the limits. Returns `None` if a field is invalid, or if
    /// the group is missing.
    pub fn decode(text: &str) -> Option<Report> {
        let mut report = Report::default();
        for pair in text.split('\t') {
            let (name, value) = pair.split_once('=')?;
            report.take(name, value)?;
        }
        if report.group.is_empty() {
            return None;
        }
        Some(report)
    }

    fn take(&mut self, name: &str, value: &str) -> Option<()> {
        match name {
            "group" => self.group = field(value),
            "pid" => self.pid = value.parse().ok()?,
            "is" => self.activity = Activity::ALL.into_iter().find(|it| it.name() == value).unwrap_or_default(),
            "reason" => self.reason = field(value),
            "dir" => self.directory = field(value),
            "role" => self.role = field(value),
            "durable" => self.is_durable = value == "1",
            "protected" => self.is_protected = value == "1",
            "voters" => self.voters = nodes(value, NODES_MAX)?,
            "expected" => self.expected = nodes(value, NODES_MAX)?,
            "program" => self.program_version = value.parse().ok()?,
            "version" => self.group_version = value.parse().ok()?,
            "digest" => self.has_digest = value == "1",
            "diverged" => self.is_diverged = value == "1",
            "remark" if self.remarks.len() < REMARKS_MAX => self.remarks.push(field(value)),
            "compared" => {
                let [count, history, position, agreeing, majority] = list(value, 5)?.try_into().ok()?;
                let stamp = (history, position);
                let has_majority = majority == 1;
                self.comparison = Some(Comparison { count, stamp, agreeing, differing: Vec::new(), has_majority });
            }
            "differing" => self.comparison.as_mut()?.differing = nodes(value, NAMED_MAX)?,
            "behind" if self.behind.len() < NAMED_MAX => {
                let numbers: Vec<u64> = list(value, 2)?;
                self.behind.insert(u32::try_from(*numbers.first()?).ok()?, numbers.get(1).copied());
            }
            "applied" => {
                let [history, position] = list(value, 2)?.try_into().ok()?;
                self.measurements = Some(Measurements { applied: (history, position), ..Measurements::default() });
            }
            "lag" => self.measurements.as_mut()?.lag = Some(value.parse().ok()?),
            "bytes" => self.measurements.as_mut()?.disk_bytes = Some(value.parse().ok()?),
            "sync" => self.measurements.as_mut()?.sync_us = Some(value.parse().ok()?),
            _ => {}
        }
        Some(())
    }

    /// Whether both reports lead to the same problems, so that they differ at most in numbers and texts.
    pub fn is_like(&self, other: &Report) -> bool {
        (&self.group, self.pid, self.activity) == (&other.group, other.pid, other.activity)
            && (&self.role, &self.voters, &self.expected) == (&other.role, &other.voters, &other.expected)
            && (self.is_durable, self.is_protected) == (other.is_durable, other.is_protected)
            && (self.is_diverged, self.differing()) == (other.is_diverged, other.differing())
            && self.behind.keys().eq(other.behind.keys())
    }

    /// The nodes whose replicas differed in the latest comparison.
    pub fn differing(&self) -> &[u32] {
        self.comparison.as_ref().map_or(&[], |comparison| &comparison.differing)
    }
}

/// The fields that are encoded so far.
struct Fields(String);

impl Fields {
    /// Adds a field, unless it is empty or 0.
    fn put(&mut self, name: &str, value: impl Display) {
        let value = field(&value.to_string());
        if !value.is_empty() && value != "0" {
            self.0 += &format!("\t{name}={value}");
        }
    }

    /// Adds a list of numbers, unless it is empty.
    fn put_list(&mut self, name: &str, numbers: impl IntoIterator<Item = impl Display>) {
        let numbers = Vec::from_iter(numbers.into_iter().map(|number| number.to_string()));
        if !numbers.is_empty() {
            self.0 += &format!("\t{name}={}", numbers.join(","));
        }
    }
}

/// The first `limit` numbers of a list.
fn list<T: FromStr>(text: &str, limit: usize) -> Option<Vec<T>> {
    text.split(',').take(limit).map(|number| number.parse().ok()).collect()
}

/// A list of node ids, sorted and without duplicates.
fn nodes(text: &str, limit: usize) -> Option<Vec<u32>> {
    let mut nodes = list(text, limit)?;
    nodes.sort_unstable();
    nodes.dedup();
    Some(nodes)
}

#[cfg(test)]
mod tests {
    use super::super::FIELD_MAX;
    use super::*;

    #[test]
    fn the_encoding_is_fixed_and_a_later_release_can_add_fields() {
        let text = "group=replica:a\tpid=7\tis=serving\treason=r=1\tdir=/d\trole=voter\tdurable=1\tprotected=1\t\
                    voters=1,2\texpected=1,2,3\tprogram=2\tversion=1\tdigest=1\tdiverged=1\tremark=x\tremark=y\t\
                    compared=4,5,6,2,1\tdiffering=3\tbehind=2,9\tbehind=3\tapplied=5,8\tlag=0\tbytes=10\tsync=11";
        let report = Report::decode(&format!("{text}\tnew=1")).expect("a valid report");
        assert_eq!(report.encode(), text);
        assert_eq!(report.behind, BTreeMap::from([(2, Some(9)), (3, None)]));
        for invalid in ["", "pid=7", "group=g\tpid", "group=g\tvoters=1,", "group=g\tlag=1", "group=g\tapplied=1"] {
            assert_eq!(Report::decode(invalid), None, "{invalid}");
        }
    }

    #[test]
    fn no_text_can_add_a_field_and_all_fields_are_bounded() {
        let report = Report { group: "a\tpid=9".to_owned(), ..Report::default() };
        assert_eq!(report.encode(), "group=a\\x09pid=9\tis=waiting");

        let mut text = format!("group=g\tvoters=0{}", String::from_iter((1..999).map(|node| format!(",{node}"))));
        for node in 0..99 {
            text += &format!("\tbehind={node}\tremark={}", "\x1b".repeat(999));
        }
        let report = Report::decode(&text).expect("a valid report");
        assert_eq!((report.voters.len(), report.behind.len()), (NODES_MAX, NAMED_MAX));
        assert_eq!(report.remarks, vec![r"\x1B".repeat(FIELD_MAX / 4); REMARKS_MAX]);
    }
}

//! The errors, warnings and notes about a configuration. They are collected, so that one run reports all of them.

use std::collections::BTreeMap;
use std::fmt;
use std::path::Path;
use std::sync::Arc;

use evensong_proto::text::printable;

use crate::log::Level;

/// A line of a file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Place {
    /// The file.
    pub file: Arc<Path>,
    /// Line number from 1; 0 means the file as a whole.
    pub line: u32,
}

impl fmt::Display for Place {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.line {
            0 => write!(f, "{}", printable(self.file.as_os_str().as_encoded_bytes())),
            line => write!(f, "{}:{line}", printable(self.file.as_os_str().as_encoded_bytes())),
        }
    }
}

/// How bad a problem is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Severity {
    /// Worth knowing.
    Info,
    /// Probably a mistake, but the file is accepted.
    Warning,
    /// The configuration test, `evensongd -t`, rejects the file, but the daemon starts and logs a warning. New checks
    /// use this severity, so that an upgrade never stops a node from starting.
    Flaw,
    /// The file is rejected.
    Error,
}

impl Severity {
    /// The name of the severity in messages.
    pub fn word(self) -> &'static str {
        match self {
            Severity::Info => "info",
            Severity::Warning => "warning",
            Severity::Flaw | Severity::Error => "error",
        }
    }
}

impl From<Severity> for Level {
    fn from(severity: Severity) -> Level {
        match severity {
            Severity::Info => Level::Notice,
            Severity::Warning | Severity::Flaw => Level::Warning,
            Severity::Error => Level::Error,
        }
    }
}

/// A problem that the daemon also passes on to `evensong status` or `corosync-cfgtool -R`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Concern {
    /// Other users can read or replace the cluster key.
    ExposedKey,
    /// The host is in FIPS mode.
    Fips,
    /// The host has the name of one node and the address of another.
    WrongName,
    /// A reload has not applied the new value of a setting.
    NotApplied,
    /// The file is valid, but a reload cannot make this change. The hint, if there is one, says how to make it.
    Refused,
}

/// One problem.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Problem {
    /// How bad it is.
    pub severity: Severity,
    /// Where it is, if it is in a file.
    pub at: Option<Place>,
    /// Path of the section or key (`totem.token`); empty when none is concerned.
    pub key: String,
    /// What is wrong.
    pub text: String,
    /// A suggested remedy; may be empty.
    pub hint: String,
    /// Set if `evensong status` or `corosync-cfgtool -R` also shows the problem.
    pub concern: Option<Concern>,
}

impl Problem {
    /// Whether it concerns the `logging` section; such errors have an exit status of their own.
    pub fn is_about_logging(&self) -> bool {
        self.key == "logging" || self.key.starts_with("logging.")
    }

    /// Formats the problem without its severity, which the logger adds itself.
    pub fn for_log(&self) -> String {
        let mut out = String::new();
        if let Some(at) = &self.at {
            out.push_str(&format!("{at}: "));
        }
        if !self.key.is_empty() {
            out.push_str(&format!("{}: ", self.key));
        }
        out.push_str(&self.text);
        if !self.hint.is_empty() {
            out.push_str(&format!(" ({})", self.hint));
        }
        out
    }
}

impl fmt::Display for Problem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(at) = &self.at {
            write!(f, "{at}: ")?;
        }
        write!(f, "{}: ", self.severity.word())?;
        if !self.key.is_empty() {
            write!(f, "{}: ", printable(&self.key))?;
        }
        write!(f, "{}", printable(&self.text))?;
        if !self.hint.is_empty() {
            write!(f, " ({})", printable(&self.hint))?;
        }
        Ok(())
    }
}

/// The errors for which a configuration was rejected; displayed one per line.
#[derive(Debug, thiserror::Error)]
#[error("{}", .0.iter().map(ToString::to_string).collect::<Vec<_>>().join("\n"))]
pub struct Rejected(pub Vec<Problem>);

impl Rejected {
    /// The errors among `problems`.
    pub fn from_all(mut problems: Vec<Problem>) -> Rejected {
        problems.retain(|problem| problem.severity == Severity::Error);
        Rejected(problems)
    }

    /// The first error, for a summary.
    pub fn first(&self) -> String {
        self.0.first().map(Problem::for_log).unwrap_or_default()
    }

    /// Whether all errors are in the `logging` section, which has its own exit status.
    pub fn only_logging(&self) -> bool {
        !self.0.is_empty() && self.0.iter().all(Problem::is_about_logging)
    }
}

/// The note that ends a list with several errors. A tool that tests the file after each changed key refuses every
/// single correction, and then shows only the other errors.
pub fn one_edit_note(problems: &[Problem]) -> Option<Problem> {
    let errors = match problems.iter().filter(|problem| problem.severity >= Severity::Flaw).count() {
        0 | 1 => return None,
        2 => "both errors",
        _ => "all errors",
    };
    Some(Problem {
        severity: Severity::Info,
        at: None,
        key: String::new(),
        text: format!("correct {errors} in one edit, because the file fails this test while one remains"),
        hint: "with crmsh, use \"crm corosync edit\" instead of \"crm corosync set\"".to_owned(),
        concern: None,
    })
}

/// Maximum number of problems listed per severity. Further ones are only counted.
const LISTED_MAX: usize = 50;

/// The subject of a problem.
///
/// The order of the topics decides which of two problems on one line is shown first, and which problems are listed if
/// there are too many. A problem can cause further ones in later topics, so the earlier topic takes precedence,
/// whichever stage has found its problem.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Topic {
    /// The encoding, the syntax, and each key by itself.
    #[default]
    File,
    /// The `logging` section and the log files.
    Logging,
    /// The `system` and `resources` sections.
    System,
    /// The limits and permissions of clients.
    Clients,
    /// The `nodelist` sections as a whole.
    Nodelist,
    /// The `totem` section, and the way in which the file describes its cluster.
    Totem,
    /// The ids, names and links of the nodes.
    Nodes,
    /// The search for the local node.
    LocalNode,
    /// The addresses of all nodes, as seen from the local node.
    Addresses,
    /// The id of the local node.
    LocalId,
    /// The settings of the transport.
    Network,
    /// The cipher, the hash and the cluster key.
    Crypto,
    /// The `quorum` section.
    Quorum,
    /// The changes that a reload makes to the nodes of a nodelist.
    NodeChanges,
    /// The value of `netmtu`.
    FrameSize,
    /// The names of the cmap keys.
    Cmap,
    /// The changes that a reload makes to a legacy file.
    LegacyChanges,
}

/// The problems found so far.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Problems {
    /// The topic that `add` gives to a problem.
    topic: Topic,
    /// The problems that may be listed: the first [`LISTED_MAX`] of each topic and severity.
    stored: Vec<(Topic, Problem)>,
    /// The number of problems in `stored` for each topic and severity.
    stored_counts: BTreeMap<(Topic, Severity), usize>,
    /// The number of problems of each severity, including the omitted ones.
    counts: BTreeMap<Severity, usize>,
    /// The last omitted problem. `add` returns it so that the caller can set a hint as usual.
    omitted: Option<Problem>,
}

impl Problems {
    /// Sets the topic of all problems that are added from now on.
    pub fn about(&mut self, topic: Topic) -> &mut Problems {
        self.topic = topic;
        self
    }

    /// Adds a problem; a hint may follow with [`Problem::hint`].
    pub fn add(&mut self, severity: Severity, at: Option<&Place>, key: &str, text: impl Into<String>) -> &mut Problem {
        let problem = Problem {
            severity,
            at: at.cloned(),
            key: key.to_owned(),
            text: text.into(),
            hint: String::new(),
            concern: None,
        };
        *self.counts.entry(severity).or_default() += 1;
        let stored_count = self.stored_counts.entry((self.topic, severity)).or_default();
        if *stored_count == LISTED_MAX {
            return self.omitted.insert(problem);
        }
        *stored_count += 1;
        self.stored.push((self.topic, problem));
        let (_, problem) = self.stored.last_mut().expect("the list is not empty after a push");
        problem
    }

    /// Whether there are already as many problems of this severity as can be listed.
    pub fn is_full(&self, severity: Severity) -> bool {
        self.counts.get(&severity).is_some_and(|count| *count >= LISTED_MAX)
    }

    /// Adds an error.
    pub fn error(&mut self, at: &Place, key: &str, text: impl Into<String>) -> &mut Problem {
        self.add(Severity::Error, Some(at), key, text)
    }

    /// Adds an error that fails `-t` but does not prevent the start.
    pub fn flaw(&mut self, at: &Place, key: &str, text: impl Into<String>) -> &mut Problem {
        self.add(Severity::Flaw, Some(at), key, text)
    }

    /// Adds a warning.
    pub fn warning(&mut self, at: &Place, key: &str, text: impl Into<String>) -> &mut Problem {
        self.add(Severity::Warning, Some(at), key, text)
    }

    /// Adds a note.
    pub fn info(&mut self, at: &Place, key: &str, text: impl Into<String>) -> &mut Problem {
        self.add(Severity::Info, Some(at), key, text)
    }

    /// The stored problems that fail `-t` but do not prevent the start.
    pub fn flaws(&self) -> Vec<Problem> {
        let problems = self.stored.iter().map(|(_, problem)| problem);
        problems.filter(|problem| problem.severity == Severity::Flaw).cloned().collect()
    }

    /// The highest severity of any problem.
    pub fn worst(&self) -> Option<Severity> {
        self.counts.keys().max().copied()
    }

    /// Whether the file must not be used.
    pub fn rejected(&self) -> bool {
        self.worst() == Some(Severity::Error)
    }

    /// Adds the problems of `other`.
    pub fn append(&mut self, other: Problems) {
        self.append_up_to(Severity::Error, other);
    }

    /// Adds the problems of `other`, and downgrades its errors so that they fail `-t` but do not prevent the start.
    pub fn append_tolerated(&mut self, other: Problems) {
        self.append_up_to(Severity::Flaw, other);
    }

    fn append_up_to(&mut self, worst: Severity, other: Problems) {
        for Problem { severity, at, key, text, hint, .. } in listed(other.stored) {
            self.add(severity.min(worst), at.as_ref(), &key, text).hint(hint);
        }
        // Also count the problems that `other` has omitted from its list.
        for (severity, count) in other.counts {
            *self.counts.entry(severity.min(worst)).or_default() += count.saturating_sub(LISTED_MAX);
        }
    }

    /// The listed problems, sorted by file and line. Those about a whole file follow its other problems, and those
    /// without a position come last. If problems were omitted, a final entry gives their number.
    pub fn into_sorted(self) -> Vec<Problem> {
        let mut list = listed(self.stored);
        let place = |at: &Place| (at.file.clone(), at.line.wrapping_sub(1));
        list.sort_by_key(|problem| (problem.at.is_none(), problem.at.as_ref().map(place)));
        if let Some((severity, _)) = self.counts.iter().rfind(|(_, count)| **count > LISTED_MAX) {
            let text = format!("{} more problems are not shown", self.counts.values().sum::<usize>() - list.len());
            list.push(Problem {
                severity: *severity,
                at: None,
                key: String::new(),
                text,
                hint: String::new(),
                concern: None,
            });
        }
        list
    }
}

/// Selects the first [`LISTED_MAX`] problems of each severity, in the order of their topics.
fn listed(mut stored: Vec<(Topic, Problem)>) -> Vec<Problem> {
    stored.sort_by_key(|(topic, _)| *topic);
    let mut counts: BTreeMap<Severity, usize> = BTreeMap::new();
    let mut list = Vec::new();
    for (_, problem) in stored {
        let count = counts.entry(problem.severity).or_default();
        if *count < LISTED_MAX {
            *count += 1;
            list.push(problem);
        }
    }
    list
}

impl Problem {
    /// Marks the problem as one that `evensong status` or `corosync-cfgtool -R` also shows; see [`Concern`].
    pub fn concern(&mut self, concern: Concern) -> &mut Problem {
        self.concern = Some(concern);
        self
    }

    /// Sets the hint.
    pub fn hint(&mut self, hint: impl Into<String>) {
        self.hint = hint.into();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn line(line: u32) -> Place {
        Place { file: Arc::from(Path::new("t")), line }
    }

    fn texts(problems: Problems) -> Vec<String> {
        problems.into_sorted().into_iter().map(|problem| problem.text).collect()
    }

    #[test]
    fn problems_are_sorted_by_line_and_then_by_topic() {
        let mut problems = Problems::default();
        problems.about(Topic::Network).error(&line(2), "", "third");
        problems.about(Topic::Totem).warning(&line(2), "", "second");
        problems.about(Topic::Quorum).error(&line(1), "", "first");
        assert_eq!(texts(problems), ["first", "second", "third"]);
    }

    #[test]
    fn an_earlier_topic_displaces_a_later_one_from_a_full_list() {
        let mut problems = Problems::default();
        for _ in 0..LISTED_MAX + 1 {
            problems.about(Topic::Network).error(&line(1), "", "effect");
        }
        problems.about(Topic::Totem).error(&line(2), "", "cause");
        let texts = texts(problems);
        assert_eq!(texts[LISTED_MAX - 2..], ["effect", "cause", "2 more problems are not shown"]);
    }
}

//! Compares the output of the C test programs with the recordings in `c-tests/expected/`.
//!
//! `NAME.txt` was recorded on corosync, or on evensong if the program runs only there. Where evensong differs from
//! corosync on purpose, `NAME.differences` lists the difference. Its lines that begin with `#` name the row of
//! docs/reference/QUIRKS.md, and the other lines are the report of `text::difference`.
//!
//! `EVENSONG_RECORD=1` writes the files instead of comparing. Review the result with `git diff`.

use std::fs;
use std::path::{Path, PathBuf};

use crate::process::Finished;
use crate::text;

/// The environment variable that, when set to 1, records output instead of comparing it.
const RECORD: &str = "EVENSONG_RECORD";

/// On which daemons a program runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// On corosync and on evensong.
    Both,
    /// On evensong only, because corosync has no such library, or crashes, hangs or loses data in this case.
    EvensongOnly,
}

impl Kind {
    /// The directory below `c-tests/c` that holds the programs of this kind.
    pub fn directory(self) -> &'static str {
        match self {
            Kind::Both => "behaviour",
            Kind::EvensongOnly => "ours",
        }
    }
}

/// Compares a program's output on corosync with its recording.
pub fn on_corosync(name: &str, done: &Finished) {
    let (path, got) = (file(&directory(), name, "txt"), transcript(done));
    if recording() {
        return write(&path, &got);
    }
    if let Some(report) = text::difference(&read(&path), &got) {
        panic!("{name} on corosync differs from its recording:\n{report}{}", done.stderr);
    }
}

/// Compares a program's output with the recording from corosync. Allows no listed difference, and never records.
pub fn exactly(name: &str, done: &Finished) {
    if let Some(report) = text::difference(&read(&file(&directory(), name, "txt")), &transcript(done)) {
        panic!("{name} differs from corosync:\n{report}{}", done.stderr);
    }
}

/// Compares a program's output on evensong with its recording. The output must differ by exactly the listed
/// differences.
pub fn on_evensong(name: &str, kind: Kind, done: &Finished) {
    on_evensong_in(&directory(), name, kind, done);
}

/// Like [`on_evensong`], with the recordings in another directory, such as that of an earlier release.
pub fn on_evensong_in(directory: &Path, name: &str, kind: Kind, done: &Finished) {
    let (path, got) = (file(directory, name, "txt"), transcript(done));
    if recording() && kind == Kind::EvensongOnly {
        return write(&path, &got);
    }
    let report = text::difference(&read(&path), &got).unwrap_or_default();
    let path = file(directory, name, "differences");
    let wanted = fs::read_to_string(&path).unwrap_or_default();
    let is_reason = |line: &&str| line.starts_with('#');
    let reasons: String = wanted.lines().filter(is_reason).map(|line| format!("{line}\n")).collect();
    let listed: String = wanted.lines().filter(|line| !is_reason(line)).map(|line| format!("{line}\n")).collect();
    if report == listed {
        assert!(report.is_empty() || !reasons.is_empty(), "{}: no # line gives a reason", path.display());
        return;
    }
    if recording() {
        return write(&path, &format!("{reasons}{report}"));
    }
    panic!("{name} differs from its recording:\n{report}but the listed differences are:\n{listed}{}", done.stderr);
}

/// The text that is compared: the program's standard output, followed by how it ended if it did not succeed.
fn transcript(done: &Finished) -> String {
    match (done.code(), done.signal()) {
        (Some(0), _) => done.stdout.clone(),
        (Some(code), _) => format!("{}(ended with {code})\n", done.stdout),
        (_, Some(signal)) => format!("{}(ended by signal {signal})\n", done.stdout),
        _ => format!("{}(did not end)\n", done.stdout),
    }
}

fn recording() -> bool {
    std::env::var_os(RECORD).is_some_and(|value| value == "1")
}

fn directory() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("expected")
}

fn file(directory: &Path, name: &str, extension: &str) -> PathBuf {
    directory.join(format!("{name}.{extension}"))
}

fn read(path: &Path) -> String {
    fs::read_to_string(path).unwrap_or_default()
}

fn write(path: &Path, text: &str) {
    fs::write(path, text).unwrap_or_else(|e| panic!("{}: {e}", path.display()));
}

//! `corosync-blackbox`: makes the daemon dump its flight recorder to a file, and prints that file in the format of
//! `qb-blackbox`. Given a file name, it needs no daemon. `--json` is an evensong extension.

use std::fmt::Write;
use std::io::Read;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::{SystemTime, UNIX_EPOCH};

use chrono::{DateTime, Local};
use clap::Parser;
use evensong_command::output::Record;
use evensong_command::{code_name, print, print_json, printable, Failure, Maps};
use evensong_core::flight::{self, Entry};
use evensong_proto::cmap::{Answer, Request};
use evensong_proto::control::ControlAnswer;
use evensong_proto::Value;

/// The names of the priorities, indexed by their numbers.
const PRIORITIES: [&str; 9] = ["emerg", "alert", "crit", "error", "warning", "notice", "info", "debug", "trace"];

/// Dump and print the daemon's flight recorder: recent log records, membership and token frames
#[derive(Parser)]
#[command(name = "corosync-blackbox", args_override_self = true)]
struct Arguments {
    /// Print this dump instead of requesting a new one
    file: Option<PathBuf>,
    /// Print JSON
    #[arg(long)]
    json: bool,
}

fn main() -> ExitCode {
    evensong_command::main(run)
}

fn run(arguments: Arguments) -> Result<u8, Failure> {
    let path = arguments.file.map_or_else(dump, Ok)?;
    let entries = read(&path)?;
    if arguments.json {
        let shown = entries.iter().map(|entry| Record {
            time: time(entry).map(|time| time.to_rfc3339()).unwrap_or_default(),
            priority: priority(entry),
            place: &entry.place,
            text: &entry.text,
        });
        print_json(&shown.collect::<Vec<_>>())?;
    } else {
        print(&entries.iter().map(line).collect::<String>());
    }
    Ok(0)
}

/// Makes the daemon log its state and then dump its flight recorder. Returns the path of the dump.
fn dump() -> Result<PathBuf, Failure> {
    let maps = Maps::config().map_err(|error| {
        Failure::connect(&format!("Failed to initialize the cmap API. Error {}", code_name(error)), error)
    })?;
    let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default().as_secs();
    let set = |key: &str| {
        let key = format!("runtime.blackbox.{key}");
        maps.session()
            .ask(Request::Set { key: key.clone(), value: Value::text(now.to_string()) })
            .map_err(|error| Failure::new(format!("Can't set key {key}. Error {}", code_name(error))))
    };
    set("dump_state")?;
    let answer = set("dump_flight_data")?;
    let path = match &answer {
        Some(ControlAnswer::Cmap(Answer::Value { value })) => value.as_text().filter(|path| !path.is_empty()),
        _ => None,
    };
    path.map(PathBuf::from).ok_or_else(|| Failure::new("The daemon could not write the blackbox file; see its log"))
}

fn read(path: &Path) -> Result<Vec<Entry>, Failure> {
    let failed = |error: &dyn std::fmt::Display| Failure::new(format!("{}: {error}", path.display()));
    let mut bytes = Vec::new();
    let file = std::fs::File::open(path).map_err(|error| failed(&error))?;
    file.take(flight::FILE_MAX as u64).read_to_end(&mut bytes).map_err(|error| failed(&error))?;
    flight::decode(&bytes).map_err(|error| {
        failed(&format!("damaged, or not a blackbox file of evensong or libqb 2 on this architecture ({error})"))
    })
}

fn priority(entry: &Entry) -> &'static str {
    PRIORITIES.get(usize::from(entry.priority)).copied().unwrap_or("unknown")
}

fn time(entry: &Entry) -> Option<DateTime<Local>> {
    let utc = DateTime::from_timestamp(i64::try_from(entry.seconds).ok()?, entry.nanos)?;
    Some(utc.with_timezone(&Local))
}

fn line(entry: &Entry) -> String {
    let Entry { place, line, tags, text, .. } = entry;
    let place = printable(place);
    // Control characters are escaped, except tabs, which `qb-blackbox` prints too.
    let text = text.trim_end_matches('\n').split('\t').map(printable).collect::<Vec<_>>().join("\t");
    let time = time(entry).map(|time| time.format("%b %d %H:%M:%S%.3f").to_string());
    let time = time.unwrap_or_else(|| entry.seconds.to_string());
    let mut out = String::new();
    let _infallible = writeln!(out, "{:<7} {time} {place}({line}):{tags}: {text}", priority(entry));
    out
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn control_characters_are_escaped() {
        let line = line(&Entry { place: "\r".into(), text: "a\t\n\x1b[2J\n".into(), ..Entry::default() });
        assert!(line.ends_with(" \\x0D(0):0: a\t\\x0A\\x1B[2J\n"), "{line}");
    }

    #[test]
    fn lines_are_those_of_qb_blackbox() {
        let entry =
            Entry { priority: 4, place: "TOTEM".into(), text: "late".into(), nanos: 7_000_000, ..Entry::default() };
        let line = line(&entry);
        assert!(line.starts_with("warning ") && line.ends_with(".007 TOTEM(0):0: late\n"), "{line}");
    }
}

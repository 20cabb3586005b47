//! `evensong history`: prints the history files as one timeline. It needs no daemon.

use std::io::IsTerminal;
use std::path::PathBuf;

use chrono::{DateTime, Local, NaiveDate, NaiveDateTime, NaiveTime, SecondsFormat, TimeZone};
use evensong_command::output::history::Event;
use evensong_command::output::quorum::ring_text;
use evensong_command::{complain, print, print_json, printable, Failure};
use evensong_daemon::history::{self, Record, Timeline};

use crate::table::folded;

/// Width of the columns before the text.
const INDENT: usize = 31;

#[derive(clap::Args)]
pub struct Options {
    /// History files, or directories with them, of any nodes [default: the daemon's state directory]
    #[arg(value_name = "PATH")]
    paths: Vec<PathBuf>,
    /// Show only events from this time on: an age (90s, 10m, 2h, 7d), YYYY-MM-DD and/or HH:MM:SS, or RFC 3339
    #[arg(long, value_name = "TIME", value_parser = |text: &str| parse_time(text, Local::now()))]
    since: Option<DateTime<Local>>,
    /// The configuration file that names the state directory
    #[arg(short, value_name = "FILE", conflicts_with = "paths")]
    config: Option<PathBuf>,
    /// Print JSON
    #[arg(long)]
    json: bool,
}

fn parse_time(text: &str, now: DateTime<Local>) -> Result<DateTime<Local>, String> {
    let age = [("s", 1), ("m", 60), ("min", 60), ("h", 3600), ("d", 86_400)].iter().find_map(|(unit, seconds)| {
        let count: u32 = text.strip_suffix(unit)?.trim_end().parse().ok()?;
        now.checked_sub_signed(chrono::Duration::seconds(i64::from(count) * seconds))
    });
    let local = || {
        let clock =
            |text: &str| ["%H:%M:%S%.f", "%H:%M"].iter().find_map(|form| NaiveTime::parse_from_str(text, form).ok());
        let (date, time) = match NaiveDate::parse_and_remainder(text, "%Y-%m-%d") {
            Ok((date, "")) => (date, NaiveTime::MIN),
            Ok((date, rest)) => (date, clock(rest.strip_prefix([' ', 'T'])?)?),
            Err(_) => (now.date_naive(), clock(text)?),
        };
        Local.from_local_datetime(&NaiveDateTime::new(date, time)).earliest()
    };
    let exact = || DateTime::parse_from_rfc3339(text).ok().map(Into::into);
    age.or_else(exact)
        .or_else(local)
        .ok_or_else(|| "expected an age such as 10m, or a time such as '2026-12-24 18:00'".to_owned())
}

pub fn run(Options { mut paths, since, config, json }: Options) -> Result<u8, Failure> {
    if let Some(file) = config.as_ref().filter(|file| !file.exists()) {
        return Err(Failure::new(format!("The configuration file {} does not exist", file.display())));
    }
    let is_default = paths.is_empty();
    paths.extend(is_default.then(|| history::directory(config.as_deref())));
    let Timeline { mut records, damaged, skewed } = Timeline::read(&paths).map_err(Failure::new)?;
    for (file, places) in &damaged {
        complain(&format!(
            "{}: skipped damaged or unknown records in {places} place(s)",
            printable(file.as_os_str().as_encoded_bytes())
        ));
    }
    for (node, ms) in skewed {
        let skew = duration(ms);
        complain(&format!(
            "The clock of node {node} was off by up to {skew}, as after a pause of its virtual machine. Its events are \
             sorted by the times at which the other nodes recorded the same changes of membership"
        ));
    }
    if records.is_empty() {
        let hint = if is_default { "; if the daemon uses another configuration file, name it with -c" } else { "" };
        return Err(Failure::new(format!("No history in {}{hint}", paths[0].display())));
    }
    records.retain(|record| since.is_none_or(|since| time(record) >= since));
    match json {
        true => print_json(&events(&records))?,
        false => print(&text(&records, terminal_width())),
    }
    Ok(0)
}

/// The width at which lines are wrapped, or `None` for no wrapping. Output that does not go to a terminal is not
/// wrapped, so that grep finds whole events. Output on a very narrow terminal is not wrapped either.
fn terminal_width() -> Option<usize> {
    let size = std::io::stdout().is_terminal().then(ratatui::crossterm::terminal::size);
    size?.ok().map(|(columns, _)| usize::from(columns)).filter(|columns| *columns >= INDENT + 20)
}

fn time(record: &Record) -> DateTime<Local> {
    i64::try_from(record.time_ms).ok().and_then(DateTime::from_timestamp_millis).unwrap_or_default().into()
}

/// The records for `--json`.
pub fn events(records: &[Record]) -> Vec<Event> {
    let event = |record: &Record| {
        let time = time(record).to_rfc3339_opts(SecondsFormat::Millis, true);
        let Record { node, event, text, duration_ms, cause, charged, link, .. } = record.clone();
        Event { time, node, event, text, duration_ms, cause, charged, link }
    };
    records.iter().map(event).collect()
}

fn duration(ms: u64) -> String {
    match ms {
        0..1000 => format!("{ms} ms"),
        1000..120_000 => format!("{:.1} s", ms as f64 / 1000.0),
        120_000..7_200_000 => format!("{} min", ms / 60_000),
        _ => format!("{} h", ms / 3_600_000),
    }
}

/// The record's text, with a ring id spelled as in the log.
fn description(record: &Record) -> String {
    record.ring().map_or_else(|| record.text.clone(), |id| record.text.replacen(id, &ring_text(id), 1))
}

/// The timeline, with a heading for each day.
pub fn text(records: &[Record], width: Option<usize>) -> String {
    let (mut out, mut day) = (String::new(), None);
    for record in records {
        let time = time(record);
        if day.replace(time.date_naive()) != Some(time.date_naive()) {
            out += &format!(
                "{:<13} NODE  EVENT       (times are UTC{})\n",
                time.format("%Y-%m-%d").to_string(),
                time.format("%:z")
            );
        }
        let mut text = description(record);
        if let Some(ms) = record.duration_ms {
            text += &format!(" [{}]", duration(ms));
        }
        let text = printable(text);
        let head = format!("{}  {:>4}  {:<10} ", time.format("%H:%M:%S%.3f"), record.node, printable(&record.event));
        let text_width = width.map(|width| width.saturating_sub(head.chars().count()));
        let lines: Vec<String> =
            text_width.map_or_else(|| vec![text.clone()], |text_width| folded(&text, text_width).collect());
        out += &format!("{head}{}\n", lines.join(&format!("\n{:INDENT$}", "")));
    }
    out
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn since_takes_ages_and_times() {
        let now = Local.with_ymd_and_hms(2026, 12, 24, 18, 0, 0).single().expect("a time");
        let before = |text| parse_time(text, now).map(|time| (now - time).num_seconds()).ok();
        let texts = [
            "90s",
            "10m",
            "10 min",
            "2h",
            "17:59",
            "2026-12-24",
            "2026-12-24 17:00:30",
            "2026-12-24T17:00",
            &now.to_rfc3339(),
        ];
        assert_eq!(texts.map(before), [90, 600, 600, 7200, 60, 64_800, 3570, 3600, 0].map(Some));
        assert_eq!(["", "10", "-1h", "25:00", "2026-13-01", "4294967295d"].map(before), [None; 6]);
    }

    #[test]
    fn a_narrow_terminal_gets_wrapped_text_and_no_control_characters() {
        let long = format!("Link 1 to \u{1b}[2J {} is down", "node3 ".repeat(20));
        let records = [
            Record { node: 3, duration_ms: Some(2500), ..Record::new("membership", long) },
            Record { time_ms: u64::MAX, ..Record::default() },
        ];
        let shown = text(&records, Some(80));
        assert!(shown.lines().all(|line| line.chars().count() <= 80) && !shown.contains('\u{1b}'), "{shown}");
        assert!(
            shown.contains("     3  membership Link 1 to \\x1B[2J node3") && shown.contains("[2.5 s]\n"),
            "{shown}"
        );
        assert_eq!(text(&records, None).lines().count(), 4);
    }
}

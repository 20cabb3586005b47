//! Formats log lines as corosync 3.1 does.
//!
//! - standard error: `Nov 30 23:16:12.713 notice  [MAIN  ] text`
//! - file: `Nov 30 23:16:12.713 [PID] host program notice  [MAIN  ] text`
//! - system log: `<PRI>Nov 30 23:16:12 program[PID]:   [MAIN  ] text`

use std::fmt::Write;
use std::panic::Location;
use std::time::{SystemTime, UNIX_EPOCH};

use evensong_proto::text::printable;

use super::level::{Level, LogConfig, Subsystem, Timestamp};
use crate::sys::clock::local_time;

const MONTHS: [&str; 12] = ["Jan", "Feb", "Mar", "Apr", "May", "Jun", "Jul", "Aug", "Sep", "Oct", "Nov", "Dec"];

/// A log message.
#[derive(Clone, Debug)]
pub struct Record {
    /// Its importance.
    pub level: Level,
    /// The subsystem that logged it.
    pub subsystem: Subsystem,
    /// When it was logged.
    pub time: SystemTime,
    /// The message text.
    pub text: String,
    /// Where it was written.
    pub source: &'static Location<'static>,
}

/// The options for the format of a line, and the parts that are the same in every line.
#[derive(Clone, Debug)]
pub struct Format {
    timestamp: Timestamp,
    fileline: bool,
    module: bool,
    ident: String,
    host: String,
    pid: u32,
}

impl Format {
    /// The format that `config` asks for.
    pub fn new(config: &LogConfig) -> Format {
        let host = nix::unistd::gethostname().map(|name| name.to_string_lossy().into_owned());
        Format {
            timestamp: config.timestamp,
            fileline: config.fileline,
            module: config.function_name,
            ident: config.ident.clone(),
            host: host.unwrap_or_else(|_| "localhost".to_owned()),
            pid: std::process::id(),
        }
    }

    /// A line for standard error, newline included.
    pub fn for_stderr(&self, record: &Record) -> String {
        let mut line = String::with_capacity(record.text.len() + 64);
        time(&mut line, record.time, self.timestamp);
        let _ = write!(line, "{:<7} ", record.level.word());
        self.body(&mut line, record);
        line.push('\n');
        line
    }

    /// A line for a file, newline included.
    pub fn for_file(&self, record: &Record) -> String {
        let mut line = String::with_capacity(record.text.len() + 96);
        time(&mut line, record.time, self.timestamp);
        let _ = write!(line, "[{}] {} {} {:<7} ", self.pid, self.host, self.ident, record.level.word());
        self.body(&mut line, record);
        line.push('\n');
        line
    }

    /// A datagram for the system log.
    pub fn for_syslog(&self, record: &Record, facility: u8) -> String {
        let mut line = String::with_capacity(record.text.len() + 64);
        let _ = write!(line, "<{}>", u32::from(facility) * 8 + u32::from(record.level.syslog_code()));
        time(&mut line, record.time, Timestamp::On);
        let _ = write!(line, "{}[{}]:   ", self.ident, self.pid);
        self.body(&mut line, record);
        line
    }

    fn body(&self, line: &mut String, record: &Record) {
        // Writing to a string cannot fail, here and above.
        let _ = write!(line, "[{:<6}] ", record.subsystem.name());
        let file = record.source.file();
        let number = record.source.line();
        match (self.fileline, self.module) {
            (true, true) => write!(line, "{file}:{}:{number} ", module_of(file)),
            (true, false) => write!(line, "{file}:{number} "),
            (false, true) => write!(line, "{} ", module_of(file)),
            (false, false) => Ok(()),
        }
        .unwrap_or_default();
        // Escape control characters, so that a message is always one line.
        line.push_str(&printable(record.text.trim_end()));
    }
}

/// The module of a source file, such as `core::ring::visit`. It stands in for the function, whose name is not known.
fn module_of(file: &str) -> String {
    let path = file.trim_end_matches(".rs").trim_end_matches("/mod");
    path.replace("/src/", "/").replace('/', "::")
}

fn time(line: &mut String, time: SystemTime, style: Timestamp) {
    let since = time.duration_since(UNIX_EPOCH).unwrap_or_default();
    let local = local_time(i64::try_from(since.as_secs()).unwrap_or(0));
    let stamp = || {
        format!("{} {:02} {:02}:{:02}:{:02}", MONTHS[local.month], local.day, local.hour, local.minute, local.second)
    };
    match style {
        Timestamp::Off => {}
        Timestamp::On => line.push_str(&format!("{} ", stamp())),
        Timestamp::HighResolution => line.push_str(&format!("{}.{:03} ", stamp(), since.subsec_millis())),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::time::Duration;

    fn record(text: &str) -> Record {
        Record {
            level: Level::Notice,
            subsystem: Subsystem::Main,
            time: UNIX_EPOCH + Duration::from_millis(1_700_000_000_042),
            text: text.to_owned(),
            source: Location::caller(),
        }
    }

    #[test]
    fn lines_have_the_format_of_corosync() {
        let config = LogConfig { timestamp: Timestamp::Off, ..LogConfig::default() };
        let format = Format::new(&config);
        assert_eq!(format.for_stderr(&record("hello")), "notice  [MAIN  ] hello\n");
        let file = format.for_file(&record("hello"));
        assert!(file.starts_with(&format!("[{}] ", std::process::id())), "{file}");
        assert!(file.ends_with(" evensongd notice  [MAIN  ] hello\n"), "{file}");
        let syslog = format.for_syslog(&record("hello"), 3);
        // The priority is 8 times the facility (3, daemon) plus the level (5, notice).
        assert!(syslog.starts_with("<29>Nov 1"), "{syslog}");
        assert!(syslog.ends_with(&format!("evensongd[{}]:   [MAIN  ] hello", std::process::id())), "{syslog}");
    }

    /// Many syslog configurations drop debug messages, so these are sent at priority info, as corosync does.
    #[test]
    fn debug_messages_go_to_syslog_as_info() {
        let format = Format::new(&LogConfig::default());
        for (level, priority) in [(Level::Info, "<30>"), (Level::Debug, "<30>"), (Level::Trace, "<31>")] {
            let line = format.for_syslog(&Record { level, ..record("x") }, 3);
            assert!(line.starts_with(priority), "{line}");
        }
    }

    #[test]
    fn a_line_shows_milliseconds_and_the_source_location_and_escapes_control_characters() {
        let config = LogConfig { fileline: true, function_name: true, ..LogConfig::default() };
        let record = record("a\nb\u{1b}[1m\n");
        let line = Format::new(&config).for_stderr(&record);
        assert!(line.contains(".042 notice "), "{line}");
        let source = format!("daemon/src/log/format.rs:daemon::log::format:{}", record.source.line());
        assert!(line.ends_with(&format!("[MAIN  ] {source} a\\x0Ab\\x1B[1m\n")), "{line}");
    }
}

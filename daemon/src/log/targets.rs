//! The ends of the log: standard error, files, the system log. Used by the log's own thread
//! only, so a write that blocks holds up nothing but other messages.

use std::collections::BTreeMap;
use std::fs::{File, OpenOptions};
use std::io::{self, Write};
use std::os::fd::AsRawFd;
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};

use nix::fcntl::{fcntl, FcntlArg, OFlag};

use super::format::{Format, Record};
use super::level::{Level, LogConfig, Subsystem};
use super::syslog::Syslog;

/// All targets of a configuration.
pub struct Targets {
    config: LogConfig,
    format: Format,
    files: BTreeMap<PathBuf, LogFile>,
    syslog: Syslog,
}

struct LogFile {
    file: Option<File>,
    /// Whether a failure has been reported since the last success.
    failing: bool,
}

/// Never waits: a pipe that nobody reads yet takes what it has room for, the rest is missing there.
fn open(path: &Path) -> io::Result<File> {
    let mut options = OpenOptions::new();
    options.append(true).create(true).mode(0o640).custom_flags(libc::O_NONBLOCK);
    match options.open(path) {
        Err(error) if error.raw_os_error() == Some(libc::ENXIO) => options.read(true).open(path),
        file => {
            let file = file?;
            fcntl(file.as_raw_fd(), FcntlArg::F_SETFL(OFlag::O_APPEND))?;
            Ok(file)
        }
    }
}

impl Targets {
    /// Opens the targets. Files that cannot be opened are left out; the messages say which.
    pub fn open(config: LogConfig) -> (Targets, Vec<String>) {
        let mut complaints = Vec::new();
        let mut files = BTreeMap::new();
        for target in config.subsystems.values().chain([&config.general]) {
            let Some(path) = target.logfile.as_ref().filter(|_| target.to_logfile) else { continue };
            if files.contains_key(path) {
                continue;
            }
            let file = open(path).map_err(|error| {
                complaints.push(format!("cannot write to log file {}: {error}; continuing without it", path.display()));
            });
            files.insert(path.clone(), LogFile { failing: file.is_err(), file: file.ok() });
        }
        let format = Format::new(&config);
        (Targets { config, format, files, syslog: Syslog::default() }, complaints)
    }

    /// Goes over to another configuration, if it is one; says what cannot be opened.
    pub fn reconfigure(&mut self, config: LogConfig) -> Vec<String> {
        if config == self.config {
            return Vec::new();
        }
        let (targets, complaints) = Targets::open(config);
        *self = targets;
        complaints
    }

    /// Opens the files again, for a log rotation; whether all could be opened. What cannot be
    /// opened again stays as it was.
    pub fn reopen(&mut self) -> bool {
        let mut all = true;
        for (path, file) in &mut self.files {
            match open(path) {
                Ok(opened) => *file = LogFile { file: Some(opened), failing: false },
                Err(_) => all = false,
            }
        }
        all
    }

    /// Writes a message to all targets that want it.
    pub fn write(&mut self, record: &Record) {
        let target = self.config.target(record.subsystem).clone();
        let wanted = |level: Option<Level>| level.is_some_and(|level| record.level <= level);
        if wanted(target.stderr_level()) {
            // Nobody can be told about a broken standard error.
            let _ = io::stderr().write_all(self.format.for_stderr(record).as_bytes());
        }
        if wanted(target.syslog_level()) {
            self.send_to_syslog(record, target.syslog_facility);
        }
        if wanted(target.file_level()) {
            if let Some(complaint) = target.logfile.and_then(|path| self.put_into_file(&path, record)) {
                self.complain(complaint, record);
            }
        }
    }

    /// Returns what to say when writing begins to fail.
    fn put_into_file(&mut self, path: &Path, record: &Record) -> Option<String> {
        let line = self.format.for_file(record);
        let file = self.files.get_mut(path)?;
        match file.file.as_mut()?.write_all(line.as_bytes()) {
            Ok(()) => {
                file.failing = false;
                None
            }
            Err(error) => {
                let first = !std::mem::replace(&mut file.failing, true);
                first
                    .then(|| format!("writing to log file {} failed: {error}; messages are being lost", path.display()))
            }
        }
    }

    /// Tells the other targets about a failing file.
    fn complain(&mut self, text: String, because: &Record) {
        let record = Record { level: Level::Error, subsystem: Subsystem::Main, text, ..because.clone() };
        if self.config.general.to_stderr {
            let _ = io::stderr().write_all(self.format.for_stderr(&record).as_bytes());
        }
        if self.config.general.to_syslog {
            self.send_to_syslog(&record, self.config.general.syslog_facility);
        }
    }

    /// A system log that is absent, or does not keep up for long, loses messages.
    fn send_to_syslog(&mut self, record: &Record, facility: u8) {
        let line = self.format.for_syslog(record, facility);
        self.syslog.send(&line, |lost| {
            let text = format!("{lost} messages were dropped: syslog is too slow");
            let record = Record { level: Level::Warning, subsystem: Subsystem::Main, text, ..record.clone() };
            self.format.for_syslog(&record, facility)
        });
    }
}

//! The log targets: standard error, files and syslog. Only the logging thread writes to them, so a blocking write
//! delays nothing but other log messages.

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

/// Opens a log file without blocking. A FIFO without a reader is opened for reading too and stays non-blocking, so it
/// buffers what fits and drops the rest.
fn open(path: &Path) -> io::Result<File> {
    let mut options = OpenOptions::new();
    options.append(true).create(true).mode(0o640).custom_flags(libc::O_NONBLOCK);
    match options.open(path) {
        Err(error) if error.raw_os_error() == Some(libc::ENXIO) => options.read(true).open(path),
        file => {
            let file = file?;
            // This clears `O_NONBLOCK`, which was needed only for opening.
            fcntl(file.as_raw_fd(), FcntlArg::F_SETFL(OFlag::O_APPEND))?;
            Ok(file)
        }
    }
}

impl Targets {
    /// Opens the targets. Files that cannot be opened are skipped, and an error message is returned for each.
    pub fn open(config: LogConfig) -> (Targets, Vec<String>) {
        let mut errors = Vec::new();
        let mut files = BTreeMap::new();
        for target in config.subsystems.values().chain([&config.general]) {
            let Some(path) = target.logfile.as_ref().filter(|_| target.to_logfile) else { continue };
            if files.contains_key(path) {
                continue;
            }
            let file = open(path).map_err(|error| {
                errors.push(format!("cannot write to log file {}: {error}; continuing without it", path.display()));
            });
            files.insert(path.clone(), LogFile { failing: file.is_err(), file: file.ok() });
        }
        let format = Format::new(&config);
        (Targets { config, format, files, syslog: Syslog::default() }, errors)
    }

    /// Switches to `config` if it differs from the current one. Returns an error message for each file that cannot be
    /// opened.
    pub fn reconfigure(&mut self, config: LogConfig) -> Vec<String> {
        if config == self.config {
            return Vec::new();
        }
        let (targets, errors) = Targets::open(config);
        *self = targets;
        errors
    }

    /// Reopens the files after a log rotation, and returns whether all could be opened. If one cannot, its previous
    /// descriptor stays in use.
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

    /// Writes a message to each target whose level includes it.
    pub fn write(&mut self, record: &Record) {
        let target = self.config.target(record.subsystem).clone();
        let wanted = |level: Option<Level>| level.is_some_and(|level| record.level <= level);
        if wanted(target.stderr_level()) {
            // A failed write to standard error cannot be reported anywhere.
            let _ = io::stderr().write_all(self.format.for_stderr(record).as_bytes());
        }
        if wanted(target.syslog_level()) {
            self.send_to_syslog(record, target.syslog_facility);
        }
        if wanted(target.file_level()) {
            if let Some(message) = target.logfile.and_then(|path| self.put_into_file(&path, record)) {
                self.report_file_error(message, record);
            }
        }
    }

    /// Writes a record to a file. Returns an error message for the first of a series of failed writes.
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

    /// Reports a failing log file to standard error and syslog, if the general settings enable them. The report takes
    /// its time and source from `because`, the record that could not be written.
    fn report_file_error(&mut self, text: String, because: &Record) {
        let record = Record { level: Level::Error, subsystem: Subsystem::Main, text, ..because.clone() };
        if self.config.general.to_stderr {
            let _ = io::stderr().write_all(self.format.for_stderr(&record).as_bytes());
        }
        if self.config.general.to_syslog {
            self.send_to_syslog(&record, self.config.general.syslog_facility);
        }
    }

    /// Sends a record to syslog. It is lost if syslog is not running or stays too slow.
    fn send_to_syslog(&mut self, record: &Record, facility: u8) {
        let line = self.format.for_syslog(record, facility);
        self.syslog.send(&line, |lost| {
            let text = format!("{lost} messages were dropped: syslog is too slow");
            let record = Record { level: Level::Warning, subsystem: Subsystem::Main, text, ..record.clone() };
            self.format.for_syslog(&record, facility)
        });
    }
}

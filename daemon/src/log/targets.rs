//! The log targets: standard error, files and syslog. Only the logging thread writes to them, so a blocking write
//! delays nothing but other log messages.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, Write};
use std::path::{Path, PathBuf};

use evensong_proto::Status;

use super::failure::report_failure;
use super::file;
use super::format::{Format, Record};
use super::level::{Level, LogConfig, Subsystem};
use super::syslog::Syslog;
use crate::failures::{self, Operation};

/// All targets of a configuration.
pub struct Targets {
    config: LogConfig,
    format: Format,
    files: BTreeMap<PathBuf, LogFile>,
    syslog: Syslog,
}

struct LogFile {
    file: Option<File>,
    /// The latest error, unless a success has followed it.
    error: Option<String>,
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
            let file = file::open(path, None).inspect_err(|error| {
                errors.push(format!("cannot write to log file {}: {error}; continuing without it", path.display()));
            });
            files
                .insert(path.clone(), LogFile { error: file.as_ref().err().map(ToString::to_string), file: file.ok() });
        }
        let targets = Targets { format: Format::new(&config), config, files, syslog: Syslog::default() };
        targets.list_failure();
        (targets, errors)
    }

    /// Lists the first file that fails, if any, for `evensong status`.
    fn list_failure(&self) {
        match self.files.iter().find_map(|(path, file)| Some((path, file.error.as_ref()?))) {
            Some((path, error)) => failures::set(Operation::Log, format!("{}: {error}", path.display())),
            None => failures::clear(Operation::Log),
        }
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

    /// Reopens the files after a log rotation. If one cannot be opened, its previous descriptor stays in use, and the
    /// result is the code for the first such error.
    pub fn reopen(&mut self) -> Status {
        let mut status = Status::Ok;
        for (path, log_file) in &mut self.files {
            match file::open(path, log_file.file.as_ref()) {
                Ok(opened) => *log_file = LogFile { file: Some(opened), error: None },
                Err(error) => {
                    report_failure(Operation::Log, format!("reopening {}: {error}", path.display()));
                    if status == Status::Ok {
                        status = file::status_of(&error);
                    }
                }
            }
        }
        self.list_failure();
        status
    }

    /// Writes a message to each target whose level includes it.
    pub fn write(&mut self, record: &Record) {
        let target = self.config.target(record.subsystem).clone();
        let wanted = |level: Option<Level>| level.is_some_and(|level| record.level <= level);
        if wanted(target.stderr_level()) {
            self.put_into_stderr(record);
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

    fn put_into_stderr(&self, record: &Record) {
        let write = || io::stderr().write_all(self.format.for_stderr(record).as_bytes());
        match failures::watch(Operation::Log, "standard error", write) {
            // The program that has started the daemon may have exited since, and nobody misses its share of the log.
            Err(error) if error.kind() != io::ErrorKind::BrokenPipe => {
                failures::record(Operation::Log, format!("standard error: {error}"));
            }
            _ => {}
        }
    }

    /// Writes a record to a file. Returns an error message for the first of a series of failed writes.
    fn put_into_file(&mut self, path: &Path, record: &Record) -> Option<String> {
        let line = self.format.for_file(record);
        let file = self.files.get_mut(path)?;
        let open = file.file.as_mut()?;
        let written = failures::watch(Operation::Log, path.display(), || open.write_all(line.as_bytes()));
        let before = std::mem::replace(&mut file.error, written.as_ref().err().map(ToString::to_string));
        if before != file.error {
            self.list_failure();
        }
        let error = written.err().filter(|_| before.is_none())?;
        Some(format!("writing to log file {} failed: {error}; messages are being lost", path.display()))
    }

    /// Reports a failing log file to standard error and syslog, if the general settings enable them. The report takes
    /// its time and source from `because`, the record that could not be written.
    fn report_file_error(&mut self, text: String, because: &Record) {
        let record = Record { level: Level::Error, subsystem: Subsystem::Main, text, ..because.clone() };
        if self.config.general.to_stderr {
            self.put_into_stderr(&record);
        }
        if self.config.general.to_syslog {
            self.send_to_syslog(&record, self.config.general.syslog_facility);
        }
    }

    /// Sends a record to syslog. It is lost if syslog is not running or stays too slow.
    fn send_to_syslog(&mut self, record: &Record, facility: u8) {
        let line = self.format.for_syslog(record, facility);
        self.syslog.send(&line, |lost| {
            failures::record(Operation::Log, "syslog is too slow");
            let text = format!("{lost} messages were dropped: syslog is too slow");
            let record = Record { level: Level::Warning, subsystem: Subsystem::Main, text, ..record.clone() };
            self.format.for_syslog(&record, facility)
        });
    }
}

//! Log levels, subsystems, and the logger's settings from the `logging` section.

use std::collections::BTreeMap;
use std::path::PathBuf;

/// Importance of a message, most important first; the numbers up to `Debug` are those of syslog.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[repr(u8)]
pub enum Level {
    /// The daemon cannot go on.
    Emerg = 0,
    /// Someone must act at once.
    Alert = 1,
    /// A part has failed.
    Crit = 2,
    /// An operation has failed.
    Error = 3,
    /// Something is likely wrong.
    Warning = 4,
    /// A normal event of interest to operators.
    Notice = 5,
    /// Routine activity.
    Info = 6,
    /// Debugging detail.
    Debug = 7,
    /// Debugging detail for every step.
    Trace = 8,
}

impl Level {
    /// The word in log lines.
    pub fn word(self) -> &'static str {
        match self {
            Level::Emerg => "emerg",
            Level::Alert => "alert",
            Level::Crit => "crit",
            Level::Error => "error",
            Level::Warning => "warning",
            Level::Notice => "notice",
            Level::Info => "info",
            Level::Debug => "debug",
            Level::Trace => "trace",
        }
    }

    /// Parses the name of a level, ignoring case. `trace` is not accepted; only the `debug` setting enables that level.
    pub fn from_word(word: &str) -> Option<Level> {
        Some(match word.to_ascii_lowercase().as_str() {
            "emerg" => Level::Emerg,
            "alert" => Level::Alert,
            "crit" => Level::Crit,
            "err" | "error" => Level::Error,
            "warning" => Level::Warning,
            "notice" => Level::Notice,
            "info" => Level::Info,
            "debug" => Level::Debug,
            _ => return None,
        })
    }

    /// The syslog priority. Many syslog configurations drop debug messages, so these are sent as info, as corosync
    /// does. Syslog has no trace level, so trace is sent as debug.
    pub fn syslog_code(self) -> u8 {
        match self {
            Level::Debug => Level::Info as u8,
            Level::Trace => Level::Debug as u8,
            other => other as u8,
        }
    }
}

/// The part of the daemon that a message comes from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u8)]
pub enum Subsystem {
    /// Startup, shutdown, and everything without its own subsystem.
    Main,
    /// The configuration.
    Config,
    /// The ring.
    Totem,
    /// The service framework.
    Serv,
    /// Local clients.
    Ipc,
    /// Closed process groups.
    Cpg,
    /// Extended virtual synchrony.
    Evs,
    /// The configuration map.
    Cmap,
    /// The CFG service: reload, shutdown and node status.
    Cfg,
    /// Quorum.
    Quorum,
    /// The votequorum service.
    Votequorum,
    /// The load test.
    Pload,
    /// Limits for memory and load.
    Mon,
    /// The watchdog.
    Wd,
    /// The links of the knet transport.
    Knet,
    /// Service synchronization.
    Sync,
}

impl Subsystem {
    /// All subsystems, in the order of their discriminants.
    pub const ALL: [Subsystem; 16] = [
        Subsystem::Main,
        Subsystem::Config,
        Subsystem::Totem,
        Subsystem::Serv,
        Subsystem::Ipc,
        Subsystem::Cpg,
        Subsystem::Evs,
        Subsystem::Cmap,
        Subsystem::Cfg,
        Subsystem::Quorum,
        Subsystem::Votequorum,
        Subsystem::Pload,
        Subsystem::Mon,
        Subsystem::Wd,
        Subsystem::Knet,
        Subsystem::Sync,
    ];

    /// The name in log lines and in `logger_subsys { subsys: NAME }`.
    pub fn name(self) -> &'static str {
        match self {
            Subsystem::Main => "MAIN",
            Subsystem::Config => "CONFIG",
            Subsystem::Totem => "TOTEM",
            Subsystem::Serv => "SERV",
            Subsystem::Ipc => "IPC",
            Subsystem::Cpg => "CPG",
            Subsystem::Evs => "EVS",
            Subsystem::Cmap => "CMAP",
            Subsystem::Cfg => "CFG",
            Subsystem::Quorum => "QUORUM",
            Subsystem::Votequorum => "VOTEQ",
            Subsystem::Pload => "PLOAD",
            Subsystem::Mon => "MON",
            Subsystem::Wd => "WD",
            Subsystem::Knet => "KNET",
            Subsystem::Sync => "SYNC",
        }
    }
}

/// Time at the start of a line on standard error and in files.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Timestamp {
    /// None.
    Off,
    /// Seconds.
    On,
    /// Milliseconds.
    #[default]
    HighResolution,
}

/// The `debug` setting, which enables debug messages regardless of the configured priorities.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Debug {
    /// The configured priorities apply.
    #[default]
    Off,
    /// Debug messages.
    On,
    /// Debug and trace messages.
    Trace,
}

/// Facility `daemon` of the system log.
pub const FACILITY_DAEMON: u8 = 3;

/// The destinations of a subsystem's messages, and the minimum level for each.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Target {
    /// Whether messages go to standard error.
    pub to_stderr: bool,
    /// Whether messages go to the system log.
    pub to_syslog: bool,
    /// Whether messages go to `logfile`.
    pub to_logfile: bool,
    /// The path of the log file.
    pub logfile: Option<PathBuf>,
    /// Facility number in the system log.
    pub syslog_facility: u8,
    /// Least important level for the system log.
    pub syslog_priority: Level,
    /// Least important level for the file and standard error.
    pub logfile_priority: Level,
    /// Unless it is `Off`, this overrides `syslog_priority` and `logfile_priority`.
    pub debug: Debug,
}

impl Default for Target {
    fn default() -> Target {
        Target {
            to_stderr: true,
            to_syslog: true,
            to_logfile: false,
            logfile: None,
            syslog_facility: FACILITY_DAEMON,
            syslog_priority: Level::Info,
            logfile_priority: Level::Info,
            debug: Debug::Off,
        }
    }
}

impl Target {
    /// The level that `debug` puts in place of the configured priorities, if it is on.
    fn debug_override(&self) -> Option<Level> {
        match self.debug {
            Debug::Off => None,
            Debug::On => Some(Level::Debug),
            Debug::Trace => Some(Level::Trace),
        }
    }

    /// Least important level that the system log gets, if it gets any.
    pub fn syslog_level(&self) -> Option<Level> {
        self.to_syslog.then(|| self.debug_override().unwrap_or(self.syslog_priority))
    }

    /// Least important level that standard error gets, if it gets any.
    pub fn stderr_level(&self) -> Option<Level> {
        self.to_stderr.then(|| self.debug_override().unwrap_or(self.logfile_priority))
    }

    /// Least important level that the file gets, if there is one.
    pub fn file_level(&self) -> Option<Level> {
        (self.to_logfile && self.logfile.is_some()).then(|| self.debug_override().unwrap_or(self.logfile_priority))
    }

    /// Least important level that goes anywhere.
    pub fn level(&self) -> Option<Level> {
        self.syslog_level().max(self.stderr_level()).max(self.file_level())
    }
}

/// Settings of the log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LogConfig {
    /// Name of the program in files and the system log.
    pub ident: String,
    /// Time at the start of lines.
    pub timestamp: Timestamp,
    /// Whether file and line of the source are shown.
    pub fileline: bool,
    /// Whether the source module is shown. It stands in for the function name, which Rust does not provide.
    pub function_name: bool,
    /// Whether the flight recorder runs.
    pub blackbox: bool,
    /// The settings for all subsystems without their own entry.
    pub general: Target,
    /// Subsystems with settings of their own, by name in capitals.
    pub subsystems: BTreeMap<String, Target>,
}

impl Default for LogConfig {
    fn default() -> LogConfig {
        LogConfig {
            ident: "evensongd".to_owned(),
            timestamp: Timestamp::default(),
            fileline: false,
            function_name: false,
            blackbox: true,
            general: Target::default(),
            subsystems: BTreeMap::new(),
        }
    }
}

impl LogConfig {
    /// The effective settings of a subsystem.
    pub fn target(&self, subsystem: Subsystem) -> &Target {
        self.subsystems.get(subsystem.name()).unwrap_or(&self.general)
    }
}

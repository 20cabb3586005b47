//! Converts the `logging` section into the logger's settings.

use std::path::Path;
use std::sync::Arc;

use evensong_core::map::Map;

use super::system::resolve_in_start_dir;
use crate::config::keys::table::{kind, FACILITIES};
use crate::config::keys::tree::{Entry, Section, Tree};
use crate::config::keys::validate::{self, check_value};
use crate::config::problem::{Place, Problem, Problems};
use crate::log::{Debug, Level, LogConfig, Subsystem, Target, Timestamp};

/// Builds the settings. Invalid values in `logging_daemon` sections for corosync are reported here; `keys::validate`
/// has already reported those in `logging` and `logger_subsys`.
pub fn build(root: &Section, ident: &str, problems: &mut Problems) -> LogConfig {
    let mut config = LogConfig { ident: ident.to_owned(), ..LogConfig::default() };
    // A `logging_daemon` section with `name: corosync` applies to this daemon. It acts like `logging`, or like
    // `logger_subsys` if it names a subsystem.
    let text = |section: &Section, key: &str| {
        let entry = section.entries.iter().rfind(|entry| entry.key == key);
        entry.map(|entry| entry.value.clone()).unwrap_or_default()
    };
    let daemons = root.all("logging.logging_daemon").into_iter();
    let (own, others): (Vec<&Section>, Vec<&Section>) =
        daemons.partition(|section| text(section, "name") == "corosync");
    let mut values = Problems::default();
    for entry in own.iter().flat_map(|section| &section.entries) {
        if let Some(kind) = kind("logging", &entry.key) {
            check_value(&format!("logging.logging_daemon.{}", entry.key), entry, kind, &mut values);
        }
    }
    problems.append_tolerated(values);
    let (subsystems, general): (Vec<&Section>, _) =
        own.into_iter().partition(|section| !text(section, "subsys").is_empty());
    for section in root.all("logging").into_iter().chain(general) {
        for entry in deprecated_first(section.entries.iter()) {
            match (entry.key.as_str(), entry.value.as_str()) {
                ("timestamp", "on") => config.timestamp = Timestamp::On,
                ("timestamp", "off") => config.timestamp = Timestamp::Off,
                ("timestamp", "hires") => config.timestamp = Timestamp::HighResolution,
                ("fileline", word) => config.fileline = word == "on",
                ("function_name", word) => config.function_name = word == "on",
                ("blackbox", word) => config.blackbox = word != "off",
                _ => set(&mut config.general, "logging", entry, problems),
            }
        }
    }
    for section in root.all("logging.logger_subsys").into_iter().chain(subsystems) {
        subsystem(&mut config, section, problems);
    }
    for section in others {
        if text(section, "name").is_empty() {
            problems.flaw(&section.at, "logging.logging_daemon.name", "missing: name the daemon to configure");
        } else {
            problems.info(&section.at, &section.path, "ignored: it applies to another daemon");
        }
    }
    config
}

/// Builds the settings from the current `logging.*` keys of cmap, and returns the problems found in them.
pub fn from_map(map: &Map, ident: &str) -> (LogConfig, Vec<Problem>) {
    let at = Place { file: Arc::from(Path::new("configuration map")), line: 0 };
    let mut logging = Section::new("logging", &at);
    for (key, value) in map.iter("logging.") {
        let Some(value) = value.as_text() else { continue };
        let entry = |key: &str| Entry { key: key.to_owned(), value: value.to_owned(), at: at.clone() };
        match key.split('.').collect::<Vec<_>>()[1..] {
            [key] => logging.entries.push(entry(key)),
            ["logger_subsys", name, key] => {
                let known = logging.sections.iter_mut().find(|section| section.entries[0].value == name);
                if let Some(section) = known {
                    section.entries.push(entry(key));
                } else {
                    let mut section = Section::new("logging.logger_subsys", &at);
                    section.entries =
                        vec![Entry { key: "subsys".into(), value: name.into(), at: at.clone() }, entry(key)];
                    logging.sections.push(section);
                }
            }
            _ => {}
        }
    }
    let mut root = Section::new("", &at);
    root.sections.push(logging);
    let mut problems = Problems::default();
    validate::check(&Tree { root: root.clone(), balanced: true }, &mut problems);
    (build(&root, ident, &mut problems), problems.into_sorted())
}

fn subsystem(config: &mut LogConfig, section: &Section, problems: &mut Problems) {
    let Some(name) = section.entries.iter().rfind(|entry| entry.key == "subsys" && !entry.value.is_empty()) else {
        problems.error(&section.at, "logging.logger_subsys.subsys", "missing: name the subsystem to configure");
        return;
    };
    // `known` is the name under which the logger looks up the subsystem. The subsystem need not exist.
    let known = name.value.to_ascii_uppercase();
    let mut target = config.subsystems.get(&known).unwrap_or(&config.general).clone();
    // If a key is repeated in this section, the first value applies, as in corosync.
    for entry in deprecated_first(section.entries.iter().rev().filter(|entry| entry.key != "subsys")) {
        set(&mut target, "logging.logger_subsys", entry, problems);
    }
    if !Subsystem::ALL.iter().any(|subsystem| subsystem.name() == known) {
        let names: Vec<&str> = Subsystem::ALL.iter().map(|subsystem| subsystem.name()).collect();
        problems
            .info(&name.at, "logging.logger_subsys.subsys", format!("{} does not exist in this build", name.value))
            .hint(format!("valid subsystems: {}", names.join(", ")));
    }
    if let Some(entry) = section.get("to_logfile").filter(|_| target.to_logfile && target.logfile.is_none()) {
        problems.warning(&entry.at, &section.key_path("to_logfile"), "logfile is not set, so no log file is written");
    }
    config.subsystems.insert(known, target);
}

/// Lets the current name of a key override its deprecated one. cmap does not keep their order in the file, so this gives
/// a start and a reload the same result.
fn deprecated_first<'a>(entries: impl Iterator<Item = &'a Entry>) -> Vec<&'a Entry> {
    let mut entries: Vec<&Entry> = entries.collect();
    entries.sort_by_key(|entry| !matches!(entry.key.as_str(), "to_file" | "syslog_level"));
    entries
}

fn set(target: &mut Target, section: &str, entry: &Entry, problems: &mut Problems) {
    let word = entry.value.as_str();
    let on = match word {
        "yes" | "on" => Some(true),
        "no" | "off" => Some(false),
        _ => None,
    };
    let old_name = |now: &str, problems: &mut Problems| {
        let path = format!("{section}.{}", entry.key);
        problems.warning(&entry.at, &path, "deprecated name").hint(format!("use {now}"));
    };
    match entry.key.as_str() {
        "to_stderr" => target.to_stderr = on.unwrap_or(target.to_stderr),
        "to_syslog" => target.to_syslog = on.unwrap_or(target.to_syslog),
        "to_logfile" => target.to_logfile = on.unwrap_or(target.to_logfile),
        "to_file" => {
            old_name("to_logfile", problems);
            target.to_logfile = on.unwrap_or(target.to_logfile);
        }
        "logfile" if !word.is_empty() => target.logfile = Some(resolve_in_start_dir(word)),
        "logfile_priority" => target.logfile_priority = Level::from_word(word).unwrap_or(target.logfile_priority),
        "syslog_priority" => target.syslog_priority = Level::from_word(word).unwrap_or(target.syslog_priority),
        "syslog_level" => {
            old_name("syslog_priority", problems);
            target.syslog_priority = Level::from_word(word).unwrap_or(target.syslog_priority);
        }
        "syslog_facility" => target.syslog_facility = facility(word).unwrap_or(target.syslog_facility),
        "debug" => {
            target.debug = match word {
                "on" => Debug::On,
                "trace" => Debug::Trace,
                _ => Debug::Off,
            }
        }
        _ => {}
    }
}

/// The number of a facility (`syslog.h`).
fn facility(word: &str) -> Option<u8> {
    if let Some(local) = word.strip_prefix("local").and_then(|digit| digit.parse::<u8>().ok()) {
        return (local < 8).then_some(16 + local);
    }
    FACILITIES.contains(&word).then_some(match word {
        "kern" => 0,
        "user" => 1,
        "mail" => 2,
        "daemon" => 3,
        "auth" => 4,
        "syslog" => 5,
        "lpr" => 6,
        "news" => 7,
        "uucp" => 8,
        "cron" => 9,
        "authpriv" => 10,
        // The only remaining name is `ftp`.
        _ => 11,
    })
}

//! Checks every section and key of the parsed file against `table`: value ranges, allowed words and
//! spelling.

use std::collections::BTreeMap;
use std::net::SocketAddr;

use super::spelling::nearest;
use super::table::{kind, rule, Kind, OBSOLETE, RULES};
use super::tree::{Entry, Section, Tree};
use super::value::{is_address, parse_dscp, parse_int, parse_mode, parse_priority, parse_size};
use crate::config::problem::{Problems, Severity};
use crate::config::text::quote::quoted;

/// The sections in which corosync refuses unknown keys and, since 3.1.10, subsections.
const STRICT: [&str; 2] = ["uidgid", "totem.interface.member"];

/// Checks the whole tree.
pub fn check(tree: &Tree, problems: &mut Problems) {
    check_section(&tree.root, tree.balanced, problems);
    repeated(&tree.root, problems);
}

/// Checks a section and its subsections. Unknown keys and sections are reported only if `names` is true, because with
/// unbalanced braces such reports would be false alarms.
fn check_section(section: &Section, names: bool, problems: &mut Problems) {
    let known = rule(&section.path);
    for entry in &section.entries {
        match kind(&section.path, &entry.key) {
            Some(kind) => check_value(&section.key_path(&entry.key), entry, kind, problems),
            None if names && known.is_some_and(|rule| !rule.free) => unknown_key(section, entry, problems),
            None => {}
        }
    }
    for inner in &section.sections {
        let obsolete = OBSOLETE.iter().find(|(name, _)| *name == inner.path);
        if let Some((_, instead)) = obsolete {
            problems.warning(&inner.at, &inner.path, "section is obsolete and ignored").hint(*instead);
        } else if names && STRICT.contains(&section.path.as_str()) {
            problems.flaw(&inner.at, &inner.path, "subsections are not allowed here").hint("remove the section");
        } else if rule(&inner.path).is_none() && names {
            // The keys of an unknown section are not reported individually.
            unknown_section(inner, &section.path, problems);
        } else {
            check_section(inner, names, problems);
        }
    }
}

fn unknown_section(section: &Section, parent: &str, problems: &mut Problems) {
    let prefix = if parent.is_empty() { String::new() } else { format!("{parent}.") };
    let siblings =
        RULES.iter().filter_map(|rule| rule.path.strip_prefix(prefix.as_str())).filter(|name| !name.contains('.'));
    let near = nearest(section.name(), siblings);
    let elsewhere = RULES.iter().find(|rule| rule.path.rsplit('.').next() == Some(section.name()));
    let problem = problems.warning(&section.at, &section.path, "unknown section, ignored");
    if let Some(near) = near {
        problem.hint(format!("did you mean \"{near}\"?"));
    } else if let Some(rule) = elsewhere {
        problem.hint(match rule.path.rsplit_once('.') {
            Some((outer, _)) => format!("it belongs in section {outer}"),
            None => "it belongs at the top level".to_owned(),
        });
    }
}

fn unknown_key(section: &Section, entry: &Entry, problems: &mut Problems) {
    if section.path == "nodelist.node" && entry.key.starts_with("ring") && entry.key.ends_with("_addr") {
        let text = "invalid link number; links are numbered 0 to 7";
        problems.flaw(&entry.at, &section.key_path(&entry.key), text);
        return;
    }
    let own = rule(&section.path).map_or(&[][..], |rule| rule.keys);
    let wants_hint = !problems.is_full(Severity::Warning);
    let strict = STRICT.contains(&section.path.as_str());
    let path = section.key_path(&entry.key);
    let problem = if strict {
        let allowed: Vec<&str> = own.iter().map(|(name, _)| *name).collect();
        problems.error(&entry.at, &path, format!("only {} are allowed here", allowed.join(" and ")))
    } else {
        problems.warning(&entry.at, &path, "unknown key, ignored")
    };
    if !wants_hint {
        return;
    }
    let elsewhere = RULES.iter().find(|rule| !rule.path.is_empty() && kind(rule.path, &entry.key).is_some());
    if let Some(near) = nearest(&entry.key, own.iter().map(|(name, _)| *name)) {
        problem.hint(format!("did you mean \"{near}\"?"));
    } else if let Some(rule) = elsewhere {
        problem.hint(format!("\"{}\" belongs in section {}", entry.key, rule.path));
    }
}

/// Checks one value against its kind.
pub fn check_value(path: &str, entry: &Entry, kind: Kind, problems: &mut Problems) {
    let value = entry.value.as_str();
    let complaint = match kind {
        Kind::Text => {
            check_free_text(path, entry, problems);
            None
        }
        Kind::Int(min, max) => (!parse_int(value).is_some_and(|number| (min..=max).contains(&number)))
            .then(|| format!("expected an integer between {min} and {max}, not {}", quoted(value))),
        Kind::Long => value
            .parse::<u64>()
            .is_err()
            .then(|| format!("expected an integer between 0 and {}, not {}", u64::MAX, quoted(value))),
        Kind::Size(min, max) => (!parse_size(value).is_some_and(|size| (min..=max).contains(&size))).then(|| {
            format!("expected a size between {min} and {max} bytes (such as 8388608 or 8M), not {}", quoted(value))
        }),
        Kind::Mode => parse_mode(value)
            .is_none()
            .then(|| format!("expected an octal mode between 0600 and 0666, not {}", quoted(value))),
        Kind::Choice(words) => {
            (!words.contains(&value)).then(|| format!("expected one of {}, not {}", words.join(", "), quoted(value)))
        }
        Kind::AnyCase(words) => (!words.iter().any(|word| word.eq_ignore_ascii_case(value)))
            .then(|| format!("expected one of {}, not {}", words.join(", "), quoted(value))),
        Kind::Word(words) => {
            if !words.contains(&value) {
                unknown_word(path, entry, words, problems);
            }
            None
        }
        Kind::Address => {
            (!is_address(value)).then(|| format!("expected an IP address or a host name, not {}", quoted(value)))
        }
        Kind::Priority => {
            parse_priority(value).is_none().then(|| format!("expected max, min or an integer, not {}", quoted(value)))
        }
        Kind::Identity => value.is_empty().then(|| "expected a name or a numeric id".to_owned()),
        Kind::Dscp => {
            if parse_dscp(value).is_none() {
                let text = format!("expected 0 to 63, cs0 to cs7, af11 to af43 or ef, not {}; ignored", quoted(value));
                problems.flaw(&entry.at, path, text).hint(value_hint(value, kind));
            }
            None
        }
        Kind::Secret => None,
        Kind::Obsolete(instead) => {
            problems.warning(&entry.at, path, "key is obsolete and ignored").hint(instead);
            None
        }
    };
    if let Some(text) = complaint {
        let hint = value_hint(value, kind);
        problems.error(&entry.at, path, text).hint(hint);
    }
}

fn unknown_word(path: &str, entry: &Entry, words: &'static [&'static str], problems: &mut Problems) {
    let means_off = ["off", "no", "false", "0"].iter().any(|word| entry.value.to_lowercase().starts_with(word));
    let (severity, effect) = match path == "totem.secauth" && !means_off {
        true => (Severity::Flaw, "it does not enable encryption"),
        false => (Severity::Warning, "using the default"),
    };
    let text = format!("{} is not one of {}; {effect}", quoted(&entry.value), words.join(", "));
    problems.add(severity, Some(&entry.at), path, text).hint(value_hint(&entry.value, Kind::Choice(words)));
}

/// A hint that explains why a plausible-looking value is invalid; empty if there is none.
fn value_hint(value: &str, kind: Kind) -> String {
    if value.is_empty() {
        return "the value is missing".to_owned();
    }
    if let Some(c) = value.chars().find(|c| !c.is_ascii_graphic() && !matches!(c, ' ' | '\t') && !c.is_alphanumeric()) {
        return format!("it contains the invisible or unexpected character U+{:04X}", u32::from(c));
    }
    if value.contains('#') {
        return "\"#\" is part of the value here; put a comment on a line of its own".to_owned();
    }
    if is_quoted(value) {
        return "quotes are part of the value; remove them".to_owned();
    }
    match kind {
        Kind::Choice(words) | Kind::AnyCase(words) => {
            nearest(value, words.iter().copied()).map_or_else(String::new, |word| format!("did you mean \"{word}\"?"))
        }
        Kind::Int(0, 255) if ["yes", "on", "true"].contains(&value) => "1 means yes here".to_owned(),
        Kind::Int(0, 255) if ["no", "off", "false"].contains(&value) => "0 means no here".to_owned(),
        Kind::Int(..) if value.ends_with('s') && value.starts_with(|c: char| c.is_ascii_digit()) => {
            "write the number without a unit; timeouts in totem and quorum are in milliseconds".to_owned()
        }
        Kind::Address if value.contains('/') => "remove the prefix length".to_owned(),
        Kind::Address if value.parse::<SocketAddr>().is_ok() => "set the port in totem.interface.mcastport".to_owned(),
        Kind::Address if value.starts_with('[') => "remove the brackets".to_owned(),
        _ => String::new(),
    }
}

/// Warns about free text that is empty, or that includes a comment, quotes or invisible characters.
fn check_free_text(path: &str, entry: &Entry, problems: &mut Problems) {
    let value = entry.value.as_str();
    if value.is_empty() {
        problems.warning(&entry.at, path, "value is empty and treated as unset");
    } else if value.contains(" #") || value.contains("\t#") {
        problems
            .warning(&entry.at, path, format!("the value is {}", quoted(value)))
            .hint(value_hint(value, Kind::Text));
    } else if is_quoted(value) {
        problems.warning(&entry.at, path, format!("the value includes its quotes: {value}"));
    } else if value.chars().any(|c| c.is_control() || c == '\u{a0}' || c == '\u{feff}' || c == '\u{200b}') {
        problems
            .warning(&entry.at, path, format!("the value is {}", quoted(value)))
            .hint(value_hint(value, Kind::Text));
    }
}

fn is_quoted(value: &str) -> bool {
    value.len() > 1 && ['"', '\''].iter().any(|quote| value.starts_with(*quote) && value.ends_with(*quote))
}

/// Warns about single-valued keys that are set twice. The last value applies, as in corosync.
fn repeated(root: &Section, problems: &mut Problems) {
    for rule in RULES {
        // The sections in the first arm are not checked. For the others, `is_list` is true if each section describes
        // another node or link, and so may set the same keys again.
        let is_list = match rule.path {
            "uidgid" | "totem.interface.member" | "logging.logger_subsys" | "logging.logging_daemon" => continue,
            path => matches!(path, "nodelist.node" | "totem.interface"),
        };
        let mut seen = BTreeMap::new();
        for section in root.all(rule.path) {
            if is_list {
                seen.clear();
            }
            for entry in &section.entries {
                if let Some(line) = seen.insert(&entry.key, entry.at.line) {
                    let text = format!("overrides the value on line {line}");
                    problems.warning(&entry.at, &section.key_path(&entry.key), text);
                }
            }
        }
    }
}

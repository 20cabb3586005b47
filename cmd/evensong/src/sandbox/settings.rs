//! The settings of a sandbox's daemons: the user's `--set` options, and the text of `corosync.conf`.

use std::collections::BTreeMap;
use std::str::FromStr;

/// The keys and sections on which the sandbox itself relies, each with the reason or the alternative.
const RESERVED: [(&str, &str); 8] = [
    ("nodelist", "use --nodes"),
    ("evensong.local_node", "use --nodes"),
    ("evensong.single_node", "use --nodes 1"),
    ("evensong.foreign_ipc", "use --isolate"),
    ("totem.transport", "split and pause need knet"),
    ("totem.interface.linknumber", "the nodes have only link 0"),
    ("logging.to_stderr", "that is the log which the sandbox shows and keeps"),
    ("resources.watchdog_device", "a killed node would reset this host"),
];

/// The sandbox shortens the failure timeout, so that `pause` and `split` return soon.
const SHORT_TIMEOUT: (&str, &str) = ("evensong.failure_timeout_ms", "3000");
/// The daemon derives its failure timeout from these keys, which `SHORT_TIMEOUT` would override.
const TIMERS: [&str; 4] =
    ["totem.token", "totem.token_coefficient", "totem.consensus", "totem.heartbeat_failures_allowed"];

const DEFAULTS: [(&str, &str); 12] = [
    ("totem.version", "2"),
    ("totem.cluster_name", "sandbox"),
    ("totem.transport", "knet"),
    ("totem.crypto_cipher", "aes256"),
    ("totem.crypto_hash", "sha256"),
    ("totem.interface.linknumber", "0"),
    ("quorum.provider", "corosync_votequorum"),
    ("system.sched_rr", "no"),
    ("logging.to_stderr", "yes"),
    ("logging.to_syslog", "no"),
    ("logging.timestamp", "on"),
    ("evensong.lock_memory", "no"),
];

/// One `--set` option. It fits on one line of the file, but the daemon may not know its key or accept its value.
#[derive(Clone, Debug)]
pub struct Setting {
    key: String,
    value: String,
}

impl FromStr for Setting {
    type Err = String;

    fn from_str(text: &str) -> Result<Setting, String> {
        let is_name = |name: &str| !name.is_empty() && name.chars().all(|c| c.is_ascii_alphanumeric() || c == '_');
        let parts = text.split_once('=').map(|(key, value)| (key.trim(), value.trim()));
        let Some((key, value)) = parts.filter(|(key, _)| key.contains('.') && key.split('.').all(is_name)) else {
            return Err("write SECTION.KEY=VALUE, such as totem.token=1000; corosync.conf(5) lists the keys".to_owned());
        };
        // cmap names the keys of a link by its number.
        let key = key.replacen("totem.interface.0.", "totem.interface.", 1);
        let is_within =
            |name: &str| key.strip_prefix(name).is_some_and(|rest| rest.is_empty() || rest.starts_with('.'));
        if let Some((name, reason)) = RESERVED.iter().find(|(name, _)| is_within(name)) {
            return Err(format!("a sandbox cannot change {name}: {reason}"));
        }
        if value.contains(|c: char| c.is_control() || c == '{' || c == '}') {
            return Err("corosync.conf allows no brace or control character in a value: remove it".to_owned());
        }
        Ok(Setting { key, value: value.to_owned() })
    }
}

/// The text of a configuration file, except for its nodelist. `own` has the keys that differ between nodes or
/// sandboxes. The user's settings take precedence, and the last one for a key counts.
pub fn text(own: &[(&str, String)], settings: &[Setting]) -> String {
    let mut root = Section::default();
    let sets_timers = settings.iter().any(|setting| TIMERS.contains(&setting.key.as_str()));
    let defaults = DEFAULTS.into_iter().chain((!sets_timers).then_some(SHORT_TIMEOUT));
    let own = own.iter().map(|(key, value)| (*key, value.as_str()));
    let users = settings.iter().map(|setting| (setting.key.as_str(), setting.value.as_str()));
    defaults.chain(own).chain(users).for_each(|(key, value)| root.insert(key, value));
    root.text("")
}

#[derive(Default)]
struct Section<'a> {
    values: BTreeMap<&'a str, &'a str>,
    sections: BTreeMap<&'a str, Section<'a>>,
}

impl<'a> Section<'a> {
    fn insert(&mut self, path: &'a str, value: &'a str) {
        match path.split_once('.') {
            Some((section, rest)) => self.sections.entry(section).or_default().insert(rest, value),
            None => _ = self.values.insert(path, value),
        }
    }

    fn text(&self, indent: &str) -> String {
        let values = self.values.iter().map(|(key, value)| format!("{indent}{key}: {value}\n"));
        let inner = format!("{indent}\t");
        let sections =
            self.sections.iter().map(|(name, it)| format!("{indent}{name} {{\n{}{indent}}}\n", it.text(&inner)));
        values.chain(sections).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn file(options: &[&str]) -> String {
        text(&[], &Vec::from_iter(options.iter().map(|option| option.parse().expect("a setting"))))
    }

    #[test]
    fn a_setting_replaces_the_default_and_the_last_one_counts() {
        let text = file(&["totem.cluster_name=a", "totem.cluster_name = b=c", "totem.interface.0.knet_pong_count=3"]);
        assert_eq!(text.matches("cluster_name").count(), 1);
        assert!(text.contains("\tcluster_name: b=c\n"), "{text}");
        assert!(text.contains("\tinterface {\n\t\tknet_pong_count: 3\n\t\tlinknumber: 0\n\t}\n"), "{text}");
    }

    #[test]
    fn the_short_failure_timeout_never_overrides_the_users_timers() {
        assert!(file(&[]).contains("failure_timeout_ms: 3000"));
        assert!(!file(&["totem.token=30000"]).contains("failure_timeout_ms"));
        assert!(file(&["totem.token=30000", "evensong.failure_timeout_ms=900"]).contains("failure_timeout_ms: 900"));
    }

    #[test]
    fn a_malformed_or_reserved_setting_is_refused_with_a_remedy() {
        for (option, remedy) in [
            ("token=1000", "totem.token=1000"),
            ("totem.token", "SECTION.KEY=VALUE"),
            ("totem..token=1", "SECTION.KEY=VALUE"),
            ("totem.cluster_name=a\n}", "remove it"),
            ("nodelist.node.0.name=a", "use --nodes"),
            ("resources.watchdog_device=/dev/watchdog", "reset this host"),
        ] {
            assert!(option.parse::<Setting>().is_err_and(|error| error.contains(remedy)), "{option}");
        }
    }
}

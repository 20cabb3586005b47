//! Checks the Totem timers and limits.
//!
//! The core owns the defaults, the derived values and the hard limits ([`TotemConfig::derive`], [`faults`]). This
//! module attaches the file positions to the core's findings, and reports valid combinations that work badly.

use evensong_core::config::{faults, TotemConfig, TotemOptions};
use evensong_core::time::Span;

use crate::config::keys::tree::Section;
use crate::config::problem::{Problems, Severity};
use crate::config::settings::quorum;
use crate::config::settings::ring::{number, options, DOWNCHECK};
use crate::config::settings::totem::place;

/// The default of `max_network_delay`, in milliseconds.
const NETWORK_DELAY: u32 = 50;

/// Checks the effective timers for a nodelist of `nodes` nodes.
pub fn check(root: &Section, nodes: usize, problems: &mut Problems) {
    // `failure_timeout_ms` is left out, because `keys::validate` has already checked its range.
    let options = TotemOptions { failure_timeout: None, ..options(root) };
    for key in ["failure_timeout_ms", "stall_budget_ms"] {
        if let Some(entry) = root.last("evensong", key).filter(|_| options.fast_membership == Some(false)) {
            problems.warning(&entry.at, &format!("evensong.{key}"), "ignored: fast_membership is no");
        }
    }
    check_raised_failure_timeout(root, nodes, problems);
    zeros(root, &TotemConfig::derive(&options, nodes), problems);
    let faults = faults(&options, nodes);
    if faults.is_empty() {
        relations(root, &options, nodes, problems);
    }
    for fault in faults {
        let set = |key: &str| root.last("totem", key).filter(|entry| number(entry) != Some(0));
        // If the file does not set the faulty key, report the line of `consensus` or `token` instead.
        let entry = set(fault.key).or_else(|| set("consensus")).or_else(|| set("token"));
        let at = entry.map_or_else(|| place(root), |entry| entry.at.clone());
        problems.error(&at, &fault.path(), fault.to_string());
    }
}

/// Reports combinations that corosync accepts although they make the ring unstable or have no effect.
fn relations(root: &Section, options: &TotemOptions, nodes: usize, problems: &mut Problems) {
    use Severity::{Flaw, Info, Warning};
    let derived = TotemConfig::derive(options, nodes);
    let [token, retransmit, hold, consensus, send_join] =
        [derived.token, derived.token_retransmit, derived.hold, derived.consensus, derived.send_join]
            .map(|span| span.0 / 1_000_000);
    // Reports a problem at the first of `keys` that the file sets.
    let mut report = |severity, keys: &[&str], text: String| {
        let set = |key: &&str| root.last("totem", key).filter(|entry| number(entry).is_some_and(|value| value != 0));
        if let Some(entry) = keys.iter().find_map(set) {
            problems.add(severity, Some(&entry.at), &format!("totem.{}", entry.key), text);
        }
    };
    let timeout = format!("the token timeout of {token} ms");
    // `token * 6 / 5` is the default consensus timeout.
    if token * 6 / 5 > u64::from(u32::MAX) {
        report(Flaw, &["token_coefficient", "token"], "the derived timeouts overflow 32 bits".to_owned());
    }
    if retransmit >= token {
        report(Flaw, &["token_retransmit"], format!("{retransmit} ms is not below {timeout}, so it never applies"));
    }
    if hold >= token {
        report(Flaw, &["hold"], format!("{hold} ms is not below {timeout}, so an idle ring loses its token"));
    } else if hold >= retransmit {
        let text = format!("{hold} ms is not below token_retransmit ({retransmit} ms), so an idle ring retransmits");
        report(Warning, &["hold"], text);
    }
    if consensus <= token {
        let text =
            format!("{consensus} ms is not above {timeout}, which is safe only with two nodes; use {}", token * 6 / 5);
        report(if matches!(nodes, 1 | 2) { Info } else { Warning }, &["consensus"], text);
    }
    if send_join >= consensus {
        let text =
            format!("{send_join} ms is not below the consensus timeout of {consensus} ms, so joins come too late");
        report(Warning, &["send_join"], text);
    }
    if derived.max_messages > derived.window_size {
        let text = format!("{} exceeds window_size ({}), which limits it", derived.max_messages, derived.window_size);
        report(Warning, &["max_messages"], text);
    }
    if derived.fail_recv_const <= derived.miss_count_const {
        let text = "fail_recv_const must exceed miss_count_const, or a node can fail before it requests a retransmit";
        report(Warning, &["fail_recv_const", "miss_count_const"], text.to_owned());
    }
    if derived.heartbeat.is_none() {
        let text = format!("heartbeats are disabled: that many intervals of {retransmit} ms would not beat {timeout}");
        report(Warning, &["heartbeat_failures_allowed"], text);
    }
}

/// Warns if the ring will use a longer failure timeout than the setting, because of the quorum device.
fn check_raised_failure_timeout(root: &Section, nodes: usize, problems: &mut Problems) {
    let sync_timeout = quorum::device(root).and_then(|device| device.sync_timeout_ms).filter(|ms| *ms > 0);
    let failure = TotemConfig::derive(&options(root), nodes).failure;
    let (Some(entry), Some(ms), Some(failure)) = (root.last("evensong", "failure_timeout_ms"), sync_timeout, failure)
    else {
        return;
    };
    let used = failure.with_device(ms).timeout;
    if used > failure.timeout {
        let text = format!(
            "raised to {} ms, or the wait for the quorum device ends before qnetd has dropped a silent node",
            used.as_millis()
        );
        problems
            .warning(&entry.at, "evensong.failure_timeout_ms", text)
            .hint("raise quorum.device.sync_timeout to 12000");
    }
}

/// Warns about each value of 0 that selects a default.
fn zeros(root: &Section, derived: &TotemConfig, problems: &mut Problems) {
    let ms = |span: Span| span.0 / 1_000_000;
    let defaults = [
        ("token", ms(derived.token)),
        ("token_retransmit", ms(derived.token_retransmit)),
        ("hold", ms(derived.hold)),
        ("join", ms(derived.join)),
        ("consensus", ms(derived.consensus)),
        ("max_network_delay", u64::from(NETWORK_DELAY)),
        ("merge", ms(derived.merge)),
        ("downcheck", u64::from(DOWNCHECK)),
        ("token_retransmits_before_loss_const", 4),
        ("fail_recv_const", derived.fail_recv_const.into()),
        ("seqno_unchanged_const", derived.seqno_unchanged_const.into()),
        ("miss_count_const", derived.miss_count_const.into()),
        ("window_size", derived.window_size.into()),
        ("max_messages", derived.max_messages.into()),
    ];
    for (key, default) in defaults {
        if let Some(entry) = root.last("totem", key).filter(|entry| number(entry) == Some(0)) {
            problems.warning(&entry.at, &format!("totem.{key}"), format!("0 selects the default, {default}"));
        }
    }
}

//! Timers and limits of the ring: what the file says of them, and whether what follows will do.
//!
//! Defaults, derivations, minimums and relations are the core's ([`TotemConfig::derive`],
//! [`faults`]); here they get their places in the file.

use evensong_core::config::{faults, TotemConfig, TotemOptions};
use evensong_core::time::Span;

use super::check::parse_int;
use super::parse::{Entry, Section};
use super::problem::Problems;
use super::totem::place;

/// How often an interface that is down is looked at, and the delay that a network is allowed,
/// in milliseconds, when the file leaves them open.
const DOWNCHECK: u32 = 1000;
const NETWORK_DELAY: u32 = 50;

/// What the file says; wrong values have been reported and count as absent.
pub fn options(root: &Section) -> TotemOptions {
    TotemOptions::read(|path| {
        let (section, key) = path.rsplit_once('.')?;
        let entry = root.last(section, key)?;
        match entry.value.as_str() {
            "yes" => Some(1),
            "no" => Some(0),
            _ => number(entry),
        }
    })
}

/// Milliseconds between two looks at an interface that is down.
pub fn downcheck(root: &Section) -> u32 {
    options(root).downcheck.filter(|ms| *ms != 0).unwrap_or(DOWNCHECK)
}

fn number(entry: &Entry) -> Option<u32> {
    parse_int(&entry.value).and_then(|number| u32::try_from(number).ok())
}

/// Checks what follows on a list of `nodes` nodes.
pub fn check(root: &Section, nodes: usize, problems: &mut Problems) {
    let options = options(root);
    zeros(root, &TotemConfig::derive(&options, nodes), problems);
    for fault in faults(&options, nodes) {
        let set = |key: &str| root.last("totem", key).filter(|entry| number(entry) != Some(0));
        let entry = set(fault.key).or_else(|| set("consensus")).or_else(|| set("token"));
        let at = entry.map_or_else(|| place(root), |entry| entry.at.clone());
        problems.error(&at, &format!("totem.{}", fault.key), fault.to_string());
    }
}

/// Notes every 0 that stands for a default.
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
    ];
    for (key, default) in defaults {
        if let Some(entry) = root.last("totem", key).filter(|entry| number(entry) == Some(0)) {
            problems.warning(&entry.at, &format!("totem.{key}"), format!("0 selects the default, {default}"));
        }
    }
}

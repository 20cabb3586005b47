//! The summary that each member multicasts to the others: its version, the settings that must agree, and its findings
//! about itself and its peers.
//!
//! The encoding is JSON, so that a later release can add fields and kinds.

use std::collections::BTreeMap;

use evensong_core::service::summary::SUMMARY_MAX;
use evensong_proto::ids::NODES_MAX;
use serde::{Deserialize, Serialize};

use super::replicas::Replicas;
use super::roster::Roster;

/// Most findings in a summary.
const FINDINGS_MAX: usize = 48;
/// Most settings in a summary.
const SETTINGS_MAX: usize = 32;
/// Most node ids in all findings of a summary together.
const NAMED_MAX: usize = 4 * NODES_MAX;
/// Most characters of each text in a summary.
const TEXT_MAX: usize = 300;

/// The kinds of evidence and of problems. The names are a stable interface; docs/operating/TROUBLESHOOTING.md
/// explains them. The order of the variants matters: of several faults on one link between two members, the diagnosis
/// reports the one that is declared first.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[allow(missing_docs, reason = "the manual describes each")]
pub enum Kind {
    // The ring.
    NoQuorum,
    Delivery,
    Unstable,
    Retransmits,
    // Links.
    LocalLink,
    Refused,
    Unresolved,
    MixedFamilies,
    Incompatible,
    WrongKey,
    Misaddressed,
    OneWay,
    LinkDown,
    Flapping,
    Slow,
    Lossy,
    Recovering,
    /// Small packets pass, but full-sized ones do not.
    DataPath,
    PathMtu,
    // Nodes outside the ring.
    Frozen,
    Probation,
    PartialConnectivity,
    /// The node is running but is not in the ring, for no known reason.
    Apart,
    Outdated,
    Killed,
    Stopped,
    Crashed,
    /// The node was removed for stalling the ring repeatedly.
    Stalls,
    Silent,
    NoContact,
    NeverSeen,
    // Configuration.
    SettingsDiffer,
    ReloadFailed,
    StartFails,
    KeyChanged,
    FileChanged,
    /// A host name in the nodelist no longer resolves to the address in use.
    NameMoved,
    StateDir,
    WrongName,
    ExposedKey,
    Fips,
    // The quorum device.
    DeviceMissing,
    DeviceSilent,
    DeviceNotVoting,
    // Daemons and clients.
    Paused,
    Overloaded,
    /// A member keeps stalling the ring.
    Stalling,
    NoSentinel,
    /// One of the daemon's own operations fails.
    DaemonError,
    /// A service refuses or drops work.
    Service,
    BlockedGroup,
    ClientBlocked,
    ClientBehind,
    ClientLimit,
    /// A replica of an application waits, or keeps failing.
    Replica,
    /// A durable group lacks a working replica, or the states of a group differ.
    ReplicaGroup,
    // The next four kinds are only evidence, and are never reported as problems.
    /// Packets from an absent node arrive.
    Heard,
    /// An absent node is running, but has no two-way connectivity.
    Unreachable,
    /// An absent node has just started with an older `config_version`.
    OutdatedStart,
    /// Packets arrive from an address that is not in the nodelist.
    Stranger,
    /// A kind that only a later release knows.
    #[default]
    #[serde(other)]
    Other,
}

impl Kind {
    /// Its name in JSON, metrics and the history.
    pub fn name(self) -> String {
        serde_json::to_value(self).ok().and_then(|name| name.as_str().map(str::to_owned)).unwrap_or_default()
    }
}

/// One piece of evidence, as its reporter sees it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Finding {
    /// What was found.
    pub kind: Kind,
    /// The link concerned.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub link: Option<u8>,
    /// The other nodes concerned; empty if it is about the reporter.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub peers: Vec<u32>,
    /// An error or a name.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub detail: String,
    /// The remedy, for a kind whose causes need different ones.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub advice: String,
    /// A measurement, whose unit depends on the kind. With several peers, it is the worst of their values.
    pub figure: u64,
    /// What the reporter's file changes, for `Kind::FileChanged`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub edit: Option<Edit>,
}

/// A digest of all nodes' addresses on each link.
pub type LinkDigests = BTreeMap<u8, u32>;

/// How a configuration file differs from the active configuration.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Edit {
    /// The addresses in the file.
    pub addresses: LinkDigests,
    /// A running member whose id the file lacks.
    pub dropped: Option<u32>,
    /// The change, if its purpose is unclear.
    pub doubt: Option<String>,
}

impl Finding {
    /// Creates a finding without peers, which is therefore about its reporter.
    pub fn new(kind: Kind, detail: impl Into<String>) -> Finding {
        Finding { kind, detail: detail.into(), ..Finding::default() }
    }

    /// Adds the finding to a list. It is merged with an existing one that differs only in `peers` and `figure`.
    pub fn merge_into(self, findings: &mut Vec<Finding>) {
        let is_alike =
            |other: &&mut Finding| (other.kind, other.link, &other.detail) == (self.kind, self.link, &self.detail);
        match findings.iter_mut().find(is_alike) {
            Some(other) => {
                other.peers.extend(self.peers);
                other.figure = other.figure.max(self.figure);
            }
            None => findings.push(self),
        }
    }
}

/// The result of a member's latest reload.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Reload {
    /// The id of the last reload request that this result answers: the sequence number of the ring that delivered the
    /// request, and the request's number on that ring, counted from 1.
    pub request: (u64, u64),
    /// Why the reload failed; `None` if it succeeded.
    pub error: Option<String>,
    /// The changed keys that the reload did not apply, separated by commas.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub not_applied: Option<String>,
}

/// A member's summary. It has nothing about the cluster key: all members necessarily use the same one, and each
/// compares it with its own key file.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Summary {
    /// The sequence number of the ring that the findings about peers hold for.
    pub ring: u64,
    /// The daemon's version and commit.
    pub version: String,
    /// The settings that must agree; long ones as digests.
    pub settings: BTreeMap<String, String>,
    /// The addresses in the active configuration.
    pub addresses: LinkDigests,
    /// The latest reload.
    pub reload: Option<Reload>,
    /// The evidence.
    pub findings: Vec<Finding>,
    /// The local replicas that do not work. They are no findings, so that they displace none, and so that earlier
    /// releases ignore them.
    #[serde(skip_serializing_if = "Replicas::is_empty")]
    pub replicas: Replicas,
    /// The reports of the local replicas. They come last, because they change most often.
    #[serde(skip_serializing_if = "Roster::is_empty")]
    pub roster: Roster,
}

impl Summary {
    /// Applies the limits, which bound the work of a diagnosis.
    pub fn bounded(mut self) -> Summary {
        let mut remaining = NAMED_MAX;
        self.replicas = self.replicas.bounded();
        self.roster.bound();
        self.findings.truncate(FINDINGS_MAX);
        self.findings
            .retain(|finding| remaining.checked_sub(finding.peers.len()).map(|rest| remaining = rest).is_some());
        self.settings =
            self.settings.into_iter().filter(|(name, _)| name.len() <= TEXT_MAX).take(SETTINGS_MAX).collect();
        let details = self.findings.iter_mut().flat_map(|Finding { detail, advice, edit, .. }| {
            [detail, advice].into_iter().chain(edit.iter_mut().flat_map(|edit| &mut edit.doubt))
        });
        let error = self.reload.iter_mut().flat_map(|reload| reload.error.iter_mut().chain(&mut reload.not_applied));
        for text in details.chain(error).chain(self.settings.values_mut()).chain([&mut self.version]) {
            text.truncate(text.char_indices().nth(TEXT_MAX).map_or(text.len(), |(at, _)| at));
        }
        self
    }

    /// Encodes the summary. If it is too large, first replicas and then findings are dropped from the end.
    pub fn encode(&self) -> Vec<u8> {
        let mut sent = self.clone();
        loop {
            let bytes = serde_json::to_vec(&sent).expect("a summary has only numbers and strings");
            if bytes.len() <= SUMMARY_MAX {
                return bytes;
            }
            let is_shorter = sent.shorten();
            if !is_shorter {
                return bytes;
            }
        }
    }

    /// Drops the least important entry. Returns false if none is left.
    fn shorten(&mut self) -> bool {
        let has_dropped_replica = self.replicas.shorten() || self.roster.shorten();
        if has_dropped_replica {
            return true;
        }
        self.findings.pop().is_some()
    }

    /// Reads a peer's summary.
    pub fn decode(bytes: &[u8]) -> Option<Summary> {
        serde_json::from_slice(bytes).ok().map(Summary::bounded)
    }

    /// Whether the two summaries are equal apart from `version`, the `detail` and `figure` of their findings, and the
    /// conditions and measurements of their replicas.
    pub fn is_like(&self, other: &Summary) -> bool {
        let alike =
            |(one, two): (&Finding, &Finding)| (one.kind, one.link, &one.peers) == (two.kind, two.link, &two.peers);
        (self.ring, &self.settings, &self.reload) == (other.ring, &other.settings, &other.reload)
            && self.replicas.is_like(&other.replicas)
            && self.roster.is_like(&other.roster)
            && self.findings.len() == other.findings.len()
            && self.findings.iter().zip(&other.findings).all(alike)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::health::replicas::Replica;

    #[test]
    fn a_later_release_can_add_fields_and_kinds() {
        let text = r#"{"ring":8,"version":"9","new":1,"reload":{"request":[8,1]},
            "findings":[{"kind":"link_down","link":1,"peers":[3],"new":[]},{"kind":"cosmic_rays","detail":"many"}]}"#;
        let summary = Summary::decode(text.as_bytes()).expect("valid");
        let down = Finding { link: Some(1), peers: vec![3], ..Finding::new(Kind::LinkDown, "") };
        assert_eq!(summary.findings, [down, Finding::new(Kind::Other, "many")]);
        assert_eq!(Summary::decode(&summary.encode()), Some(summary));
        assert_eq!([&b""[..], b"{", b"\xff", br#"{"ring":-1}"#].map(Summary::decode), [const { None }; 4]);
    }

    #[test]
    fn replicas_are_bounded_and_displace_no_finding() {
        let conditions = BTreeMap::from_iter((0..9).map(|name| (name.to_string(), "\x1b".repeat(5000))));
        let named = vec![Replica { group: "replica:a".to_owned(), pid: 7, conditions }; 20];
        let findings = vec![Finding::new(Kind::Slow, "a".repeat(200)); FINDINGS_MAX];
        let summary = Summary { findings, replicas: Replicas { named, unnamed: 1 }, ..Summary::default() }.bounded();
        assert_eq!((summary.replicas.named.len(), summary.replicas.unnamed), (8, 13));
        assert!(summary.replicas.named[0].conditions["0"].starts_with(r"\x1B\x1B"));

        assert!(summary.encode().len() <= SUMMARY_MAX);
        let Summary { findings, replicas, .. } = Summary::decode(&summary.encode()).expect("valid");
        assert_eq!(findings, summary.findings);
        assert!(replicas.unnamed > 13 && replicas.named.len() + replicas.unnamed == 21, "{replicas:?}");
    }

    #[test]
    fn the_contents_and_the_encoded_size_of_a_summary_are_bounded() {
        let large =
            Finding { peers: (u32::MAX - 30..u32::MAX).collect(), ..Finding::new(Kind::Slow, "é".repeat(5000)) };
        let summary = Summary { findings: vec![large; 100], ..Summary::default() }.bounded();
        assert_eq!((summary.findings.len(), summary.findings[0].detail.len()), (FINDINGS_MAX, 2 * TEXT_MAX));
        assert!((SUMMARY_MAX / 2..=SUMMARY_MAX).contains(&summary.encode().len()));
        let crowd = Finding { peers: vec![1; NAMED_MAX + 1], ..Finding::default() };
        assert_eq!(Summary { findings: vec![crowd], ..Summary::default() }.bounded().findings, []);
    }
}

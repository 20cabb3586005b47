//! The local replicas of applications that have reported a wait or an error, as the summary carries them.

use std::collections::BTreeMap;

use evensong_proto::replica::Notice;
use serde::{Deserialize, Serialize};

/// Most replicas that a summary names. It only counts the others, so that the summary stays small and one program with
/// many groups does not fill the screen.
const NAMED_MAX: usize = 8;

/// A replica that does not work.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Replica {
    /// The name of its cpg group.
    pub group: String,
    /// Its process.
    pub pid: u32,
    /// The text of each condition of its notice, by name.
    pub conditions: BTreeMap<String, String>,
}

impl Replica {
    fn new(notice: &Notice) -> Replica {
        Replica { group: notice.group().to_owned(), pid: notice.pid(), conditions: notice.conditions().clone() }
    }

    /// Escapes the texts and applies the limits of a notice, since another node may have sent anything.
    fn bounded(&self) -> Replica {
        let mut notice = Notice::new(&self.group, self.pid);
        for (name, text) in &self.conditions {
            notice.set(name, text);
        }
        Replica::new(&notice)
    }
}

/// The replicas of one node that do not work.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Replicas {
    /// The first of them, by group and process.
    pub named: Vec<Replica>,
    /// The number of the others.
    pub unnamed: usize,
}

impl Replicas {
    /// The replicas that have sent these notices.
    pub fn new<'a>(notices: impl Iterator<Item = &'a Notice>) -> Replicas {
        let mut notices = Vec::from_iter(notices.filter(|notice| !notice.conditions().is_empty()));
        notices.sort_by_key(|notice| (notice.group(), notice.pid()));
        let named = Vec::from_iter(notices.iter().copied().take(NAMED_MAX).map(Replica::new));
        Replicas { unnamed: notices.len() - named.len(), named }
    }

    /// Whether there is no such replica.
    pub fn is_empty(&self) -> bool {
        self.named.is_empty() && self.unnamed == 0
    }

    /// Applies the limits.
    pub fn bounded(&self) -> Replicas {
        let named = Vec::from_iter(self.named.iter().take(NAMED_MAX).map(Replica::bounded));
        Replicas { unnamed: self.unnamed.saturating_add(self.named.len() - named.len()), named }
    }

    /// Only counts the last of the named replicas. Returns false if none is named.
    pub fn shorten(&mut self) -> bool {
        if self.named.pop().is_none() {
            return false;
        }
        self.unnamed = self.unnamed.saturating_add(1);
        true
    }

    /// Whether both name the same replicas, and either both or neither have further ones.
    pub fn is_like(&self, other: &Replicas) -> bool {
        let own = self.named.iter().map(|replica| (&replica.group, replica.pid));
        let others = other.named.iter().map(|replica| (&replica.group, replica.pid));
        own.eq(others) && (self.unnamed == 0) == (other.unnamed == 0)
    }
}

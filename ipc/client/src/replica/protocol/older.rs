//! The refusal to work with replicas of release 0.6.0 or earlier, which are called *older* here.
//!
//! Replicas of 0.7.0 form views with an older member, by rules that this release lacks. This replica therefore cannot
//! know which view they are in, and an acknowledgement from a view of its own would count in theirs. So from an older
//! member's first report on, it sends nothing. To the others it looks like a stopped replica, which is safe. When the
//! last older member leaves, all members start a view at the same point of the order, and it takes part again.
//!
//! The report that it has already sent can still count for a view of the others. A log of that view could outrank
//! committed entries if a later view had the same epoch, or a lower history id. So the replica treats every epoch and
//! history id that the others may derive from the reports as one in which it has taken part. Its next view therefore
//! starts a new history, which loses nothing.

use std::collections::BTreeSet;

use crate::Member;

/// The members that are known to be older. A member that has not reported yet is like any other silent one.
#[derive(Debug, Default)]
pub struct OlderMembers(BTreeSet<Member>);

impl OlderMembers {
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub fn to_vec(&self) -> Vec<Member> {
        self.0.iter().copied().collect()
    }

    pub fn add(&mut self, member: Member) {
        self.0.insert(member);
    }

    /// Forgets a member that has sent a current report, because a new process can have the pid of an older one. Returns
    /// whether it was the last.
    pub fn remove(&mut self, member: Member) -> bool {
        let was_older = self.0.remove(&member);
        was_older && self.0.is_empty()
    }

    /// Forgets those that have left the group, which now has these `members`.
    pub fn retain(&mut self, members: &[Member]) {
        self.0.retain(|member| members.contains(member));
    }
}

//! Tells a transfer which members of the view can send the base.

use super::tally::Tally;
use super::view::View;
use crate::replica::transfer::Donors;
use crate::Member;

/// The view's donor has the base, and so has each member that has acknowledged the view's log.
pub struct Holders<'a> {
    pub view: &'a View,
    pub tally: &'a Tally,
}

impl Donors for Holders<'_> {
    fn next_after(&self, previous: Member) -> Option<Member> {
        let has_base = |member: Member| member == self.view.donor() || self.tally.ack_of(member).is_some();
        let participants = self.view.participants().keys().copied();
        let others = Vec::from_iter(participants.filter(|member| *member != previous && has_base(*member)));
        let later = others.iter().find(|member| **member > previous);
        later.or(others.first()).copied()
    }

    fn commits_without(&self, absent: Member) -> bool {
        self.tally.is_majority(|member| member != absent && self.tally.ack_of(member).is_some())
    }
}

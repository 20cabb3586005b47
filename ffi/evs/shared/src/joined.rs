//! The library's copy of the daemon's list of the groups that a handle has joined.
//!
//! A message from `evs_mcast_joined` carries the names of all these groups. The library needs their number to reject a
//! message that would exceed the size limit together with the names.

use std::collections::BTreeMap;

use evensong_proto::ids::EvsGroup;

/// The joined groups, each with the number of times that it was joined.
#[derive(Default)]
pub(crate) struct Joined {
    times: BTreeMap<EvsGroup, usize>,
    count: usize,
}

impl Joined {
    /// How many groups a message carries; one that was joined twice counts twice.
    pub(crate) fn count(&self) -> usize {
        self.count
    }

    pub(crate) fn join(&mut self, groups: &[EvsGroup]) {
        for group in groups {
            *self.times.entry(*group).or_default() += 1;
        }
        self.count += groups.len();
    }

    /// Leaves groups. Like the daemon, it stops at the first one that was not joined.
    pub(crate) fn leave(&mut self, groups: &[EvsGroup]) {
        for group in groups {
            match self.times.get_mut(group) {
                None => return,
                Some(1) => drop(self.times.remove(group)),
                Some(times) => *times -= 1,
            }
            self.count -= 1;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_leave_ends_at_a_group_that_was_not_joined() {
        let [a, b, c] = [1, 2, 3].map(|byte| EvsGroup([byte; 32]));
        let mut joined = Joined::default();
        joined.join(&[a, a, b]);
        joined.leave(&[a, c, b]);
        assert_eq!(joined.count(), 2);
        joined.leave(&[a, a, b]);
        assert_eq!(joined.count(), 1);
        joined.leave(&[b]);
        assert_eq!(joined.count(), 0);
    }
}

//! What must hold after every step of the simulated group, as its applications see it.
//!
//! Replicas agree. An acknowledged update survives, and later ones have greater stamps, unless a loss was reported and
//! a new history has begun.

use std::collections::BTreeSet;

use super::trace;
use super::world::{Call, World};
use crate::replica::model::current::{Current, Outcome};
use crate::{Error, Loss, Member, Stamp};

/// An update that has succeeded.
pub struct Success {
    /// The state's bytes up to and including the update.
    prefix: Vec<u8>,
    stamp: Stamp,
    /// The number of losses that were reported before its submission.
    losses: usize,
}

impl World {
    /// Records the losses that a replica has reported since the last event.
    pub fn collect_losses(&mut self, member: Member) {
        let losses = Vec::from_iter(self.processes[&member].losses.try_iter());
        for loss in losses {
            trace::record_text("loss", &[member.pid.into()], &loss);
            if !self.allows_loss && self.doubts_first_update(member, &loss) {
                continue;
            }
            assert!(self.allows_loss, "a loss was reported although the faults permit none: {loss}");
            let process = self.process(member);
            process.is_warned |= matches!(loss, Loss::Discards { .. });
            let nodes = BTreeSet::from_iter(process.protocol.members().map(|id| id.node));
            self.has_rivals |= self.nodelists.allows_rival(&nodes);
            self.losses.push((member, loss));
        }
    }

    /// Whether `loss` is the one needless report that cannot be avoided. If the group's first history has ended without a
    /// committed update, a replica that has logged one cannot tell the next history from an earlier one that a wrong
    /// clock has let prevail.
    fn doubts_first_update(&self, member: Member, loss: &Loss) -> bool {
        let Loss::Restarts { from, .. } = loss else { return false };
        let Some(first) = self.first_history else { return false };
        let has_applied = !self.processes[&member].current.state.bytes.is_empty();
        let has_succeeded = self.succeeded.iter().any(|success| success.stamp.history == first);
        let is_continued = from.origin() == Some(first);
        !has_applied && !has_succeeded && !is_continued
    }

    /// Checks that equal versions mean equal states.
    pub fn check_version(&mut self, member: Member) {
        let Current { state, version, .. } = &self.processes[&member].current;
        let known = self.digests.entry(version.stamp()).or_insert(state.digest);
        assert!(*known == state.digest || self.may_fork, "two state machines differ at the same stamp");
    }

    pub fn check_state(&mut self, member: Member) {
        self.check_version(member);
        let process = self.processes.get_mut(&member).expect("a process");
        let protocol = &process.protocol;
        let members = protocol.members().count() as u64;
        let status = [member.pid.into(), members, protocol.readiness().is_ok().into(), protocol.is_durable().into()];
        trace::record_text("status", &status, protocol.obstacle());
        let bytes = &process.current.state.bytes;
        if process.protocol.readiness().is_ok() {
            if !bytes.starts_with(&process.held) {
                assert!(process.is_warned, "{member} has discarded updates silently");
                if process.disk.is_some() && process.has_logged {
                    self.hosts.discarded.insert(member, process.held.clone());
                }
            }
            process.has_logged = true;
            process.held = bytes.clone();
            process.is_warned = false;
            process.has_recovered = true;
        }
        if !self.allows_loss && !self.hosts.is_foreign(member.node, process) {
            assert!(bytes.starts_with(&self.applied) || self.applied.starts_with(bytes), "the replicas diverge");
            self.applied.extend(bytes.get(self.applied.len()..).unwrap_or_default());
        }
    }

    pub fn check_call(&mut self, member: Member, call: Call, outcome: Outcome<(usize, Stamp)>) {
        *self.open_calls.entry(member).or_default() -= 1;
        let pid = u64::from(member.pid);
        match &outcome {
            Outcome::Applied((_, stamp)) => trace::record("applied", &[pid, stamp.history, stamp.position], &[]),
            Outcome::Passed(restores) => trace::record("read", &[pid, *restores], &[]),
            Outcome::Failed(error) => trace::record_text("failed", &[pid], error),
        }
        let bytes = &self.processes[&member].current.state.bytes;
        match (call, outcome) {
            (Call::Update { value, losses, successes }, Outcome::Applied((len, stamp))) => {
                assert!(bytes[..len].ends_with(&value.to_le_bytes()));
                for earlier in &self.succeeded[..successes] {
                    assert!(earlier.stamp < stamp || self.is_excused(earlier, stamp), "a token has fallen silently");
                }
                self.succeeded.push(Success { prefix: bytes[..len].to_vec(), stamp, losses });
            }
            (Call::Update { .. }, Outcome::Failed(Error::UnknownOutcome)) => self.unknown += 1,
            (Call::Update { value, .. }, Outcome::Failed(_)) => _ = self.refused.insert(value),
            (Call::Read(before), Outcome::Passed(_)) => self.check_survival(member, before),
            (Call::Read(_), Outcome::Failed(error)) => assert_ne!(error, Error::UnknownOutcome),
            _ => panic!("an update got the outcome of a read, or the reverse"),
        }
    }

    /// Checks that the state of a replica has the first `count` successful updates, or that their loss is excused.
    pub fn check_survival(&self, member: Member, count: usize) {
        let Current { state, version, .. } = &self.processes[&member].current;
        for success in &self.succeeded[..count] {
            let has_survived = state.bytes.starts_with(&success.prefix);
            assert!(has_survived || self.is_excused(success, version.stamp()), "an update was lost silently");
        }
    }

    /// Whether a state at `stamp` may lack this update. It must belong to another history, and a loss must have been
    /// reported after the update's submission. A rival history has reported its loss once, when it began.
    fn is_excused(&self, success: &Success, stamp: Stamp) -> bool {
        let is_reported = self.losses.len() > success.losses || self.has_rivals;
        success.stamp.history != stamp.history && is_reported || self.may_fork
    }
}

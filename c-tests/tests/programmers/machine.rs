//! Tests the trait `StateMachine` with a replicated lock whose state also owns a local, unreplicated channel.

use std::io;
use std::sync::mpsc;
use std::time::Duration;

use c_tests::lab::Lab;
use evensong_client::{OnLoss, Replica, ReplicaId, ReplicaOptions, Stamp, StateMachine, Update};

use crate::{cluster, on, TIMEOUT};

/// The node that holds the lock, and the channel on which the local application learns of each change.
struct Lock {
    holder: Option<u32>,
    changes: mpsc::Sender<Option<u32>>,
}

impl Lock {
    fn set(&mut self, holder: Option<u32>) {
        if std::mem::replace(&mut self.holder, holder) != holder {
            // The send fails if the test has dropped the receiver, which does not matter.
            let _ = self.changes.send(holder);
        }
    }
}

impl StateMachine for Lock {
    type Output = bool;

    fn execute(&mut self, update: Update<'_>) -> bool {
        self.set(self.holder.or(Some(update.sender.node)));
        self.holder == Some(update.sender.node)
    }

    fn set_members(&mut self, members: &[ReplicaId], _: Stamp) {
        self.set(self.holder.filter(|node| members.iter().any(|member| member.node == *node)));
    }

    fn save(&self) -> io::Result<Vec<u8>> {
        Ok(self.holder.iter().map(|node| *node as u8).collect())
    }

    fn load(&mut self, snapshot: Vec<u8>) -> io::Result<()> {
        self.set(snapshot.first().copied().map(u32::from));
        Ok(())
    }
}

fn join(lab: &Lab, node: usize) -> (Replica<Lock>, mpsc::Receiver<Option<u32>>) {
    let ((changes, receiver), options) = (mpsc::channel(), ReplicaOptions::new(|_| OnLoss::Continue));
    (Replica::join_with(&on(lab, node), "lock", Lock { holder: None, changes }, options).expect("a replica"), receiver)
}

/// Guards against a restore that drops the local parts of a state, and against a lock that outlives its holder.
#[test]
fn a_channel_survives_a_restore_and_reports_the_holders_departure() {
    let Some(lab) = cluster() else { return };
    let ((first, _), (second, _)) = (join(&lab, 1), join(&lab, 2));
    assert_eq!([&first, &second].map(|replica| replica.wait_until_ready(TIMEOUT)), [Ok(()), Ok(())]);
    assert_eq!([&first, &second].map(|replica| replica.update(b"")), [Ok(true), Ok(false)]);
    let (third, changes) = join(&lab, 3);
    assert_eq!((third.update(b""), changes.try_recv()), (Ok(false), Ok(Some(1))));
    lab.node(1).kill();
    assert_eq!((changes.recv_timeout(TIMEOUT), third.update(b"")), (Ok(None), Ok(true)));
}

#[test]
fn wait_for_change_returns_after_an_update_by_another_replica_but_not_after_a_read() {
    let Some(lab) = cluster() else { return };
    let ((first, _), (second, _)) = (join(&lab, 1), join(&lab, 2));
    assert_eq!([&first, &second].map(|replica| replica.wait_until_ready(TIMEOUT)), [Ok(()), Ok(())]);
    let seen = first.status();
    assert_eq!((&seen.members[..], &seen.waiting), (&[seen.id, second.status().id][..], &None));
    assert_eq!((second.read(|_| ()), first.wait_for_change(&seen, Duration::from_millis(200))), (Ok(()), Ok(None)));
    assert_eq!(second.update(b""), Ok(true));
    let status = first.wait_for_change(&seen, TIMEOUT).expect("a daemon").expect("a change");
    // The read and the update have each advanced the position by one.
    assert_eq!(
        (status.version.stamp().position, first.read_local(|lock| lock.holder)),
        (seen.version.stamp().position + 2, Some(2))
    );
}

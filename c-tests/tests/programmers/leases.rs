//! Tests the types `Election` and `AsyncElection` with the shortest lease. `election` tests the example's processes.

use std::time::{Duration, Instant};

use c_tests::lab::{Config, Engine, Lab};
use evensong_client::{AsyncElection, Election, ElectionOptions, Error, Leader, OnLoss};

use crate::asynchronous::block_on;
use crate::{cluster, on, single, TIMEOUT};

const LEASE: Duration = Duration::from_secs(2);

fn options() -> ElectionOptions {
    ElectionOptions::new(|_| OnLoss::Continue).lease(LEASE)
}

/// Campaigns until there is a leader for which `selected` is true.
fn campaign_until(election: &mut Election, selected: impl Fn(&Leader) -> bool) -> Leader {
    let start = Instant::now();
    loop {
        match election.campaign() {
            Ok(leader) if selected(&leader) => return leader,
            last @ (Ok(_) | Err(Error::Unavailable(_) | Error::UnknownOutcome)) => {
                assert!(start.elapsed() < TIMEOUT, "{last:?}")
            }
            Err(error) => panic!("{error}"),
        }
        assert_eq!(election.wait_for_change(), Ok(()));
    }
}

/// A cluster of two replicas needs both, so the hung leader's replica must go on taking part.
#[test]
fn a_leader_that_stops_campaigning_is_replaced_after_its_lease_and_learns_of_it() {
    let Some(lab) = cluster() else { return };
    let [mut first, mut second] = [1, 2].map(|node| Election::join(&on(&lab, node), "e", options()).expect("a daemon"));
    campaign_until(&mut first, |leader| leader.is_me);
    let renewed = Instant::now();
    let deposed = campaign_until(&mut first, |leader| leader.is_me);
    let successor = campaign_until(&mut second, |leader| leader.is_me);
    assert!(renewed.elapsed() >= LEASE && successor.token > deposed.token, "{deposed:?} {successor:?}");
    let seen = first.leader().expect("a majority");
    // On a slow host, the successor's lease may have ended too.
    assert!(seen.is_none_or(|leader| (leader.token, leader.is_me) == (successor.token, false)), "{seen:?}");
}

/// The pause stops the ring for longer than the lease, but is too short for the removal of the node.
#[test]
fn a_leader_that_keeps_campaigning_stays_while_the_daemon_of_a_follower_pauses() {
    let Some(lab) = Lab::new(3) else { return };
    lab.configure(Config::default().token(6000).section("quorum {\n  provider: corosync_votequorum\n}"));
    let ring = lab.form(&[Engine::Evensong; 3]);
    let [mut first, _second, _third] =
        [1, 2, 3].map(|node| Election::join(&on(&lab, node), "e", options()).expect("a daemon"));
    let before = campaign_until(&mut first, |leader| leader.is_me);
    lab.node(3).pause();
    let paused = Instant::now();
    while paused.elapsed() < LEASE * 3 / 2 {
        // A campaign succeeds only if the signal has not taken effect yet.
        let result = first.campaign();
        assert!(result == Ok(before) || matches!(result, Err(Error::Unavailable(_))), "{result:?}");
        assert_eq!(first.wait_for_change(), Ok(()));
    }
    lab.node(3).resume();
    assert_eq!(campaign_until(&mut first, |_| true), before);
    assert_eq!(lab.wait_for_ring(&[1, 2, 3]), ring);
}

#[test]
fn an_async_leader_can_resign_and_is_elected_again_with_a_greater_token() {
    let (_running, daemon) = single();
    block_on(async {
        let too_short = AsyncElection::join(&daemon, "e", options().lease(LEASE / 2)).await;
        assert!(matches!(too_short, Err(Error::Invalid(_))));
        let patient = options().lease(TIMEOUT).timeout(TIMEOUT);
        let mut election = AsyncElection::join(&daemon, "e", patient).await.expect("a daemon");
        assert_eq!(election.leader().await, Ok(None));
        let first = election.campaign().await.expect("a majority");
        assert_eq!((first.id, first.is_me), (election.status().id, true));
        assert_eq!((election.wait_for_change().await, election.campaign().await), (Ok(()), Ok(first)));
        assert_eq!((election.resign().await, election.leader().await), (Ok(()), Ok(None)));
        let second = election.campaign().await.expect("a majority");
        assert!(second.is_me && second.token > first.token);
    });
}

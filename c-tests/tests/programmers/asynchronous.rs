//! The asynchronous API of `evensong-client` (feature `tokio`).

use std::future::{poll_fn, Future};
use std::pin::{pin, Pin};
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;
use std::task::Poll;
use std::time::Duration;

use evensong_client::{
    AsyncDaemon, AsyncGroup, AsyncMap, AsyncReplica, AsyncWatch, Error, Event, OnLoss, Replica, ReplicaOptions, State,
    StateMachine, Update, Value, Wait,
};
use futures_core::Stream;
use tokio::time::timeout;

use crate::groups::tight;
use crate::linearizability::End;
use crate::replicas::Journal;
use crate::{single, TIMEOUT};

pub fn block_on(test: impl Future<Output = ()> + Send) {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().expect("a runtime");
    runtime.block_on(async { timeout(TIMEOUT, test).await }).expect("no hang");
}

async fn next<S: Stream + Unpin>(stream: &mut S) -> Option<S::Item> {
    poll_fn(|context| Pin::new(&mut *stream).poll_next(context)).await
}

#[test]
fn a_cancelled_send_sends_nothing_and_the_stream_ends_with_the_daemon() {
    let (mut running, daemon) = tight();
    block_on(async {
        let mut group = AsyncGroup::join(&daemon, "g").await.expect("a group");
        let (sender, mut accepted) = (group.sender(), 0usize);
        let numbered = |number: usize| number.to_le_bytes().repeat(1000);
        while timeout(Duration::from_millis(100), sender.send_async(&numbered(accepted))).await == Ok(Ok(())) {
            accepted += 1;
        }
        // This send waits until the loop below has received enough to end the backpressure. Both run on one thread, so
        // the test would hang if the send blocked that thread.
        tokio::spawn(async move { sender.send_async(b"last").await });
        let mut received = Vec::new();
        while received.last().is_none_or(|last| last != b"last") {
            if let Event::Message(message) = group.recv().await.expect("a daemon") {
                received.push(message.data.to_vec());
            }
        }
        assert!(accepted > 100 && received[..received.len() - 1].iter().cloned().eq((0..accepted).map(numbered)));

        assert!(timeout(Duration::from_millis(20), group.recv()).await.is_err());
        group.send(b"streamed").await.expect("a daemon");
        assert!(matches!(next(&mut group).await, Some(Ok(Event::Message(it))) if *it.data == *b"streamed"));
        let mut rings = AsyncWatch::new(daemon.watch_ring().expect("a watch")).expect("a runtime");
        assert_eq!(next(&mut rings).await, Some(daemon.ring()));
        running.kill();
        assert_eq!((next(&mut group).await, next(&mut group).await), (Some(Err(Error::Disconnected)), None));
        assert_eq!((next(&mut rings).await, next(&mut rings).await), (Some(Err(Error::Disconnected)), None));
    });
}

fn options() -> ReplicaOptions {
    ReplicaOptions::new(|_| OnLoss::Continue)
}

#[test]
fn an_update_can_be_awaited() {
    let (_running, daemon) = single();
    let replica = Replica::join_with(&daemon, "j", Journal::default(), options()).expect("a replica");
    block_on(async { assert_eq!(replica.submit(b"abc").expect("space").await, Ok(3)) });
}

#[test]
fn every_call_has_an_async_form() {
    let (_running, daemon) = single();
    block_on(async {
        let (async_daemon, map) =
            (AsyncDaemon::from(daemon.clone()), AsyncMap::configuration(&daemon).await.expect("a map"));
        assert_eq!((async_daemon.node_id().await, async_daemon.ring().await), (Ok(1), daemon.ring()));
        assert_eq!(async_daemon.watch_quorum().await.expect("a watch").recv().await, async_daemon.quorum().await);
        let mut changes = map.watch("test.").await.expect("a watch");
        assert_eq!((map.set("test.a", Value::U8(1)).await, map.get("test.a").await), (Ok(()), Ok(Some(Value::U8(1)))));
        assert_eq!((map.entries("test.").await.map(|all| all.len()), map.remove("test.a").await), (Ok(1), Ok(true)));
        assert_eq!(changes.recv().await.map(|change| change.key), Ok("test.a".into()));
        assert_eq!(AsyncGroup::join(&daemon, "g").await.expect("a group").leave().await, Ok(()));

        let replica = AsyncReplica::join(&daemon, "j", Journal::default(), options()).await.expect("a replica");
        assert_eq!(replica.wait_until_ready(TIMEOUT).await, Ok(()));
        let seen = replica.status();
        assert_eq!((replica.update(b"abc").await, replica.read(|journal| journal.bytes.len()).await), (Ok(3), Ok(3)));
        let changed = replica.changed(&seen).await.expect("a daemon").version;
        let version = replica.read_with_version(|_, version| version.clone()).await.expect("the state is not locked");
        assert!(seen.version.stamp() < changed.stamp() && changed.stamp() <= version.stamp());
        assert_eq!(
            async_daemon.groups().await.map(Vec::from_iter).map(|groups| groups[0].0.clone()),
            Ok(b"replica:j".to_vec())
        );
    });
}

/// A state machine whose updates block until the test releases them through the channel.
struct Gate(std::sync::mpsc::Receiver<()>);

impl StateMachine for Gate {
    type Output = ();

    fn execute(&mut self, _: Update<'_>) {
        let _ = self.0.recv();
    }

    fn save(&self) -> std::io::Result<Vec<u8>> {
        Ok(Vec::new())
    }

    fn load(&mut self, _: Vec<u8>) -> std::io::Result<()> {
        Ok(())
    }
}

/// The state machine blocks until the test ends, so any call that blocked the runtime would hang this test.
#[test]
fn a_replica_whose_state_hangs_never_blocks_the_runtime() {
    let (_running, daemon) = single();
    // `_key` is the channel's sender. Dropping it at the end of the test releases the state machine.
    let ((_key, gate), short) = (std::sync::mpsc::channel(), Duration::from_millis(100));
    block_on(async {
        let replica = AsyncReplica::join(&daemon, "j", Gate(gate), options()).await.expect("a replica");
        assert!(timeout(short, replica.update(b"")).await.is_err());
        while replica.status().waiting != Some(Wait::State) {
            tokio::time::sleep(short).await;
        }
        assert!(timeout(short, replica.read(|_| ())).await.is_err());
        assert!(timeout(short, replica.read_local(|_| ())).await.is_err());
        while timeout(short, replica.submit(b"")).await.is_ok() {}
        drop(replica);
        let again =
            AsyncReplica::join(&daemon, "j", Journal::default(), options()).await.expect("the first replica has left");
        assert_eq!(again.update(b"a").await, Ok(1));
    });
}

#[test]
fn a_join_succeeds_after_a_cancelled_one() {
    let (_running, daemon) = single();
    block_on(async {
        // A join takes three polls. The rounds alternate between cancelling it after one poll and after two.
        for polls in [1, 2].repeat(20) {
            let (mut join, mut left) = (Box::pin(AsyncGroup::join(&daemon, "g")), polls);
            poll_fn(|context| {
                left -= 1;
                let is_ready = join.as_mut().poll(context).is_ready();
                if is_ready || left == 0 {
                    Poll::Ready(())
                } else {
                    Poll::Pending
                }
            })
            .await;
            drop(join);
            assert_eq!(AsyncGroup::join(&daemon, "g").await.err(), None);
        }
    });
}

#[test]
fn a_read_of_a_locked_state_sleeps_until_it_is_woken() {
    let (_running, daemon) = single();
    let (key, gate) = std::sync::mpsc::channel();
    block_on(async {
        let replica = AsyncReplica::join(&daemon, "j", Gate(gate), options()).await.expect("a replica");
        let update = replica.submit(b"").await.expect("space");
        while replica.status().waiting != Some(Wait::State) {
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
        let (mut read, mut polls) = (pin!(replica.read_local(|_| ())), 0);
        let counted = poll_fn(|context| {
            polls += 1;
            read.as_mut().poll(context)
        });
        assert!(timeout(Duration::from_millis(200), counted).await.is_err());
        // The read is polled at the start, and once more when the timeout wakes the task.
        assert!(polls <= 2, "{polls}");
        drop(key);
        assert_eq!((read.await, update.await), (Ok(()), Ok(())));
    });
}

/// Counts its updates, each of which takes 2 ms.
struct Slow(usize);

impl State for Slow {
    type Output = ();

    fn apply(&mut self, _: &[u8]) {
        std::thread::sleep(Duration::from_millis(2));
        self.0 += 1;
    }

    fn snapshot(&self) -> std::io::Result<Vec<u8>> {
        Ok(self.0.to_le_bytes().to_vec())
    }

    fn restore(snapshot: Vec<u8>) -> std::io::Result<Slow> {
        snapshot[..].try_into().map(usize::from_le_bytes).map(Slow).map_err(std::io::Error::other)
    }
}

#[test]
fn a_read_beside_a_busy_writer_waits_for_one_batch_of_updates() {
    const WINDOW: usize = 8;
    let (_running, daemon) = single();
    let (mut joined, is_over) = (None, AtomicBool::new(false));
    block_on(async { joined = Some(AsyncReplica::join(&daemon, "j", Slow(0), options()).await.expect("a replica")) });
    let replica = joined.expect("a replica");
    std::thread::scope(|scope| {
        let _end = End(&is_over);
        for _ in 0..WINDOW {
            scope.spawn(|| {
                block_on(async {
                    while !is_over.load(Relaxed) {
                        assert_eq!(replica.update(b"").await, Ok(()));
                    }
                })
            });
        }
        block_on(async {
            let mut counts = Vec::new();
            while counts.len() < 22 {
                counts.push(replica.read_local(|slow| slow.0).await.expect("the state"));
                counts.dedup();
                tokio::time::sleep(Duration::from_millis(1)).await;
            }
            let mut passed = Vec::from_iter(counts.windows(2).map(|pair| pair[1] - pair[0]));
            passed.sort_unstable();
            // The median ignores the reads for which the host did not schedule this thread in time.
            assert!(passed[passed.len() / 2] <= WINDOW, "{passed:?}");
        });
    });
}

//! The `tokio` feature.

use std::future::{poll_fn, Future};
use std::pin::Pin;
use std::time::Duration;

use evensong_client::{AsyncGroup, AsyncWatch, Error, Event, Replica};
use futures_core::Stream;
use tokio::time::timeout;

use crate::groups::tight;
use crate::replicas::Journal;
use crate::{single, TIMEOUT};

fn block_on(test: impl Future<Output = ()> + Send) {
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
        // It waits on the same thread as the receiver below.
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

#[test]
fn an_update_can_be_awaited() {
    let (_running, daemon) = single();
    let replica = Replica::join(&daemon, "j", Journal::default()).expect("a replica");
    block_on(async { assert_eq!(replica.submit(b"abc").expect("space").await, Ok(3)) });
}

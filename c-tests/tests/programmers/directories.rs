//! Tests `Replica` with a directory on real daemons. The C library's tests cover power failures and bad directories.

use std::io::{self, Read, Write};
use std::path::Path;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::Arc;

use c_tests::lab::Lab;
use evensong_client::{
    AsyncReplica, Error, Found, OnLoss, Replica, ReplicaOptions, SnapshotReader, StateMachine, Update,
};

use crate::replicas::Journal;
use crate::{cluster, on, single, TIMEOUT};

const MIB: usize = 1 << 20;

/// Controls the snapshots of a `Stream`.
#[derive(Default)]
struct Script {
    begun: AtomicUsize,
    /// While this is set, a snapshot keeps writing padding.
    lingers: AtomicBool,
}

/// The concatenated updates. It has only the streaming methods.
#[derive(Default)]
struct Stream {
    bytes: Vec<u8>,
    script: Arc<Script>,
}

impl StateMachine for Stream {
    type Output = usize;

    fn execute(&mut self, update: Update<'_>) -> usize {
        self.bytes.extend_from_slice(update.data);
        self.bytes.len()
    }

    fn save(&self) -> io::Result<Vec<u8>> {
        panic!("a snapshot was taken in memory");
    }

    fn load(&mut self, _: Vec<u8>) -> io::Result<()> {
        panic!("a snapshot was loaded from memory");
    }

    fn save_to(&self, out: &mut dyn Write) -> io::Result<()> {
        self.script.begun.fetch_add(1, Ordering::Relaxed);
        out.write_all(&self.bytes.len().to_le_bytes())?;
        out.write_all(&self.bytes)?;
        while self.script.lingers.load(Ordering::Relaxed) {
            out.write_all(&[0; 1000])?;
            std::thread::sleep(std::time::Duration::from_millis(1));
        }
        Ok(())
    }

    fn load_from(&mut self, snapshot: &mut SnapshotReader) -> io::Result<()> {
        let mut len = [0; size_of::<usize>()];
        snapshot.read_exact(&mut len)?;
        let mut bytes = vec![0; usize::from_le_bytes(len)];
        snapshot.read_exact(&mut bytes)?;
        self.bytes = bytes;
        Ok(())
    }
}

fn options(directory: &Path) -> ReplicaOptions {
    ReplicaOptions::new(|_| OnLoss::Continue).directory(directory)
}

fn join(lab: &Lab, node: usize, root: &Path, script: &Arc<Script>) -> Replica<Stream> {
    let state = Stream { bytes: Vec::new(), script: Arc::clone(script) };
    Replica::join_with(&on(lab, node), "stream", state, options(&root.join(node.to_string()))).expect("a replica")
}

fn start_all(lab: &Lab, root: &Path, scripts: &[Arc<Script>; 3]) -> [Replica<Stream>; 3] {
    let replicas = [1, 2, 3].map(|node| join(lab, node, root, &scripts[node - 1]));
    assert!(replicas.iter().all(|replica| replica.wait_until_ready(TIMEOUT).is_ok() && replica.status().is_durable));
    replicas
}

fn contents(replica: &Replica<Stream>) -> Vec<u8> {
    assert_eq!(replica.wait_until_ready(TIMEOUT), Ok(()));
    replica.read(|stream| stream.bytes.clone()).expect("a majority")
}

#[test]
fn missed_updates_and_a_snapshot_of_many_chunks_arrive_whole_and_survive_a_restart_of_all() {
    let Some(lab) = cluster() else { return };
    let (root, scripts) = (tempfile::tempdir().expect("a directory"), Default::default());
    let [first, second, third] = start_all(&lab, root.path(), &scripts);
    let snapshots = || scripts.iter().map(|script| script.begun.load(Ordering::Relaxed)).sum::<usize>();
    let expected = Vec::from_iter((0..6 * MIB).map(|at| (at % 251) as u8));

    drop(third);
    expected.chunks(100_000).for_each(|update| assert!(first.update(update).is_ok()));
    let before = snapshots();
    let third = join(&lab, 3, root.path(), &scripts[2]);
    assert!(contents(&third) == expected);
    assert_eq!((snapshots(), third.status().directory), (before, Some(Found::Intact)));

    drop(third);
    std::fs::remove_dir_all(root.path().join("3")).expect("a directory");
    let third = join(&lab, 3, root.path(), &scripts[2]);
    assert!(contents(&third) == expected);
    assert_eq!(third.status().directory, Some(Found::Empty));
    drop(second);
    assert_eq!(third.update(b""), Ok(expected.len()));

    drop((first, third));
    let majority = [2, 3].map(|node| join(&lab, node, root.path(), &scripts[node - 1]));
    assert!(majority.iter().all(|replica| contents(replica) == expected && replica.status().loss.is_none()));
}

#[test]
fn a_replica_acknowledges_updates_and_joins_a_new_view_while_it_writes_a_snapshot() {
    let Some(lab) = cluster() else { return };
    let (root, scripts) = (tempfile::tempdir().expect("a directory"), Default::default());
    let [first, second, third] = start_all(&lab, root.path(), &scripts);
    let (script, before) = (&scripts[0], scripts[0].begun.load(Ordering::Relaxed));
    script.lingers.store(true, Ordering::Relaxed);
    lab.wait_until("a compaction", || {
        assert!(second.update(&vec![1; MIB / 2]).is_ok());
        script.begun.load(Ordering::Relaxed) > before
    });
    // The majority now needs the first replica.
    drop(third);
    let result = second.update(b"during");
    script.lingers.store(false, Ordering::Relaxed);
    assert_eq!(result, Ok(contents(&first).len()));
}

#[test]
fn an_async_replica_finds_its_state_again_right_after_it_was_dropped() {
    let (_running, daemon) = single();
    let root = tempfile::tempdir().expect("a directory");
    let join = || AsyncReplica::join(&daemon, "journal", Journal::default(), options(root.path()));
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().expect("a runtime");
    runtime.block_on(async {
        for round in 1..=3 {
            let replica = join().await.expect("a replica");
            assert_eq!(replica.update(b"x").await, Ok(round));
        }
        let _holder = join().await.expect("a replica");
        assert!(matches!(join().await, Err(Error::Directory(text)) if text.contains("is in use")));
    });
}

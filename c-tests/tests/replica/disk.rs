//! A node's disk that can lose power: an ext4 image on a loop device.
//!
//! Killing a program leaves its unsynced writes in the page cache, where its successor finds them. Shutting the file
//! system down discards them. The image is mounted only in the node's namespace, so the mount ends with the lab.

use std::fs::{self, File};
use std::io::Write;
use std::path::PathBuf;

use c_tests::lab::{Engine, Lab, Node};
use c_tests::Program;
use nix::sys::signal::Signal;
use tempfile::TempDir;

use crate::build;
use crate::store::in_memory;

/// Where each node has its disk.
pub const MOUNT_POINT: &str = "/run/disk";
const IMAGE_BYTES: u64 = 1 << 30;
/// The kernel would commit the journal every 5 s, which could hide a missing sync, and would fill the sparse image with
/// inode tables.
const MOUNT_OPTIONS: &str = "loop,commit=600,noinit_itable";
/// A file that proves at each cut that a synced write survives, and that an unsynced one does not.
const WITNESS: &str = "/run/disk/witness";

/// The program of `store` for a lab node, with a directory on that node's disk.
pub fn on_disk(lab: &Lab, node: usize) -> Program {
    in_memory(lab, node).arg("-d").arg(format!("{MOUNT_POINT}/store"))
}

pub struct Disks<'a> {
    lab: &'a Lab,
    images: TempDir,
    cutter: PathBuf,
}

impl<'a> Disks<'a> {
    /// Gives each node a disk. If the host cannot do that, it reports a skip.
    pub fn new(lab: &'a Lab) -> Option<Disks<'a>> {
        let images = tempfile::tempdir().expect("a temporary directory");
        let disks = Disks { lab, images, cutter: build("replica/cut_power.c", false) };
        for node in lab.nodes() {
            let image = disks.image(node);
            File::create(&image).and_then(|file| file.set_len(IMAGE_BYTES)).expect("an image");
            let script = format!(
                "mkdir {MOUNT_POINT} && mkfs.ext4 -q -b 4096 -E lazy_journal_init \"$0\" && \
                 mount -o {MOUNT_OPTIONS} \"$0\" {MOUNT_POINT}"
            );
            let done = node.program("sh").args(["-c", &script]).arg(&image).run();
            if done.code() != Some(0) {
                c_tests::skipped(&format!("power failures need e2fsprogs and loop devices: {}", done.stderr));
                return None;
            }
            // This is the test's only sync, because a later one would also commit the replica's changes of metadata.
            node.shell(&format!("printf synced >{WITNESS} && sync --file-system {WITNESS}"));
        }
        Some(disks)
    }

    fn image(&self, node: &Node) -> PathBuf {
        self.images.path().join(format!("node{}.img", node.number()))
    }

    /// Halts all processes of all nodes, and discards what they have not synced. The caller must then end its
    /// programs, and call `restore_power`.
    pub fn cut_power(&self) {
        // No program may see a disk fail or a peer end, so all of them halt first.
        for node in self.lab.nodes() {
            node.signal_all(Signal::SIGSTOP);
        }
        for node in self.lab.nodes() {
            let mut witness = File::options().write(true).open(node.path(WITNESS)).expect("the synced file");
            // The length stays the same, because a program's sync may still be in progress, and would commit a new one.
            witness.write_all(b"erased").expect("a write");
            drop(witness);
            node.program(&self.cutter).arg(MOUNT_POINT).arg(self.image(node)).run().expect_success();
            node.kill();
        }
    }

    /// Mounts the disks again, and starts the daemons of these nodes.
    pub fn restore_power(&self, nodes: &[usize]) {
        for node in self.lab.nodes() {
            node.shell(&format!("umount {MOUNT_POINT}"));
            let mount = node.program("mount").args(["-o", MOUNT_OPTIONS]).arg(self.image(node)).arg(MOUNT_POINT);
            mount.run().expect_success();
            let witness = fs::read(node.path(WITNESS)).expect("the synced file");
            assert_eq!(witness, b"synced", "node {}", node.number());
        }
        self.lab.start(nodes, Engine::Evensong);
        self.lab.wait_for_ring(nodes);
    }
}

/// `restore_power` checks the witness of each disk.
#[test]
fn a_cut_discards_unsynced_writes_and_hits_only_the_named_image() {
    let Some(lab) = crate::cluster() else { return };
    let Some(disks) = Disks::new(&lab) else { return };
    let other_image = disks.image(lab.node(2));
    let refused = lab.node(1).program(&disks.cutter).arg(MOUNT_POINT).arg(other_image).run();
    assert_eq!(refused.code(), Some(1));
    assert!(refused.stderr.contains("is not mounted from"), "{}", refused.stderr);
    disks.cut_power();
    disks.restore_power(&crate::ALL);
}

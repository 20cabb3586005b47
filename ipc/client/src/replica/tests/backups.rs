//! What a backup, a restore and a recovery do to a directory's files, also when the disk fails at any step.

use std::io::{self, ErrorKind, Write};
use std::sync::Arc;

use super::disk::Disk;
use super::files::{open, updates_in};
use super::hosts::Directories;
use super::world::World;
use crate::offline::{Progress, Summary};
use crate::replica::disk::{self, Archive, Files, Identity, Recovery};
use crate::Found;

const CLOCK: u64 = 1 << 62;

/// A single node whose disk has recorded twelve updates as applied.
fn used_world() -> World {
    let mut world = World::started(1, 1, Directories::All);
    for _ in 0..3 {
        assert!(world.update(0));
    }
    world.hosts.disks[&0].write_back();
    world
}

fn used_disk() -> Disk {
    used_world().hosts.disks[&0].copy("")
}

/// As `used_disk`, with a further update that no batch has recorded as applied.
fn busy_disk() -> Disk {
    let mut world = used_world();
    world.submit(world.on(0), 1000_u32.to_le_bytes().to_vec(), 1000, None);
    world.pump();
    world.hosts.disks[&0].copy("")
}

fn backup(disk: &Disk) -> io::Result<Vec<u8>> {
    let mut file = Vec::new();
    disk::backup(disk, &mut file, u64::MAX, CLOCK, &Progress::default())?;
    Ok(file)
}

fn restore(file: &[u8], disk: &Disk) -> io::Result<()> {
    disk::restore(Archive::open(file)?, Arc::new(disk.clone()), 0, 5, CLOCK, &Progress::default())
}

fn restored_updates(file: &[u8]) -> usize {
    let disk = Disk::new(1, None);
    restore(file, &disk).expect("an intact backup");
    disk.cut_power();
    updates_in(open(&disk))
}

fn recover(disk: &Disk) -> io::Result<()> {
    Recovery::prepare(Arc::new(disk.clone()), &Progress::default())?.commit(CLOCK)
}

fn summary(disk: &Disk) -> Summary {
    disk::inspect_directory(disk, &Progress::default()).expect("a directory").state.expect("a state")
}

#[test]
fn a_backup_with_any_changed_or_missing_byte_is_refused_and_leaves_no_file() {
    let file = backup(&used_disk()).expect("an intact directory");
    assert_eq!(restored_updates(&file), 12);
    let mut faulty = vec![[&file[..], &[0]].concat()];
    for at in 0..file.len() {
        let mut changed = file.clone();
        changed[at] ^= 1;
        faulty.extend([changed, file[..at].to_vec()]);
    }
    for file in faulty {
        let disk = Disk::new(1, None);
        let error = restore(&file, &disk).expect_err("a damaged backup");
        assert!(matches!(error.kind(), ErrorKind::InvalidData | ErrorKind::InvalidInput), "{error}");
        assert_eq!(disk.sizes(), [].into());
        let inspection = disk::inspect_backup(&file[..], &Progress::default());
        assert!(!inspection.is_ok_and(|inspection| inspection.damage.is_none()));
    }
}

#[test]
fn a_backup_fails_for_exactly_the_damage_that_a_start_finds() {
    let original = used_disk();
    for (name, size) in original.sizes() {
        for at in (0..size).step_by(7) {
            let disk = original.copy("");
            disk.edit(&name, |bytes| bytes[at] ^= 1);
            let file = backup(&disk);
            assert_eq!(file.is_ok(), open(&disk).found == Found::Intact, "{name}, byte {at}");
            if let Ok(file) = file {
                assert_eq!(restored_updates(&file), 12);
            }
        }
    }
}

/// An output during whose first write the replica replaces all its files.
struct Overtaken<'a> {
    world: &'a mut World,
    file: Vec<u8>,
}

impl Write for Overtaken<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if self.file.is_empty() {
            let before = self.world.hosts.disks[&0].sizes();
            let is_old = |name: &String| name.contains('-') && before.contains_key(name);
            while self.world.hosts.disks[&0].sizes().keys().any(is_old) {
                assert!(self.world.update(0));
            }
        }
        self.file.write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

#[test]
fn a_backup_outlasts_compactions_that_remove_all_its_files() {
    let mut world = used_world();
    let disk = world.hosts.disks[&0].clone();
    let mut output = Overtaken { world: &mut world, file: Vec::new() };
    disk::backup(&disk, &mut output, u64::MAX, CLOCK, &Progress::default()).expect("an intact directory");
    assert_eq!(restored_updates(&output.file), 12);
}

#[test]
fn a_backup_counts_the_entries_that_are_due_and_not_recorded_as_applied() {
    let files: Arc<dyn Files> = Arc::new(busy_disk());
    let recorded = disk::recorded_index(&files, &Identity::read(&*files).expect("an identity")).expect("a log");
    for (due, omitted) in [(recorded, 0), (u64::MAX, 1)] {
        let summary = disk::backup(&*files, io::sink(), due, CLOCK, &Progress::default()).expect("a directory");
        assert_eq!((summary.applied.position, summary.uncommitted), (recorded, omitted));
    }
}

#[test]
fn a_restore_that_is_cut_off_at_any_step_leaves_the_whole_state_or_none() {
    let file = backup(&used_disk()).expect("an intact directory");
    for changes in 0.. {
        let mut is_done = false;
        for seed in 0..20 {
            let disk = Disk::new(seed, None);
            disk.fail_after(Some(changes));
            is_done = restore(&file, &disk).is_ok();
            disk.cut_power();
            disk.fail_after(None);
            let opened = open(&disk);
            let is_intact = opened.found == Found::Intact;
            assert!(is_intact || !is_done);
            assert_eq!(updates_in(opened), if is_intact { 12 } else { 0 });
        }
        if is_done {
            break;
        }
    }
}

#[test]
fn a_restore_on_a_full_disk_leaves_no_file() {
    let file = backup(&used_disk()).expect("an intact directory");
    for capacity in (0..).step_by(16) {
        let disk = Disk::new(1, None);
        disk.set_capacity(Some(capacity));
        let Err(error) = restore(&file, &disk) else { break };
        assert_eq!((error.kind(), disk.sizes()), (ErrorKind::StorageFull, [].into()));
    }
}

#[test]
fn a_recovery_that_is_cut_off_at_any_step_keeps_the_whole_log() {
    let original = busy_disk();
    let before = summary(&original);
    assert!(before.log_end > before.applied);
    for changes in 0.. {
        let disk = original.copy("");
        disk.fail_after(Some(changes));
        let is_done = recover(&disk).is_ok();
        disk.cut_power();
        let after = summary(&disk);
        assert_eq!((after.applied, after.rank), (before.applied, before.rank));
        if is_done {
            assert_ne!(after.lineage, before.lineage);
            break;
        }
    }
}

#[test]
fn a_recovery_on_a_full_disk_adds_no_file() {
    let disk = used_disk();
    let before = (disk.list().expect("a directory"), summary(&disk));
    disk.set_capacity(Some(0));
    assert_eq!(recover(&disk).map_err(|error| error.kind()), Err(ErrorKind::StorageFull));
    assert_eq!((disk.list().expect("a directory"), summary(&disk)), before);
}

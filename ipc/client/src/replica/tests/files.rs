//! What a start makes of a directory's files.

use std::collections::BTreeSet;
use std::sync::Arc;

use super::disk::{Disk, ERRORS};
use super::history::History;
use super::hosts::{Directories, LIMITS};
use super::world::World;
use crate::replica::disk::{self, Files, Opened, Owner};
use crate::replica::model::current::Current;
use crate::replica::public::{Position, Version};
use crate::Found;

const OWNER: Owner<'_> = Owner { group: "test", node: 0 };

/// The disk of a single node after twelve updates.
fn used_disk() -> Disk {
    let mut world = World::started(1, 1, Directories::All);
    for _ in 0..3 {
        assert!(world.update(0));
    }
    world.hosts.disks[&0].write_back();
    world.hosts.disks[&0].clone()
}

fn bytes_of(disk: &Disk, name: &str) -> Vec<u8> {
    disk.open(name).and_then(|file| file.read_all()).expect("a file")
}

pub fn open(disk: &Disk) -> Opened {
    disk::open(Arc::new(disk.clone()), OWNER, 7, LIMITS).expect("a usable directory")
}

/// The number of updates that the directory's state has after a start.
pub fn updates_in(opened: Opened) -> usize {
    let mut current = Current::new(History::default(), Version::at(Position::default()));
    opened.contents.replay(&mut current).expect("verified files");
    current.state.bytes.len() / 4
}

fn last_segment(disk: &Disk) -> String {
    disk.sizes().into_keys().rfind(|name| name.starts_with("log-")).expect("a segment")
}

/// The offsets of the batches in a segment.
fn batch_offsets(bytes: &[u8]) -> Vec<usize> {
    (0..bytes.len()).filter(|at| bytes[*at..].starts_with(b"evrl")).collect()
}

#[test]
fn any_changed_byte_and_any_shortened_or_missing_file_is_harmless_or_reported_and_the_files_are_kept() {
    let original = used_disk();
    for (name, size) in original.sizes() {
        for fault in 0..=2 * size {
            let disk = original.copy("");
            match fault {
                _ if fault < size => disk.edit(&name, |bytes| bytes[fault] ^= 1),
                _ if fault < 2 * size => disk.edit(&name, |bytes| bytes.truncate(fault - size)),
                _ => disk.delete(&name),
            }
            let before = disk.sizes();
            let opened = open(&disk);
            if opened.found == Found::Intact {
                assert_eq!(updates_in(opened), 12, "{name}, fault {fault}");
                continue;
            }
            assert!(opened.damage.as_ref().is_some_and(|text| text.ends_with("damaged-1")), "{name}, fault {fault}");
            assert_eq!(updates_in(opened), 0);
            assert!(before.iter().all(|(name, size)| disk.sizes()[&format!("damaged-1/{name}")] == *size));
        }
    }
}

#[test]
fn without_the_marks_an_invalid_last_batch_is_torn_and_an_earlier_one_is_damaged() {
    let original = used_disk();
    original.delete("synced");
    let name = last_segment(&original);
    original.edit(&name, |bytes| bytes[0] ^= 1);
    let [.., earlier, last] = batch_offsets(&bytes_of(&original, &name))[..] else { panic!("two batches expected") };
    for (offset, expected) in [(last, Found::Intact), (last + 50, Found::Intact), (earlier, Found::Damaged)] {
        let disk = original.copy("");
        disk.edit(&name, |bytes| bytes[offset] ^= 1);
        assert_eq!(open(&disk).found, expected);
        if expected == Found::Intact {
            assert_eq!(disk.sizes()[&name], last);
        }
    }
}

#[test]
fn a_directory_of_another_group_or_node_or_of_a_newer_format_is_refused_and_left_alone() {
    let disk = used_disk();
    let refusal = |owner| {
        let before = disk.sizes();
        let error = disk::open(Arc::new(disk.clone()), owner, 7, LIMITS).err().expect("a refusal");
        assert_eq!(disk.sizes(), before);
        error.to_string()
    };
    assert!(refusal(Owner { group: "other\n", ..OWNER }).contains(r#"the group "test", and not to "other\n""#));
    let renumbered = refusal(Owner { node: 5, ..OWNER });
    assert!(renumbered.contains("belongs to node 0, and this is node 5") && renumbered.contains("`nodeid: 0`"));
    disk.edit("identity", |bytes| {
        bytes[4] = 3;
        let (checked, checksum) = bytes.split_last_chunk_mut().expect("a label");
        *checksum = crc32fast::hash(checked).to_le_bytes();
    });
    assert!(refusal(OWNER).contains("newer format 3"));
}

/// A `used_disk` of release 0.7.0. The fixture has a line for each file, with its name and its bytes in hexadecimal.
fn first_format(seed: u64) -> Disk {
    let disk = Disk::new(seed, None);
    for line in include_str!("format-1.txt").lines() {
        let (name, digits) = line.split_once(' ').expect("two words");
        let bytes = (0..digits.len()).step_by(2).map(|at| u8::from_str_radix(&digits[at..at + 2], 16).expect("a byte"));
        disk.create(name).expect("a file").write(0, &Vec::from_iter(bytes)).expect("space");
    }
    disk.write_back();
    disk
}

#[test]
fn the_first_format_is_migrated_whole_through_a_power_failure_at_any_step() {
    let mut formats = BTreeSet::new();
    for (changes, seed) in (0..20).flat_map(|changes| (0..20).map(move |seed| (changes, seed))) {
        let disk = first_format(seed);
        disk.fail_after(Some(changes));
        let interrupted = disk::open(Arc::new(disk.clone()), OWNER, 7, LIMITS);
        assert!(interrupted.is_ok() || changes < 19);
        disk.cut_power();
        disk.fail_after(None);
        formats.insert(bytes_of(&disk, "identity")[4]);
        assert_eq!(updates_in(open(&disk)), 12);
        assert_eq!(bytes_of(&disk, "identity")[4], 2);
    }
    assert_eq!(formats, [1, 2].into());
}

#[test]
fn a_migrated_directory_takes_further_updates() {
    let mut world = World::vacant(1, 1, Directories::All);
    world.hosts.disks.insert(0, first_format(1));
    for _ in 0..3 {
        world.start(0);
        assert!(world.update(0));
        world.cut_power(&[0]);
    }
    assert_eq!(updates_in(open(&world.hosts.disks[&0])), 24);
}

#[test]
fn a_log_that_lacks_synced_batches_after_a_power_failure_is_damaged() {
    for seed in 1..50 {
        let mut world = World::started(seed, 1, Directories::All);
        assert!(world.update(0));
        world.cut_power(&[0]);
        let original = &world.hosts.disks[&0];
        let name = last_segment(original);
        // Only the last batch can pass for a torn one.
        let [.., cut, _] = batch_offsets(&bytes_of(original, &name))[..] else { panic!("two batches expected") };
        let [shortened, zeroed] = [original.copy(""), original.copy("")];
        shortened.edit(&name, |bytes| bytes.truncate(cut));
        zeroed.edit(&name, |bytes| bytes[cut..].fill(0));
        assert_eq!([open(&shortened).found, open(&zeroed).found], [Found::Damaged; 2]);
    }
}

#[test]
fn damage_to_any_batch_that_the_snapshot_covers_is_ignored() {
    let mut world = World::started(1, 1, Directories::All);
    let has_first_snapshot = |world: &World| world.hosts.disks[&0].sizes().contains_key("snapshot-0000000000000001");
    while has_first_snapshot(&world) {
        assert!(world.update(0));
    }
    assert!(world.update(0));
    let original = world.hosts.disks[&0].clone();
    let mut found = Vec::new();
    for name in original.sizes().keys().filter(|name| name.starts_with("log-")) {
        for offset in batch_offsets(&bytes_of(&original, name)) {
            let disk = original.copy("");
            disk.edit(name, |bytes| bytes[offset + 50] ^= 1);
            let opened = open(&disk);
            found.push(opened.found);
            assert!(opened.found == Found::Damaged || updates_in(opened) == world.succeeded.len());
        }
    }
    // The needed batches are those of the last four updates at most, and those that record the snapshot.
    let covered = found.iter().take_while(|found| **found == Found::Intact).count();
    assert!(covered >= 6 && found.len() - covered <= 5, "{found:?}");
}

#[test]
fn no_error_of_any_operation_makes_a_start_give_up_its_files() {
    let original = used_disk();
    for kind in ERRORS {
        for operations in 0.. {
            let disk = original.copy("");
            disk.set_glitch(Some((operations, kind)));
            let first = disk::open(Arc::new(disk.clone()), OWNER, 7, LIMITS);
            if disk.awaits_glitch() {
                break;
            }
            assert!(first.is_err() || first.is_ok_and(|opened| opened.found == Found::Intact));
            assert_eq!((updates_in(open(&disk)), disk.subdirectories().len()), (12, 0));
        }
    }
}

#[test]
fn a_directory_keeps_three_damaged_copies_and_then_asks_the_operator() {
    let disk = used_disk();
    for _ in 0..3 {
        disk.edit("identity", |bytes| bytes[0] ^= 1);
        assert_eq!(open(&disk).found, Found::Damaged);
    }
    disk.edit("identity", |bytes| bytes[0] ^= 1);
    let before = disk.sizes();
    let error = disk::open(Arc::new(disk.clone()), OWNER, 7, LIMITS).err().expect("a refusal");
    assert!(error.to_string().contains("damaged-1, damaged-2, damaged-3: move one of them"), "{error}");
    assert_eq!(disk.sizes(), before);
    disk.delete_all("damaged-2/");
    assert_eq!(open(&disk).found, Found::Damaged);
}

#[test]
fn a_snapshot_whose_log_was_deleted_is_kept() {
    for harm in [|disk: &Disk| disk.delete("synced"), |disk: &Disk| disk.edit("synced", Vec::clear)] {
        let disk = used_disk();
        disk.delete_all("log-");
        harm(&disk);
        assert_eq!(open(&disk).found, Found::Damaged);
        assert!(disk.sizes().keys().any(|name| name.starts_with("damaged-1/snapshot-")));
    }
}

//! What a start makes of a directory's files.

use std::sync::Arc;

use super::disk::Disk;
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

fn copy(disk: &Disk) -> Disk {
    let copy = Disk::new(1, None);
    for name in disk.sizes().keys() {
        copy.create(name).expect("a file").write(0, &bytes_of(disk, name)).expect("space");
    }
    copy.write_back();
    copy
}

fn bytes_of(disk: &Disk, name: &str) -> Vec<u8> {
    disk.open(name).and_then(|file| file.read_all()).expect("a file")
}

fn open(disk: &Disk) -> Opened {
    disk::open(Arc::new(disk.clone()), OWNER, 7, LIMITS).expect("a usable directory")
}

/// The number of updates that the directory's state has after a start.
fn updates_in(opened: Opened) -> usize {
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
            let disk = copy(&original);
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
fn without_the_mark_an_invalid_last_batch_is_torn_and_an_earlier_one_is_damaged() {
    let original = used_disk();
    original.delete("synced");
    let name = last_segment(&original);
    let [.., earlier, last] = batch_offsets(&bytes_of(&original, &name))[..] else { panic!("two batches expected") };
    for (offset, expected) in [(last, Found::Intact), (last + 50, Found::Intact), (earlier, Found::Damaged)] {
        let disk = copy(&original);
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
    assert!(refusal(Owner { node: 5, ..OWNER }).contains("belongs to node 0, and this is node 5"));
    disk.edit("identity", |bytes| {
        bytes[4] = 2;
        let (checked, checksum) = bytes.split_last_chunk_mut().expect("a label");
        *checksum = crc32fast::hash(checked).to_le_bytes();
    });
    assert!(refusal(OWNER).contains("newer format 2"));
}

/// The fixture has a line for each file of a `used_disk`, with its name and its bytes in hexadecimal.
#[test]
fn the_first_format_stays_readable() {
    let disk = Disk::new(1, None);
    for line in include_str!("format-1.txt").lines() {
        let (name, digits) = line.split_once(' ').expect("two words");
        let bytes = (0..digits.len()).step_by(2).map(|at| u8::from_str_radix(&digits[at..at + 2], 16).expect("a byte"));
        disk.create(name).expect("a file").write(0, &Vec::from_iter(bytes)).expect("space");
    }
    assert_eq!(updates_in(open(&disk)), 12);
}

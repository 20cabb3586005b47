//! Tests the history's file format, its recovery from damage, its rotation, and the merging of several nodes' files.

use std::fs;
use std::time::{Duration, Instant};

use super::*;

fn record(node: u32, time_ms: u64, event: &str, text: &str) -> Record {
    Record { node, time_ms, ..Record::new(event, text) }
}

fn lines(records: &[Record]) -> Vec<u8> {
    records.iter().flat_map(Record::encode).collect()
}

fn read(dir: &Path) -> Timeline {
    Timeline::read(&[dir.to_owned()]).expect("readable")
}

fn wait_for(what: &str, mut done: impl FnMut() -> bool) {
    let deadline = Instant::now() + Duration::from_secs(60);
    while !done() {
        assert!(Instant::now() < deadline, "timed out waiting for: {what}");
        std::thread::sleep(Duration::from_millis(10));
    }
}

#[test]
fn version_1_stays_readable_and_unknown_fields_are_ignored() {
    let json = r#"{"time_ms":5,"node":2,"event":"stall","text":"a\nb","duration_ms":700,"cause":"silent","charged":[3],"link":1}"#;
    let line = format!("evh1 22c8d48b {json}\n");
    let (cause, duration_ms) = (Some("silent".to_owned()), Some(700));
    let expected = Record { duration_ms, cause, charged: vec![3], link: Some(1), ..record(2, 5, "stall", "a\nb") };
    assert_eq!(expected.encode(), line.as_bytes());
    let later = json.replace('}', r#","new":[1]}"#);
    let later = format!("{line}evh1 {:08x} {later}\n", crc32fast::hash(later.as_bytes()));
    assert_eq!(Record::decode_all(later.as_bytes()), (vec![expected.clone(), expected], 0));
}

#[test]
fn damage_at_any_byte_costs_at_most_its_record() {
    // Each record's text is itself an encoded record, which the reader must not accept while it skips damage.
    let forged = String::from_utf8(record(9, 9, "stop", "forged").encode()).expect("text");
    let records = [1, 2, 3].map(|time| record(1, time, event::STALL, &forged));
    let bytes = lines(&records);
    let length = bytes.len() / 3;
    for at in 0..bytes.len() {
        let mut flipped = bytes.clone();
        flipped[at] ^= 0x41;
        let (found, damaged) = Record::decode_all(&flipped);
        // The last byte of a line is its newline. Damage there costs no record.
        let others = records.iter().enumerate().filter(|(index, _)| *index != at / length || at % length == length - 1);
        assert!(found.iter().eq(others.map(|(_, record)| record)) && damaged == 1, "byte {at}: {found:?}");
        assert_eq!(Record::decode_all(&bytes[..at]).0, records[..(at + 1) / length], "{at} bytes");
    }
}

#[test]
fn the_writer_continues_a_torn_file_and_bounds_its_size() {
    let dir = tempfile::tempdir().expect("a directory");
    let bytes = lines(&[record(7, 1, event::STALL, "kept"), record(7, 2, event::STALL, "torn")]);
    fs::write(dir.path().join("history_7"), &bytes[..bytes.len() - 9]).expect("writable");
    let mut history = History::open(dir.path(), 7);
    history.add(Record::new(event::STALL, "new"));
    wait_for("the new record", || read(dir.path()).records.iter().map(|record| &record.text).eq(["kept", "new"]));
    assert_eq!(read(dir.path()).damaged.len(), 1);
    (0..30).for_each(|number| history.add(Record::new(event::STALL, format!("{number} {}", "x".repeat(400_000)))));
    let ends =
        |path| fs::read(dir.path().join(path)).is_ok_and(|bytes| bytes.len() > 4_000_000 && bytes.ends_with(b"}\n"));
    wait_for("two rotations", || {
        ends("history_7") && read(dir.path()).records.last().is_some_and(|last| last.text.starts_with("29 "))
    });
    let sizes = fs::read_dir(dir.path()).expect("a directory").map(|entry| entry.and_then(|entry| entry.metadata()));
    assert!(sizes.map(|data| data.expect("a file").len() <= FILE_MAX).eq([true; 2]));
    // Ten of these records fill a file, and only the current and the rotated file remain.
    assert_eq!(read(dir.path()).records.len(), 20);
}

#[test]
fn records_wait_while_writes_fail_and_a_loss_is_recorded() {
    let dir = tempfile::tempdir().expect("a directory");
    let state = dir.path().join("state");
    fs::write(&state, "not a directory").expect("writable");
    let (mut history, total) = (History::open(&state, 7), 3 * writer::QUEUE);
    (0..total).for_each(|number| history.add(Record::new(event::STALL, number.to_string())));
    fs::remove_file(&state).expect("it exists");
    wait_for("the first records", || state.is_dir() && read(&state).records.len() >= writer::QUEUE);
    let count = |record: &Record| match record.text.split_once(' ') {
        Some((lost, _)) => lost.parse().expect("a count"),
        None => 1,
    };
    // A loss is recorded with the first later record that finds space in the queue.
    let mut added = total;
    wait_for("every record is written or counted", || {
        history.add(Record::new(event::STALL, "later"));
        added += 1;
        std::thread::sleep(Duration::from_millis(200));
        read(&state).records.iter().map(count).sum::<usize>() == added
    });
    assert_eq!(read(&state).records[0].text, "0");
}

#[test]
fn files_merge_by_time_and_show_how_a_run_ended() {
    let dir = tempfile::tempdir().expect("a directory");
    let start = |node, time, boot: &str| Record { boot: Some(boot.to_owned()), ..record(node, time, event::START, "") };
    let one = [start(1, 10, "a"), record(1, 30, event::STOP, ""), start(1, 50, "a"), start(1, 70, "a")];
    let two = [start(2, 20, "b"), record(2, 40, event::QUORUM, ""), start(2, 60, "c"), record(2, 59, event::STALL, "")];
    for (name, records) in [("history_1", &one[..]), ("history_1.copy", &one[..2]), ("history_2", &two)] {
        fs::write(dir.path().join(name), lines(records)).expect("writable");
    }
    let records = read(dir.path()).records;
    let shown: Vec<String> = records.iter().map(|it| format!("{} {} {}", it.time_ms, it.node, it.event)).collect();
    let expected = "10 1 start, 20 2 start, 30 1 stop, 40 2 quorum, 50 1 start, 60 2 crash, 60 2 start, 59 2 stall, \
                    70 1 crash, 70 1 start";
    assert_eq!(shown.join(", "), expected);
    assert!(records[5].text.contains("host was reset") && records[8].text.contains("daemon crashed"));
}

#[test]
fn a_crash_that_the_sentinel_recorded_is_shown_once_and_hides_no_later_host_reset() {
    let dir = tempfile::tempdir().expect("a directory");
    let start = |time, boot: &str| Record { boot: Some(boot.to_owned()), ..record(1, time, event::START, "") };
    let crash = |time| record(1, time, event::CRASH, "recorded");
    let records = [start(10, "a"), crash(20), start(30, "a"), crash(40), start(100, "b")];
    fs::write(dir.path().join("history_1"), lines(&records)).expect("writable");
    let crashes = read(dir.path()).records.into_iter().filter(|record| record.event == event::CRASH);
    let shown = Vec::from_iter(crashes.map(|it| format!("{} {}", it.time_ms, it.text)));
    assert_eq!(shown, ["20 recorded", "40 recorded", "100 The host was reset or lost power after the previous event"]);
}

#[test]
fn the_clock_of_a_paused_guest_is_corrected_from_rings_that_other_nodes_recorded() {
    let dir = tempfile::tempdir().expect("a directory");
    let ring =
        |node, second: u64, id: &str| record(node, 1000 * second, event::MEMBERSHIP, &format!("Ring {id}, some"));
    // Node 3 and its clock are paused from second 10 to second 70, so its later timestamps are 60 s behind. The other
    // nodes remove it during the pause.
    for node in [1, 2] {
        let records = [ring(node, 1, "1.8"), ring(node, 20, "1.c"), ring(node, 80, "1.10"), ring(node, 95, "1.14")];
        fs::write(dir.path().join(format!("history_{node}")), lines(&records)).expect("writable");
    }
    let paused = [ring(3, 1, "1.8"), ring(3, 18, "3.c"), ring(3, 20, "1.10"), record(3, 30_000, event::STOP, "stop")];
    fs::write(dir.path().join("history_3"), lines(&paused)).expect("writable");
    let Timeline { records, skewed, .. } = read(dir.path());
    let mut shown =
        Vec::from_iter(records.iter().filter_map(|it| it.text.trim_start_matches("Ring ").split(',').next()));
    shown.dedup();
    assert_eq!((shown, skewed), (vec!["1.8", "1.c", "3.c", "1.10", "stop", "1.14"], vec![(3, 60_000)]));
}

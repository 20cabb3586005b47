//! Tests that the safe API stays memory-safe with bad arguments: lengths that overflow, ranges outside an area, and a
//! copy of a range onto itself.

use std::io::ErrorKind;
use std::os::fd::AsFd;

use evensong_proto::{RecordHeader, Welcome, CONTROL_SIZE};
use evensong_shm::{record_size, Body, Consumer, Control, Corrupt, Memory, Producer, Reach, Return};

const SIZE: u32 = 64 * 1024;

fn memory() -> Memory {
    Memory::create(Welcome::accept(SIZE)).expect("shared memory").0
}

fn producer(memory: &Memory) -> Producer {
    Producer::new(memory.events(), Return::within(SIZE))
}

fn header(len: u32) -> RecordHeader {
    RecordHeader { len, kind: 1, ..RecordHeader::default() }
}

fn push(memory: &Memory, len: u32, part: Body<'_>) -> Result<bool, Corrupt> {
    producer(memory).push(memory, Control(memory).event_head(), header(len), &[part], Reach::All)
}

#[test]
fn a_length_that_would_wrap_does_not_fit() {
    let (memory, data) = (memory(), vec![1; 4 * SIZE as usize]);
    for len in u32::MAX - 64..=u32::MAX {
        assert!(record_size(len) > u32::MAX - CONTROL_SIZE);
        assert_eq!(push(&memory, len, Body::of_slice(&data)), Ok(false));
        assert_eq!(producer(&memory).has_space(Control(&memory).event_head(), len, Reach::All), Ok(false));
    }
    assert_eq!([0, 1, 16, 17].map(record_size), [16, 32, 32, 48]);
}

#[test]
#[should_panic = "header lengths must fit in the records"]
fn a_length_that_would_wrap_is_rejected_in_a_burst() {
    let memory = memory();
    let (headers, records) = ([header(u32::MAX - 16)].into_iter(), Body::of_slice(&[0; 32]));
    let _ = producer(&memory).push_records(&memory, Control(&memory).event_head(), headers, records);
}

#[test]
#[should_panic = "the parts must fit in the record"]
fn parts_cannot_exceed_their_record() {
    let _ = push(&memory(), 16, Body::of_slice(&[0; 17]));
}

/// Source and destination overlap here. A debug build would abort if the copy required disjoint ranges.
#[test]
fn a_record_may_be_copied_from_its_own_place() {
    let memory = memory();
    for len in [64, 4096] {
        assert_eq!(push(&memory, len, Body::of_memory(&memory, memory.events().offset(), len)), Ok(true));
        let record = Consumer::new(memory.events(), 0).peek(&memory, &record_size(len).into());
        assert_eq!(record.map(|record| record.map(|record| record.header)), Ok(Some(header(len))));
    }
}

#[test]
#[should_panic = "the range must be within the area"]
fn a_body_cannot_cover_the_control_page() {
    Body::of_memory(&memory(), CONTROL_SIZE - 1, 1);
}

#[test]
#[should_panic = "the range must be within the mapping"]
fn an_area_of_a_larger_mapping_is_rejected() {
    let (larger, _fd) = Memory::create(Welcome::accept(4 * SIZE)).expect("shared memory");
    memory().write(larger.replies(), 0, b"x");
}

#[test]
fn areas_must_be_inside_the_mapping_and_disjoint() {
    let valid = Welcome::accept(SIZE);
    let (_memory, fd) = Memory::create(valid).expect("shared memory");
    for layout in [
        Welcome { size: 64, ..Welcome::refusal(1) },
        Welcome { size: valid.size - 1, ..valid },
        Welcome { request_offset: 0, ..valid },
        Welcome { event_offset: valid.request_offset + 64, ..valid },
        Welcome { loan_offset: u32::MAX - 63, loan_size: 128, ..valid },
        Welcome { reply_size: 8, ..valid },
    ] {
        for result in [Memory::create(layout).map(drop), Memory::receive(fd.as_fd(), layout).map(drop)] {
            assert_eq!(result.map_err(|error| error.kind()), Err(ErrorKind::InvalidData), "{layout:?}");
        }
    }
    assert!(Memory::receive(fd.as_fd(), Welcome { loan_offset: 0, ..valid }).is_ok(), "an empty area was rejected");
}

#[cfg(target_pointer_width = "64")]
mod slices_above_4_gib {
    use nix::sys::mman::{mmap_anonymous, MapFlags, ProtFlags};

    use super::*;

    /// Address space without backing memory. Its length would be 8 if truncated to 32 bits.
    fn slice() -> &'static mut [u8] {
        const LEN: usize = (1 << 32) + 8;
        let access = ProtFlags::PROT_READ | ProtFlags::PROT_WRITE;
        let flags = MapFlags::MAP_PRIVATE | MapFlags::MAP_NORESERVE;
        // SAFETY: a new mapping of this length, which is never unmapped.
        unsafe {
            let start = mmap_anonymous(None, LEN.try_into().expect("not 0"), access, flags).expect("address space");
            std::slice::from_raw_parts_mut(start.as_ptr().cast(), LEN)
        }
    }

    #[test]
    #[should_panic = "the range must be within the area"]
    fn are_not_read() {
        let memory = memory();
        memory.read(memory.events(), 0, slice());
    }

    #[test]
    #[should_panic = "the range must be within the area"]
    fn are_not_written() {
        let memory = memory();
        memory.write(memory.events(), 0, slice());
    }

    #[test]
    #[should_panic = "shorter than 4 GiB"]
    fn are_rejected_as_a_body() {
        Body::of_slice(slice());
    }
}

//! The lines of `debug: trace`: one for each frame, with its header and its size but never its contents.

use evensong_core::debug::Topic;
use evensong_core::run::Run;
use evensong_core::wire::acknowledgement::{is_acknowledgement, Acknowledgement};
use evensong_core::wire::bundle;
use evensong_core::wire::frame::{FrameHeader, FrameType, Mcast};
use evensong_core::wire::note::{is_note, NoteFrame};
use evensong_core::wire::status::{is_status, Body, StatusFrame};

use super::frames::{self, list, name, peer, Token};
use super::Direction;
use crate::log::debug;

/// Logs a batch of frames, if the trace is on.
#[inline]
pub fn trace(way: Direction, run: &Run) {
    // Both topics of frames have the same level and subsystem.
    if debug::is_on(Topic::DataFrames) {
        trace_each(way, run);
    }
}

#[cold]
fn trace_each(way: Direction, run: &Run) {
    for frame in run.frames() {
        debug::write(topic_of(frame), || describe(way, frame).unwrap_or_else(|| frames::describe(way, frame)));
    }
}

fn topic_of(frame: &[u8]) -> Topic {
    let membership = [FrameType::Join, FrameType::CommitToken, FrameType::MergeDetect].map(|kind| Some(kind as u8));
    if is_status(frame) || membership.contains(&bundle::counted_type(frame)) {
        Topic::MembershipFrames
    } else {
        Topic::DataFrames
    }
}

/// Describes the frames that `frames::describe` does not know. Returns `None` for the others, and for invalid ones.
fn describe(way: Direction, frame: &[u8]) -> Option<String> {
    let header = FrameHeader::decode(frame).ok()?;
    let peer = peer(way, header.node);
    let size = frame.len();
    if bundle::is_bundle(frame) {
        return Some(format!("bundle of data frames {peer}: {size} bytes"));
    }
    if is_acknowledgement(frame) {
        return Some(format!("acknowledgement {peer}: {}", Acknowledgement::decode(frame).ok()?));
    }
    if is_note(frame) {
        return Some(format!("note {peer}: {}", NoteFrame::decode(frame).ok()?));
    }
    if is_status(frame) {
        return Some(describe_status(&peer, StatusFrame::decode(frame).ok()?));
    }
    match header.kind {
        FrameType::Token => Some(Token::read(frame)?.describe(way)),
        FrameType::Mcast => {
            let Mcast { from, seq, ring, .. } = Mcast::decode(frame, header.order).ok()?;
            Some(format!("data frame {peer}: seq {} of node {} on ring {}, {size} bytes", seq.0, from.0, name(ring)))
        }
        _ => None,
    }
}

fn describe_status(peer: &str, frame: StatusFrame) -> String {
    let ring = name(frame.ring);
    match frame.body {
        Body::Ended => format!("sentinel report {peer}: ring {ring}, the daemon has exited"),
        Body::Stalled => format!("sentinel report {peer}: ring {ring}, the daemon hangs"),
        Body::Status(status) => format!(
            "status {peer}: ring {ring}, {} replies wanted, promise {} ms, rejected [{}], flags {:#x}",
            status.replies,
            status.promise_ms,
            list(&status.rejected),
            status.flags
        ),
    }
}

#[cfg(test)]
mod tests {
    use evensong_core::seq::Seq;
    use evensong_core::wire::frame::ORDINARY;
    use evensong_proto::cursor::Order;
    use evensong_proto::ids::{NodeId, RingId};

    use super::*;

    #[test]
    fn a_data_frame_shows_its_header_and_size_but_not_its_payload() {
        let ring = RingId { rep: NodeId(1), seq: 13 };
        let header = Mcast { encapsulated: ORDINARY, from: NodeId(2), seq: Seq(7), sent: 0, ring, guarantee: 0 };
        let mut frame = Vec::new();
        header.encode(Order::NATIVE, &mut frame);
        frame.extend(b"secret payload");
        let expected = format!("data frame from 2: seq 7 of node 2 on ring 1.d, {} bytes", frame.len());
        assert_eq!(describe(Direction::In, &frame), Some(expected));
        assert_eq!(topic_of(&frame), Topic::DataFrames);
    }
}

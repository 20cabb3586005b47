//! Acknowledgements, with which a safe message is delivered in one round trip (see `ring::ordering::acknowledgements`).
//!
//! An acknowledgement is a hold cancel with its ring's id, followed by the tag `eva1`, a kind (1 byte) and a sequence
//! number (4). Any other daemon would take it for a plain hold cancel, so it is sent only if all members support it.

use evensong_proto::cursor::{DecodeError, Fault, Order, Reader, Writer};
use evensong_proto::ids::{NodeId, RingId};

use super::frame::{decode_hold_cancel, hold_cancel, FrameHeader, FrameType, HOLD_CANCEL};
use crate::seq::Seq;

const TAG: [u8; 4] = *b"eva1";
const TYPE_AT: usize = 3;
const BODY_AT: usize = HOLD_CANCEL + TAG.len();

/// Whose frames an acknowledgement speaks of.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u8)]
pub enum Holders {
    /// Its sender has them. This goes to the member that has asked.
    Sender = 1,
    /// All members have them. This goes from the member that has asked to all others.
    All = 2,
}

/// Says that the `holders` have all frames of a ring up to `seq`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Acknowledgement {
    /// Its sender.
    pub from: NodeId,
    /// The ring of the frames.
    pub ring: RingId,
    /// The members that have the frames.
    pub holders: Holders,
    /// The last of the frames.
    pub seq: Seq,
}

/// Whether a frame is an acknowledgement.
#[inline]
pub fn is_acknowledgement(frame: &[u8]) -> bool {
    frame.get(TYPE_AT) == Some(&(FrameType::HoldCancel as u8)) && frame.get(HOLD_CANCEL..BODY_AT) == Some(&TAG)
}

impl Acknowledgement {
    /// Builds the frame.
    pub fn encode(&self) -> Vec<u8> {
        let mut out = hold_cancel(self.from, self.ring);
        let mut writer = Writer::new(&mut out, Order::NATIVE);
        writer.bytes(&TAG);
        writer.u8(self.holders as u8);
        writer.u32(self.seq.0);
        out
    }

    /// Reads a frame for which [`is_acknowledgement`] holds.
    pub fn decode(frame: &[u8]) -> Result<Acknowledgement, DecodeError> {
        let header = FrameHeader::decode(frame)?;
        let ring = decode_hold_cancel(frame, header.order)?;
        let mut reader = Reader::new(frame, header.order);
        reader.skip(BODY_AT, "tag")?;
        let unknown_kind = reader.error("kind", Fault::Value);
        let holders = match reader.u8("kind")? {
            1 => Holders::Sender,
            2 => Holders::All,
            _ => return Err(unknown_kind),
        };
        Ok(Acknowledgement { from: header.node, ring, holders, seq: Seq(reader.u32("seq")?) })
    }
}

impl std::fmt::Display for Acknowledgement {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self.holders {
            Holders::Sender => write!(f, "node {} has the frames up to {}", self.from.0, self.seq.0),
            Holders::All => write!(f, "all members have the frames up to {}", self.seq.0),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_acknowledgement_is_read_back_and_a_truncated_one_is_an_error() {
        for holders in [Holders::Sender, Holders::All] {
            let ring = RingId { rep: NodeId(1), seq: 8 };
            let acknowledgement = Acknowledgement { from: NodeId(2), ring, holders, seq: Seq(u32::MAX) };
            let frame = acknowledgement.encode();
            assert!(is_acknowledgement(&frame) && !is_acknowledgement(&frame[..HOLD_CANCEL]));
            assert_eq!(Acknowledgement::decode(&frame), Ok(acknowledgement));
            assert!((0..frame.len()).all(|len| Acknowledgement::decode(&frame[..len]).is_err()));
        }
    }
}

//! Validates and reads a packed payload without allocating. The parent module describes the layout; a *piece* is a
//! complete message or a fragment.

use std::ops::Range;

use evensong_proto::cursor::{DecodeError, Fault, Order, Reader};

use super::{PACK_HEADER, PIECE_COST};
use crate::wire::frame::{FrameHeader, FrameType, Mcast, MCAST_HEADER, RECOVERY};

/// A payload whose length fields have been validated.
#[derive(Clone, Copy, Debug)]
pub struct Packed<'a> {
    /// 0 if the last message ends here, else this frame's fragment number.
    pub fragmented: u8,
    /// 0 if the first message starts here, else `fragmented` of the previous frame.
    pub continuation: u8,
    lengths: &'a [u8],
    order: Order,
}

impl<'a> Packed<'a> {
    /// Reads a payload, whose length must match its length fields exactly.
    #[inline]
    pub fn decode(payload: &'a [u8], order: Order) -> Result<Packed<'a>, DecodeError> {
        // Fast path for a single piece, as in most frames of a large message.
        if let [0, 0, 0, 0, fragmented, continuation, lengths @ ..] = payload {
            let number = |at: usize| lengths.get(at..at + 2).map(|bytes| order.u16([bytes[0], bytes[1]]));
            let piece = lengths.len().checked_sub(2 + PIECE_COST);
            if number(0) == Some(1) && piece.is_some() && number(2).map(usize::from) == piece {
                let (fragmented, continuation) = (*fragmented, *continuation);
                return Ok(Packed { fragmented, continuation, lengths: &lengths[2..2 + PIECE_COST], order });
            }
        }
        Packed::decode_any(payload, order)
    }

    fn decode_any(payload: &'a [u8], order: Order) -> Result<Packed<'a>, DecodeError> {
        let mut reader = Reader::new(payload, order);
        for field in ["version", "type"] {
            let at = reader.clone();
            if reader.u16(field)? != 0 {
                return Err(at.error(field, Fault::Value));
            }
        }
        let (fragmented, continuation) = (reader.u8("fragmented")?, reader.u8("continuation")?);
        let at_count = reader.clone();
        let count = usize::from(reader.u16("fragment count")?);
        if count == 0 {
            return Err(at_count.error("fragment count", Fault::Value));
        }
        let lengths = reader.take(count * PIECE_COST, "fragment count")?;
        let packed = Packed { fragmented, continuation, lengths, order };
        reader.skip(packed.lengths().sum(), "pieces")?;
        reader.finish("pieces")?;
        Ok(packed)
    }

    /// Number of pieces, at least 1.
    pub fn count(&self) -> usize {
        self.lengths.len() / PIECE_COST
    }

    /// Length of each piece.
    pub fn lengths(&self) -> impl Iterator<Item = usize> + 'a {
        let order = self.order;
        self.lengths.chunks_exact(PIECE_COST).map(move |length| usize::from(order.u16([length[0], length[1]])))
    }

    /// Where in the payload each piece is.
    pub fn ranges(&self) -> impl Iterator<Item = Range<usize>> + 'a {
        let mut at = PACK_HEADER + self.lengths.len();
        self.lengths().map(move |length| {
            let range = at..at + length;
            at = range.end;
            range
        })
    }
}

/// Checks that the length fields of a multicast frame match its size. A truncated frame must be rejected before it is
/// stored, so that it is retransmitted intact. The check descends into encapsulated recovery frames, which are nested
/// if a ring breaks just after a recovery.
pub fn check_mcast(frame: &[u8]) -> Result<(), DecodeError> {
    let mut rest = frame;
    loop {
        let header = FrameHeader::decode(rest)?;
        if header.kind != FrameType::Mcast {
            return Err(DecodeError { field: "type", offset: 3, fault: Fault::Value });
        }
        let mcast = Mcast::decode(rest, header.order)?;
        rest = &rest[MCAST_HEADER..];
        if mcast.encapsulated != RECOVERY {
            return Packed::decode(rest, header.order).map(|_| ());
        }
    }
}

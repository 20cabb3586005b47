//! Reads the headers of the two kinds of frame that the rules follow. The node validates these frames later, and counts
//! the invalid ones.

use crate::wire::frame::{FrameHeader, FrameType, Mcast};
use crate::wire::token::Token;

/// Decodes a frame's header if it is a data frame.
pub fn data_header(frame: &[u8]) -> Option<Mcast> {
    let header = FrameHeader::decode(frame).ok()?;
    if header.kind != FrameType::Mcast {
        return None;
    }
    Mcast::decode(frame, header.order).ok()
}

/// Decodes a frame if it is a regular token.
pub fn token(frame: &[u8]) -> Option<Token> {
    let header = FrameHeader::decode(frame).ok()?;
    if header.kind != FrameType::Token {
        return None;
    }
    Token::decode(frame, header.order).ok()
}

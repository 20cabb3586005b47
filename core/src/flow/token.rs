//! Finds the token among received or sent frames.

use crate::run::Run;
use crate::wire::frame::{FrameHeader, FrameType};

/// Whether the last frame of a batch is the token, which a node sends after its data frames.
pub fn ends_with_token(run: &Run) -> bool {
    FrameHeader::decode(run.frame(run.len() - 1)).is_ok_and(|header| header.kind == FrameType::Token)
}

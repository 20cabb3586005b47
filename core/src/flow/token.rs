//! Finds the token among received or sent frames.

use crate::run::Run;
use crate::wire::frame::{FrameHeader, FrameType};

/// Whether the last frame is a token, which follows the frames of its visit.
pub fn ends_with_token(run: &Run) -> bool {
    FrameHeader::decode(run.frame(run.len() - 1)).is_ok_and(|header| header.kind == FrameType::Token)
}

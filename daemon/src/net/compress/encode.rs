//! Compression of outgoing frames.

use std::io::Write;

use lzma_rust2::{CheckType, XzOptions, XzWriter};
use ruzstd::encoding::CompressionLevel;

use super::{Compression, Model, FRAME_MAX};

const DEFAULT_THRESHOLD: usize = 100;
const DEFAULT_LEVEL: u8 = 6;

/// Compresses frames with the configured model.
#[derive(Debug)]
pub struct Compressor {
    model: Model,
    threshold: usize,
    level: u8,
    output: Vec<u8>,
}

impl Compressor {
    /// Like libknet, replaces an invalid level with the default.
    pub fn new(config: Compression) -> Compressor {
        Compressor {
            model: config.model,
            threshold: if config.threshold == 0 { DEFAULT_THRESHOLD } else { config.threshold as usize },
            level: u8::try_from(config.level).ok().filter(|level| *level <= 9).unwrap_or(DEFAULT_LEVEL),
            output: Vec::new(),
        }
    }

    /// The model to name in the packet header.
    pub fn model(&self) -> Model {
        self.model
    }

    /// Compresses a frame. Returns `None` if its length is at most the threshold, if it does not shrink, or if the
    /// encoder fails. The frame is then sent uncompressed.
    pub fn compress(&mut self, frame: &[u8]) -> Option<&[u8]> {
        if frame.len() <= self.threshold {
            return None;
        }
        self.output = encode(self.model, self.level, frame)?;
        (self.output.len() < frame.len()).then_some(&self.output)
    }
}

fn encode(model: Model, level: u8, frame: &[u8]) -> Option<Vec<u8>> {
    match model {
        // Level 0 only stores, so it can never shrink a frame.
        Model::Zlib => (level > 0).then(|| miniz_oxide::deflate::compress_to_vec_zlib(frame, level)),
        Model::Lz4 | Model::Lz4hc => Some(lz4_flex::block::compress(frame)),
        Model::Lzo2 => lzokay::compress::compress(frame).ok(),
        Model::Lzma => {
            let mut options = XzOptions::with_preset(level.into());
            options.set_check_sum_type(CheckType::None);
            // A dictionary larger than a frame gains nothing, and the preset of level 9 would allocate 674 MiB.
            options.lzma_options.dict_size = FRAME_MAX as u32;
            let mut writer = XzWriter::new(Vec::new(), options).ok()?;
            writer.write_all(frame).ok()?;
            writer.finish().ok()
        }
        Model::Bzip2 => {
            // The level is ignored: for bzip2 it only sets the block size, and the smallest block holds any frame.
            let mut writer = bzip2::write::BzEncoder::new(Vec::new(), bzip2::Compression::fast());
            writer.write_all(frame).ok()?;
            writer.finish().ok()
        }
        Model::Zstd => Some(ruzstd::encoding::compress_to_vec(frame, CompressionLevel::Fastest)),
    }
}

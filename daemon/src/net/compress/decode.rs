//! Decompression of untrusted input into a buffer of one frame.

use std::io::Read;

use evensong_core::containment::contain_panic;
use ruzstd::decoding::FrameDecoder;

use super::{Model, FRAME_MAX};

/// The largest zstd window that is accepted. A limit is needed because the decoder buffers a whole window before it
/// yields output. libknet's windows are no larger than the frame, and evensong's are 128 KiB.
const ZSTD_WINDOW_MAX: u64 = 1 << 20;

/// Why a compressed frame was dropped.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum DecompressError {
    /// The header names no known model.
    #[error("unknown compression model {0}; change knet_compression_model on the sender")]
    UnknownModel(u8),
    /// The data does not decode to a frame.
    #[error("the {0} data is corrupt or expands to more than {FRAME_MAX} bytes")]
    Invalid(Model),
}

/// Decodes every model. Allocates nothing until the first compressed frame arrives.
#[derive(Debug, Default)]
pub struct Decompressor {
    buffer: Vec<u8>,
}

impl Decompressor {
    /// Returns the frame in `data`: 1 to 65536 bytes.
    pub fn decompress(&mut self, model_id: u8, data: &[u8]) -> Result<&[u8], DecompressError> {
        let model = Model::from_id(model_id).ok_or(DecompressError::UnknownModel(model_id))?;
        // The extra byte distinguishes a full frame from a longer stream.
        self.buffer.resize(FRAME_MAX + 1, 0);
        // The decoders are third-party code that parses a peer's bytes, so a panic in one must not end the daemon.
        match contain_panic(|| decode(model, data, &mut self.buffer)) {
            Ok(Some(len @ 1..=FRAME_MAX)) => Ok(&self.buffer[..len]),
            _ => Err(DecompressError::Invalid(model)),
        }
    }
}

fn decode(model: Model, data: &[u8], out: &mut [u8]) -> Option<usize> {
    match model {
        Model::Zlib => miniz_oxide::inflate::decompress_slice_iter_to_slice(out, [data].into_iter(), true, false).ok(),
        Model::Lz4 | Model::Lz4hc => lz4_flex::block::decompress_into(data, out).ok(),
        Model::Lzo2 => lzokay::decompress::decompress(data, out).ok(),
        // The decoder's dictionary grows only with the output. The dictionary size in the header, which is 64 MiB at
        // level 9, is not allocated in advance.
        Model::Lzma => fill(lzma_rust2::XzReader::new(data, false), out),
        // The format limits the decoder's memory to 3.7 MB.
        Model::Bzip2 => fill(bzip2::bufread::BzDecoder::new(data), out),
        Model::Zstd => {
            let mut decoder = FrameDecoder::new();
            decoder.set_max_window_size(ZSTD_WINDOW_MAX);
            decoder.decode_all(data, out).ok()
        }
    }
}

/// Reads until the stream ends or `out` is full.
fn fill(mut stream: impl Read, out: &mut [u8]) -> Option<usize> {
    let mut len = 0;
    while len < out.len() {
        match stream.read(&mut out[len..]).ok()? {
            0 => break,
            count => len += count,
        }
    }
    Some(len)
}

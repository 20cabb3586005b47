//! knet frame compression.
//!
//! A frame is compressed whole, before fragmentation, with no length prefix and no state between frames. The packet
//! header names the model, and a receiver decodes every model whatever its own setting.

mod decode;
mod encode;
#[cfg(test)]
mod tests;

use std::fmt;

pub use decode::{DecompressError, Decompressor};
pub use encode::Compressor;

/// The largest uncompressed frame.
const FRAME_MAX: usize = 65_536;

/// `totem.knet_compression_model`. The discriminant is the id on the wire.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Model {
    /// A zlib stream (RFC 1950).
    Zlib = 1,
    /// A raw LZ4 block.
    Lz4 = 2,
    /// The same format as `Lz4`.
    Lz4hc = 3,
    /// Raw LZO1X.
    Lzo2 = 4,
    /// An xz stream without an integrity check.
    Lzma = 5,
    /// A bzip2 stream.
    Bzip2 = 6,
    /// A Zstandard frame.
    Zstd = 7,
}

impl Model {
    /// Every value.
    pub const ALL: [Model; 7] =
        [Model::Zlib, Model::Lz4, Model::Lz4hc, Model::Lzo2, Model::Lzma, Model::Bzip2, Model::Zstd];

    /// The name in corosync.conf.
    pub fn name(self) -> &'static str {
        match self {
            Model::Zlib => "zlib",
            Model::Lz4 => "lz4",
            Model::Lz4hc => "lz4hc",
            Model::Lzo2 => "lzo2",
            Model::Lzma => "lzma",
            Model::Bzip2 => "bzip2",
            Model::Zstd => "zstd",
        }
    }

    /// Parses a name from corosync.conf.
    pub fn from_name(name: &str) -> Option<Model> {
        Model::ALL.into_iter().find(|value| value.name() == name)
    }

    /// The id in a data packet's header.
    pub fn id(self) -> u8 {
        self as u8
    }

    /// Looks up the id from a data packet's header.
    pub fn from_id(id: u8) -> Option<Model> {
        Model::ALL.into_iter().find(|model| model.id() == id)
    }
}

impl fmt::Display for Model {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

/// How outgoing frames are compressed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Compression {
    /// The format.
    pub model: Model,
    /// Only longer frames are compressed; 0 means 100 bytes.
    pub threshold: u32,
    /// 0 to 9 for zlib and lzma, where any other value means 6. The other encoders ignore it.
    pub level: i32,
}

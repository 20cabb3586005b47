//! A copy-on-write byte string for the data of a checkpoint section, event or message. A reply or a state transfer
//! takes a snapshot of it without copying, and a later write copies at most the pages that it touches.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;

/// The page size. It is small, because the I/O vector of one checkpoint write can have 65,536 elements, and each
/// element may allocate a page.
pub const PAGE: usize = 1 << 10;
static ZEROS: [u8; 64 << 10] = [0; 64 << 10];

/// Bytes that snapshots may share.
pub type Buffer = Arc<Vec<u8>>;

/// A part of a snapshot. It is a range of `buffer`, or a range of [`ZEROS`] if `buffer` is `None`.
#[derive(Debug)]
pub struct Piece {
    pub buffer: Option<Buffer>,
    pub range: Range<usize>,
}

impl Piece {
    pub fn bytes(&self) -> &[u8] {
        &self.buffer.as_ref().map_or(&ZEROS[..], |buffer| buffer)[self.range.clone()]
    }
}

impl From<Buffer> for Piece {
    fn from(buffer: Buffer) -> Piece {
        Piece { range: 0..buffer.len(), buffer: Some(buffer) }
    }
}

/// A byte string: `base`, overlaid with pages. Bytes that neither covers read as zero.
#[derive(Clone, Debug, Default)]
pub struct Data {
    base: Buffer,
    /// Modified pages, by index. A page replaces the corresponding part of `base`.
    pages: BTreeMap<usize, Buffer>,
    len: usize,
}

impl From<Vec<u8>> for Data {
    fn from(bytes: Vec<u8>) -> Data {
        Data { len: bytes.len(), base: Arc::new(bytes), pages: BTreeMap::new() }
    }
}

impl Data {
    pub fn len(&self) -> usize {
        self.len
    }

    /// The complete contents, for data that is never modified, such as an event.
    pub fn immutable_bytes(&self) -> &[u8] {
        &self.base
    }

    /// A snapshot of a range, in pieces of at most 64 KiB.
    pub fn pieces(&self, Range { mut start, end }: Range<usize>) -> impl Iterator<Item = Piece> + '_ {
        std::iter::from_fn(move || {
            let index = (start < end).then_some(start / PAGE)?;
            let (buffer, origin, limit) = match self.pages.range(index..).next() {
                Some((next, page)) if *next == index => (page, index * PAGE, (index + 1) * PAGE),
                next => (&self.base, 0, next.map_or(end, |(next, _)| next * PAGE).min(start + ZEROS.len())),
            };
            let range = start - origin..end.min(limit) - origin;
            let piece = if range.start < buffer.len() {
                Piece { buffer: Some(Arc::clone(buffer)), range: range.start..range.end.min(buffer.len()) }
            } else {
                Piece { buffer: None, range: 0..range.len() }
            };
            start += piece.range.len();
            Some(piece)
        })
    }

    /// Writes at any offset. A gap reads as zeros.
    pub fn write(&mut self, mut offset: usize, mut bytes: &[u8]) {
        self.len = self.len.max(offset + bytes.len());
        while !bytes.is_empty() {
            let (part, rest) = bytes.split_at(bytes.len().min(PAGE - offset % PAGE));
            self.writable(offset..offset + part.len()).copy_from_slice(part);
            (offset, bytes) = (offset + part.len(), rest);
        }
    }

    /// Returns a range for writing, after copying it if it is shared. The range must lie within one page.
    fn writable(&mut self, range: Range<usize>) -> &mut [u8] {
        let Data { base, pages, .. } = self;
        let index = range.start / PAGE;
        let is_small = index == 0 && base.len() <= PAGE;
        let is_exclusive = range.end <= base.len() && Arc::strong_count(base) == 1;
        let (buffer, origin) = if is_small || (is_exclusive && !pages.contains_key(&index)) {
            (base, 0)
        } else {
            let hidden = || Arc::new(base.chunks(PAGE).nth(index).unwrap_or_default().to_vec());
            (pages.entry(index).or_insert_with(hidden), index * PAGE)
        };
        let (buffer, end) = (Arc::make_mut(buffer), range.end - origin);
        if end > buffer.len() {
            buffer.reserve_exact(end - buffer.len());
            buffer.resize(end, 0);
        }
        &mut buffer[range.start - origin..end]
    }
}

//! Cuts what a state writes of its snapshot into blocks. The worker serves the group after each, so the other replicas'
//! updates go on during a snapshot.

use std::io;

const BLOCK: usize = 256 << 10;

/// A writer that calls `pass` with each full block.
pub struct Blocks<F> {
    block: Vec<u8>,
    pass: F,
}

impl<F: FnMut(Vec<u8>) -> io::Result<()>> Blocks<F> {
    pub fn new(pass: F) -> Blocks<F> {
        Blocks { block: Vec::new(), pass }
    }

    /// Passes the last block.
    pub fn finish(mut self) -> io::Result<()> {
        (self.pass)(self.block)
    }
}

impl<F: FnMut(Vec<u8>) -> io::Result<()>> io::Write for Blocks<F> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if self.block.len() == BLOCK {
            let full = std::mem::take(&mut self.block);
            (self.pass)(full)?;
            self.block.reserve_exact(BLOCK);
        }
        let len = bytes.len().min(BLOCK - self.block.len());
        self.block.extend_from_slice(&bytes[..len]);
        Ok(len)
    }

    /// The replica syncs the file when the snapshot is complete.
    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use std::io::Write;

    use super::*;

    #[test]
    fn all_bytes_arrive_in_order_and_only_the_last_block_is_short() {
        let bytes = Vec::from_iter((0..2 * BLOCK + 7).map(|at| (at % 251) as u8));
        let mut passed = Vec::new();
        let mut blocks = Blocks::new(|block| {
            passed.push(block);
            Ok(())
        });
        for part in bytes.chunks(100_000) {
            blocks.write_all(part).expect("no block fails");
        }
        blocks.finish().expect("no block fails");
        assert_eq!(Vec::from_iter(passed.iter().map(Vec::len)), [BLOCK, BLOCK, 7]);
        assert_eq!(passed.concat(), bytes);
    }
}

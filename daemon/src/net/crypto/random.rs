//! The random bytes of IVs and nonces.
//!
//! A virtual machine that is reverted to a snapshot would repeat any bytes that the daemon had kept for later, whereas
//! its kernel reseeds its generator. So random bytes are fetched only for packets whose contents are already fixed.

use super::mode::BLOCK;

/// The most IVs that one system call fetches.
const FETCH_MAX: usize = 64;

/// The IVs of one batch of packets. Each fetch takes twice as many as the last, so that a single packet pays for one IV
/// and a large batch for few system calls.
pub struct BatchIvs {
    ivs: [[u8; BLOCK]; FETCH_MAX],
    fetched: usize,
    used: usize,
}

impl BatchIvs {
    pub fn new() -> BatchIvs {
        BatchIvs { ivs: [[0; BLOCK]; FETCH_MAX], fetched: 0, used: 0 }
    }

    pub fn take(&mut self) -> [u8; BLOCK] {
        if self.used == self.fetched {
            self.fetched = (2 * self.fetched).clamp(1, FETCH_MAX);
            self.used = 0;
            fill(self.ivs[..self.fetched].as_flattened_mut());
        }
        self.used += 1;
        self.ivs[self.used - 1]
    }
}

pub fn fill(bytes: &mut [u8]) {
    // A predictable IV would weaken the encryption, so the daemon must not continue without random bytes.
    if let Err(error) = getrandom::fill(bytes) {
        let cause =
            error.raw_os_error().map_or(error.to_string(), |code| std::io::Error::from_raw_os_error(code).to_string());
        panic!("encryption requires getrandom(2) or /dev/urandom: {cause}");
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn no_iv_repeats_within_a_batch_or_in_the_next() {
        let mut seen = BTreeSet::new();
        for _ in 0..2 {
            let mut ivs = BatchIvs::new();
            for _ in 0..5 * FETCH_MAX {
                assert!(seen.insert(ivs.take()));
            }
        }
    }
}

//! What the AES modes of knet's standard encryption have in common: their interface, and the generation of IVs.

use std::cell::RefCell;

/// The size of an AES block and of an IV.
pub const BLOCK: usize = 16;
/// How many IVs one system call fetches.
const IV_POOL: usize = 64;

/// An AES key schedule, zeroized on drop, in a mode of operation. A message consists of an IV followed by the packet,
/// which is padded if the mode requires it.
pub trait Mode: Send + Sync {
    /// Encrypts each message in place, except for its leading IV, which stays unchanged.
    fn encrypt(&self, messages: &mut [&mut [u8]]);
    /// Decrypts `message` into `plain`, which is one block shorter.
    fn decrypt(&self, message: &[u8], plain: &mut [u8]);
}

/// Fetches a new IV for CTR from the kernel. A pooled IV could be used twice after a virtual machine is reverted to a
/// snapshot, which would repeat the key stream.
pub fn fresh_iv() -> [u8; BLOCK] {
    let mut iv = [0; BLOCK];
    fill(&mut iv);
    iv
}

thread_local!(static POOL: RefCell<Vec<[u8; BLOCK]>> = const { RefCell::new(Vec::new()) });

/// Takes an IV for CBC from a pool. The risk that a snapshot repeats it is acceptable, because in CBC a repeated IV
/// reveals only whether two packets begin alike.
pub fn pooled_iv() -> [u8; BLOCK] {
    POOL.with_borrow_mut(|pool| {
        if pool.is_empty() {
            let mut fresh = [[0; BLOCK]; IV_POOL];
            fill(fresh.as_flattened_mut());
            pool.extend(fresh);
        }
        pool.pop().expect("the pool was refilled")
    })
}

fn fill(bytes: &mut [u8]) {
    // A predictable IV would weaken the encryption, so the daemon must not continue without random bytes.
    if let Err(error) = getrandom::fill(bytes) {
        let cause =
            error.raw_os_error().map_or(error.to_string(), |code| std::io::Error::from_raw_os_error(code).to_string());
        panic!("encryption requires getrandom(2) or /dev/urandom: {cause}");
    }
}

#[cfg(test)]
mod tests {
    use evensong_core::knet::PacketKey;

    use super::super::{Cipher, CryptoConfig, EnvelopeKey, Hash, Key};
    use super::*;

    #[test]
    fn reverting_to_a_snapshot_does_not_repeat_a_ctr_iv() {
        // Whether sealing yields the same datagram twice if the pool of IVs is restored in between, as by a snapshot.
        let repeats = |cipher| {
            let config = CryptoConfig::new(cipher, Hash::Sha256, Key::new(&[7; Key::MIN]).expect("long enough"));
            let (key, snapshot) = (EnvelopeKey::new(config.as_ref()), vec![[9; BLOCK]; IV_POOL]);
            let [first, second] = [(); 2].map(|()| {
                POOL.set(snapshot.clone());
                let mut sealed = bytes::BytesMut::new();
                key.seal([([1], [0])], &mut sealed);
                sealed
            });
            first == second
        };
        assert_eq!([Cipher::Aes256, Cipher::Aes128Ctr, Cipher::Aes256Ctr].map(repeats), [true, false, false]);
    }
}

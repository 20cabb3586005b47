//! HMAC with a hash chosen at run time, over several packets at once.
//!
//! As in CBC encryption, each block of a hash depends on the result of the previous block. Alternating between two
//! packets gives the CPU independent work, which it can overlap.

use hmac::{EagerHash, Hmac, KeyInit, Mac};
use zeroize::ZeroizeOnDrop;

use super::Hash;
use crate::sys::secret::Secret;

/// The bytes of one packet that are hashed before switching to the other packet of the pair: one SHA-256 block.
const STEP: usize = 64;

/// A keyed HMAC state, zeroized on drop.
pub trait Authenticator: Send + Sync {
    /// Writes the tag of each message.
    fn sign(&self, messages: &[&[u8]], tags: &mut [&mut [u8]]);
    /// Checks the tag of each message in constant time.
    fn verify(&self, messages: &[&[u8]], tags: &[&[u8]], valid: &mut [bool]);
}

impl<M: Mac + Clone + Send + Sync> Authenticator for Secret<M> {
    fn sign(&self, messages: &[&[u8]], tags: &mut [&mut [u8]]) {
        absorb(&**self, messages, |index, mac| tags[index].copy_from_slice(mac.finalize().as_bytes()));
    }

    fn verify(&self, messages: &[&[u8]], tags: &[&[u8]], valid: &mut [bool]) {
        absorb(&**self, messages, |index, mac| valid[index] = mac.verify_slice(tags[index]).is_ok());
    }
}

/// Hashes the messages in pairs, and passes each one's index and state to `finish`.
fn absorb<M: Mac + Clone>(keyed: &M, messages: &[&[u8]], mut finish: impl FnMut(usize, M)) {
    let (pairs, odd) = messages.as_chunks();
    for (pair, [a, b]) in pairs.iter().enumerate() {
        let (mut mac_a, mut mac_b, mut done) = (keyed.clone(), keyed.clone(), 0);
        for (step_a, step_b) in a.chunks_exact(STEP).zip(b.chunks_exact(STEP)) {
            mac_a.update(step_a);
            mac_b.update(step_b);
            done += STEP;
        }
        mac_a.update(&a[done..]);
        mac_b.update(&b[done..]);
        finish(2 * pair, mac_a);
        finish(2 * pair + 1, mac_b);
    }
    if let [last] = odd {
        finish(messages.len() - 1, keyed.clone().chain_update(last));
    }
}

/// Keys the HMAC. Returns `None` for [`Hash::None`].
pub fn new(hash: Hash, key: &[u8]) -> Option<Box<dyn Authenticator>> {
    fn keyed<D: EagerHash + ZeroizeOnDrop>(key: &[u8]) -> Box<Secret<Hmac<D>>> {
        Box::new(Secret::new(Hmac::new_from_slice(key).expect("HMAC accepts a key of any size")))
    }
    Some(match hash {
        Hash::None => return None,
        Hash::Md5 => keyed::<md5::Md5>(key),
        Hash::Sha1 => keyed::<sha1::Sha1>(key),
        Hash::Sha256 => keyed::<sha2::Sha256>(key),
        Hash::Sha384 => keyed::<sha2::Sha384>(key),
        Hash::Sha512 => keyed::<sha2::Sha512>(key),
    })
}

//! HMAC with a hash chosen at run time.

use hmac::{EagerHash, Hmac, KeyInit, Mac};
use zeroize::ZeroizeOnDrop;

use super::Hash;

/// A keyed HMAC state, zeroized on drop.
pub trait Authenticator: Send + Sync {
    /// Writes the tag of `message`.
    fn sign(&self, message: &[u8], tag: &mut [u8]);
    /// Checks the tag in constant time.
    fn verify(&self, message: &[u8], tag: &[u8]) -> bool;
}

impl<M: Mac + Clone + Send + Sync> Authenticator for M {
    fn sign(&self, message: &[u8], tag: &mut [u8]) {
        let mut mac = self.clone();
        mac.update(message);
        tag.copy_from_slice(mac.finalize().as_bytes());
    }

    fn verify(&self, message: &[u8], tag: &[u8]) -> bool {
        let mut mac = self.clone();
        mac.update(message);
        mac.verify_slice(tag).is_ok()
    }
}

/// Keys the HMAC. Returns `None` for [`Hash::None`].
pub fn new(hash: Hash, key: &[u8]) -> Option<Box<dyn Authenticator>> {
    fn keyed<D: EagerHash + ZeroizeOnDrop>(key: &[u8]) -> Box<Hmac<D>> {
        Box::new(Hmac::new_from_slice(key).expect("HMAC accepts a key of any size"))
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

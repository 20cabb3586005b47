//! Builds the key schedule for the configured AES mode and key size.

use aes::cipher::KeyInit;
use aes::{Aes128, Aes192, Aes256};
use zeroize::ZeroizeOnDrop;

use super::cbc::Cbc;
use super::ctr::Ctr;
use super::mode::Mode;
use super::Cipher;
use crate::sys::secret::Secret;

/// Builds the key schedule from the first 16, 24 or 32 bytes of `key`. Returns `None` for [`Cipher::None`].
pub fn new(cipher: Cipher, key: &[u8]) -> Option<Box<dyn Mode>> {
    fn keyed<C: KeyInit + ZeroizeOnDrop>(key: &[u8]) -> Secret<C> {
        Secret::new(C::new_from_slice(&key[..C::key_size()]).expect("the slice must have the cipher's key size"))
    }
    Some(match cipher {
        Cipher::None => return None,
        Cipher::Aes128 => Box::new(Cbc(keyed::<Aes128>(key))),
        Cipher::Aes192 => Box::new(Cbc(keyed::<Aes192>(key))),
        Cipher::Aes256 => Box::new(Cbc(keyed::<Aes256>(key))),
        Cipher::Aes128Ctr => Box::new(Ctr(keyed::<Aes128>(key))),
        Cipher::Aes192Ctr => Box::new(Ctr(keyed::<Aes192>(key))),
        Cipher::Aes256Ctr => Box::new(Ctr(keyed::<Aes256>(key))),
    })
}

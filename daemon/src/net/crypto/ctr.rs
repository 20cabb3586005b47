//! AES-CTR as in libknet: the IV is the first value of a big-endian counter of 128 bits, and there is no padding.

use aes::cipher::consts::U16;
use aes::cipher::{BlockCipherEncrypt, InnerIvInit, StreamCipher, StreamCipherCoreWrapper};
use ctr::flavors::Ctr128BE;
use ctr::CtrCore;

use super::mode::{Mode, BLOCK};
use crate::sys::secret::Secret;

/// A block cipher with its expanded key, used in counter mode.
pub struct Ctr<C>(pub Secret<C>);

impl<C: BlockCipherEncrypt<BlockSize = U16>> Ctr<C> {
    fn apply(&self, iv: &[u8], bytes: &mut [u8]) {
        let core = CtrCore::<&C, Ctr128BE>::inner_iv_slice_init(&*self.0, iv).expect("the IV must be one block");
        StreamCipherCoreWrapper::from_core(core).apply_keystream(bytes);
    }
}

impl<C: BlockCipherEncrypt<BlockSize = U16> + Send + Sync> Mode for Ctr<C> {
    fn encrypt(&self, messages: &mut [&mut [u8]]) {
        for (iv, packet) in messages.iter_mut().map(|message| message.split_at_mut(BLOCK)) {
            self.apply(iv, packet);
        }
    }

    fn decrypt(&self, message: &[u8], plain: &mut [u8]) {
        plain.copy_from_slice(&message[BLOCK..]);
        self.apply(&message[..BLOCK], plain);
    }
}

//! AES-CBC over several packets at once.
//!
//! CBC encryption is serial within a packet, which leaves the CPU's AES pipeline mostly idle. Taking one block from
//! each of several packets in turn fills it and yields the same bytes. The `cbc` crate has no such interface.

use std::cell::RefCell;

use aes::cipher::consts::U16;
use aes::cipher::{
    BlockCipherDecrypt, BlockCipherEncBackend, BlockCipherEncClosure, BlockCipherEncrypt, BlockSizeUser, KeyInit,
};
use aes::Block;
use zeroize::ZeroizeOnDrop;

use super::Cipher;

/// The size of an AES block and of an IV.
pub const BLOCK: usize = 16;
/// How many packets are encrypted together.
pub const LANES: usize = 8;
/// How many IVs one system call fetches.
const IV_POOL: usize = 64;

/// An AES key schedule, zeroized on drop. A message is an IV followed by whole blocks.
pub trait Cbc: Send + Sync {
    /// Encrypts each message in place, leaving its IV.
    fn encrypt(&self, messages: &mut [&mut [u8]]);
    /// Decrypts `message` into `plain`, which is one block shorter.
    fn decrypt(&self, message: &[u8], plain: &mut [u8]);
}

impl<C: BlockCipherEncrypt<BlockSize = U16> + BlockCipherDecrypt + Send + Sync> Cbc for C {
    fn encrypt(&self, messages: &mut [&mut [u8]]) {
        self.encrypt_with_backend(Interleaved(messages));
    }

    fn decrypt(&self, message: &[u8], plain: &mut [u8]) {
        let (input, output) = (Block::slice_as_chunks(message).0, Block::slice_as_chunks_mut(plain).0);
        self.decrypt_blocks_b2b(&input[1..], output).expect("the output is one block shorter");
        for (block, previous) in output.iter_mut().zip(input) {
            *block = xor(block, previous);
        }
    }
}

struct Interleaved<'a, 'b>(&'a mut [&'b mut [u8]]);

impl BlockSizeUser for Interleaved<'_, '_> {
    type BlockSize = U16;
}

impl BlockCipherEncClosure for Interleaved<'_, '_> {
    // The AES instructions are inlined only if this becomes part of the caller, which enables the CPU feature.
    #[inline(always)]
    fn call<B: BlockCipherEncBackend<BlockSize = U16>>(self, backend: &B) {
        let longest = self.0.iter().map(|message| message.len() / BLOCK).max().unwrap_or(0);
        for index in 1..longest {
            for message in self.0.iter_mut() {
                if let Some([previous, block]) = Block::slice_as_chunks_mut(message).0.get_mut(index - 1..index + 1) {
                    backend.encrypt_block((&xor(block, previous), block).into());
                }
            }
        }
    }
}

#[inline(always)]
fn xor(a: &Block, b: &Block) -> Block {
    (u128::from_ne_bytes(a.0) ^ u128::from_ne_bytes(b.0)).to_ne_bytes().into()
}

/// Expands the first bytes of `key`. Returns `None` for [`Cipher::None`].
pub fn new(cipher: Cipher, key: &[u8]) -> Option<Box<dyn Cbc>> {
    fn keyed<C: KeyInit + ZeroizeOnDrop>(key: &[u8]) -> Box<C> {
        Box::new(C::new_from_slice(&key[..C::key_size()]).expect("the slice has the cipher's key size"))
    }
    Some(match cipher {
        Cipher::None => return None,
        Cipher::Aes128 => keyed::<aes::Aes128>(key),
        Cipher::Aes192 => keyed::<aes::Aes192>(key),
        Cipher::Aes256 => keyed::<aes::Aes256>(key),
    })
}

/// A fresh IV from the kernel's random number generator.
pub fn random_iv() -> [u8; BLOCK] {
    thread_local!(static POOL: RefCell<Vec<[u8; BLOCK]>> = const { RefCell::new(Vec::new()) });
    POOL.with_borrow_mut(|pool| {
        if pool.is_empty() {
            let mut fresh = [[0; BLOCK]; IV_POOL];
            getrandom::fill(fresh.as_flattened_mut()).expect("encryption requires getrandom(2) or /dev/urandom");
            pool.extend(fresh);
        }
        pool.pop().expect("the pool was refilled")
    })
}

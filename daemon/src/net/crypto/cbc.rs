//! AES-CBC over several packets at once.
//!
//! CBC encryption is serial within a packet, which leaves the CPU's AES pipeline mostly idle. Taking one block from
//! each of several packets in turn fills the pipeline, and yields the same ciphertext as encrypting the packets one
//! after another. The `cbc` crate has no such interface.

use aes::cipher::consts::U16;
use aes::cipher::{
    BlockCipherDecrypt, BlockCipherEncBackend, BlockCipherEncClosure, BlockCipherEncrypt, BlockSizeUser, ParBlocks,
};
use aes::Block;

use super::mode::{Mode, BLOCK};
use crate::sys::secret::Secret;

/// How many packets are encrypted together.
pub const LANES: usize = 8;

/// A key schedule in CBC mode.
pub struct Cbc<C>(pub Secret<C>);

impl<C: BlockCipherEncrypt<BlockSize = U16> + BlockCipherDecrypt + Send + Sync> Mode for Cbc<C> {
    fn encrypt(&self, messages: &mut [&mut [u8]]) {
        self.0.encrypt_with_backend(Interleaved(messages));
    }

    fn decrypt(&self, message: &[u8], plain: &mut [u8]) {
        let (input, output) = (Block::slice_as_chunks(message).0, Block::slice_as_chunks_mut(plain).0);
        self.0.decrypt_blocks_b2b(&input[1..], output).expect("the output must be one block shorter");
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
    // The AES instructions are inlined only if this function is inlined into its caller, because only the caller is
    // compiled with that CPU feature.
    #[inline(always)]
    fn call<B: BlockCipherEncBackend<BlockSize = U16>>(self, backend: &B) {
        let lengths = || self.0.iter().map(|message| message.len() / BLOCK);
        let (shortest, longest) = (lengths().min().unwrap_or(0), lengths().max().unwrap_or(0));
        // The backend can encrypt `width` blocks in one call. The software backend, which is used without AES
        // instructions, takes no longer for such a call than for one block. So the messages are first encrypted in full
        // groups of `width`, with one block of each per call, up to the length of the shortest message. Block 0 is the
        // IV.
        let width = ParBlocks::<B>::default().len();
        for group in self.0.chunks_exact_mut(width) {
            for index in 1..shortest {
                let mut blocks = ParBlocks::<B>::from_fn(|lane| {
                    let blocks = Block::slice_as_chunks(group[lane]).0;
                    xor(&blocks[index], &blocks[index - 1])
                });
                backend.encrypt_par_blocks_inplace(&mut blocks);
                for (message, block) in group.iter_mut().zip(blocks) {
                    Block::slice_as_chunks_mut(message).0[index] = block;
                }
            }
        }
        // All remaining blocks are encrypted singly, taking the messages in turn.
        let grouped = self.0.len() / width * width;
        for index in 1..longest {
            for message in &mut self.0[if index < shortest { grouped } else { 0 }..] {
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

//! What the AES modes of knet's standard encryption have in common.

/// The size of an AES block and of an IV.
pub const BLOCK: usize = 16;

/// An AES key schedule, zeroized on drop, in a mode of operation. A message consists of an IV followed by the packet,
/// which is padded if the mode requires it.
pub trait Mode: Send + Sync {
    /// Encrypts each message in place, except for its leading IV, which stays unchanged.
    fn encrypt(&self, messages: &mut [&mut [u8]]);
    /// Decrypts `message` into `plain`, which is one block shorter.
    fn decrypt(&self, message: &[u8], plain: &mut [u8]);
}

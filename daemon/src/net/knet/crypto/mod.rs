//! knet's encrypt-then-MAC envelope.
//!
//! ```text
//! cipher and hash:  IV (16) | AES-CBC(packet | PKCS#7 padding) | HMAC(IV | ciphertext)
//! hash only:        packet | HMAC(packet)
//! ```
//!
//! AES uses the first 16, 24 or 32 bytes of the key and HMAC uses all of it. Nothing on the wire names the algorithm
//! or the key, and the envelope does not prevent replay.
//!
//! [`Sealer`] seals batches of packets, and [`Keyring`] opens datagrams and rotates keys. Only `cbc` and `mac` call
//! the cryptographic primitives.

mod cbc;
mod config;
mod envelope;
mod key;
mod keyring;
mod mac;
#[cfg(test)]
pub(super) mod tests;

pub use config::{Cipher, CryptoConfig, Hash, Overhead};
pub use envelope::{OpenError, Sealer};
pub use key::{Key, KeyError};
pub use keyring::{Keyring, Opened};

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
//! [`EnvelopeKey`] seals and opens batches. Only `cbc` and `mac` call the cryptographic primitives.

mod cbc;
mod config;
mod envelope;
mod key;
mod mac;
#[cfg(test)]
pub(super) mod tests;

pub use config::{Cipher, CryptoConfig, Hash};
pub use envelope::{EnvelopeKey, OpenError};
pub use key::{Key, KeyError};

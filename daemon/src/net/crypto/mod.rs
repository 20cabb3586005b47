//! knet's standard encrypt-then-MAC packet format, called the envelope here.
//!
//! ```text
//! with a CBC cipher: IV (16) | AES-CBC(packet | PKCS#7 padding) | HMAC(IV | ciphertext)
//! with a CTR cipher: IV (16) | AES-CTR(packet) | HMAC(IV | ciphertext)
//! hash only:         packet | HMAC(packet)
//! ```
//!
//! AES uses the first 16, 24 or 32 bytes of the key and HMAC uses all of it. Nothing on the wire names the algorithm
//! or the key, and the envelope does not prevent replay.
//!
//! [`EnvelopeKey`] seals (encrypts and authenticates) and opens batches of packets. It also derives the [`GcmKey`]s
//! that replace the envelope in a ring of only evensong nodes.

mod cbc;
mod config;
mod ctr;
mod envelope;
mod gcm;
mod key;
mod mac;
mod mode;
mod random;
mod schedule;
#[cfg(test)]
pub(super) mod tests;

pub use config::{Cipher, CryptoConfig, Hash};
pub use envelope::{EnvelopeKey, OpenError};
pub use gcm::{GcmKey, SESSION_CIPHER};
pub use key::{Key, KeyError};

//! The configured algorithms and their size on the wire.

use std::fmt;

use super::cbc::BLOCK;
use super::Key;

/// `totem.crypto_cipher`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Cipher {
    /// No encryption.
    #[default]
    None,
    /// AES-128-CBC.
    Aes128,
    /// AES-192-CBC.
    Aes192,
    /// AES-256-CBC.
    Aes256,
}

impl Cipher {
    /// Every value.
    pub const ALL: [Cipher; 4] = [Cipher::None, Cipher::Aes128, Cipher::Aes192, Cipher::Aes256];

    /// The name in corosync.conf.
    pub fn name(self) -> &'static str {
        match self {
            Cipher::None => "none",
            Cipher::Aes128 => "aes128",
            Cipher::Aes192 => "aes192",
            Cipher::Aes256 => "aes256",
        }
    }

    /// Parses a name from corosync.conf.
    pub fn from_name(name: &str) -> Option<Cipher> {
        Cipher::ALL.into_iter().find(|value| value.name() == name)
    }
}

impl fmt::Display for Cipher {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

/// `totem.crypto_hash`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Hash {
    /// No authentication.
    #[default]
    None,
    /// HMAC-MD5.
    Md5,
    /// HMAC-SHA-1.
    Sha1,
    /// HMAC-SHA-256.
    Sha256,
    /// HMAC-SHA-384.
    Sha384,
    /// HMAC-SHA-512.
    Sha512,
}

impl Hash {
    /// Every value.
    pub const ALL: [Hash; 6] = [Hash::None, Hash::Md5, Hash::Sha1, Hash::Sha256, Hash::Sha384, Hash::Sha512];

    /// The name in corosync.conf.
    pub fn name(self) -> &'static str {
        match self {
            Hash::None => "none",
            Hash::Md5 => "md5",
            Hash::Sha1 => "sha1",
            Hash::Sha256 => "sha256",
            Hash::Sha384 => "sha384",
            Hash::Sha512 => "sha512",
        }
    }

    /// Parses a name from corosync.conf.
    pub fn from_name(name: &str) -> Option<Hash> {
        Hash::ALL.into_iter().find(|value| value.name() == name)
    }

    fn tag_len(self) -> usize {
        match self {
            Hash::None => 0,
            Hash::Md5 => 16,
            Hash::Sha1 => 20,
            Hash::Sha256 => 32,
            Hash::Sha384 => 48,
            Hash::Sha512 => 64,
        }
    }
}

impl fmt::Display for Hash {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

/// A hash, an optional cipher and their key. Displays as `aes256/sha256`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CryptoConfig {
    cipher: Cipher,
    hash: Hash,
    key: Key,
}

impl CryptoConfig {
    /// Returns `None` without a hash, because knet has no unauthenticated encryption.
    pub fn new(cipher: Cipher, hash: Hash, key: Key) -> Option<CryptoConfig> {
        (hash != Hash::None).then_some(CryptoConfig { cipher, hash, key })
    }

    /// The cipher.
    pub fn cipher(&self) -> Cipher {
        self.cipher
    }

    /// The hash, never [`Hash::None`].
    pub fn hash(&self) -> Hash {
        self.hash
    }

    pub(super) fn key(&self) -> &[u8] {
        self.key.expose()
    }

    pub(super) fn overhead(&self) -> Overhead {
        let block = if self.cipher == Cipher::None { 0 } else { BLOCK };
        Overhead { iv: block, block, tag: self.hash.tag_len() }
    }
}

impl fmt::Display for CryptoConfig {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.cipher, self.hash)
    }
}

/// The bytes that sealing adds to a packet. The default is clear text.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Overhead {
    /// IV size; 0 without a cipher.
    pub iv: usize,
    /// Cipher block size; 0 without a cipher. Padding adds 1 to `block` bytes.
    pub block: usize,
    /// HMAC size.
    pub tag: usize,
}

impl Overhead {
    /// The size of the datagram that carries a packet of `packet_len` bytes.
    pub fn sealed_len(self, packet_len: usize) -> usize {
        let padding = packet_len.checked_rem(self.block).map_or(0, |partial| self.block - partial);
        self.iv + packet_len + padding + self.tag
    }

    /// The largest packet that fits in `udp_payload` bytes once sealed.
    pub fn max_packet_len(self, udp_payload: usize) -> usize {
        let body = udp_payload.saturating_sub(self.iv + self.tag);
        body.checked_rem(self.block).map_or(body, |partial| (body - partial).saturating_sub(1))
    }
}

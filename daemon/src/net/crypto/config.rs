//! The configured algorithms and their size on the wire.

use std::fmt;

use evensong_core::knet::Overhead;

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
    /// AES-128-CTR.
    Aes128Ctr,
    /// AES-192-CTR.
    Aes192Ctr,
    /// AES-256-CTR.
    Aes256Ctr,
}

impl Cipher {
    /// Every value.
    pub const ALL: [Cipher; 7] = [
        Cipher::None,
        Cipher::Aes128,
        Cipher::Aes192,
        Cipher::Aes256,
        Cipher::Aes128Ctr,
        Cipher::Aes192Ctr,
        Cipher::Aes256Ctr,
    ];

    /// The name in corosync.conf.
    pub fn name(self) -> &'static str {
        match self {
            Cipher::None => "none",
            Cipher::Aes128 => "aes128",
            Cipher::Aes192 => "aes192",
            Cipher::Aes256 => "aes256",
            Cipher::Aes128Ctr => "aes128-ctr",
            Cipher::Aes192Ctr => "aes192-ctr",
            Cipher::Aes256Ctr => "aes256-ctr",
        }
    }

    /// Parses a name from corosync.conf, which may be OpenSSL's: `aes-256-cbc` or `aes-256-ctr`.
    pub fn from_name(name: &str) -> Option<Cipher> {
        let name = match name.strip_prefix("aes-").and_then(|rest| rest.split_once('-')) {
            Some((bits, "cbc")) => &format!("aes{bits}"),
            Some((bits, mode)) => &format!("aes{bits}-{mode}"),
            None => name,
        };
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
    /// Returns `None` if `hash` is `Hash::None`, because knet has no unauthenticated encryption.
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
        match self.cipher {
            Cipher::None => Overhead::hmac(self.hash.tag_len()),
            Cipher::Aes128 | Cipher::Aes192 | Cipher::Aes256 => Overhead::cbc_hmac(self.hash.tag_len()),
            Cipher::Aes128Ctr | Cipher::Aes192Ctr | Cipher::Aes256Ctr => {
                Overhead { block: 0, ..Overhead::cbc_hmac(self.hash.tag_len()) }
            }
        }
    }
}

impl fmt::Display for CryptoConfig {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.cipher, self.hash)
    }
}

//! The cluster's shared secret.

use std::fmt;
use std::io::{self, Read};
use std::sync::Arc;

use ctutils::CtEq;
use zeroize::Zeroizing;

use crate::sys::secret::SecretBytes;

/// Why a key is unusable.
#[derive(Debug, thiserror::Error)]
pub enum KeyError {
    /// It has fewer than [`Key::MIN`] bytes.
    #[error("the key has {0} bytes, but at least {min} are required", min = Key::MIN)]
    TooShort(usize),
    /// It has more than [`Key::MAX`] bytes.
    #[error("the key has {0} bytes, but at most {max} are allowed", max = Key::MAX)]
    TooLong(usize),
    /// It cannot be read.
    #[error(transparent)]
    Io(#[from] io::Error),
}

/// Key material: wiped on drop, left out of core dumps, compared in constant time and never printed.
#[derive(Clone)]
pub struct Key(Arc<SecretBytes>);

impl Key {
    /// The minimum size in bytes.
    pub const MIN: usize = 128;
    /// The maximum size in bytes.
    pub const MAX: usize = 4096;

    /// Copies `bytes`.
    pub fn new(bytes: &[u8]) -> Result<Key, KeyError> {
        match bytes.len() {
            len if len < Key::MIN => Err(KeyError::TooShort(len)),
            len if len > Key::MAX => Err(KeyError::TooLong(len)),
            _ => Ok(Key(Arc::new(SecretBytes::new(bytes)))),
        }
    }

    /// The value of `totem.key`. As in corosync, the terminating NUL is part of the key.
    pub fn from_text(text: &str) -> Result<Key, KeyError> {
        Key::new(&Zeroizing::new([text.as_bytes(), &[0]].concat()))
    }

    /// Reads a key file. As in corosync, anything after [`Key::MAX`] bytes is ignored.
    pub fn read(mut file: impl Read) -> Result<Key, KeyError> {
        // `read_to_end` would leave copies behind in its probe buffer and in reallocated memory.
        let mut buffer = Zeroizing::new(vec![0; Key::MAX]);
        let mut len = 0;
        while len < Key::MAX {
            match file.read(&mut buffer[len..]) {
                Ok(0) => break,
                Ok(count) => len += count,
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                Err(error) => return Err(error.into()),
            }
        }
        Key::new(&buffer[..len])
    }

    pub(super) fn expose(&self) -> &[u8] {
        (*self.0).as_ref()
    }
}

impl PartialEq for Key {
    fn eq(&self, other: &Key) -> bool {
        self.expose().ct_eq(other.expose()).into()
    }
}

impl Eq for Key {}

impl fmt::Debug for Key {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Key(redacted)")
    }
}

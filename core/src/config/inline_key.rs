//! The value of `totem.key`. It is kept out of cmap, because cmap's values are copied freely.

use std::fmt;
use std::sync::Arc;

use evensong_proto::Value;

/// The key's text, in memory that the daemon protects.
#[derive(Clone)]
pub struct InlineKey(Arc<dyn AsRef<[u8]> + Send + Sync>);

impl InlineKey {
    /// Takes ownership of the protected memory that holds the key.
    pub fn new(text: impl AsRef<[u8]> + Send + Sync + 'static) -> InlineKey {
        InlineKey(Arc::new(text))
    }

    /// An unprotected copy, for a privileged client that asks for it.
    pub fn reveal(&self) -> Value {
        Value::Text((*self.0).as_ref().to_vec())
    }
}

impl PartialEq for InlineKey {
    fn eq(&self, other: &InlineKey) -> bool {
        // Compare byte by byte, because `memcmp` would leave parts of the key in vector registers.
        (*self.0).as_ref().iter().map(std::hint::black_box).eq((*other.0).as_ref())
    }
}

impl Eq for InlineKey {}

impl fmt::Debug for InlineKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("InlineKey")
    }
}

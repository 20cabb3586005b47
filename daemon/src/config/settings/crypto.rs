//! Cipher, hash and shared key: `secauth`, `crypto_*`, `keyfile` and `key`.

use std::fs::File;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use zeroize::Zeroizing;

use super::legacy::UPGRADE_HINT;
use super::totem;
use crate::config::host::DEFAULT_KEY_FILE;
use crate::config::keys::tree::{raw_value, Entry, Section};
use crate::config::problem::{Concern, Problems, Severity};
use crate::config::text::blank;
use crate::config::text::quote::{quoted, QUOTED_MAX};
use crate::net::crypto::{Cipher, CryptoConfig, Hash, Key, KeyError};
use crate::net::TransportKind;

const OTHERS_READ_WRITE: u32 = 0o006;
const KEYGEN_HINT: &str = "copy the key from a member of the cluster; only for a new cluster, run corosync-keygen";

/// What reading and checking the key needs, besides the parsed file.
pub struct KeySource<'a> {
    /// The text of the configuration file.
    pub text: &'a [u8],
    /// The daemon's working directory, against which a relative `keyfile` is resolved.
    pub state_dir: &'a Path,
    /// Whether the nodelist has other nodes. A node without peers starts even if `key` is invalid.
    pub has_peers: bool,
    /// Whether the host is in FIPS mode.
    pub is_fips: bool,
}

/// Reads the crypto settings and the key. Returns `None` if the file enables neither a cipher nor a hash, so that
/// traffic is sent as clear text. It also returns `None` if the transport, the hash or the key is unusable, which it
/// reports to `problems`.
pub fn read(root: &Section, source: &KeySource<'_>, problems: &mut Problems) -> Option<CryptoConfig> {
    let secauth = root.last("totem", "secauth").filter(|entry| entry.value == "on");
    let enabled_by = |key| root.last("totem", key).or(secauth).filter(|entry| entry.value != "none");
    let (cipher, hash) = (enabled_by("crypto_cipher"), enabled_by("crypto_hash"));
    let Some(cause) = cipher.or(hash) else {
        if let Some(entry) = root.last("totem", "keyfile").or_else(|| root.last("totem", "key")) {
            let text = "ignored: without secauth or crypto_cipher, traffic is not encrypted";
            problems.warning(&entry.at, &format!("totem.{}", entry.key), text);
        }
        return None;
    };
    let path = format!("totem.{}", cause.key);
    if totem::transport(root) != TransportKind::Knet {
        problems
            .error(&cause.at, &path, "only the knet transport can encrypt or authenticate")
            .hint(format!("{UPGRADE_HINT}; without this setting, traffic is unprotected"));
        return None;
    }
    if hash.is_none() {
        problems
            .error(&cause.at, &path, "encryption needs a crypto_hash other than none")
            .hint("for example crypto_hash: sha256");
    }
    if source.is_fips {
        let text =
            "this host is in FIPS mode, but evensong's cryptography is not FIPS-validated, whatever crypto_model says";
        problems
            .warning(&cause.at, &path, text)
            .concern(Concern::Fips)
            .hint("use corosync where validation is required");
    }
    let key = key(root, cause, source, problems)?;
    let cipher = cipher.map_or(Cipher::None, |entry| Cipher::from_name(&entry.value).unwrap_or(Cipher::Aes256));
    CryptoConfig::new(cipher, Hash::from_name(&hash?.value).unwrap_or(Hash::Sha256), key)
}

/// Reads the key from `keyfile`, else from `key`, else from the default file. `cause` is the entry that enables
/// encryption or authentication; problems with the default file are reported at its line.
fn key(root: &Section, cause: &Entry, source: &KeySource<'_>, problems: &mut Problems) -> Option<Key> {
    let named = root.last("totem", "keyfile").filter(|entry| !entry.value.is_empty());
    if let Some(entry) = root.last("totem", "key") {
        if named.is_none() {
            check_mode(&entry.at.file, entry, problems);
            return inline_key(entry, source, problems);
        }
        problems.warning(&entry.at, "totem.key", "ignored: keyfile takes precedence");
    }
    let path = named.map_or_else(|| PathBuf::from(DEFAULT_KEY_FILE), |entry| source.state_dir.join(&entry.value));
    let entry = named.unwrap_or(cause);
    let report = |reason| {
        // A very long file name may be a key that was put into `keyfile` by mistake, so it must not be printed.
        // `quoted` shows only its length.
        let name = if entry.value.len() > QUOTED_MAX { quoted(&entry.value) } else { path.display().to_string() };
        let text = format!("key file {name}: {reason}");
        problems.error(&entry.at, &format!("totem.{}", entry.key), text).hint(KEYGEN_HINT);
    };
    let key = key_file(&path).map_err(report).ok()?;
    check_mode(&path, entry, problems);
    Some(key)
}

/// Warns if every user can read or replace the file that has the key.
fn check_mode(path: &Path, entry: &Entry, problems: &mut Problems) {
    // The file has just been read. If this call fails all the same, only the warning is missing.
    let mode = path.metadata().map_or(0, |data| data.mode() & 0o7777);
    if mode & OTHERS_READ_WRITE != 0 {
        let text = format!("{} has the cluster's key and mode {mode:04o}, so it is open to all users", path.display());
        let problem = problems.warning(&entry.at, &format!("totem.{}", entry.key), text);
        problem.concern(Concern::ExposedKey).hint(format!("chmod o-rw {}", path.display()));
    }
}

fn inline_key(entry: &Entry, source: &KeySource<'_>, problems: &mut Problems) -> Option<Key> {
    let value = raw_value(source.text, entry);
    if blank::has_no_break(value) {
        problems
            .warning(&entry.at, "totem.key", "starts or ends with a no-break space (U+00A0), which is part of the key")
            .hint("remove it on all nodes; corosync 3.1.8 and later read a different key");
    }
    // Corosync includes the string's terminating NUL in the key.
    let key = Key::new(&Zeroizing::new([value, &[0]].concat())).ok();
    if key.is_none() {
        let severity = if source.has_peers { Severity::Error } else { Severity::Flaw };
        let text = format!("has {} bytes; at least {} are required", value.len(), Key::MIN - 1);
        problems.add(severity, Some(&entry.at), "totem.key", text).hint(KEYGEN_HINT);
    }
    key
}

fn key_file(path: &Path) -> Result<Key, String> {
    // Opening a FIFO would block.
    if !path.metadata().map_err(|error| error.to_string())?.is_file() {
        return Err("not a regular file".to_owned());
    }
    Key::read(File::open(path).map_err(|error| error.to_string())?).map_err(|error| match error {
        KeyError::TooShort(len) => format!("has {len} bytes; at least {} are required", Key::MIN),
        other => other.to_string(),
    })
}

//! Session keys: AES-256-GCM, derived with HKDF-SHA-256.
//!
//! In a ring of only evensong nodes, these keys replace knet's standard encryption. Each sender has its own key for
//! each ring, and moves on to a new one (the next *phase*) after a fixed number of packets.

use std::sync::Arc;

use evensong_core::knet::session::{SessionKey, HEADER, NONCE, RANDOM, TAG};
use evensong_core::output::Salt;
use evensong_proto::ids::NodeId;
use ring::aead::{Aad, LessSafeKey, Nonce, UnboundKey, AES_256_GCM};
use ring::hkdf;

use super::random;
use crate::sys::secret::Secret;

/// The name in statistics and in `evensong status`.
pub const SESSION_CIPHER: &str = "aes256-gcm";
const LABEL: &[u8] = b"evensong ring key 1";

/// The key of one sender and phase. The `ring` crate calls the type "less safe" because the caller chooses the nonces.
#[derive(Clone, Debug)]
pub struct GcmKey(Arc<Secret<LessSafeKey>>);

impl GcmKey {
    /// Derives a key. HKDF's context (`info`) is `LABEL`, the node id (u32) and the phase (u64). The numbers are
    /// big-endian.
    // This function is not inlined, so that the key material on its stack lies below the caller's frame. The caller
    // wipes that part of the stack afterwards.
    #[inline(never)]
    pub(super) fn derive(cluster_key: &[u8], salt: &Salt, node: NodeId, phase: u64) -> GcmKey {
        GcmKey::expand(cluster_key, salt, &[LABEL, &node.0.to_be_bytes(), &phase.to_be_bytes()])
    }

    fn expand(secret: &[u8], salt: &[u8], context: &[&[u8]]) -> GcmKey {
        let extracted = hkdf::Salt::new(hkdf::HKDF_SHA256, salt).extract(secret);
        let key = extracted.expand(context, &AES_256_GCM).expect("32 bytes are within the limit of HKDF");
        GcmKey(Arc::new(Secret::new(LessSafeKey::new(UnboundKey::from(key)))))
    }

    fn encrypt(&self, nonce: [u8; NONCE], associated: &[u8], packet: &mut [u8]) -> [u8; TAG] {
        let tag = self.0.seal_in_place_separate_tag(Nonce::assume_unique_for_key(nonce), Aad::from(associated), packet);
        tag.expect("a packet must fit GCM's limit").as_ref().try_into().expect("a tag must have 16 bytes")
    }
}

impl SessionKey for GcmKey {
    /// One key encrypts 2²² packets, half of the limit in RFC 9001, section 6.6.
    const PHASE_BITS: u32 = 22;

    fn random() -> [u8; RANDOM] {
        let mut bytes = [0; RANDOM];
        random::fill(&mut bytes);
        bytes
    }

    fn seal(&self, header: [u8; HEADER], packet: &mut [u8]) -> [u8; TAG] {
        self.encrypt(nonce_of(header), &header, packet)
    }

    fn open(&self, header: [u8; HEADER], sealed: &mut [u8]) -> bool {
        self.0.open_in_place(Nonce::assume_unique_for_key(nonce_of(header)), Aad::from(header), sealed).is_ok()
    }
}

fn nonce_of(header: [u8; HEADER]) -> [u8; NONCE] {
    *header.last_chunk().expect("the header must end with the nonce")
}

#[cfg(test)]
mod tests {
    use super::super::tests::hex;
    use super::*;

    fn raw(key: &str) -> GcmKey {
        GcmKey(Arc::new(Secret::new(LessSafeKey::new(UnboundKey::new(&AES_256_GCM, &hex(key)).expect("32 bytes")))))
    }

    /// Test case 16 of McGrew and Viega, "The Galois/Counter Mode of Operation".
    #[test]
    fn gcm_matches_the_published_vector() {
        let key = raw("feffe9928665731c6d6a8f9467308308feffe9928665731c6d6a8f9467308308");
        let mut packet = hex("d9313225f88406e5a55909c5aff5269a86a7a9531534f7da2e4c303d8a318a72
                              1c3c0c95956809532fcf0e2449a6b525b16aedf5aa0de657ba637b39");
        let nonce = hex("cafebabefacedbaddecaf888").try_into().expect("a nonce");
        let tag = key.encrypt(nonce, &hex("feedfacedeadbeeffeedfacedeadbeefabaddad2"), &mut packet);
        let encrypted = hex("522dc1f099567d07f47f37a32a84427d643a8cdcbfe5c0c97598a2bd2555d1aa
                             8cb08e48590dbb3da7b08b1056828838c5f61e6393ba7a0abcc9f662");
        assert_eq!((packet, tag.to_vec()), (encrypted, hex("76fc6ece0f4e1768cddf8853bb2d551b")));
    }

    /// Test case 1 of RFC 5869. The bytes of a key cannot be read, so the test compares the tags that the two keys
    /// produce.
    #[test]
    fn hkdf_matches_the_published_vector() {
        let derived = GcmKey::expand(&[0x0b; 22], &hex("000102030405060708090a0b0c"), &[&hex("f0f1f2f3f4f5f6f7f8f9")]);
        let expected = raw("3cb25f25faacd57a90434f64d0362f2a2d2d0a90cf1a5a4c5db02d56ecc4c5bf");
        assert_eq!(derived.seal([1; HEADER], &mut [2; 20]), expected.seal([1; HEADER], &mut [2; 20]));
    }

    /// The key was computed with Python's hmac module. Later releases must derive the same.
    #[test]
    fn the_derivation_is_stable() {
        let derived = GcmKey::derive(&[7; 128], &[9; 32], NodeId(3), 5);
        let expected = raw("f84fab133252d81ad5af6d802794b03a2de162e1c1529e7876a36dd2caa849c0");
        assert_eq!(derived.seal([1; HEADER], &mut [2; 20]), expected.seal([1; HEADER], &mut [2; 20]));
    }
}

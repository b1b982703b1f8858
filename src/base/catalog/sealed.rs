//! Encryption of secrets at rest, with a key that only the cluster's nodes have, so that a copy of
//! the store reveals nothing. [`keyring`](super::keyring) says which key that is.

use aws_lc_rs::aead::{AES_256_GCM, Aad, NONCE_LEN, Nonce, RandomizedNonceKey};
use aws_lc_rs::hmac;
use base64::Engine;
use base64::engine::general_purpose::{STANDARD as BASE64, URL_SAFE_NO_PAD};
use serde::{Deserialize, Serialize};

/// An encrypted secret: nonce and AES-256-GCM ciphertext, in base64.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Sealed {
    nonce: String,
    ciphertext: String,
    /// The ID of its key; without one that is derived from the cluster's secret.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    key: Option<String>,
}

/// The ID of the data key that secrets are encrypted with.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct DataKeyId(pub(super) String);

/// A key that encrypts, and the ID by which what it has encrypted names it.
pub(super) struct SealingKey {
    pub(super) id: Option<String>,
    pub(super) bytes: [u8; 32],
}

impl Sealed {
    pub(super) fn encrypt(key: &SealingKey, secret: &[u8]) -> Self {
        let sealed = encrypt(&key.bytes, secret);
        let (nonce, text) = sealed.split_at(NONCE_LEN);
        let (nonce, ciphertext) = (BASE64.encode(nonce), BASE64.encode(text));
        Self { nonce, ciphertext, key: key.id.clone() }
    }

    pub(super) fn key(&self) -> Option<&str> {
        self.key.as_deref()
    }

    pub(super) fn decrypt(&self, key: &[u8; 32]) -> Option<Vec<u8>> {
        let sealed =
            [BASE64.decode(&self.nonce).ok()?, BASE64.decode(&self.ciphertext).ok()?].concat();
        decrypt(key, &sealed)
    }
}

/// Encrypts a secret; returns nonce and AES-256-GCM ciphertext as bytes.
pub(super) fn encrypt(key: &[u8; 32], secret: &[u8]) -> Vec<u8> {
    let key = RandomizedNonceKey::new(&AES_256_GCM, key).expect("an AES-256 key has 32 bytes");
    let mut text = secret.to_vec();
    let nonce = key
        .seal_in_place_append_tag(Aad::empty(), &mut text)
        .expect("a secret is far smaller than the cipher's limit");
    [&nonce.as_ref()[..], &text].concat()
}

/// Decrypts what [`encrypt`] has returned for this key.
pub(super) fn decrypt(key: &[u8; 32], sealed: &[u8]) -> Option<Vec<u8>> {
    let key = RandomizedNonceKey::new(&AES_256_GCM, key).ok()?;
    let (nonce, text) = sealed.split_first_chunk::<NONCE_LEN>()?;
    let mut text = text.to_vec();
    let secret =
        key.open_in_place(Nonce::assume_unique_for_key(*nonce), Aad::empty(), &mut text).ok()?;
    Some(secret.to_vec())
}

/// Length of a fingerprint, in bytes of the hash: enough that two secrets never share one in
/// practice.
const FINGERPRINT_LENGTH: usize = 16;

/// A hash by which a secret can be looked up but not guessed: the beginning of its HMAC-SHA-256, in
/// characters that document keys may contain.
pub(super) fn fingerprint(key: &[u8; 32], secret: &[u8]) -> String {
    let tag = hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, key), secret);
    URL_SAFE_NO_PAD.encode(&tag.as_ref()[..FINGERPRINT_LENGTH])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_fingerprint_is_of_one_secret_under_one_key() {
        let of = |key, secret: &str| fingerprint(&[key; 32], secret.as_bytes());
        assert_eq!(of(1, "secret"), of(1, "secret"));
        assert_eq!(of(1, "secret").len(), 22);
        assert_ne!(of(1, "secret"), of(2, "secret"));
        assert_ne!(of(1, "secret"), of(1, "Secret"));
    }

    #[test]
    fn a_secret_names_its_key_and_one_of_the_first_release_names_none() {
        let first = r#"{"nonce":"AAAA","ciphertext":"BBBB"}"#;
        let read: Sealed = serde_json::from_str(first).expect("a secret");
        assert_eq!(read.key(), None);
        assert_eq!(serde_json::to_string(&read).expect("JSON"), first);
        let named = Sealed::encrypt(&SealingKey { id: Some("k".into()), bytes: [1; 32] }, b"");
        let text = serde_json::to_string(&named).expect("JSON");
        assert_eq!(serde_json::from_str::<Sealed>(&text).expect("a secret").key(), Some("k"));
    }

    #[test]
    fn only_the_key_that_encrypted_a_secret_decrypts_it() {
        let sealed = Sealed::encrypt(&SealingKey { id: None, bytes: [1; 32] }, b"secret");
        assert_eq!(sealed.decrypt(&[1; 32]).as_deref(), Some(&b"secret"[..]));
        assert_eq!(sealed.decrypt(&[2; 32]), None);
        assert!(!format!("{sealed:?}").contains("secret\""));
        let bytes = encrypt(&[1; 32], b"secret");
        assert_eq!(decrypt(&[1; 32], &bytes).as_deref(), Some(&b"secret"[..]));
        for damaged in [&bytes[1..], &bytes[..bytes.len() - 1], &bytes[..5], b""] {
            assert_eq!(decrypt(&[1; 32], damaged), None);
        }
    }
}

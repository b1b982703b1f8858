//! The key that digests are signed with: RSA with SHA-256, as CloudTrail's tools expect.

use aws_lc_rs::digest::{SHA256, digest};
use aws_lc_rs::encoding::AsDer;
use aws_lc_rs::rand::SystemRandom;
use aws_lc_rs::rsa::{KeyPair, KeySize};
use aws_lc_rs::signature::{
    KeyPair as _, RSA_PKCS1_2048_8192_SHA256, RSA_PKCS1_SHA256, UnparsedPublicKey,
};
use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;
use serde::{Deserialize, Serialize};

use turnpike_catalog::{Catalog, Document, Edit, keys};

/// Why work on a trail has failed; it is only ever shown.
pub(crate) type Failure = Box<dyn std::error::Error + Send + Sync>;

/// CloudTrail's `PublicKey`.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub struct PublicKey {
    /// PKCS #1 in base64.
    value: String,
    pub(crate) fingerprint: String,
    validity_start_time: i64,
}

impl Document for PublicKey {}

impl PublicKey {
    /// Whether a signature in hexadecimal is that of a text.
    pub(crate) fn verifies(&self, text: &str, signature: &str) -> bool {
        let key = UnparsedPublicKey::new(
            &RSA_PKCS1_2048_8192_SHA256,
            BASE64.decode(&self.value).unwrap_or_default(),
        );
        key.verify(text.as_bytes(), &hex::decode(signature).unwrap_or_default()).is_ok()
    }
}

/// SHA-256 in hexadecimal.
pub(crate) fn hash(bytes: &[u8]) -> String {
    hex::encode(digest(&SHA256, bytes))
}

/// The cluster's private key.
pub(crate) struct Signer(KeyPair);

impl Signer {
    /// Reads the key, or makes it if there is none yet.
    pub(crate) async fn of(catalog: &Catalog, now: i64) -> Result<Self, Failure> {
        if let Some(found) = catalog.get(&keys::audit_signer())? {
            let private =
                catalog.unseal(&found.value).ok_or("failed to decrypt the digest signing key")?;
            return Ok(Self(KeyPair::from_pkcs8(&private)?));
        }
        let signer =
            Self(tokio::task::spawn_blocking(|| KeyPair::generate(KeySize::Rsa2048)).await??);
        let public = PublicKey {
            value: BASE64.encode(signer.0.public_key()),
            fingerprint: signer.fingerprint(),
            validity_start_time: now,
        };
        let edit =
            Edit::new().create(&keys::audit_signer(), &catalog.seal(signer.0.as_der()?.as_ref()));
        catalog.commit(edit.put(&keys::audit_keys().key(&public.fingerprint), &public)).await?;
        Ok(signer)
    }

    pub(crate) fn fingerprint(&self) -> String {
        format!("{:.32}", hash(self.0.public_key().as_ref()))
    }

    /// The signature of a text, in hexadecimal.
    pub(crate) fn sign(&self, text: &str) -> Result<String, Failure> {
        let mut signature = vec![0; self.0.public_modulus_len()];
        self.0.sign(&RSA_PKCS1_SHA256, &SystemRandom::new(), text.as_bytes(), &mut signature)?;
        Ok(hex::encode(signature))
    }
}

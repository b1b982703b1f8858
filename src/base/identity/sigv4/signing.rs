//! Creates signatures, for our own clients and for calls of AWS's services.

use aws_lc_rs::hmac;
use subtle::ConstantTimeEq;

use super::canonical::{canonical, encoded, join_into};
use super::payload::{digits_of, hex_of};
use super::{
    ALGORITHM, Credentials, MAX_EXPIRES, PAYLOAD_HASH, Paths, ReceivedSignature, Request,
    VerifyingKey, hex_sha256, stamp_of,
};

/// The derived key for requests of one day to one service in one region. Deriving it once saves
/// four HMACs per request.
pub struct SigningKey {
    scope: String,
    key: hmac::Key,
}

impl SigningKey {
    /// Derives the key for the day of `now`, in seconds since 1970.
    pub fn new(secret: &str, now: i64, region: &str, service: &str) -> Self {
        Self::of_scope(secret, format!("{}/{region}/{service}/aws4_request", &stamp_of(now)[..8]))
    }

    /// Whether the key is for this day, region and service.
    pub fn is_for(&self, now: i64, region: &str, service: &str) -> bool {
        self.has_scope(&[stamp_of(now).get(..8).unwrap_or_default(), region, service])
    }

    /// Whether the key's scope is this date, region and service.
    pub(super) fn has_scope(&self, parts: &[&str; 3]) -> bool {
        let scope = self.scope.as_str();
        parts
            .iter()
            .try_fold(scope, |rest, part| rest.strip_prefix(part)?.strip_prefix('/'))
            .is_some()
    }

    pub(super) fn of_scope(secret: &str, scope: String) -> Self {
        let mut key = hmac::Key::new(hmac::HMAC_SHA256, format!("AWS4{secret}").as_bytes());
        for part in scope.split('/') {
            key = hmac::Key::new(hmac::HMAC_SHA256, hmac::sign(&key, part.as_bytes()).as_ref());
        }
        Self { scope, key }
    }

    /// Whether `signature` is valid for the policy in a form that uploads to S3. `scope` is its
    /// credential without the access key.
    pub fn verifies_form(secret: &str, scope: &str, policy: &str, signature: &str) -> bool {
        let key = Self::of_scope(secret, scope.to_owned()).key;
        hex::decode(signature).is_ok_and(|tag| hmac::verify(&key, policy.as_bytes(), &tag).is_ok())
    }
}

/// Signs requests with one access key.
pub struct Signer<'a> {
    /// The access key ID.
    pub access_key_id: &'a str,
    /// The session token, for temporary credentials.
    pub session_token: Option<&'a str>,
    /// The key derived from the secret access key.
    pub key: &'a SigningKey,
    /// How the service canonicalizes paths.
    pub paths: Paths,
    /// Whether to send the body's hash in a header, which some services require.
    pub sends_hash: bool,
}

impl Signer<'_> {
    /// Returns the headers that sign a request, to be added to those that it has. All of its
    /// headers are signed, and `host` must be among them. `hash` is the hash of the body, which
    /// itself may be sent later; `now` is in seconds since 1970.
    pub fn sign(&self, request: &Request<'_>, hash: &str, now: i64) -> Vec<(&'static str, String)> {
        let stamp = stamp_of(now);
        let mut headers = Vec::with_capacity(request.headers.len() + 3);
        headers.extend_from_slice(request.headers);
        headers.push(("x-amz-date", stamp.as_str()));
        if let Some(token) = self.session_token {
            headers.push(("x-amz-security-token", token));
        }
        if self.sends_hash {
            headers.push((PAYLOAD_HASH, hash));
        }
        let request = Request { headers: &headers, ..*request };
        let mut names: Vec<String> =
            headers.iter().map(|(name, _)| name.to_ascii_lowercase()).collect();
        names.sort_unstable();
        names.dedup();
        let canonical = canonical(&request, &names, hash, self.paths);
        let signature = signature(self.key, &stamp, &canonical);
        let mut authorization = String::with_capacity(320);
        authorization.extend([
            ALGORITHM,
            " Credential=",
            self.access_key_id,
            "/",
            &self.key.scope,
            ", SignedHeaders=",
        ]);
        join_into(&mut authorization, &names);
        authorization.push_str(", Signature=");
        authorization.push_str(&signature);
        let mut added = Vec::with_capacity(4);
        if let Some(token) = self.session_token {
            added.push(("x-amz-security-token", token.to_owned()));
        }
        if self.sends_hash {
            added.push((PAYLOAD_HASH, hash.to_owned()));
        }
        added.push(("x-amz-date", stamp));
        added.push(("authorization", authorization));
        added
    }
}

/// Signs a request of one of our own clients, like [`Signer::sign`].
pub fn sign(
    request: &Request<'_>,
    hash: &str,
    credentials: &Credentials,
    region: &str,
    service: &str,
    now: i64,
) -> Vec<(&'static str, String)> {
    let key = SigningKey::new(&credentials.secret_access_key, now, region, service);
    let access_key_id = credentials.access_key_id.as_str();
    let signer = Signer {
        access_key_id,
        session_token: None,
        key: &key,
        paths: Paths::Normalized,
        sends_hash: true,
    };
    signer.sign(request, hash, now)
}

/// Returns the query of a presigned request without a body. Whoever has it can make the request for
/// `expires` seconds.
pub fn presign(
    request: &Request<'_>,
    credentials: &Credentials,
    region: &str,
    service: &str,
    now: i64,
    expires: i64,
) -> String {
    let stamp = stamp_of(now);
    let key = SigningKey::new(&credentials.secret_access_key, now, region, service);
    let mut names: Vec<String> =
        request.headers.iter().map(|(name, _)| name.to_ascii_lowercase()).collect();
    names.sort();
    names.dedup();
    let parameters = [
        ("X-Amz-Algorithm", ALGORITHM.to_owned()),
        ("X-Amz-Credential", format!("{}/{}", credentials.access_key_id, key.scope)),
        ("X-Amz-Date", stamp.clone()),
        ("X-Amz-Expires", expires.clamp(1, MAX_EXPIRES).to_string()),
        ("X-Amz-SignedHeaders", names.join(";")),
    ];
    let mut query: Vec<String> =
        request.query.split('&').filter(|pair| !pair.is_empty()).map(str::to_owned).collect();
    query.extend(parameters.iter().map(|(name, value)| format!("{name}={}", encoded(value))));
    let query = query.join("&");
    let canonical = canonical(
        &Request { query: &query, ..*request },
        &names,
        &hex_sha256(b""),
        Paths::Normalized,
    );
    format!("{query}&X-Amz-Signature={}", signature(&key, &stamp, &canonical))
}

fn signature(key: &SigningKey, stamp: &str, canonical: &str) -> String {
    let to_sign = string_to_sign(key, stamp, canonical);
    hex_of(hmac::sign(&key.key, to_sign.as_bytes()).as_ref())
}

impl VerifyingKey for SigningKey {
    /// Compares in constant time.
    fn verifies(&self, signature: &ReceivedSignature, canonical: &str) -> bool {
        let to_sign = string_to_sign(self, &signature.stamp, canonical);
        let expected = digits_of(hmac::sign(&self.key, to_sign.as_bytes()).as_ref());
        let words = |digits: &[u8; 64]| -> [u64; 8] {
            std::array::from_fn(|at| u64::from_ne_bytes(digits.as_chunks().0[at]))
        };
        let stated = signature.signature.as_bytes().try_into();
        stated.is_ok_and(|stated| words(stated).ct_eq(&words(&expected)).into())
    }
}

/// The signature of a chunk (`PAYLOAD`) or of a `TRAILER`, which covers the one before it.
pub(super) fn chained_signature(
    key: &SigningKey,
    kind: &str,
    stamp: &str,
    previous: &str,
    hashes: &str,
) -> String {
    let to_sign = format!("{ALGORITHM}-{kind}\n{stamp}\n{}\n{previous}\n{hashes}", key.scope);
    hex_of(hmac::sign(&key.key, to_sign.as_bytes()).as_ref())
}

fn string_to_sign(key: &SigningKey, stamp: &str, canonical: &str) -> String {
    [ALGORITHM, stamp, &key.scope, &hex_sha256(canonical.as_bytes())].join("\n")
}

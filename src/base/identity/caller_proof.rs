//! Proofs of who somebody is at AWS: presigned calls of `GetCallerIdentity`, in the form that
//! `aws eks get-token` prints. Only AWS can verify one; this checks what may be passed on to it.

use std::collections::BTreeMap;

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD as BASE64;
use percent_encoding::percent_decode_str;

use crate::sigv4::seconds_of;

/// What such a token begins with.
pub const PREFIX: &str = "k8s-aws-v1.";
/// The signed header that says whom a proof is for. The verifier supplies its value, so a proof for
/// anybody else has a wrong signature.
pub const AUDIENCE_HEADER: &str = "x-k8s-aws-id";
/// How long before and after its signature a proof counts, in seconds. STS ignores `X-Amz-Expires`.
const LIFETIME: u64 = 15 * 60;
/// Maximum length of a token, in bytes.
const MAX_BYTES: usize = 16 * 1024;
/// The parameters that have one value in every proof.
const FIXED: [(&str, &str); 4] = [
    ("Action", "GetCallerIdentity"),
    ("Version", "2011-06-15"),
    ("X-Amz-Algorithm", "AWS4-HMAC-SHA256"),
    ("X-Amz-SignedHeaders", "host;x-k8s-aws-id"),
];
/// All other parameters that a proof may have.
const OTHERS: [&str; 5] =
    ["X-Amz-Credential", "X-Amz-Date", "X-Amz-Expires", "X-Amz-Security-Token", "X-Amz-Signature"];

/// A proof whose signature has not been verified. It is a secret.
pub struct CallerProof {
    /// The URL that was signed, without its query. It is to be compared, never to be called.
    pub address: String,
    /// The parameters, decoded.
    pub parameters: BTreeMap<String, String>,
}

/// Why a token is no proof.
#[derive(Debug, PartialEq, thiserror::Error)]
pub enum Unfit {
    /// It is something else, or for nobody in particular.
    #[error(
        "The token is not a presigned GetCallerIdentity request whose signature covers the \
        x-k8s-aws-id header."
    )]
    Malformed,
    /// It was signed too long ago, or in the future.
    #[error("The token has expired.")]
    Expired,
}

impl CallerProof {
    /// Reads a token at a time, in seconds since 1970.
    pub fn parse(token: &str, now: i64) -> Result<Self, Unfit> {
        let proof = Self::decode(token).ok_or(Unfit::Malformed)?;
        let signed = proof.parameters.get("X-Amz-Date").and_then(|stamp| seconds_of(stamp));
        match signed.ok_or(Unfit::Malformed)?.abs_diff(now) <= LIFETIME {
            true => Ok(proof),
            false => Err(Unfit::Expired),
        }
    }

    fn decode(token: &str) -> Option<Self> {
        let encoded = token.strip_prefix(PREFIX).filter(|_| token.len() <= MAX_BYTES)?;
        let url = String::from_utf8(BASE64.decode(encoded.trim_end_matches('=')).ok()?).ok()?;
        let (address, query) = url.split_once('?')?;
        let mut parameters = BTreeMap::new();
        for pair in query.split('&') {
            let (name, value) = pair.split_once('=')?;
            let value = percent_decode_str(value).decode_utf8().ok()?;
            let is_known = FIXED.contains(&(name, &value)) || OTHERS.contains(&name);
            if !is_known || parameters.insert(name.to_owned(), value.into_owned()).is_some() {
                return None;
            }
        }
        let is_whole = FIXED.iter().all(|(name, _)| parameters.contains_key(*name));
        is_whole.then(|| Self { address: address.to_owned(), parameters })
    }
}

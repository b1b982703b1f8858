//! JSON Web Key Sets: the public keys with which an issuer's tokens are verified (RFC 7517).

use aws_lc_rs::signature::{
    ECDSA_P256_SHA256_FIXED, ECDSA_P384_SHA384_FIXED, ECDSA_P521_SHA512_FIXED,
    EcdsaVerificationAlgorithm, RSA_PKCS1_2048_8192_SHA256, RSA_PKCS1_2048_8192_SHA384,
    RSA_PKCS1_2048_8192_SHA512, RsaParameters, RsaPublicKeyComponents, UnparsedPublicKey,
};
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD as BASE64;
use serde_json::Value;

use crate::jwt::Unverified;

/// The names of the algorithms that can be verified (RFC 7518, 3.1): all with public keys. Those
/// with a shared secret are not among them.
pub const ALGORITHMS: [&str; 6] = ["RS256", "RS384", "RS512", "ES256", "ES384", "ES512"];

/// An issuer's keys. Those of other kinds are left out.
#[derive(Debug, Default)]
pub struct KeySet(Vec<Key>);

#[derive(Debug)]
struct Key {
    id: String,
    /// The only algorithm that it is for, if its issuer says one.
    algorithm: Option<String>,
    material: Material,
}

#[derive(Debug)]
enum Material {
    Rsa(RsaPublicKeyComponents<Vec<u8>>),
    /// A curve, and an uncompressed point on it.
    Curve(Curve, Vec<u8>),
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum Curve {
    P256,
    P384,
    P521,
}

/// The text is not a key set.
#[derive(Debug, PartialEq, thiserror::Error)]
#[error("the response is not a JSON Web Key Set")]
pub struct Malformed;

impl KeySet {
    /// Parses a key set. Keys without an ID, of another type, or for another use are skipped.
    pub fn parse(text: &str) -> Result<Self, Malformed> {
        let document: Value = serde_json::from_str(text).map_err(|_| Malformed)?;
        let keys = document.get("keys").and_then(Value::as_array).ok_or(Malformed)?;
        Ok(Self(keys.iter().filter_map(Key::read).collect()))
    }

    /// Whether the issuer has a key with this ID.
    pub fn has(&self, id: &str) -> bool {
        self.0.iter().any(|key| key.id == id)
    }

    /// Whether the key that a token names has signed it, with the algorithm that the token names.
    /// The caller says which algorithms are accepted.
    pub fn verifies(&self, token: &Unverified<'_>) -> bool {
        let Some(id) = token.key_id() else { return false };
        self.0.iter().filter(|key| key.id == id).any(|key| key.verifies(token))
    }
}

impl Key {
    fn read(key: &Value) -> Option<Self> {
        let text = |name: &str| key.get(name).and_then(Value::as_str);
        let bytes = |name: &str| BASE64.decode(text(name)?.trim_end_matches('=')).ok();
        let number = |name: &str| {
            let bytes = bytes(name)?;
            // Some issuers write a sign bit, which the verification does not take.
            let start = bytes.iter().position(|byte| *byte != 0)?;
            Some(bytes[start..].to_vec())
        };
        let material = match text("kty")? {
            "RSA" => Material::Rsa(RsaPublicKeyComponents { n: number("n")?, e: number("e")? }),
            "EC" => {
                let curve = Curve::parse(text("crv")?)?;
                Material::Curve(curve, curve.point(&number("x")?, &number("y")?)?)
            }
            _ => return None,
        };
        let id = text("kid").filter(|_| text("use").is_none_or(|purpose| purpose == "sig"))?;
        Some(Self { id: id.to_owned(), algorithm: text("alg").map(str::to_owned), material })
    }

    fn verifies(&self, token: &Unverified<'_>) -> bool {
        let algorithm = token.algorithm();
        if self.algorithm.as_ref().is_some_and(|only| only != algorithm) {
            return false;
        }
        let (signed, signature) = token.signed();
        match &self.material {
            Material::Rsa(key) => rsa(algorithm)
                .is_some_and(|how| key.verify(how, signed.as_bytes(), signature).is_ok()),
            Material::Curve(curve, point) => curve.algorithm(algorithm).is_some_and(|how| {
                UnparsedPublicKey::new(how, point).verify(signed.as_bytes(), signature).is_ok()
            }),
        }
    }
}

fn rsa(algorithm: &str) -> Option<&'static RsaParameters> {
    match algorithm {
        "RS256" => Some(&RSA_PKCS1_2048_8192_SHA256),
        "RS384" => Some(&RSA_PKCS1_2048_8192_SHA384),
        "RS512" => Some(&RSA_PKCS1_2048_8192_SHA512),
        _ => None,
    }
}

impl Curve {
    fn parse(name: &str) -> Option<Self> {
        match name {
            "P-256" => Some(Self::P256),
            "P-384" => Some(Self::P384),
            "P-521" => Some(Self::P521),
            _ => None,
        }
    }

    /// How signatures on this curve are verified, if the algorithm is the curve's.
    fn algorithm(self, name: &str) -> Option<&'static EcdsaVerificationAlgorithm> {
        match (self, name) {
            (Self::P256, "ES256") => Some(&ECDSA_P256_SHA256_FIXED),
            (Self::P384, "ES384") => Some(&ECDSA_P384_SHA384_FIXED),
            (Self::P521, "ES512") => Some(&ECDSA_P521_SHA512_FIXED),
            _ => None,
        }
    }

    /// An uncompressed point (SEC 1, 2.3.3): both coordinates have the length of the curve's field.
    fn point(self, x: &[u8], y: &[u8]) -> Option<Vec<u8>> {
        let length: usize = match self {
            Self::P256 => 32,
            Self::P384 => 48,
            Self::P521 => 66,
        };
        let mut point = vec![4];
        for coordinate in [x, y] {
            point.extend(std::iter::repeat_n(0, length.checked_sub(coordinate.len())?));
            point.extend(coordinate);
        }
        Some(point)
    }
}

#[cfg(test)]
mod tests {
    use aws_lc_rs::rand::SystemRandom;
    use aws_lc_rs::rsa::{KeyPair, KeySize};
    use aws_lc_rs::signature::{
        ECDSA_P256_SHA256_FIXED_SIGNING, ECDSA_P384_SHA384_FIXED_SIGNING,
        ECDSA_P521_SHA512_FIXED_SIGNING, EcdsaKeyPair, KeyPair as _, RSA_PKCS1_SHA256,
    };
    use serde_json::json;

    use super::*;

    /// A key set with the public half of a key, changed by `change`.
    fn published(pair: &KeyPair, change: Value) -> KeySet {
        // In DER, of 2048 bits: two heads of 4 bytes, 257 of the modulus with its sign, a head of
        // 2, and the exponent.
        let public = pair.public_key().as_ref();
        let (modulus, exponent) = (&public[8..265], &public[267..]);
        let mut key = json!({
            "kid": "one", "kty": "RSA", "alg": "RS256", "use": "sig",
            "n": BASE64.encode(modulus), "e": BASE64.encode(exponent),
        });
        for (name, value) in change.as_object().into_iter().flatten() {
            key[name] = value.clone();
        }
        let other = json!({"kid": "other", "kty": "EC", "crv": "P-256", "x": "", "y": ""});
        KeySet::parse(&json!({"keys": [other, key]}).to_string()).expect("a key set")
    }

    fn signed(pair: &KeyPair, header: &Value) -> String {
        let text = format!("{}.{}", BASE64.encode(header.to_string()), BASE64.encode("{}"));
        let mut signature = vec![0; pair.public_modulus_len()];
        pair.sign(&RSA_PKCS1_SHA256, &SystemRandom::new(), text.as_bytes(), &mut signature)
            .expect("a signature");
        format!("{text}.{}", BASE64.encode(signature))
    }

    #[test]
    fn only_the_named_key_of_the_issuer_verifies() {
        let pair = KeyPair::generate(KeySize::Rsa2048).expect("a key");
        let stranger = KeyPair::generate(KeySize::Rsa2048).expect("a key");
        let header = json!({"alg": "RS256", "kid": "one"});
        let good = signed(&pair, &header);
        let with_claims = |claims: &str| format!(".{}.", BASE64.encode(claims));
        let tampered = good.replace(&with_claims("{}"), &with_claims("{} "));
        // The public key as the secret of an HMAC.
        let public = pair.public_key().as_ref();
        let secret = aws_lc_rs::hmac::Key::new(aws_lc_rs::hmac::HMAC_SHA256, public);
        let confused = json!({"alg": "HS256", "kid": "one"}).to_string();
        let confused = format!("{}.{}", BASE64.encode(confused), BASE64.encode("{}"));
        let tag = aws_lc_rs::hmac::sign(&secret, confused.as_bytes());
        let confused = format!("{confused}.{}", BASE64.encode(tag));
        for (change, token, expected) in [
            (json!({}), &good, true),
            (json!({"alg": null, "use": null}), &good, true),
            (json!({"kid": "two"}), &good, false),
            (json!({"use": "enc"}), &good, false),
            (json!({"alg": "RS512"}), &good, false),
            (json!({"kty": "oct"}), &good, false),
            (json!({"n": "not base64url!"}), &good, false),
            (json!({"n": "AAAA"}), &good, false),
            (json!({}), &tampered, false),
            (json!({}), &confused, false),
            (json!({}), &signed(&stranger, &header), false),
            (json!({}), &signed(&pair, &json!({"alg": "RS256"})), false),
            (json!({}), &signed(&pair, &json!({"alg": "none", "kid": "one"})), false),
            (json!({}), &signed(&pair, &json!({"alg": "PS256", "kid": "one"})), false),
        ] {
            let keys = published(&pair, change.clone());
            let token = Unverified::parse(token).expect("a token");
            assert_eq!(keys.verifies(&token), expected, "{change} {token:?}");
        }
    }

    #[test]
    fn keys_on_curves_verify_with_the_algorithm_of_their_curve() {
        for (curve, algorithm, how) in [
            ("P-256", "ES256", &ECDSA_P256_SHA256_FIXED_SIGNING),
            ("P-384", "ES384", &ECDSA_P384_SHA384_FIXED_SIGNING),
            ("P-521", "ES512", &ECDSA_P521_SHA512_FIXED_SIGNING),
        ] {
            let pair = EcdsaKeyPair::generate(how).expect("a key");
            let (x, y) =
                pair.public_key().as_ref()[1..].split_at(pair.public_key().as_ref().len() / 2);
            let key = |curve: &str, use_of: &str| {
                let key = json!({
                    "kid": "one", "kty": "EC", "crv": curve, "use": use_of,
                    "x": BASE64.encode(x), "y": BASE64.encode(y),
                });
                KeySet::parse(&json!({"keys": [key]}).to_string()).expect("a key set")
            };
            for (said, expected) in [(algorithm, true), ("RS256", false), ("HS256", false)] {
                let header = json!({"alg": said, "kid": "one"}).to_string();
                let text = format!("{}.{}", BASE64.encode(header), BASE64.encode("{}"));
                let signature =
                    pair.sign(&SystemRandom::new(), text.as_bytes()).expect("a signature");
                let text = format!("{text}.{}", BASE64.encode(signature));
                let token = Unverified::parse(&text).expect("a token");
                assert_eq!(key(curve, "sig").verifies(&token), expected, "{curve} {said}");
                assert!(!key(curve, "enc").verifies(&token), "{curve} {said}");
                assert!(!key("P-255", "sig").verifies(&token), "{curve} {said}");
            }
        }
    }

    #[test]
    fn what_is_no_key_set_is_refused() {
        for text in ["", "[]", "{}", r#"{"keys": {}}"#, "<html>"] {
            assert_eq!(KeySet::parse(text).err(), Some(Malformed), "{text}");
        }
        assert!(!KeySet::parse(r#"{"keys": [1, {}]}"#).expect("a key set").has(""));
    }
}

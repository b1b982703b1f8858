//! SigV4a: an ECDSA signature that is valid in a set of regions. The canonical request is SigV4's
//! (docs/internals/aws/authorization.md#sigv4a).

use aws_lc_rs::agreement::{ECDH_P256, PrivateKey};
use aws_lc_rs::hmac;
use aws_lc_rs::signature::{ECDSA_P256_SHA256_ASN1, ParsedPublicKey};

use super::{ReceivedSignature, VerifyingKey};
use crate::policy::Wildcards;

/// The name of the algorithm.
pub(super) const ALGORITHM: &str = "AWS4-ECDSA-P256-SHA256";
/// The header, and the query parameter, with the regions in which a signature is valid.
pub(super) const REGION_SET: &str = "X-Amz-Region-Set";
/// The order of the curve P-256 minus 2, in two halves: the largest candidate for a private key.
const MAX_CANDIDATE: (u128, u128) =
    (0xffff_ffff_0000_0000_ffff_ffff_ffff_ffff, 0xbce6_faad_a717_9e84_f3b9_cac2_fc63_254f);

/// The key that verifies all SigV4a signatures of one access key.
pub struct PublicKey(ParsedPublicKey);

impl PublicKey {
    /// Derives the key. Fails only if the cryptographic library does.
    pub fn derive(access_key_id: &str, secret: &str) -> Option<Self> {
        let key = hmac::Key::new(hmac::HMAC_SHA256, format!("AWS4A{secret}").as_bytes());
        let private = (1..u8::MAX).find_map(|counter| {
            // One block of NIST SP 800-108 in counter mode, for 256 bits.
            let (label, context) = (ALGORITHM.as_bytes(), access_key_id.as_bytes());
            let input: [&[u8]; 6] =
                [&[0, 0, 0, 1], label, &[0], context, &[counter], &[0, 0, 1, 0]];
            private_key(hmac::sign(&key, &input.concat()).as_ref())
        })?;
        let public = PrivateKey::from_private_key(&ECDH_P256, &private).ok()?.compute_public_key();
        ParsedPublicKey::new(&ECDSA_P256_SHA256_ASN1, public.ok()?.as_ref()).ok().map(Self)
    }
}

impl VerifyingKey for PublicKey {
    fn verifies(&self, signature: &ReceivedSignature, canonical: &str) -> bool {
        let to_sign = signature.string_to_sign(canonical);
        hex::decode(&signature.signature)
            .is_ok_and(|der| self.0.verify_sig(to_sign.as_bytes(), &der).is_ok())
    }
}

/// The candidate plus 1, unless that is outside the curve's range.
fn private_key(candidate: &[u8]) -> Option<Vec<u8>> {
    let ([high, low], []) = candidate.as_chunks::<16>() else { return None };
    let (high, low) = (u128::from_be_bytes(*high), u128::from_be_bytes(*low));
    ((high, low) <= MAX_CANDIDATE).then(|| {
        let (low, carries) = low.overflowing_add(1);
        [(high + u128::from(carries)).to_be_bytes(), low.to_be_bytes()].concat()
    })
}

/// Whether a region set includes a region. It lists regions, or patterns such as `us-*`.
pub(super) fn covers(region_set: &str, region: &str) -> bool {
    region_set.split(',').any(|pattern| Wildcards::new(pattern.trim()).matches(region))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_private_key_is_its_candidate_plus_one_below_the_order() {
        let number = |(high, low): (u128, u128)| [high.to_be_bytes(), low.to_be_bytes()].concat();
        let (high, low) = MAX_CANDIDATE;
        for (candidate, expected) in [
            ((0, 0), Some((0, 1))),
            ((0, u128::MAX), Some((1, 0))),
            ((high, low), Some((high, low + 1))),
            ((high, low + 1), None),
            ((u128::MAX, u128::MAX), None),
        ] {
            assert_eq!(private_key(&number(candidate)), expected.map(number), "{candidate:x?}");
        }
        assert!(PrivateKey::from_private_key(&ECDH_P256, &number((high, low + 1))).is_ok());
        assert!(PrivateKey::from_private_key(&ECDH_P256, &number((high, low + 2))).is_err());
    }
}

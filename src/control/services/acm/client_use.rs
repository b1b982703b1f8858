//! The requirements for a certificate that API Gateway presents to backends
//! (docs/internals/aws/certificates.md#client-certificates-from-acm).

use super::details::Details;
use turnpike_identity::certificate::read_chain;
use turnpike_model::certificate::ImportedCertificate;

/// Maximum number of certificates in the chain, including the client certificate: AWS's limit.
const MAX_CHAIN: usize = 5;
const KEY_ALGORITHMS: [&str; 6] =
    ["RSA_2048", "RSA_3072", "RSA_4096", "EC_prime256v1", "EC_secp384r1", "EC_secp521r1"];

/// Returns the reason why a certificate can't be a client certificate at the time `now`.
pub fn check(certificate: &ImportedCertificate, now: i64) -> Result<(), String> {
    let details = Details::read(certificate).ok_or("it has not been issued")?;
    if now < details.facts.not_before {
        return Err("it is not yet valid".to_owned());
    }
    if details.facts.not_after <= now {
        return Err("it has expired".to_owned());
    }
    // `NONE` and `ANY` stand for a missing extension, which restricts nothing.
    let mut extended = details.extended_key_usages.iter().map(|(name, _)| *name);
    if !extended.any(|name| matches!(name, "NONE" | "TLS_WEB_CLIENT_AUTHENTICATION")) {
        return Err("its extended key usage must include clientAuth".to_owned());
    }
    let mut usages = details.key_usages.iter().copied();
    if !usages.any(|name| matches!(name, "ANY" | "DIGITAL_SIGNATURE" | "KEY_AGREEMENT")) {
        return Err("its key usage must include digitalSignature or keyAgreement".to_owned());
    }
    if !KEY_ALGORITHMS.contains(&details.key_algorithm.as_str()) {
        return Err(format!("its key algorithm must be one of {}", KEY_ALGORITHMS.join(", ")));
    }
    if read_chain(certificate.whole().as_bytes()).is_ok_and(|chain| chain.len() > MAX_CHAIN) {
        return Err(format!("its chain must have at most {MAX_CHAIN} certificates"));
    }
    Ok(())
}

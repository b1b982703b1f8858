//! Finds a path from a server's certificate to a trusted authority, for the certificates that
//! rustls does not examine. It demands at least as much of the authorities as rustls does.

use rustls::pki_types::{
    CertificateDer, SignatureVerificationAlgorithm, SubjectPublicKeyInfoDer, TrustAnchor, UnixTime,
};
use rustls::{CertificateError, RootCertStore};
use webpki::{RawPublicKeyEntity, spki_for_anchor};
use x509_parser::der_parser::asn1_rs::{Any, FromDer};
use x509_parser::x509::X509Name;

use super::certificate::Certificate;

/// Maximum number of intermediate authorities in a path.
const MAX_DEPTH: u32 = 6;
/// Maximum number of signatures that are checked for one server.
const MAX_SIGNATURES: u32 = 32;

type Algorithms<'a> = &'a [&'a dyn SignatureVerificationAlgorithm];

/// Whether `key` has signed `message` with one of these algorithms.
pub(super) fn has_signed(
    key: &SubjectPublicKeyInfoDer<'_>,
    algorithms: Algorithms<'_>,
    message: &[u8],
    signature: &[u8],
) -> bool {
    RawPublicKeyEntity::try_from(key).is_ok_and(|key| {
        algorithms.iter().any(|it| key.verify_signature(*it, message, signature).is_ok())
    })
}

/// Whether the certificate's own subject and key are in the trust store.
pub(super) fn is_anchor(certificate: &Certificate<'_>, roots: &RootCertStore) -> bool {
    anchors(roots, certificate.0.subject()).any(|it| spki_for_anchor(it) == certificate.key())
}

/// Checks that a trusted authority has issued `leaf`, directly or through some of `others`.
pub(super) fn verify(
    leaf: &Certificate<'_>,
    others: &[CertificateDer<'_>],
    roots: &RootCertStore,
    algorithms: Algorithms<'_>,
    now: UnixTime,
) -> Result<(), CertificateError> {
    let others = others.iter().filter_map(|der| Certificate::parse(der).ok());
    let usable = others.filter(|it| it.check_dates(now).and(it.check_purpose()).is_ok());
    let intermediates: Vec<_> = usable.collect();
    let mut search =
        Search { intermediates: &intermediates, roots, algorithms, budget: MAX_SIGNATURES };
    search.reaches_anchor(leaf, 0).then_some(()).ok_or(CertificateError::UnknownIssuer)
}

/// The trusted authorities with this subject, except those with name constraints.
fn anchors<'r>(
    roots: &'r RootCertStore,
    subject: &'r X509Name<'_>,
) -> impl Iterator<Item = &'r TrustAnchor<'static>> {
    // Anchors store a name without its outer tag.
    let subject = Any::from_der(subject.as_raw()).ok().map(|(_, name)| name.data);
    let all = roots.roots.iter();
    all.filter(move |it| Some(it.subject.as_ref()) == subject && it.name_constraints.is_none())
}

struct Search<'a> {
    intermediates: &'a [Certificate<'a>],
    roots: &'a RootCertStore,
    algorithms: Algorithms<'a>,
    /// The number of signatures that may still be checked.
    budget: u32,
}

impl Search<'_> {
    /// `depth` is the number of intermediate authorities in the path so far.
    fn reaches_anchor(&mut self, certificate: &Certificate<'_>, depth: u32) -> bool {
        let (issuer, intermediates) = (certificate.0.issuer(), self.intermediates);
        if anchors(self.roots, issuer).any(|it| self.has_issued(&spki_for_anchor(it), certificate))
        {
            return true;
        }
        depth < MAX_DEPTH
            && intermediates.iter().any(|candidate| {
                candidate.0.subject().as_raw() == issuer.as_raw()
                    && candidate.0.as_raw() != certificate.0.as_raw()
                    && candidate.may_issue(depth)
                    && self.has_issued(&candidate.key(), certificate)
                    && self.reaches_anchor(candidate, depth + 1)
            })
    }

    fn has_issued(&mut self, key: &SubjectPublicKeyInfoDer<'_>, issued: &Certificate<'_>) -> bool {
        let Some(left) = self.budget.checked_sub(1) else { return false };
        self.budget = left;
        let (message, signature) = (issued.0.tbs_certificate.as_ref(), &issued.0.signature_value);
        has_signed(key, self.algorithms, message, &signature.data)
    }
}

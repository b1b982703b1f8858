//! Finds a path from a peer's certificate to a trusted authority, for the certificates that rustls
//! does not examine. It demands at least as much of the authorities as rustls does.

use rustls::CertificateError;
use rustls::pki_types::{
    CertificateDer, SignatureVerificationAlgorithm, SubjectPublicKeyInfoDer, TrustAnchor, UnixTime,
};
use webpki::{RawPublicKeyEntity, spki_for_anchor};
use x509_parser::der_parser::asn1_rs::{Any, FromDer};
use x509_parser::x509::X509Name;

use super::certificate::{Certificate, Role};

/// Maximum number of signatures that are checked for one peer.
const MAX_SIGNATURES: u32 = 32;

type Algorithms<'a> = &'a [&'a dyn SignatureVerificationAlgorithm];

/// The authorities that may issue a peer's certificate, and the rules for the path to them.
pub struct Issuers<'a> {
    /// The trusted authorities. Those with name constraints are skipped.
    pub anchors: Vec<&'a TrustAnchor<'static>>,
    /// The algorithms that may sign certificates.
    pub algorithms: Algorithms<'a>,
    /// The role of the peer.
    pub role: Role,
    /// Maximum number of intermediate authorities in a path.
    pub max_depth: u32,
}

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

impl Issuers<'_> {
    /// Whether the certificate's own subject and key are trusted.
    pub(crate) fn contains(&self, certificate: &Certificate<'_>) -> bool {
        self.keys_of(certificate.0.subject()).contains(&certificate.key())
    }

    /// Checks that `leaf` is valid now and for its role, and that a trusted authority has issued it,
    /// directly or through some of `others`.
    pub fn verify(
        &self,
        leaf: &Certificate<'_>,
        others: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<(), CertificateError> {
        let check = |it: &Certificate<'_>| it.check_dates(now).and(it.check_purpose(self.role));
        check(leaf)?;
        let others = others.iter().filter_map(|der| Certificate::parse(der).ok());
        let intermediates: Vec<_> = others.filter(|it| check(it).is_ok()).collect();
        let mut search =
            Search { intermediates: &intermediates, issuers: self, budget: MAX_SIGNATURES };
        search.reaches_anchor(leaf, 0).then_some(()).ok_or(CertificateError::UnknownIssuer)
    }

    /// The keys of the trusted authorities with this subject, except those with name constraints.
    fn keys_of(&self, subject: &X509Name<'_>) -> Vec<SubjectPublicKeyInfoDer<'static>> {
        // Anchors store a name without its outer tag.
        let subject = Any::from_der(subject.as_raw()).ok().map(|(_, name)| name.data);
        let all = self.anchors.iter().copied();
        all.filter(|it| Some(it.subject.as_ref()) == subject && it.name_constraints.is_none())
            .map(spki_for_anchor)
            .collect()
    }
}

struct Search<'a> {
    intermediates: &'a [Certificate<'a>],
    issuers: &'a Issuers<'a>,
    /// The number of signatures that may still be checked.
    budget: u32,
}

impl Search<'_> {
    /// `depth` is the number of intermediate authorities in the path so far.
    fn reaches_anchor(&mut self, certificate: &Certificate<'_>, depth: u32) -> bool {
        let (issuer, intermediates) = (certificate.0.issuer(), self.intermediates);
        if self.issuers.keys_of(issuer).iter().any(|key| self.has_issued(key, certificate)) {
            return true;
        }
        depth < self.issuers.max_depth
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
        has_signed(key, self.issuers.algorithms, message, &signature.data)
    }
}

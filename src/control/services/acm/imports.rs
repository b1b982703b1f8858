//! ImportCertificate: a new certificate, or a newer one in the place of one that is there.

use rustls::pki_types::CertificateDer;
use uuid::Uuid;

use super::{Target, errors, json, tags};
use turnpike_catalog::{Edit, keys};
use turnpike_control::wire::{Answer, Error, Members};
use turnpike_identity::certificate::{Facts, Unusable, is_signed_by, key_to_store, with_key};
use turnpike_identity::pem::{self, Problem};
use turnpike_model::certificate::ImportedCertificate;

/// Maximum number of imported certificates.
const MAX_CERTIFICATES: usize = 10_000;
/// Maximum size of a certificate, in bytes.
const MAX_BODY: usize = 32_768;
/// Maximum size of a private key, in bytes.
const MAX_KEY: usize = 8_192;
/// Maximum size of a chain, in bytes. AWS takes 2 MiB; clients would have to read that in each
/// handshake.
const MAX_CHAIN: usize = 65_536;

/// What was given to be imported, checked.
struct Given {
    body: String,
    chain: Option<String>,
    key: Vec<u8>,
}

impl Target<'_> {
    /// Returns when all nodes present the certificate where domain names and stages use it.
    pub(super) async fn import_certificate(&self) -> Result<Answer, Error> {
        let arn = self.given_arn()?;
        let catalog = &self.control.catalog;
        let given = self.given()?;
        let now = self.control.clock.seconds();
        // An API file may name a certificate whose issuer callers trust directly.
        check(&given, now, !catalog.is_staged())?;
        let given_tags = tags::read(self.body)?;
        let (id, edit) = match arn {
            Some(_) if !given_tags.is_empty() => {
                return Err(errors::invalid(
                    "You cannot apply tags when reimporting a certificate.",
                ));
            }
            Some(arn) => {
                let found = catalog.read(|documents| self.find_imported(documents, &arn))?;
                let changed = ImportedCertificate {
                    body: given.body,
                    chain: given.chain,
                    imported: now,
                    ..found.value.clone()
                };
                if !catalog.read(|documents| documents.certificate_uses(&arn))?.is_empty() {
                    super::client_use::check(&changed, now).map_err(|why| {
                        errors::invalid(format!(
                            "A stage uses this certificate as its client certificate, and cannot \
                             use the new one: {why}."
                        ))
                    })?;
                }
                let id = changed.id.clone();
                (id.clone(), Edit::new().update(&keys::certificate(&id), &found, &changed))
            }
            None => {
                // Each has a second document, its key; counting all of them unpacks none.
                let count = catalog.read(|documents| documents.count(&keys::certificates())) / 2;
                if count >= MAX_CERTIFICATES as u64 {
                    return Err(errors::too_many(MAX_CERTIFICATES));
                }
                let certificate = ImportedCertificate {
                    id: Uuid::new_v4().to_string(),
                    body: given.body,
                    chain: given.chain,
                    created: now,
                    imported: now,
                    tags: given_tags,
                };
                let id = certificate.id.clone();
                (id.clone(), Edit::new().create(&keys::certificate(&id), &certificate))
            }
        };
        let key = catalog.seal(&key_to_store(&given.key));
        let edit = edit.put(&keys::certificate_key(&id), &key);
        let index = catalog.commit(edit).await?;
        self.control.settle(index).await;
        Ok(json(Members::new().set("CertificateArn", self.arn(&id))))
    }

    fn given(&self) -> Result<Given, Error> {
        let part = |name: &str, member: &str, limit: usize| {
            let bytes = self.body.blob(name)?.filter(|bytes| !bytes.is_empty());
            match bytes {
                Some(bytes) if pem::size(&bytes) > limit => Err(errors::invalid(format!(
                    "1 validation error detected: Value of the input at '{member}' failed to satisfy constraint: Member must have \
                     length less than or equal to {limit}"
                ))),
                bytes => Ok(bytes),
            }
        };
        let text =
            |member, bytes: Vec<u8>| parse(member, &bytes).map(|it| pem::write_certificates(&it));
        let body = part("Certificate", "certificate", MAX_BODY)?;
        let key = part("PrivateKey", "privateKey", MAX_KEY)?;
        let chain = part("CertificateChain", "certificateChain", MAX_CHAIN)?;
        Ok(Given {
            body: text("Certificate", body.ok_or_else(|| errors::missing("certificate"))?)?,
            chain: chain.map(|chain| text("CertificateChain", chain)).transpose()?,
            key: key.ok_or_else(|| errors::missing("privateKey"))?,
        })
    }
}

fn parse(member: &str, input: &[u8]) -> Result<Vec<CertificateDer<'static>>, Error> {
    pem::certificates(input).map_err(|problem| unreadable(member, problem))
}

/// AWS's message ends before the parenthesis.
fn unreadable(member: &str, problem: Problem) -> Error {
    errors::invalid(format!(
        "Unable to parse certificate. Please ensure the certificate is in PEM format. \
         ({member}: {problem})"
    ))
}

/// The certificate is valid now, the key is its own, and each certificate of the chain has signed
/// the one before it (docs/internals/aws/certificates.md#what-can-be-imported).
fn check(given: &Given, now: i64, needs_chain: bool) -> Result<(), Error> {
    let leaf = parse("Certificate", given.body.as_bytes())?;
    let [leaf] = leaf.as_slice() else {
        return Err(errors::invalid(
            "The certificate field contains more than one certificate. You can specify only one certificate in this field.",
        ));
    };
    let facts =
        Facts::read(leaf).ok_or_else(|| unreadable("Certificate", Problem::InvalidCertificate))?;
    let period = "You can Import a certificate only during its validity period.";
    if facts.not_after <= now {
        return Err(errors::invalid(format!("The certificate is expired. {period}")));
    }
    if facts.not_before > now {
        return Err(errors::invalid(format!("The certificate is valid in the future. {period}")));
    }
    match with_key(vec![leaf.clone()], &given.key) {
        Ok(_) => {}
        Err(Unusable::Certificate(problem)) => return Err(unreadable("Certificate", problem)),
        Err(Unusable::Key(problem)) => {
            return Err(errors::invalid(format!("The private key is not supported. ({problem})")));
        }
        Err(Unusable::OtherKey) => {
            return Err(errors::invalid("The private key does not match the certificate."));
        }
    }
    match &given.chain {
        Some(chain) => check_chain(leaf, &parse("CertificateChain", chain.as_bytes())?),
        None if !needs_chain || is_signed_by(leaf, leaf) => Ok(()),
        None => Err(errors::invalid(
            "Provided certificate is not a valid self signed. Please provide either a valid self-signed certificate or \
             certificate chain.",
        )),
    }
}

fn check_chain(leaf: &CertificateDer<'_>, chain: &[CertificateDer<'_>]) -> Result<(), Error> {
    let signed = std::iter::once(leaf).chain(chain);
    match signed.zip(chain).position(|(signed, signer)| !is_signed_by(signed, signer)) {
        None => Ok(()),
        Some(0) => {
            Err(errors::invalid("Could not validate the certificate with the certificate chain."))
        }
        Some(index) => Err(errors::invalid(format!(
            "Unable to validate certificate chain. The certificate chain must start with the immediate signing \
             certificate, followed by any intermediaries in order. The index within the chain of the invalid certificate \
             is: {index}"
        ))),
    }
}

#[cfg(test)]
mod tests {
    use rcgen::{BasicConstraints, CertificateParams, IsCa, Issuer, KeyPair};
    use time::{Duration, OffsetDateTime};

    use super::*;

    const NOW: i64 = 1_800_000_000;

    /// A certificate that is valid for some days, beginning some days after now, and its key.
    fn pair(issuer: Option<&(CertificateParams, KeyPair)>, days: [i64; 2]) -> (String, KeyPair) {
        let key = KeyPair::generate().expect("a key");
        let mut parameters = parameters("a.example");
        let now = OffsetDateTime::from_unix_timestamp(NOW).expect("a time");
        parameters.not_before = now + Duration::days(days[0]);
        parameters.not_after = now + Duration::days(days[1]);
        let certificate = match issuer {
            Some((parameters_of_issuer, key_of_issuer)) => {
                let issuer = Issuer::from_params(parameters_of_issuer, key_of_issuer);
                parameters.signed_by(&key, &issuer)
            }
            None => parameters.self_signed(&key),
        };
        (certificate.expect("a certificate").pem(), key)
    }

    fn parameters(name: &str) -> CertificateParams {
        let mut parameters = CertificateParams::new(vec![name.to_owned()]).expect("parameters");
        parameters.distinguished_name = rcgen::DistinguishedName::new();
        parameters.distinguished_name.push(rcgen::DnType::CommonName, name);
        parameters
    }

    fn authority(name: &str) -> ((CertificateParams, KeyPair), String) {
        let key = KeyPair::generate().expect("a key");
        let mut parameters = parameters(name);
        parameters.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        let pem = parameters.self_signed(&key).expect("a certificate").pem();
        ((parameters, key), pem)
    }

    #[test]
    fn what_can_not_be_used_is_refused_in_awss_words() {
        let (issuer, root) = authority("ca");
        let (_, other_root) = authority("ca");
        let (own, own_key) = pair(None, [-1, 1]);
        let (old, old_key) = pair(None, [-2, -1]);
        let (early, early_key) = pair(None, [1, 2]);
        let (signed, signed_key) = pair(Some(&issuer), [-1, 1]);
        let two = format!("{own}{own}");
        for (body, key, chain, expected) in [
            (&own, &own_key, None, None),
            (&signed, &signed_key, Some(&root), None),
            (&signed, &signed_key, None, Some("Provided certificate is not a valid self signed.")),
            (&signed, &signed_key, Some(&other_root), Some("Could not validate the certificate")),
            (&signed, &signed_key, Some(&format!("{root}{own}")), Some("Unable to validate")),
            (&own, &signed_key, None, Some("The private key does not match the certificate.")),
            (&two, &own_key, None, Some("The certificate field contains more than one")),
            (&old, &old_key, None, Some("The certificate is expired.")),
            (&early, &early_key, None, Some("The certificate is valid in the future.")),
            (&"a".to_owned(), &own_key, None, Some("Unable to parse certificate.")),
        ] {
            let given = Given {
                body: body.clone(),
                chain: chain.cloned(),
                key: key.serialize_pem().into_bytes(),
            };
            let refused = check(&given, NOW, true).err().map(|error| error.to_string());
            match (&refused, expected) {
                (Some(refused), Some(expected)) => {
                    assert!(refused.starts_with(expected), "{refused}")
                }
                _ => assert_eq!(refused.as_deref(), expected),
            }
        }
    }
}

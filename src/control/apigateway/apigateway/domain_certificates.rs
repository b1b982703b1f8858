//! Certificates of domain names: by ARN, by name, or uploaded as AWS took them before it had a
//! service for them.

use super::bounded;
use crate::mistakes;
use turnpike_catalog::{Edit, keys};
use turnpike_control::Control;
use turnpike_control::wire::{Error, Input};
use turnpike_identity::certificate::{self, Unusable};
use turnpike_identity::pem::{self, Problem};
use turnpike_model::arn;
use turnpike_model::rest::{Certificate, DomainName, EndpointType};

/// Maximum length of a certificate with its chain, or of a key, in characters.
const MAX_PEM: usize = 64 * 1024;
const MAX_NAME: usize = 1024;

/// The certificates that CreateDomainName was given.
pub(super) struct Given {
    /// That of an edge or a private endpoint.
    pub(super) certificate: Certificate,
    /// That of a regional one.
    pub(super) regional: Certificate,
    /// The private key, in PEM, of the one that was uploaded.
    pub(super) key: Option<String>,
}

/// Reads the members of CreateDomainName.
pub(super) fn read(body: &Input) -> Result<Given, Error> {
    let text = |name: &str| body.non_empty(name);
    let mut certificate = Certificate {
        name: bounded(text("certificateName")?, "certificateName", MAX_NAME)?,
        arn: check_arn(text("certificateArn")?)?,
        uploaded: None,
    };
    let regional = Certificate {
        name: bounded(text("regionalCertificateName")?, "regionalCertificateName", MAX_NAME)?,
        arn: check_arn(text("regionalCertificateArn")?)?,
        uploaded: None,
    };
    let part = |name: &str| bounded(text(name)?, name, MAX_PEM);
    let (leaf, chain, key) =
        (part("certificateBody")?, part("certificateChain")?, part("certificatePrivateKey")?);
    let key = match (leaf, key) {
        (None, None) if chain.is_none() => None,
        (Some(leaf), Some(key)) => {
            if certificate.name.is_none() {
                return Err(Error::bad_request("Certificate name must be specified"));
            }
            let (pem, key) = read_pair(&leaf, chain.as_deref(), &key)?;
            certificate.uploaded = Some(pem);
            Some(key)
        }
        _ => {
            return Err(Error::bad_request(
                "Certificate body and certificate private key must be specified together",
            ));
        }
    };
    Ok(Given { certificate, regional, key })
}

/// Each endpoint needs its certificate: a regional one a regional certificate, the others the plain
/// one.
pub(super) fn check(domain: &DomainName) -> Result<(), Error> {
    for endpoint in &domain.endpoints {
        let (certificate, member) = match endpoint {
            EndpointType::Regional => (&domain.regional_certificate, "regionalCertificateArn"),
            EndpointType::Edge | EndpointType::Private => (&domain.certificate, "certificateArn"),
        };
        if !certificate.is_some() {
            return Err(Error::bad_request(format!(
                "A certificate must be specified for a domain name with an endpoint of type {endpoint}: {member}"
            )));
        }
    }
    Ok(())
}

/// The imported certificates that a domain name uses go on existing until the commit. Other ARNs are
/// only names. The call gets a warning if a certificate does not cover the name.
pub(super) fn rely(control: &Control, domain: &DomainName, edit: Edit) -> Edit {
    mistakes::warn_of_domain_name(control, domain);
    let used = domain.certificate_arns().filter_map(arn::certificate_id).map(keys::certificate);
    let used: Vec<_> = used.collect();
    control.catalog.read(|documents| {
        used.iter().filter(|key| documents.exists(key)).fold(edit, |edit, key| edit.require(key))
    })
}

/// An ARN of a certificate, of the certificate manager or of IAM.
pub(crate) fn check_arn(text: Option<String>) -> Result<Option<String>, Error> {
    match text {
        Some(text)
            if !matches!(arn::service(&text), Some("acm" | "iam")) || text.len() > MAX_NAME =>
        {
            Err(Error::bad_request(format!("Invalid certificate ARN specified: {text}")))
        }
        text => Ok(text),
    }
}

/// A name of a certificate.
pub(super) fn check_name(text: Option<String>) -> Result<Option<String>, Error> {
    bounded(text, "certificateName", MAX_NAME)
}

/// Checks that a certificate and its private key belong together. Returns the certificate with its
/// chain, and the key, in strict PEM.
fn read_pair(leaf: &str, chain: Option<&str>, key: &str) -> Result<(String, String), Error> {
    let bad_certificate = |member: &str, problem: Problem| {
        Error::bad_request(format!(
            "Invalid certificate body or chain specified ({member}: {problem})"
        ))
    };
    let bad_key = |problem: Problem| {
        Error::bad_request(format!("Invalid certificate private key specified ({problem})"))
    };
    let read = |member, text: &str| {
        pem::certificates(text.as_bytes()).map_err(|problem| bad_certificate(member, problem))
    };
    let mut all = read("certificateBody", leaf)?;
    if let Some(chain) = chain.filter(|chain| !chain.trim().is_empty()) {
        all.extend(read("certificateChain", chain)?);
    }
    let key = pem::write_key(&pem::private_key(key.as_bytes()).map_err(bad_key)?);
    let whole = pem::write_certificates(&all);
    match certificate::with_key(all, key.as_bytes()) {
        Ok(_) => Ok((whole, key)),
        Err(Unusable::Certificate(problem)) => Err(bad_certificate("certificateBody", problem)),
        Err(Unusable::Key(problem)) => Err(bad_key(problem)),
        Err(Unusable::OtherKey) => {
            Err(Error::bad_request("The private key does not belong to the certificate"))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use rcgen::{CertificateParams, KeyPair};

    #[test]
    fn an_uploaded_certificate_needs_its_own_key() {
        let pair = || {
            let key = KeyPair::generate().expect("a key");
            let params =
                CertificateParams::new(vec!["a.example.com".to_owned()]).expect("parameters");
            (params.self_signed(&key).expect("a certificate").pem(), key.serialize_pem())
        };
        let ((leaf, key), (_, other)) = (pair(), pair());
        for (name, leaf, key, expected) in [
            ("n", leaf.as_str(), key.as_str(), None),
            (
                "n",
                leaf.as_str(),
                other.as_str(),
                Some("The private key does not belong to the certificate"),
            ),
            ("n", leaf.as_str(), "no key", Some("Invalid certificate private key specified")),
            (
                "n",
                "no certificate",
                key.as_str(),
                Some("Invalid certificate body or chain specified"),
            ),
            (
                "n",
                "",
                key.as_str(),
                Some("Certificate body and certificate private key must be specified together"),
            ),
            ("", leaf.as_str(), key.as_str(), Some("Certificate name must be specified")),
        ] {
            let body = serde_json::json!({
                "certificateName": name, "certificateBody": leaf, "certificatePrivateKey": key,
            });
            let body = Input::read(body.to_string().as_bytes()).expect("JSON");
            let message = read(&body).err().map(|error| error.to_string());
            assert_eq!(message.as_deref().and_then(|it| it.split(" (").next()), expected);
        }
    }
}

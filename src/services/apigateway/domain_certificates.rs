//! Certificates of domain names: by ARN, by name, or uploaded as AWS took them before it had a
//! service for them.

use super::bounded;
use turnpike_catalog::{Edit, keys};
use turnpike_control::Control;
use turnpike_control::wire::{Error, Input};
use turnpike_identity::certificate::{self, Unusable};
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
            let pem: String = [Some(leaf), chain]
                .into_iter()
                .flatten()
                .map(|pem| pem.trim().to_owned() + "\n")
                .collect();
            check_pair(&pem, &key)?;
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
/// only names.
pub(super) fn rely(control: &Control, domain: &DomainName, edit: Edit) -> Edit {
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

/// A certificate and its private key belong together.
fn check_pair(pem: &str, key: &str) -> Result<(), Error> {
    let pair = certificate::read_chain(pem.as_bytes());
    match pair.and_then(|chain| certificate::with_key(chain, key.as_bytes())) {
        Ok(_) => Ok(()),
        Err(Unusable::Certificate) => {
            Err(Error::bad_request("Invalid certificate body or chain specified"))
        }
        Err(Unusable::Key) => Err(Error::bad_request("Invalid certificate private key specified")),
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
            assert_eq!(read(&body).err(), expected.map(Error::bad_request));
        }
    }
}

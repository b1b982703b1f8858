//! Trust stores for the certificates of a domain name's callers: read from S3, or uploaded to the
//! cluster and then named like objects of S3, so that AWS's clients pass their addresses on
//! (docs/internals/aws/certificates.md#mutual-tls).
//!
//! A domain name has a copy of its own, which is made when it is told to use the trust store: nodes
//! need no access to S3 for handshakes.

use turnpike_catalog::{Edit, Guarded, keys};
use turnpike_control::Control;
use turnpike_control::wire::{Answer, Call, Error, Members};
use turnpike_identity::certificate::Facts;
use turnpike_identity::pem::{self, Problem};
use turnpike_identity::sigv4::hex_sha256;
use turnpike_model::arn;
use turnpike_model::certificate::TrustStore;
use turnpike_model::rest::{DomainName, MutualTls};

/// The bucket of trust stores that were uploaded to the cluster. S3 has none with such a name.
const OWN_BUCKET: &str = "_turnpike";
/// Maximum size of a trust store, in bytes.
const MAX_SIZE: usize = 64 * 1024;
/// Maximum length of the name of an uploaded trust store, in bytes.
const MAX_NAME: usize = 255;
/// Length of a trust store's version, in characters.
const VERSION: usize = 16;
const NONE_VALID: &str = "The truststore has no valid certificate, so it accepts no clients.";

/// Gives a domain name its trust store as it is now, or takes it away. A domain name that has none
/// yet may name one that can't be read, and then lets nobody in: a warning says so. Where there is
/// one, it stays in use until there is a better one.
pub(super) async fn renew(
    control: &Control,
    domain: &mut DomainName,
    edit: Edit,
) -> Result<Edit, Error> {
    let key = keys::domain_trust_store(&domain.label());
    let Some(trust) = &mut domain.mutual_tls else { return Ok(edit.discard(&key)) };
    if let Some((bucket, object)) = place(trust).filter(|(bucket, _)| *bucket != OWN_BUCKET) {
        // The bucket becomes part of a host name, where case does not matter.
        let (partition, bucket) = (arn::partition(&control.settings.region), bucket.to_lowercase());
        let object = Guarded::Object(format!("arn:{partition}:s3:::{bucket}/{object}"));
        control.catalog.check_guarded(key.as_str(), object)?;
    }
    match read(control, trust).await {
        Ok(store) => {
            let (pem, warnings) = usable(store.pem.as_bytes(), control.clock.seconds());
            trust.warnings = warnings;
            Ok(edit.put(&key, &TrustStore { pem, ..store }))
        }
        Err(why) if control.catalog.read(|documents| documents.exists(&key)) => {
            Err(Error::bad_request(format!("The truststore cannot be read: {why}")))
        }
        Err(why) => {
            trust.warnings = vec![format!(
                "The truststore cannot be read, so all clients are rejected until the domain name \
                 is updated: {why}"
            )];
            Ok(edit)
        }
    }
}

/// The bucket and the key of a trust store.
fn place(trust: &MutualTls) -> Option<(&str, &str)> {
    trust.truststore_uri.strip_prefix("s3://")?.split_once('/')
}

/// Reads the trust store that a domain name names.
async fn read(control: &Control, trust: &MutualTls) -> Result<TrustStore, String> {
    let (bucket, key) = place(trust).ok_or("expected a URI such as s3://bucket/key")?;
    let version = trust.truststore_version.as_deref();
    if bucket != OWN_BUCKET {
        let pem = Box::pin(control.aws.object(bucket, key, version)).await?;
        return Ok(TrustStore { pem, version: version.unwrap_or_default().to_owned() });
    }
    let found = control.catalog.get(&keys::trust_store(key));
    let found = found.map_err(|error| error.to_string())?;
    let found = found.ok_or("no such truststore exists in this cluster; upload it first")?.value;
    match version {
        Some(version) if version != found.version => {
            Err(format!("the current version is {}, not {version}", found.version))
        }
        _ => Ok(found),
    }
}

/// The certificates of a trust store that can be used, and what is wrong with the others.
fn usable(input: &[u8], now: i64) -> (String, Vec<String>) {
    let (mut usable, mut warnings) = (Vec::new(), Vec::new());
    let entries = match pem::entries(input) {
        Ok(entries) => entries,
        Err(problem) => return (String::new(), vec![format!("{NONE_VALID} ({problem})")]),
    };
    for (entry, number) in entries.into_iter().zip(1..) {
        match entry.and_then(|it| Ok((Facts::read(&it).ok_or(Problem::InvalidCertificate)?, it))) {
            Err(problem) => warnings
                .push(format!("Certificate {number} of the truststore is invalid. ({problem})")),
            Ok((facts, _)) if facts.not_after <= now => warnings.push(format!(
                "Certificate {number} of the truststore has expired: {}",
                facts.subject
            )),
            Ok((_, certificate)) => usable.push(certificate),
        }
    }
    if usable.is_empty() {
        warnings.push(NONE_VALID.to_owned());
    }
    (pem::write_certificates(&usable), warnings)
}

/// Keeps, shows or deletes a trust store of the cluster's own.
pub async fn trust_store(control: &Control, call: &Call, name: &str) -> Result<Answer, Error> {
    let key = keys::trust_store(name);
    match call.method.as_str() {
        "PUT" => {
            let (pem, warnings) = uploaded(control, call, name)?;
            let version = hex_sha256(pem.as_bytes()).split_off(64 - VERSION);
            let store = TrustStore { pem, version };
            control.catalog.commit(Edit::new().put(&key, &store)).await?;
            Ok(Answer::json(200, shown(name, &store).unless_empty("warnings", warnings)))
        }
        "GET" => {
            let found = control.catalog.get(&key)?;
            let found = found.ok_or_else(|| missing(name))?.value;
            Ok(Answer::json(200, shown(name, &found).set("pem", found.pem.as_str())))
        }
        "DELETE" => {
            let found = control.catalog.get(&key)?;
            let found = found.ok_or_else(|| missing(name))?;
            control.catalog.commit(Edit::new().delete(&key, &found)).await?;
            Ok(Answer::empty(204))
        }
        other => Err(Error::unknown_operation(format!("Unknown operation: {other} {}", call.path))),
    }
}

/// What was uploaded, if there is a certificate in it.
fn uploaded(control: &Control, call: &Call, name: &str) -> Result<(String, Vec<String>), Error> {
    if name.len() > MAX_NAME || pem::size(&call.body) > MAX_SIZE {
        return Err(Error::bad_request(format!(
            "A truststore must not exceed {MAX_SIZE} bytes, and its name must not exceed \
             {MAX_NAME} bytes"
        )));
    }
    let (usable, warnings) = usable(&call.body, control.clock.seconds());
    if usable.is_empty() {
        let shown = &warnings[warnings.len().saturating_sub(2)..];
        return Err(Error::bad_request(shown.join("\n")));
    }
    // Expired certificates are kept, so that domain names warn about them too.
    let all: Vec<_> = pem::entries(&call.body).into_iter().flatten().flatten().collect();
    Ok((pem::write_certificates(&all), warnings))
}

fn missing(name: &str) -> Error {
    Error::not_found(format!("There is no truststore {name}"))
}

fn shown(name: &str, store: &TrustStore) -> Members {
    Members::new()
        .set("truststoreUri", format!("s3://{OWN_BUCKET}/{name}"))
        .set("truststoreVersion", store.version.as_str())
}

#[cfg(test)]
mod tests {
    use rcgen::{CertificateParams, KeyPair, date_time_ymd};

    use super::*;

    #[test]
    fn entries_that_can_not_be_used_are_left_out_with_a_warning() {
        let make = |year| {
            let mut parameters = CertificateParams::new(Vec::new()).expect("parameters");
            parameters.not_after = date_time_ymd(year, 1, 1);
            let key = KeyPair::generate().expect("a key");
            parameters.self_signed(&key).expect("a certificate").pem().replace("\r\n", "\n")
        };
        let (good, old) = (make(2040), make(2020));
        let broken = "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n";
        let now = 1_800_000_000;
        let (kept, warnings) = usable(format!("# ours\n{good}{old}{broken}{good}").as_bytes(), now);
        assert_eq!(kept, format!("{good}{good}"));
        let [expired, invalid] = warnings.as_slice() else { panic!("{warnings:?}") };
        assert!(expired.starts_with("Certificate 2 of the truststore has expired"), "{expired}");
        assert!(invalid.starts_with("Certificate 3 of the truststore is invalid."), "{invalid}");
        assert_eq!(usable(b"nothing", now).1.len(), 1);
    }
}

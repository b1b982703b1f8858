//! The quickstart's certificate authority, and the server certificate that it signs.
//!
//! Users may add the authority to a trust store, so it is kept between runs, and name constraints
//! restrict it to this machine. The server certificate is issued again at every start.
//! AWS's host names have a second authority, which only the commands of `turnpike env --proxy` trust.

use std::collections::BTreeSet;
use std::fs::{self, DirBuilder, File};
use std::io::{ErrorKind, Write};
use std::net::{Ipv4Addr, Ipv6Addr};
use std::os::unix::fs::{DirBuilderExt, OpenOptionsExt};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use anyhow::Context;
use rcgen::{
    BasicConstraints, CertificateParams, CidrSubnet, DistinguishedName, DnType,
    ExtendedKeyUsagePurpose, GeneralSubtree, IsCa, Issuer, KeyPair, KeyUsagePurpose,
    NameConstraints,
};
use rustls::server::{ClientHello, ResolvesServerCert};
use rustls::sign::CertifiedKey;
use time::{Duration, OffsetDateTime};

use crate::output;
use turnpike_identity::certificate::{Facts, read_chain, with_key};
use turnpike_model::local_hosts;
use turnpike_observe::clock::Clock;

/// The file in the data directory that clients must trust.
pub(super) const CERTIFICATE: &str = "ca.pem";
/// The same for AWS's host names.
pub(super) const OF_PROXY: &str = "proxy-ca.pem";
/// The domain of those names.
const AWS: &str = "amazonaws.com";
/// The regions in the certificate, because a wildcard covers only one label. A
/// name also stands for those with lower numbers.
const REGIONS: &str = "af-south-1 ap-east-2 ap-northeast-3 ap-south-2 ap-southeast-7 ca-central-1 \
    ca-west-1 eu-central-2 eu-north-1 eu-south-2 eu-west-3 il-central-1 me-central-1 me-south-1 \
    mx-central-1 sa-east-1 sa-west-1 us-east-2 us-west-2";
const AUTHORITY_VALIDITY: Duration = Duration::days(3650);
/// Some clients reject server certificates that are valid for more than 398 days.
const SERVER_VALIDITY: Duration = Duration::days(365);
/// An authority with less time left is replaced, so that it does not expire during a run.
const RENEW_BEFORE: Duration = Duration::days(30);

/// Issues the server certificate and returns its directory. `now` is in seconds since 1970.
pub(super) fn issue(data: &Path, region: &str, now: i64) -> anyhow::Result<PathBuf> {
    let (directory, now) = (data.join("tls"), OffsetDateTime::from_unix_timestamp(now)?);
    let created = DirBuilder::new().recursive(true).mode(0o700).create(&directory);
    created.with_context(|| format!("can't create {}", directory.display()))?;
    let issuer = authority(&data.join(CERTIFICATE), ("quickstart", "localhost"), now)?;
    let regional = format!("*.execute-api.{region}.localhost");
    let names = ["localhost", "*.execute-api.localhost", &regional, "127.0.0.1", "::1"];
    let mut names = names.map(str::to_owned).to_vec();
    names.push(local_hosts::of_function("*", region));
    names.extend(regions(region).iter().map(|it| local_hosts::of_api("*", it)));
    let (server, key) = (server(&names[0], &names, now)?, KeyPair::generate()?);
    write(&directory.join("default.key"), &key.serialize_pem(), 0o600)?;
    write(&directory.join("default.pem"), &server.signed_by(&key, &issuer)?.pem(), 0o644)?;
    Ok(directory)
}

/// Issues a certificate for each of AWS's host names that a client asks for. They have any number of
/// labels, and a wildcard covers only one.
#[derive(Debug)]
pub(super) struct ProxyIssuer {
    issuer: Issuer<'static, KeyPair>,
    key: KeyPair,
}

impl ProxyIssuer {
    /// Loads or creates the authority. `now` is in seconds since 1970.
    pub(super) fn open(data: &Path, now: i64) -> anyhow::Result<Self> {
        // A stored certificate would be served instead of the issued ones, even after it expires.
        for extension in ["pem", "key"] {
            let _ = fs::remove_file(data.join("tls/proxy").with_extension(extension));
        }
        let now = OffsetDateTime::from_unix_timestamp(now)?;
        let issuer = authority(&data.join(OF_PROXY), ("quickstart proxy", AWS), now)?;
        Ok(Self { issuer, key: KeyPair::generate()? })
    }
}

impl ResolvesServerCert for ProxyIssuer {
    fn resolve(&self, hello: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        let is_of_aws = |host: &&str| host.strip_suffix(AWS).is_some_and(|it| it.ends_with('.'));
        let host = hello.server_name().filter(is_of_aws)?;
        let now = OffsetDateTime::from_unix_timestamp(Clock::system().seconds()).ok()?;
        // A host name can be too long for a common name.
        let server = server(AWS, &[host.to_owned()], now).ok()?;
        let chain = vec![server.signed_by(&self.key, &self.issuer).ok()?.into()];
        with_key(chain, self.key.serialize_pem().as_bytes()).ok().map(Arc::new)
    }
}

fn regions(own: &str) -> BTreeSet<String> {
    let areas = REGIONS.split(' ').filter_map(|it| it.rsplit_once('-'));
    let all = areas.flat_map(|(area, last)| {
        (1..=last.parse().unwrap_or(0_u8)).map(move |number| format!("{area}-{number}"))
    });
    all.chain([own.to_owned()]).collect()
}

fn server(name: &str, hosts: &[String], now: OffsetDateTime) -> anyhow::Result<CertificateParams> {
    let mut server = parameters(name, now, SERVER_VALIDITY);
    server.subject_alt_names = CertificateParams::new(hosts)?.subject_alt_names;
    // Firefox rejects two certificates of an authority with the same number.
    server.serial_number = Some(rand::random::<u64>().into());
    server.is_ca = IsCa::ExplicitNoCa;
    server.key_usages = vec![KeyUsagePurpose::DigitalSignature];
    server.extended_key_usages = vec![ExtendedKeyUsagePurpose::ServerAuth];
    server.use_authority_key_identifier_extension = true;
    Ok(server)
}

/// Loads the authority, or creates one if it is missing, damaged or about to expire.
fn authority(
    path: &Path,
    (name, domain): (&str, &str),
    now: OffsetDateTime,
) -> anyhow::Result<Issuer<'static, KeyPair>> {
    let mut authority = parameters(&format!("Turnpike {name} authority"), now, AUTHORITY_VALIDITY);
    authority.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
    authority.key_usages = vec![KeyUsagePurpose::KeyCertSign];
    let permitted_subtrees = vec![
        GeneralSubtree::DnsName(domain.to_owned()),
        GeneralSubtree::IpAddress(CidrSubnet::from_addr_prefix(Ipv4Addr::LOCALHOST.into(), 32)),
        GeneralSubtree::IpAddress(CidrSubnet::from_addr_prefix(Ipv6Addr::LOCALHOST.into(), 128)),
    ];
    authority.name_constraints =
        Some(NameConstraints { permitted_subtrees, excluded_subtrees: Vec::new() });
    if let Some(certificate) = read(path)? {
        let key = read(&path.with_extension("key"))?;
        if let Some(key) = key.and_then(|key| usable_key(&certificate, &key, now)) {
            return Ok(Issuer::new(authority, key));
        }
        output::mention(format!(
            "replacing the certificate authority in {}, which is expiring, expired or damaged; \
             clients must trust the new file",
            path.display()
        ));
    }
    let key = KeyPair::generate()?;
    write(&path.with_extension("key"), &key.serialize_pem(), 0o600)?;
    write(path, &authority.self_signed(&key)?.pem(), 0o644)?;
    Ok(Issuer::new(authority, key))
}

/// Returns the key if it matches the certificate and the certificate is not due for renewal.
fn usable_key(certificate: &[u8], key: &[u8], now: OffsetDateTime) -> Option<KeyPair> {
    let chain = read_chain(certificate).ok()?;
    let expires = Facts::read(chain.first()?)?.not_after;
    let pair = KeyPair::from_pem(str::from_utf8(key).ok()?).ok()?;
    let is_valid = expires > (now + RENEW_BEFORE).unix_timestamp();
    (is_valid && with_key(chain, key).is_ok()).then_some(pair)
}

fn parameters(name: &str, now: OffsetDateTime, validity: Duration) -> CertificateParams {
    let mut parameters = CertificateParams::default();
    parameters.distinguished_name = DistinguishedName::new();
    parameters.distinguished_name.push(DnType::CommonName, name);
    parameters.not_before = now - Duration::DAY;
    parameters.not_after = now + validity;
    parameters
}

fn read(path: &Path) -> anyhow::Result<Option<Vec<u8>>> {
    match fs::read(path) {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        bytes => bytes.map(Some).with_context(|| format!("can't read {}", path.display())),
    }
}

fn write(path: &Path, text: &str, mode: u32) -> anyhow::Result<()> {
    // An existing file would keep its permissions.
    let _ = fs::remove_file(path);
    let file = File::options().create_new(true).write(true).mode(mode).open(path);
    file.and_then(|mut file| file.write_all(text.as_bytes()))
        .with_context(|| format!("can't write {}", path.display()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_authority_is_kept_until_it_expires_or_loses_its_key() {
        let data = tempfile::tempdir().expect("a directory");
        let on_day = |day: i64| {
            issue(data.path(), "us-east-1", 1_800_000_000 + day * 86_400).expect("issued");
            fs::read(data.path().join(CERTIFICATE)).expect("written")
        };
        let first = on_day(0);
        assert_eq!(on_day(3000), first);
        let renewed = on_day(3651);
        assert_ne!(renewed, first);
        fs::copy(data.path().join("tls/default.key"), data.path().join("ca.key")).expect("copied");
        assert_ne!(on_day(3651), renewed);
    }
}

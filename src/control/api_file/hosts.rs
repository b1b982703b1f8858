//! The settings that belong to a host, on which all services at that host must agree.

use crate::file::Environment;
use crate::forms::{AnyForm, OrOff, Several};
use crate::settings::Domain;
use crate::values::Flag;
use crate::yaml::FileError;
use turnpike_model::rest::Strings;
use turnpike_model::service::ServiceAddress;

/// Maximum number of addresses of a service.
const MAX_ADDRESSES: usize = 50;

/// What a file says about a host. A text in PEM is `None` if the file's reader has not sent it.
#[derive(Clone, Copy)]
pub struct HostSettings<'a> {
    /// The host name.
    pub name: &'a str,
    /// Where its certificate comes from.
    pub source: CertificateSource,
    /// The certificate with its chain.
    pub certificate: Option<&'a str>,
    /// The certificate's key.
    pub key: Option<&'a str>,
    /// Whether callers need certificates, if the file says so.
    pub needs_clients: Option<bool>,
    /// The authorities of those certificates.
    pub clients: Option<&'a str>,
}

/// Where the certificate of a host comes from.
#[derive(Clone, Copy, PartialEq)]
pub enum CertificateSource {
    /// The nodes' ACME authority.
    Authority,
    /// The API file.
    File,
    /// A proxy, or the nodes' own files.
    Outside,
}

impl HostSettings<'_> {
    /// The setting in which two descriptions of a host differ.
    pub(crate) fn difference_from(&self, other: &Self) -> Option<&'static str> {
        let differ =
            |one: Option<&str>, other: Option<&str>| one.zip(other).is_some_and(|it| it.0 != it.1);
        if self.source != other.source || differ(self.certificate, other.certificate) {
            return Some("certificate");
        }
        let [own, others] = [self, other].map(|it| it.needs_clients == Some(true));
        (own != others || differ(self.clients, other.clients)).then_some("clients")
    }
}

/// The host of each of a file's addresses. `inputs` has the values that the file names.
pub(crate) fn all<'a>(
    file: &'a Environment,
    inputs: &'a Strings,
) -> impl Iterator<Item = HostSettings<'a>> {
    Several::of(&file.settings.domain).iter().enumerate().flat_map(move |(index, domain)| {
        let start = file.domain_keys(index).join(".");
        let [certificate, key, clients] = ["certificate", "key", "clients"]
            .map(|it| inputs.get(&format!("{start}.{it}")).map(String::as_str));
        let source = match domain.certificate {
            Some(_) => CertificateSource::File,
            None if domain.tls == Some(Flag(false)) => CertificateSource::Outside,
            None => CertificateSource::Authority,
        };
        let needs_clients = domain.clients.as_ref().map(|it| it.0.is_some());
        domain.name.items.iter().map(move |it| HostSettings {
            name: &it.0.host,
            source: if is_any(&it.0) { CertificateSource::Outside } else { source },
            certificate,
            key,
            needs_clients,
            clients,
        })
    })
}

fn is_any(address: &ServiceAddress) -> bool {
    address.host == ServiceAddress::ANY_HOST
}

/// Rejects the settings of `domain` that contradict each other.
pub(crate) fn check(file: &Environment) -> Result<(), FileError> {
    let domains = Several::of(&file.settings.domain);
    let with_clients = domains.iter().filter(|it| OrOff::of(&it.clients).is_some()).count();
    let is_secured_any = |it: &AnyForm<Domain>| {
        let is_secured =
            it.key.is_some() || it.tls == Some(Flag(true)) || OrOff::of(&it.clients).is_some();
        is_secured && it.name.items.iter().any(|it| is_any(&it.0))
    };
    let (key, problem) = match () {
        () if domains.iter().any(|it| it.certificate.is_some() != it.key.is_some()) => {
            ("domain", "set both certificate and key")
        }
        () if domains.iter().any(|it| it.key.is_some() && it.tls == Some(Flag(false))) => {
            ("domain", "remove the certificate, or `tls: false`")
        }
        () if domains.iter().any(is_secured_any) => {
            ("domain", "\"*\" has only the nodes' own certificate; give the host a name")
        }
        () if (1..domains.len()).contains(&with_clients) => {
            ("domain", "give all names clients, or callers would use one without")
        }
        () if file.addresses().count() > MAX_ADDRESSES => {
            ("domain", "a service can have at most 50 addresses")
        }
        () if with_clients > 0 && file.is_off(&["domain-only"]) => {
            ("domain-only", "with clients, no other address serves the API; remove this key")
        }
        () if domains.is_empty() && file.settings.domain_only.is_some() => {
            ("domain-only", "add a domain, or no address would serve the API")
        }
        () => return Ok(()),
    };
    Err(file.error(&[key], problem))
}

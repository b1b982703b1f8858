//! Domain names: CreateDomainName, GetDomainNames, GetDomainName, UpdateDomainName,
//! DeleteDomainName.
//!
//! Certificates are uploaded, imported before, or only named, and nothing has to spread: a domain
//! name is available at once. Source: docs/internals/aws/control-plane.md#domain-names.

use super::domain_name_checks::{DEFAULT_POLICY, check};
use super::domain_name_lookup::find;
use super::domain_name_patches::patch;
use super::rest_apis::resource_policy;
use super::tagging::Shown;
use super::{Target, access_associations, domain_certificates, mappings, tagging, trust_stores};
use turnpike_catalog::{Edit, Stored, keys};
use turnpike_control::wire::{Answer, Error, Input, Members, Operation, Page, operations, patched};
use turnpike_control::{Control, Settings};
use turnpike_model::arn;
use turnpike_model::id::lowercase_alphanumeric;
use turnpike_model::rest::{
    DomainName, EndpointAccessMode, EndpointType, IpAddressType, MutualTls, RoutingMode, label,
};
use turnpike_model::service::ServiceAddress;

/// Maximum number of domain names of an account: AWS's own limit is 120.
const MAX_DOMAIN_NAMES: usize = 10_000;
/// The zone of all edge endpoints' hosts, the same for everybody at AWS.
const EDGE_ZONE: &str = "Z2FDTNDATAQYW2";
/// The zones of regional endpoints' hosts, as AWS lists them in its general reference; others have
/// the first one.
const REGIONAL_ZONES: &[(&str, &str)] = &[
    ("us-east-1", "Z1UJRXOUMOOFQ8"),
    ("us-east-2", "ZOJJZC49E0EPZ"),
    ("us-west-1", "Z2MUQ32089INYE"),
    ("us-west-2", "Z2OJLYMUO9EFXC"),
    ("eu-west-1", "ZLY8HYME6SFDD"),
    ("eu-west-2", "ZJ5UAJN8Y3Z2Q"),
    ("eu-west-3", "Z3KY65QIEKYHQQ"),
    ("eu-central-1", "Z1U9ULNL0V5AJ3"),
    ("eu-north-1", "Z3UWIKFBOOGXPP"),
    ("ap-northeast-1", "Z1YSHQZHG15GKL"),
    ("ap-northeast-2", "Z20JF4UZKIW1U8"),
    ("ap-south-1", "Z3VO1THU9YC4UR"),
    ("ap-southeast-1", "ZL327KTPIQFUL"),
    ("ap-southeast-2", "Z2RPCDW04V8134"),
    ("ca-central-1", "Z19DQILCV0OWEC"),
    ("sa-east-1", "ZCMLWB8V5SYIT"),
];

fn mutual_tls(body: &Input) -> Result<Option<MutualTls>, Error> {
    let Some(input) = body.object("mutualTlsAuthentication")? else { return Ok(None) };
    Ok(Some(MutualTls {
        truststore_uri: input.text("truststoreUri")?.unwrap_or_default(),
        truststore_version: input.non_empty("truststoreVersion")?,
        warnings: Vec::new(),
    }))
}

impl Target<'_> {
    /// The domain name is available at once; an uploaded private key is kept sealed.
    pub(super) async fn create_domain_name(&self) -> Result<Answer, Error> {
        let (mut domain, key) = self.described_domain_name()?;
        create(self.control, &mut domain, key.as_deref()).await?;
        Ok(Answer::json(201, self.domain_members(&domain, Shown::UnlessEmpty)))
    }

    /// The domain name that the body describes, and the private key of the certificate that came
    /// with it.
    fn described_domain_name(&self) -> Result<(DomainName, Option<String>), Error> {
        let body = self.body;
        let text = |name: &str| body.non_empty(name);
        let configuration = body.object("endpointConfiguration")?.unwrap_or_default();
        let types = configuration.texts("types")?;
        let address = configuration.text("ipAddressType")?;
        let (security, access, routing) =
            (text("securityPolicy")?, text("endpointAccessMode")?, text("routingMode")?);
        let name =
            body.required("domainName", "Domain name must be specified")?.to_ascii_lowercase();
        let endpoints = match types {
            None => vec![EndpointType::Edge],
            Some(types) => types.iter().filter_map(|kind| EndpointType::parse(kind)).collect(),
        };
        let is_private = endpoints.contains(&EndpointType::Private);
        let default_address =
            if is_private { IpAddressType::Dualstack } else { IpAddressType::Ipv4 };
        let certificates = domain_certificates::read(body)?;
        let id = self.chosen_id()?.unwrap_or_else(|| lowercase_alphanumeric(10));
        let domain = DomainName {
            name,
            id: is_private.then_some(id),
            endpoints,
            ip_address_type: address
                .as_deref()
                .and_then(IpAddressType::parse)
                .unwrap_or(default_address),
            certificate: certificates.certificate,
            regional_certificate: certificates.regional,
            certificate_uploaded: self.control.clock.seconds(),
            target: lowercase_alphanumeric(13),
            security_policy: security.unwrap_or_else(|| DEFAULT_POLICY.to_owned()),
            endpoint_access_mode: access.as_deref().and_then(EndpointAccessMode::parse),
            routing_mode: routing
                .as_deref()
                .and_then(RoutingMode::parse)
                .unwrap_or(RoutingMode::BasePathMappingOnly),
            mutual_tls: mutual_tls(body)?,
            ownership_verification_certificate_arn: domain_certificates::check_arn(text(
                "ownershipVerificationCertificateArn",
            )?)?,
            management_policy: None,
            policy: resource_policy(text("policy")?)?,
            tags: tagging::read(body)?,
        };
        Ok((domain, certificates.key))
    }

    /// Reads one page from the catalog, not the whole list. With `resourceOwner=OTHER_ACCOUNTS` it
    /// is empty: there is one account.
    pub(super) fn get_domain_names(&self) -> Result<Answer, Error> {
        let page = Page::read(self.call)?;
        if self.owner_is_another() {
            return Ok(Answer::list(Vec::new(), None));
        }
        let limit = page.limit() + 1;
        let found = self
            .control
            .catalog
            .read(|documents| documents.piece(&keys::domain_names(), page.after(), limit));
        let found =
            found.iter().map(|packed| packed.read()).collect::<Result<Vec<DomainName>, _>>()?;
        let found = found.into_iter().map(|domain| (domain.label(), domain)).collect();
        let members =
            |(_, domain): &(String, DomainName)| self.domain_members(domain, Shown::UnlessEmpty);
        Ok(page.list(found, |(label, _)| label, members))
    }

    /// Finds private domain names by name and id together: several may have one name.
    pub(super) fn get_domain_name(&self, name: &str) -> Result<Answer, Error> {
        let label = self.label(name);
        let found = self.read(|documents| find(documents, &label))?;
        Ok(Answer::json(200, self.domain_members(&found.value, Shown::Always)))
    }

    /// Checks the domain name as it is after all operations, so that a certificate and its endpoint
    /// can change together.
    pub(super) async fn update_domain_name(&self, name: &str) -> Result<Answer, Error> {
        let operations = operations(self.body, "updateDomainNameInput")?;
        let label = self.label(name);
        let found = self.read(|documents| find(documents, &label))?;
        let mut changed = patched(&found.value, &operations, patch)?;
        let trusts =
            |operation: &Operation| operation.parts().first() == Some(&"mutualTlsAuthentication");
        let trusts_anew = operations.iter().any(trusts);
        update(self.control, &found, &mut changed, trusts_anew).await?;
        Ok(Answer::json(200, self.domain_members(&changed, Shown::Always)))
    }

    /// Removes its mappings as well: nothing refuses for them.
    pub(super) async fn delete_domain_name(&self, name: &str) -> Result<Answer, Error> {
        let label = self.label(name);
        delete(self.control, &label).await?;
        Ok(Answer::empty(202))
    }

    /// The label of the domain name that the path and `domainNameId` name.
    pub(crate) fn label(&self, name: &str) -> String {
        let id = self.call.non_empty("domainNameId");
        label(&name.to_ascii_lowercase(), id.as_deref())
    }

    /// Whether a list is to have what belongs to other accounts: there are none.
    pub(super) fn owner_is_another(&self) -> bool {
        self.call.parameter("resourceOwner").as_deref() == Some("OTHER_ACCOUNTS")
    }

    /// A domain name as it is answered.
    fn domain_members(&self, domain: &DomainName, shown: Shown) -> Members {
        let settings = &self.control.settings;
        let label = domain.label();
        let types: Vec<&str> = domain.endpoints.iter().map(|kind| kind.as_str()).collect();
        let endpoint = Members::new()
            .set("types", types)
            .set("ipAddressType", domain.ip_address_type.as_str());
        let mut members = Members::new()
            .set("domainName", domain.name.as_str())
            .some("domainNameId", domain.id.clone())
            .set("domainNameArn", arn::domain_name(&settings.region, &settings.account, &label))
            .some("certificateName", domain.certificate.name.clone())
            .some("certificateArn", domain.certificate.arn.clone())
            .some(
                "certificateUploadDate",
                domain.certificate.is_some().then_some(domain.certificate_uploaded),
            )
            .some("regionalCertificateName", domain.regional_certificate.name.clone())
            .some("regionalCertificateArn", domain.regional_certificate.arn.clone());
        if domain.has(EndpointType::Edge) {
            let (host, zone) = edge_host(domain, settings);
            members =
                members.set("distributionDomainName", host).set("distributionHostedZoneId", zone);
        }
        if domain.has(EndpointType::Regional) {
            let (host, zone) = regional_host(domain, settings);
            members = members.set("regionalDomainName", host).set("regionalHostedZoneId", zone);
        }
        let trust = domain.mutual_tls.as_ref().map(trust_members);
        members = members
            .set("endpointConfiguration", endpoint)
            .set("domainNameStatus", "AVAILABLE")
            .set("securityPolicy", domain.security_policy.as_str())
            .some("endpointAccessMode", domain.endpoint_access_mode.map(EndpointAccessMode::as_str))
            .some("mutualTlsAuthentication", trust)
            .some(
                "ownershipVerificationCertificateArn",
                domain.ownership_verification_certificate_arn.clone(),
            )
            .some("managementPolicy", domain.management_policy.clone())
            .some("policy", domain.policy.clone())
            .set("routingMode", domain.routing_mode.as_str());
        tagging::show(members, &domain.tags, shown)
    }
}

/// Makes a domain name, with the private key of its certificate if that was uploaded, and waits
/// until it is served.
pub(crate) async fn create(
    control: &Control,
    domain: &mut DomainName,
    key: Option<&str>,
) -> Result<(), Error> {
    if !control.catalog.is_staged() || domain.name != ServiceAddress::ANY_HOST {
        check(domain)?;
    }
    let label = domain.label();
    let at = keys::domain_name(&label);
    let edit = control.catalog.read(|documents| {
        if documents.exists(&at) || documents.exists(&keys::portal_domain(&domain.name)) {
            return Err(Error::bad_request("The domain name you provided already exists."));
        }
        if documents.has_at_least(&keys::domain_names(), MAX_DOMAIN_NAMES) {
            return Err(Error::limit_exceeded(format!(
                "The limit of {MAX_DOMAIN_NAMES} domain names has been reached. Delete one first."
            )));
        }
        Ok(Edit::new().unchanged(documents, &keys::portal_domains()))
    })?;
    let edit = match domain.mutual_tls {
        Some(_) => trust_stores::renew(control, domain, edit).await?,
        None => edit,
    };
    let mut edit = domain_certificates::rely(control, domain, edit).create(&at, domain);
    if let Some(key) = key {
        edit = edit.create(&keys::domain_name_key(&label), &control.catalog.seal(key.as_bytes()));
    }
    let index = control.catalog.commit(edit).await?;
    control.settle(index).await;
    Ok(())
}

/// Writes a domain name that was changed, if it was, and waits until it is served so. Its trust
/// store is read again if the caller names it anew.
pub(crate) async fn update(
    control: &Control,
    found: &Stored<DomainName>,
    changed: &mut DomainName,
    trusts_anew: bool,
) -> Result<(), Error> {
    let old = &found.value;
    if *changed == *old && !trusts_anew {
        return Ok(());
    }
    check(changed)?;
    let label = old.label();
    let mut edit = Edit::new();
    if changed.certificate != old.certificate
        || changed.regional_certificate != old.regional_certificate
    {
        changed.certificate_uploaded = control.clock.seconds();
    }
    if changed.certificate.uploaded.is_none() && old.certificate.uploaded.is_some() {
        edit = edit.discard(&keys::domain_name_key(&label));
    }
    if trusts_anew {
        edit = trust_stores::renew(control, changed, edit).await?;
    }
    let edit = domain_certificates::rely(control, changed, edit);
    let edit = edit.update(&keys::domain_name(&label), found, changed);
    let index = control.catalog.commit(edit).await?;
    control.settle(index).await;
    Ok(())
}

/// Deletes a domain name. Its mappings and, if it is private, its access associations go with it.
pub(crate) async fn delete(control: &Control, label: &str) -> Result<(), Error> {
    let key = keys::domain_name(label);
    let edit = control.catalog.read(|documents| {
        let found = find(documents, label)?;
        let edit = mappings::release(documents, label, Edit::new())?;
        let edit = match found.value.id {
            Some(_) => access_associations::release(documents, label, edit)?,
            None => edit,
        };
        Ok::<_, Error>(edit.delete(&key, &found).discard_below(&key))
    })?;
    let index = control.catalog.commit(edit).await?;
    control.settle(index).await;
    Ok(())
}

/// The host of a domain name's edge endpoint, and its zone.
pub(crate) fn edge_host(domain: &DomainName, settings: &Settings) -> (String, &'static str) {
    (host(&format!("d{}", domain.target), "cloudfront.net", settings), EDGE_ZONE)
}

/// The settings of mutual TLS, which both versions of the API show alike.
pub(crate) fn trust_members(trust: &MutualTls) -> Members {
    Members::new()
        .set("truststoreUri", trust.truststore_uri.as_str())
        .some("truststoreVersion", trust.truststore_version.clone())
        .unless_empty("truststoreWarnings", trust.warnings.clone())
}

/// The host of a domain name's regional endpoint, and its zone.
pub(crate) fn regional_host(domain: &DomainName, settings: &Settings) -> (String, &'static str) {
    let start = domain.target.get(..10).unwrap_or(&domain.target);
    let at_aws = format!("execute-api.{}.amazonaws.com", settings.region);
    (host(&format!("d-{start}"), &at_aws, settings), zone(&settings.region))
}

/// An endpoint's host. It is computed for each response, so it follows the public URL.
fn host(label: &str, at_aws: &str, settings: &Settings) -> String {
    let public = settings.public_url.as_ref();
    public.map_or_else(|| format!("{label}.{at_aws}"), |url| url.dns_target(label))
}

fn zone(region: &str) -> &'static str {
    REGIONAL_ZONES.iter().find(|(known, _)| *known == region).unwrap_or(&REGIONAL_ZONES[0]).1
}

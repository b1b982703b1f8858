//! The table of AWS services: their names, hosts and protocols.
//!
//! `services.json` has facts from the service models of AWS's SDKs, as botocore has them;
//! `tests/scenarios/support/service_table.py` writes it, and a scenario compares the two. A service
//! that is not in the table is called by its own name, as most are.

use std::collections::HashMap;
use std::sync::LazyLock;

use serde::Deserialize;

static TABLE: LazyLock<Table> =
    LazyLock::new(|| serde_json::from_str(include_str!("services.json")).unwrap_or_default());
static UNKNOWN: LazyLock<Service> = LazyLock::new(Service::default);

#[derive(Default, Deserialize)]
struct Table {
    partitions: Vec<Partition>,
    /// By their names in ARNs. One with a star is for names with something in its place.
    #[serde(borrow)]
    services: HashMap<&'static str, Service>,
}

/// A partition of AWS.
#[derive(Deserialize)]
struct Partition {
    id: &'static str,
    /// What the names of its regions begin with.
    regions: &'static str,
    suffix: &'static str,
    /// The suffix of hosts with IPv6 addresses.
    dualstack: &'static str,
    /// The region that signatures name for services without regions.
    global: &'static str,
}

/// What calls of a service depend on.
#[derive(Debug, Default, Deserialize, PartialEq)]
#[serde(default, deny_unknown_fields)]
pub(super) struct Service {
    /// The name of the row that counts instead of this one.
    #[serde(borrow, rename = "as")]
    other: Option<&'static str>,
    /// The name in the signature's scope, if it is another one.
    signing: Option<&'static str>,
    /// The names in settings: `DYNAMODB` of `AWS_ENDPOINT_URL_DYNAMODB`.
    settings: Vec<&'static str>,
    /// The service's version, if operations can be named by the parameter `Action`.
    pub(super) query: Option<&'static str>,
    /// If operations can be named by the header `X-Amz-Target`: its prefix, and the JSON version in
    /// the content type.
    pub(super) json: Option<(&'static str, &'static str)>,
    /// Operations with a host of their own, and what its name begins with.
    pub(super) prefixes: HashMap<&'static str, &'static str>,
    /// Whether paths and signatures are those of S3.
    pub(super) s3: bool,
    hosts: Vec<HostRule>,
}

/// Where a service is, if its host's name is not `{service}.{region}.{suffix}`.
#[derive(Debug, Deserialize, PartialEq)]
struct HostRule {
    /// A region, the ID of a partition, or a star. The closest rule counts.
    place: &'static str,
    options: &'static str,
    /// May have placeholders: `{region}`, and members of the partition.
    host: &'static str,
    /// The region in the signature's scope, if it is not the region of the call.
    #[serde(default)]
    signing: Option<&'static str>,
}

/// Variants of AWS's endpoints that settings ask for.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub(super) struct Options {
    /// With cryptography that is validated by FIPS 140.
    pub(super) fips: bool,
    /// With IPv6 addresses as well.
    pub(super) dualstack: bool,
}

/// A service as it was found by a name in an ARN.
#[derive(Debug, PartialEq)]
pub(super) struct Found<'n> {
    /// What the name has before the service's own, without the dot: `bucket` of `bucket.s3`.
    pub(super) label: Option<&'n str>,
    pub(super) name: &'n str,
    pub(super) service: &'static Service,
}

/// All services in the table, by their names in hosts.
pub(super) fn all() -> impl Iterator<Item = (&'static str, Found<'static>)> {
    let rows = TABLE.services.iter().filter(|(name, _)| !name.starts_with('*'));
    rows.map(|(name, service)| (*name, Found::of(None, name, service)))
}

/// Whether a host is in one of AWS's domains.
pub(super) fn is_aws_host(host: &str) -> bool {
    let mut domains = TABLE.partitions.iter().flat_map(|it| [it.suffix, it.dualstack]);
    domains.any(|domain| host.strip_suffix(domain).is_some_and(|rest| rest.ends_with('.')))
}

impl<'n> Found<'n> {
    /// Looks a name up: whole, then without its first parts.
    pub(super) fn new(name: &'n str) -> Self {
        let row = |name: &str| TABLE.services.get(name);
        if let Some(service) = row(name) {
            return Self::of(None, name, service);
        }
        for (at, _) in name.match_indices('.') {
            let (label, own) = (&name[..at], &name[at + 1..]);
            if let Some(service) = row(&format!("*.{own}")).or_else(|| row(own)) {
                return Self::of(Some(label), own, service);
            }
        }
        let (label, own) = name.rsplit_once('.').map_or((None, name), |(a, b)| (Some(a), b));
        Self::of(label, own, &UNKNOWN)
    }

    fn of(label: Option<&'n str>, name: &'n str, service: &'static Service) -> Self {
        let other = service.other.and_then(|name| TABLE.services.get_key_value(name));
        let (name, service) = other.map_or((name, service), |(name, service)| (*name, service));
        Self { label, name, service }
    }

    /// The service name in the signature's scope.
    pub(super) fn signing(&self) -> &str {
        self.service.signing.unwrap_or(self.name)
    }

    /// The names in settings. There are several where services share a host.
    pub(super) fn settings(&self) -> Vec<String> {
        if self.service.settings.is_empty() {
            return vec![self.name.to_ascii_uppercase().replace('-', "_")];
        }
        self.service.settings.iter().copied().map(str::to_owned).collect()
    }

    /// The service's host at AWS, and the region in the signature's scope.
    pub(super) fn host(&self, region: &str, options: Options) -> Option<(String, String)> {
        let of_region = TABLE.partitions.iter().filter(|known| region.starts_with(known.regions));
        let partition = of_region.max_by_key(|known| known.regions.len())?;
        let (options, usual) = options.usual();
        let rule = |place: &str| {
            self.service.hosts.iter().find(|rule| rule.place == place && rule.options == options)
        };
        let rule = rule(region).or_else(|| rule(partition.id)).or_else(|| rule("*"));
        let filled = |text: &str| {
            text.replace("{name}", self.name)
                .replace("{region}", region)
                .replace("{suffix}", partition.suffix)
                .replace("{dualstack}", partition.dualstack)
                .replace("{global}", partition.global)
        };
        let host = filled(rule.map_or(usual, |rule| rule.host));
        let signing = filled(rule.and_then(|rule| rule.signing).unwrap_or("{region}"));
        Some((self.label.map_or(host.clone(), |label| format!("{label}.{host}")), signing))
    }
}

impl Options {
    /// Their name in the table, and the host of a service without a rule for them.
    fn usual(self) -> (&'static str, &'static str) {
        match (self.fips, self.dualstack) {
            (false, false) => ("", "{name}.{region}.{suffix}"),
            (true, false) => ("fips", "{name}-fips.{region}.{suffix}"),
            (false, true) => ("dualstack", "{name}.{region}.{dualstack}"),
            (true, true) => ("fips+dualstack", "{name}-fips.{region}.{dualstack}"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn services_are_found_by_their_names_in_arns() {
        for (name, label, signing, setting) in [
            ("s3", None, "s3", "S3"),
            ("my.bucket.s3", Some("my.bucket"), "s3", "S3"),
            ("my-point.s3-accesspoint", Some("my-point"), "s3", "S3"),
            ("states", None, "states", "SFN"),
            ("events", None, "events", "EVENTBRIDGE"),
            ("runtime.sagemaker", None, "sagemaker", "SAGEMAKER_RUNTIME"),
            ("runtime.lambda", Some("runtime"), "lambda", "LAMBDA"),
            ("streams.dynamodb", None, "dynamodb", "DYNAMODB_STREAMS"),
            ("abc123.appsync-api", Some("abc123"), "appsync", "APPSYNC"),
            ("abc123.execute-api", Some("abc123"), "execute-api", "APIGATEWAYMANAGEMENTAPI"),
            ("participant.connect", None, "execute-api", "CONNECTPARTICIPANT"),
            ("maps.geo", None, "geo-maps", "GEO_MAPS"),
            ("geo", None, "geo", "LOCATION"),
            ("abc-ats.iot", Some("abc-ats"), "iotdata", "IOT_DATA_PLANE"),
            ("data.jobs.iot", None, "iot-jobs-data", "IOT_JOBS_DATA_PLANE"),
            ("abc.jobs.iot", Some("abc"), "iot-jobs-data", "IOT_JOBS_DATA_PLANE"),
            ("iot", None, "iot", "IOT"),
            ("ses", None, "ses", "SES"),
            ("email", None, "ses", "SES"),
            ("the-newest", None, "the-newest", "THE_NEWEST"),
            ("a.newest", Some("a"), "newest", "NEWEST"),
        ] {
            let found = Found::new(name);
            let first = found.settings().swap_remove(0);
            assert_eq!(
                (found.label, found.signing(), &*first),
                (label, signing, setting),
                "{name}"
            );
        }
    }

    #[test]
    fn hosts_are_where_the_sdks_look() {
        let [plain, fips, dualstack, both] =
            [(false, false), (true, false), (false, true), (true, true)]
                .map(|(fips, dualstack)| Options { fips, dualstack });
        for (service, region, options, host, signing) in [
            // The usual hosts, in some partitions.
            ("dynamodb", "eu-west-1", plain, "dynamodb.eu-west-1.amazonaws.com", ""),
            ("dynamodb", "eu-west-1", fips, "dynamodb-fips.eu-west-1.amazonaws.com", ""),
            ("dynamodb", "eu-west-1", dualstack, "dynamodb.eu-west-1.api.aws", ""),
            ("dynamodb", "eu-west-1", both, "dynamodb-fips.eu-west-1.api.aws", ""),
            ("sqs", "cn-north-1", plain, "sqs.cn-north-1.amazonaws.com.cn", ""),
            ("lambda", "eusc-de-east-1", plain, "lambda.eusc-de-east-1.amazonaws.eu", ""),
            ("sts", "us-iso-east-1", plain, "sts.us-iso-east-1.c2s.ic.gov", ""),
            ("sts", "us-isob-east-1", plain, "sts.us-isob-east-1.sc2s.sgov.gov", ""),
            ("newest", "us-gov-east-1", fips, "newest-fips.us-gov-east-1.amazonaws.com", ""),
            ("a.newest", "xx-new-1", plain, "a.newest.xx-new-1.amazonaws.com", ""),
            // Rules for all partitions, for one, and for a region.
            ("ce", "eu-west-1", plain, "ce.us-east-1.amazonaws.com", "us-east-1"),
            ("ce", "cn-north-1", plain, "ce.cn-northwest-1.amazonaws.com.cn", "cn-northwest-1"),
            ("iam", "eu-west-1", plain, "iam.amazonaws.com", "us-east-1"),
            ("iam", "cn-northwest-1", plain, "iam.cn-north-1.amazonaws.com.cn", "cn-north-1"),
            ("iam", "us-gov-east-1", plain, "iam.us-gov.amazonaws.com", "us-gov-west-1"),
            ("dynamodb", "us-gov-west-1", fips, "dynamodb.us-gov-west-1.amazonaws.com", ""),
            ("data-ats.iot", "us-east-1", fips, "data.iot-fips.us-east-1.amazonaws.com", ""),
            // Hosts with a name before the service's.
            ("b.s3", "eu-west-1", plain, "b.s3.eu-west-1.amazonaws.com", ""),
            ("b.s3", "eu-west-1", dualstack, "b.s3.dualstack.eu-west-1.amazonaws.com", ""),
            ("abc.iot", "eu-west-1", plain, "abc.iot.eu-west-1.amazonaws.com", ""),
            ("ses", "eu-west-1", plain, "email.eu-west-1.amazonaws.com", ""),
        ] {
            let signing = if signing.is_empty() { region } else { signing };
            let found = Found::new(service).host(region, options);
            assert_eq!(found, Some((host.to_owned(), signing.to_owned())), "{service} {region}");
        }
    }
}

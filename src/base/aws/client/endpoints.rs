//! The endpoints of AWS services: AWS's own, or those in the settings, which are read like AWS's
//! SDKs do.
//!
//! Source: "Service-specific endpoints" and "Dual-stack and FIPS endpoints", AWS SDKs and Tools
//! Reference Guide.

use std::sync::Arc;

use arc_swap::ArcSwap;

use super::Error;
use super::environment::Environment;
use super::profiles::Profiles;
use super::services::{Found, Options, Service, is_aws_host};
use turnpike_http::client::Origin;

/// Maximum number of cached endpoints. Further ones are resolved for each call.
const MAX_CACHED: usize = 256;

/// The endpoint of a service, and the scope of signatures for it.
#[derive(Clone, Debug, PartialEq)]
pub struct Endpoint {
    /// The origin to connect to.
    pub origin: Arc<Origin>,
    /// The prefix of every path, without a trailing slash.
    pub base: String,
    /// The service name in the signature's scope.
    pub signing: String,
    /// The region in the signature's scope.
    pub region: String,
    /// Whether it is AWS's own endpoint, and not one from the settings.
    pub is_aws: bool,
    pub(super) service: &'static Service,
}

impl Endpoint {
    /// Whether the settings name it, and it is not in one of AWS's domains.
    pub fn is_emulator(&self) -> bool {
        !self.is_aws && !is_aws_host(&self.origin.host)
    }

    /// Its URL, without a trailing slash.
    pub fn url(&self) -> String {
        let scheme = if self.origin.secure { "https" } else { "http" };
        format!("{scheme}://{}{}", self.origin.authority, self.base)
    }
}

/// Which endpoint URLs in the settings count.
#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
pub(super) enum Configured {
    /// The service's own, and otherwise the one for all services.
    Any,
    /// Only the service's own.
    ByName,
}

/// Resolves endpoints.
pub(super) struct Endpoints {
    environment: Arc<Environment>,
    profiles: Profiles,
    known: ArcSwap<Vec<(Key, Arc<Endpoint>)>>,
}

/// The service, the region, and which settings count.
type Key = (String, String, Configured);

impl Endpoints {
    pub(super) fn new(environment: Arc<Environment>) -> Self {
        let profiles = environment.profiles();
        Self { environment, profiles, known: ArcSwap::default() }
    }

    /// The endpoint of a service in a region. The service is named as in ARNs.
    pub(super) fn find(
        &self,
        service: &str,
        region: &str,
        configured: Configured,
    ) -> Result<Arc<Endpoint>, Error> {
        let is_wanted = |key: &Key| key.0 == service && key.1 == region && key.2 == configured;
        if let Some((_, known)) = self.known.load().iter().find(|(key, _)| is_wanted(key)) {
            return Ok(Arc::clone(known));
        }
        let endpoint = self.resolve(service, region, configured);
        let endpoint = Arc::new(endpoint.ok_or_else(|| Error::Endpoint(service.to_owned()))?);
        if self.known.load().len() < MAX_CACHED {
            self.known.rcu(|known| {
                let mut known = Vec::clone(known);
                known.retain(|(key, _)| !is_wanted(key));
                known.push((
                    (service.to_owned(), region.to_owned(), configured),
                    Arc::clone(&endpoint),
                ));
                known
            });
        }
        Ok(endpoint)
    }

    /// The region in the settings, for calls whose API gives none.
    pub(super) fn region(&self) -> Option<&str> {
        let environment = self.environment.get("AWS_REGION");
        environment.or_else(|| self.either("AWS_DEFAULT_REGION", "region"))
    }

    /// The access key ID in the settings.
    pub(super) fn access_key_id(&self) -> Option<&str> {
        self.either("AWS_ACCESS_KEY_ID", "aws_access_key_id")
    }

    /// Whether the settings name an endpoint for this service in particular.
    pub(super) fn has_own(&self, found: &Found<'_>) -> bool {
        self.configured(&found.settings(), Configured::ByName).is_some()
    }

    /// Whether the settings name an emulator for this service in particular.
    pub(super) fn has_own_emulator(&self, found: &Found<'_>) -> bool {
        self.configured(&found.settings(), Configured::ByName).is_some_and(is_emulator)
    }

    /// Whether the settings name an emulator for all services.
    pub(super) fn has_common_emulator(&self) -> bool {
        self.configured(&[], Configured::Any).is_some_and(is_emulator)
    }

    fn resolve(&self, name: &str, region: &str, configured: Configured) -> Option<Endpoint> {
        let found = Found::new(name);
        let (host, scope) = found.host(region, self.options())?;
        let url = self.configured(&found.settings(), configured);
        let is_aws = url.is_none();
        let url = url.map_or_else(|| format!("https://{host}"), str::to_owned);
        let (origin, path) = Origin::parse(&url)?;
        let mut base =
            path.split(['?', '#']).next().unwrap_or_default().trim_end_matches('/').to_owned();
        // Only AWS has a host name for each bucket.
        if let (false, Some(bucket), "s3") = (is_aws, found.label, found.name) {
            base = format!("{base}/{bucket}");
        }
        Some(Endpoint {
            origin: Arc::new(origin),
            base,
            signing: found.signing().to_owned(),
            region: scope,
            is_aws,
            service: found.service,
        })
    }

    /// The endpoint URL in the settings, for a service with these names. The service's own has
    /// precedence over the one for all services, and the environment over the files.
    fn configured(&self, names: &[String], which: Configured) -> Option<&str> {
        let is_ignored = self
            .either("AWS_IGNORE_CONFIGURED_ENDPOINT_URLS", "ignore_configured_endpoint_urls")
            .is_some_and(is_true);
        if is_ignored {
            return None;
        }
        let variable = |name: &String| self.environment.get(&format!("AWS_ENDPOINT_URL_{name}"));
        let profile = self.environment.profile();
        let in_profile = |name: &String| {
            self.profiles.service(profile, &name.to_ascii_lowercase(), "endpoint_url")
        };
        let of_all = |url| if which == Configured::Any { url } else { None };
        (names.iter().find_map(variable))
            .or_else(|| of_all(self.environment.get("AWS_ENDPOINT_URL")))
            .or_else(|| names.iter().find_map(in_profile))
            .or_else(|| of_all(self.setting("endpoint_url")))
    }

    fn options(&self) -> Options {
        let is_on = |variable, name| self.either(variable, name).is_some_and(is_true);
        Options {
            fips: is_on("AWS_USE_FIPS_ENDPOINT", "use_fips_endpoint"),
            dualstack: is_on("AWS_USE_DUALSTACK_ENDPOINT", "use_dualstack_endpoint"),
        }
    }

    /// A variable, or a setting of the profile.
    fn either(&self, variable: &str, setting: &str) -> Option<&str> {
        self.environment.or_profile(variable, &self.profiles, setting)
    }

    fn setting(&self, name: &str) -> Option<&str> {
        self.profiles.profile(self.environment.profile())?.get(name).map(String::as_str)
    }
}

fn is_emulator(url: &str) -> bool {
    Origin::parse(url).is_some_and(|(origin, _)| !is_aws_host(&origin.host))
}

fn is_true(value: &str) -> bool {
    value.eq_ignore_ascii_case("true")
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Rows of a service, a region, and what is found: URL, and the signature's name and region.
    fn check(environment: Environment, rows: &[(&str, &str, &str)]) {
        check_for(environment, Configured::Any, rows);
    }

    fn check_for(environment: Environment, which: Configured, rows: &[(&str, &str, &str)]) {
        let endpoints = Endpoints::new(Arc::new(environment));
        for (service, region, expected) in rows {
            let found = endpoints.find(service, region, which);
            let shown = found.map(|found| {
                let scheme = if found.origin.secure { "https" } else { "http" };
                let Endpoint { origin, base, signing, region, .. } = &*found;
                format!("{scheme}://{}{base} {signing} {region}", origin.authority)
            });
            assert_eq!(shown.as_deref().unwrap_or("none"), *expected, "{service} {region}");
        }
    }

    #[test]
    fn services_are_where_aws_has_them() {
        check(
            Environment::default(),
            &[
                ("sqs", "us-east-1", "https://sqs.us-east-1.amazonaws.com sqs us-east-1"),
                ("b.s3", "eu-west-1", "https://b.s3.eu-west-1.amazonaws.com s3 eu-west-1"),
                ("iam", "eu-west-1", "https://iam.amazonaws.com iam us-east-1"),
                ("newest", "us-east-1", "https://newest.us-east-1.amazonaws.com newest us-east-1"),
                ("no name", "us-east-1", "none"),
            ],
        );
    }

    #[test]
    fn settings_say_where_services_are() {
        let environment = || {
            Environment::from([
                ("AWS_ENDPOINT_URL", "http://localhost:5000/"),
                ("AWS_ENDPOINT_URL_SFN", "https://h/base/"),
                ("AWS_ENDPOINT_URL_LOCATION", "http://geo"),
                ("AWS_ENDPOINT_URL_SESV2", "http://mail"),
                ("AWS_ENDPOINT_URL_SNS", "nonsense"),
                ("AWS_ENDPOINT_URL_S3", ""),
                ("AWS_ENDPOINT_URL_NEWEST_ONE", "http://newest"),
                ("AWS_USE_FIPS_ENDPOINT", "true"),
            ])
        };
        check(
            environment(),
            &[
                ("states", "us-east-1", "https://h/base states us-east-1"),
                ("geo", "us-east-1", "http://geo geo us-east-1"),
                ("email", "us-east-1", "http://mail ses us-east-1"),
                ("newest-one", "us-east-1", "http://newest newest-one us-east-1"),
                ("sqs", "eu-west-1", "http://localhost:5000 sqs eu-west-1"),
                ("bucket.s3", "eu-west-1", "http://localhost:5000/bucket s3 eu-west-1"),
                ("sns", "us-east-1", "none"),
            ],
        );
        check_for(
            environment(),
            Configured::ByName,
            &[
                ("states", "us-east-1", "https://h/base states us-east-1"),
                ("sqs", "us-east-1", "https://sqs-fips.us-east-1.amazonaws.com sqs us-east-1"),
            ],
        );
        let ignored = Environment::from([
            ("AWS_ENDPOINT_URL", "http://localhost:5000/"),
            ("AWS_IGNORE_CONFIGURED_ENDPOINT_URLS", "true"),
        ]);
        let aws = "https://sqs.us-east-1.amazonaws.com sqs us-east-1";
        check(ignored, &[("sqs", "us-east-1", aws)]);
    }

    #[test]
    fn the_profile_says_where_services_are_if_the_environment_does_not() {
        let directory = tempfile::tempdir().expect("a directory");
        let path = directory.path().join("config");
        let config = "[profile p]\nregion = eu-north-1\nendpoint_url = http://all\nservices = s\n\
                      [services s]\nsfn =\n endpoint_url = http://steps\n\
                      [profile safe]\nuse_fips_endpoint = true\nuse_dualstack_endpoint = true\n";
        std::fs::write(&path, config).expect("a file");
        let path = path.to_str().expect("a path");
        let environment =
            |name| Environment::from([("AWS_CONFIG_FILE", path), ("AWS_PROFILE", name)]);
        check(
            environment("p"),
            &[
                ("states", "us-east-1", "http://steps states us-east-1"),
                ("sqs", "us-east-1", "http://all sqs us-east-1"),
            ],
        );
        let safe = "https://sqs-fips.us-east-1.api.aws sqs us-east-1";
        check(environment("safe"), &[("sqs", "us-east-1", safe)]);
        assert_eq!(Endpoints::new(Arc::new(environment("p"))).region(), Some("eu-north-1"));
    }
}

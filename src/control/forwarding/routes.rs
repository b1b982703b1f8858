//! Decides whether the cluster or the emulator serves a call, for tools and for functions.

use crate::wire::host;
use turnpike_assets::s3::{self, Address};
use turnpike_aws::client::{Aws, ClusterService};
use turnpike_catalog::{Catalog, keys};
use turnpike_control::wire::Call;
use turnpike_mapping::query::Query;

/// The operations of the cluster's services that the emulator serves, by parts of their names. Their
/// resources change no response.
const OF_EMULATOR: [(&str, &[&str]); 4] = [
    ("ecr", &[""]),
    ("logs", &["MetricFilter", "QueryDefinition"]),
    ("monitoring", &["Dashboard", "InsightRule"]),
    ("ssm", &["Document", "MaintenanceWindow", "Patch"]),
];
/// The operations of Cognito Identity that the cluster serves, by parts of their names.
const OF_IDENTITIES: [&str; 3] = ["IdentityPoolRoles", "GetCredentials", "PrincipalTag"];

/// The service that a request is for.
#[derive(Clone)]
pub struct Service {
    /// Its name in the table of endpoints.
    pub name: String,
    /// Its name in signatures.
    pub signing: String,
    /// The region of the call.
    pub region: String,
}

impl Service {
    /// Finds a service by its name in a signature, or else by the header `X-Amz-Target`.
    pub fn new(aws: &Aws, signing: Option<String>, target: Option<&str>, region: String) -> Self {
        let name = match signing.as_deref() {
            Some(name @ ("s3" | "execute-api")) => Some(name),
            signing => aws.service_of(signing, target).or(signing),
        };
        let name = name.unwrap_or_default().to_owned();
        Self { signing: signing.unwrap_or_else(|| name.clone()), name, region }
    }
}

/// Whether the emulator serves a call. The result may become `true` when the body has arrived.
pub(crate) fn is_outside(catalog: &Catalog, signing: &str, call: &Call) -> bool {
    let name = || operation(call).unwrap_or_default();
    match signing {
        "s3" => !(has_bucket(catalog, call) || s3::is_of_s3_control(call)),
        "events" => false,
        "cognito-identity" => {
            name() != "GetId" && !OF_IDENTITIES.iter().any(|it| name().contains(it))
        }
        // AWS's public parameters, such as the IDs of images.
        "ssm" if name() == "GetParameter" => contains(&call.body, "\"/aws/service/"),
        _ => match OF_EMULATOR.iter().find(|(service, _)| *service == signing) {
            Some((_, parts)) => {
                operation(call).is_some_and(|name| parts.iter().any(|it| name.contains(it)))
            }
            None => !ClusterService::exists(signing),
        },
    }
}

/// Whether a call for the emulator may need the cluster's functions or roles.
pub fn may_concern_cluster(signing: &str, call: &Call) -> bool {
    let parts: &[&str] = match signing {
        "s3" => return call.parameter("notification").is_some(),
        "sns" => &["ubscri", "DeleteTopic"],
        "events" => &["Rule", "Targets"],
        "cognito-idp" => &["SignUp"],
        "cognito-identity" => return true,
        _ => return false,
    };
    operation(call).is_some_and(|name| parts.iter().any(|part| name.contains(part)))
}

/// Whether the body of a call has the ARN of a function.
pub fn names_function(call: &Call) -> bool {
    contains(&call.body, ":function:") || contains(&call.body, "%3Afunction%3A")
}

pub(crate) fn contains(body: &[u8], text: &str) -> bool {
    memchr::memmem::find(body, text.as_bytes()).is_some()
}

/// The operation that a call names. `None` for REST protocols, and if an emulator could read another
/// one: moto prefers a parameter `Action` to the header, even in the middle of a JSON body.
pub(crate) fn operation(call: &Call) -> Option<String> {
    let in_path = call.path.strip_prefix("/service/").and_then(|it| it.split_once("/operation/"));
    let is_multipart = call
        .headers
        .iter()
        .any(|(name, it)| name == "content-type" && it.to_ascii_lowercase().contains("multipart"));
    if (call.path != "/" && in_path.is_none())
        || is_multipart
        || call.header("content-encoding").is_some_and(|it| it != "amz-1.0")
    {
        return None;
    }
    let targets = call.headers.iter().filter(|(name, _)| name == "x-amz-target");
    let others = targets.filter_map(|(_, it)| it.rsplit('.').next()).chain(in_path.map(|it| it.1));
    let mut names = parameters(call, "Action");
    names.extend(others.map(str::to_owned));
    names.dedup();
    names.pop().filter(|name| names.is_empty() && is_operation_name(name))
}

/// moto converts names to snake case, so it would accept other spellings than a policy has.
fn is_operation_name(name: &str) -> bool {
    name.len() <= 128
        && name.starts_with(char::is_uppercase)
        && name.bytes().all(|it| it.is_ascii_alphanumeric())
}

/// All values of a parameter in the query, and in the body as a form.
pub(crate) fn parameters(call: &Call, name: &str) -> Vec<String> {
    let body = String::from_utf8_lossy(&call.body);
    let pairs = call.query.split('&').chain(body.split('&'));
    // Only a short name is decoded, because most bodies are not forms.
    let pairs = pairs
        .filter(|it| it.find('=').is_some_and(|at| (name.len()..=3 * name.len()).contains(&at)));
    pairs
        .filter_map(|pair| Query::parse(&pair.replace(';', "%3B")).last(name).map(str::to_owned))
        .collect()
}

/// The path of a call to S3, starting with its bucket.
pub(crate) fn s3_path(call: &Call) -> String {
    match bucket_of_host(&host(call)) {
        None | Some("") => call.path.clone(),
        Some(bucket) => format!("/{bucket}{}", call.path),
    }
}

/// Whether a call to S3 names one of the cluster's buckets.
pub fn has_bucket(catalog: &Catalog, call: &Call) -> bool {
    let named = Address::parse(&s3_path(call), None).ok().filter(|it| !it.bucket.is_empty());
    named.is_some_and(|named| catalog.read(|it| it.exists(&keys::bucket::<()>(&named.bucket))))
}

/// The bucket in one of S3's hosts, which is empty for path-style requests. `None` for other hosts.
pub fn bucket_of_host(host: &str) -> Option<&str> {
    let at = host.rfind(".s3.").max(host.rfind(".s3-"));
    let is_path_style = host.starts_with("s3.") || host.starts_with("s3-");
    let local = || {
        host.split(':')
            .next()?
            .strip_suffix(".localhost")
            .filter(|it| *it != "s3" && !it.contains('.'))
    };
    at.map(|at| &host[..at]).or_else(local).or(is_path_style.then_some(""))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_ambiguous_call_names_no_operation() {
        for (path, target, body, expected) in [
            ("/", Some("Service.GetItem"), "{}", Some("GetItem")),
            ("/", None, "Version=1&Action=Publish", Some("Publish")),
            ("/service/S/operation/PutDashboard", None, "", Some("PutDashboard")),
            ("/", None, "Action=Publish&%41ction=DeleteTopic", None),
            ("/", None, "Action=Publish;a=b", None),
            ("/", None, "Action=Delete_topic", None),
            ("/", Some("Service.GetItem"), r#"{"a": "&Action=DeleteTable&"}"#, None),
            ("/2013-04-01/hostedzone", Some("Service.ListHostedZones"), "", None),
        ] {
            let headers =
                Vec::from_iter(target.map(|it| ("x-amz-target".to_owned(), it.to_owned())));
            let call =
                Call { path: path.to_owned(), headers, body: body.into(), ..Call::default() };
            assert_eq!(operation(&call).as_deref(), expected, "{path} {body}");
        }
    }

    #[test]
    fn hosts_name_buckets() {
        for (host, expected) in [
            ("s3.amazonaws.com", Some("")),
            ("s3-eu-west-1.amazonaws.com", Some("")),
            ("s3-logs.s3.amazonaws.com", Some("s3-logs")),
            ("a.s3.b.s3.dualstack.eu-west-1.amazonaws.com", Some("a.s3.b")),
            ("b.s3-eu-west-1.amazonaws.com", Some("b")),
            ("sqs.eu-west-1.amazonaws.com", None),
            ("127.0.0.1:4000", None),
            ("s3-logs.localhost:4566", Some("s3-logs")),
        ] {
            assert_eq!(bucket_of_host(host), expected, "{host}");
        }
    }
}

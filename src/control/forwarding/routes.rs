//! Decides whether the cluster or the emulator serves a call, for tools and for functions.

use crate::table;
use crate::wire::host;
use turnpike_assets::s3::{self, Address};
use turnpike_aws::client::{Aws, ClusterService};
use turnpike_catalog::{Catalog, keys};
use turnpike_control::Control;
use turnpike_control::wire::Call;

/// Maximum length of a resource's name or ARN, in bytes. A longer one counts as unknown.
pub(crate) const MAX_NAME: usize = 2048;

/// Maximum length of a member's name in a form, in bytes, with each character escaped.
const MAX_MEMBER: usize = 3 * 64;
/// Length at which the value of a parameter is cut, in bytes. The rest is still longer than any name.
const MAX_VALUE: usize = 4 * MAX_NAME;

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
pub(crate) fn is_outside(control: &Control, signing: &str, call: &Call) -> bool {
    let name = || operation(call).unwrap_or_default();
    match signing {
        "s3" if control.settings.keeps_buckets && creates_bucket(call) => false,
        "s3" => !(has_bucket(&control.catalog, call) || s3::is_of_s3_control(call)),
        "events" => false,
        "cognito-identity" => !table::of(signing).kept.has(&name()),
        "ecr" => operation(call).is_some(),
        // AWS's public parameters, such as the IDs of images.
        "ssm" if name() == "GetParameter" => contains(&call.body, "\"/aws/service/"),
        "logs" | "monitoring" | "ssm" => table::of(signing).forwarded.has(&name()),
        _ => !ClusterService::exists(signing),
    }
}

fn creates_bucket(call: &Call) -> bool {
    call.method == "PUT"
        && Address::parse(&s3_path(call), None)
            .is_ok_and(|it| s3::path_in_table(call, &it) == "/{}")
}

/// Whether a call for the emulator may need the cluster's functions or roles.
pub fn may_concern_cluster(signing: &str, call: &Call) -> bool {
    match signing {
        "s3" => call.parameter("notification").is_some(),
        "cognito-identity" => true,
        "cognito-idp" | "events" | "sns" => {
            operation(call).is_some_and(|name| table::of(signing).concern_cluster.has(&name))
        }
        _ => false,
    }
}

/// Whether a function's call to SSM goes to the emulator if the cluster has no result.
pub fn falls_back(call: &Call) -> bool {
    operation(call).is_some_and(|name| table::of("ssm").fall_back.has(&name))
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
    if (call.path != "/" && name_in_path(call).is_none()) || is_encoded(call) {
        return None;
    }
    let mut names = names(call);
    names.next().filter(|first| is_operation_name(first) && names.all(|name| name == *first))
}

/// All names of operations in a call.
pub(crate) fn names(call: &Call) -> impl Iterator<Item = String> {
    let targets = values(call, "x-amz-target").filter_map(|it| it.rsplit('.').next());
    let in_head = targets.chain(name_in_path(call)).map(str::to_owned);
    let in_form = pairs(call).filter(|(name, _)| decoded(name, MAX_MEMBER) == "Action");
    in_head.chain(in_form.map(|(_, value)| decoded(value, MAX_VALUE)))
}

fn name_in_path(call: &Call) -> Option<&str> {
    Some(call.path.strip_prefix("/service/")?.split_once("/operation/")?.1)
}

/// All values of the header with this lowercase name.
fn values<'c>(call: &'c Call, name: &str) -> impl Iterator<Item = &'c str> {
    call.headers.iter().filter(move |it| it.0 == name).map(|it| it.1.as_str())
}

/// Whether any content type of a call has this lowercase text.
pub(crate) fn has_type(call: &Call, text: &str) -> bool {
    values(call, "content-type").any(|it| it.to_ascii_lowercase().contains(text))
}

/// Whether an emulator may unpack the body of a call before it reads the input.
pub(crate) fn is_encoded(call: &Call) -> bool {
    has_type(call, "multipart") || values(call, "content-encoding").any(|it| it != "amz-1.0")
}

/// Whether the body of a call is in S3's chunks.
pub(crate) fn is_chunked(call: &Call) -> bool {
    values(call, "x-amz-content-sha256").any(|it| it.starts_with("STREAMING-"))
}

/// moto converts names to snake case, so it would accept other spellings than a policy has.
fn is_operation_name(name: &str) -> bool {
    name.len() <= 128
        && name.starts_with(char::is_uppercase)
        && name.bytes().all(|it| it.is_ascii_alphanumeric())
}

/// The values of the wanted members in the query, and in the body as a form. The member of
/// `Tags.member.1.Key` is `Tags`.
pub(crate) fn parameters(
    call: &Call,
    is_wanted: impl Fn(&str) -> bool,
) -> impl Iterator<Item = String> {
    pairs(call)
        .filter(move |(name, _)| {
            decoded(name, MAX_MEMBER).split('.').next().is_some_and(&is_wanted)
        })
        .map(|(_, value)| decoded(value, MAX_VALUE))
}

/// The encoded names and values in the query and the body. Most bodies are not forms, so none is copied.
fn pairs(call: &Call) -> impl Iterator<Item = (&[u8], &[u8])> {
    let forms = [call.query.as_bytes(), &call.body].into_iter();
    forms.flat_map(|form| form.split(|byte| *byte == b'&')).filter_map(|pair| {
        let at = memchr::memchr(b'=', pair)?;
        Some((&pair[..at], &pair[at + 1..]))
    })
}

/// Decodes at most `limit` bytes of a name or a value in a form.
fn decoded(bytes: &[u8], limit: usize) -> String {
    let text = String::from_utf8_lossy(&bytes[..bytes.len().min(limit)]).replace('+', " ");
    turnpike_mapping::path::decoded(&text).into_owned()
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

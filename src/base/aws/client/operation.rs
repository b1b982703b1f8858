//! Encodes an operation of a service into a call: path, query, and the headers that name the
//! operation.

use std::sync::Arc;

use http::HeaderName;
use http::header::CONTENT_TYPE;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, percent_decode_str, percent_encode};

use super::endpoints::Endpoint;
use super::uri::Style;
use turnpike_http::client::Origin;
use turnpike_mapping::query::{self, Query};

const TARGET: HeaderName = HeaderName::from_static(crate::protocol::TARGET);
/// Characters to encode in an object key: all but letters, digits, `-._~` and slashes.
const NOT_IN_A_KEY: &AsciiSet =
    &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~').remove(b'/');

/// The parts of a call that depend on the operation.
#[derive(Debug, PartialEq)]
pub struct Operation {
    /// Path and query.
    pub target: String,
    /// Headers that name the operation, unless the API maps values to them.
    pub headers: Vec<(HeaderName, String)>,
    /// Prefix of the service's host name.
    pub host_prefix: &'static str,
}

impl Operation {
    /// Encodes an operation. `rest` is the part of the integration's URI that names it, `mapped`
    /// are further query parameters, and `has_body` says whether there is a body beside them.
    pub fn new(
        style: Style,
        rest: &str,
        mapped: &[(String, String)],
        has_body: bool,
        endpoint: &Endpoint,
    ) -> Self {
        match style {
            Style::Path => Self {
                target: by_path(rest, mapped, endpoint),
                headers: Vec::new(),
                host_prefix: "",
            },
            Style::Action => by_name(rest, mapped, has_body, endpoint),
        }
    }

    /// The server that answers it; `None` if that has no valid name.
    pub fn origin(&self, endpoint: &Endpoint) -> Option<Arc<Origin>> {
        Some(match self.host_prefix {
            "" => Arc::clone(&endpoint.origin),
            prefix => Arc::new(
                Origin::parse(&format!("https://{prefix}{}", endpoint.origin.authority))?.0,
            ),
        })
    }
}

fn by_path(rest: &str, mapped: &[(String, String)], endpoint: &Endpoint) -> String {
    let (path, own) = rest.split_once('?').unwrap_or((rest, ""));
    let mut target = endpoint.base.clone();
    target.push('/');
    if endpoint.service.s3 {
        // Keys may have any characters, and signatures need the one canonical encoding.
        let decoded: Vec<u8> = percent_decode_str(path.trim_start_matches('/')).collect();
        target.extend(percent_encode(&decoded, NOT_IN_A_KEY));
    } else {
        target.push_str(path.trim_start_matches('/'));
    }
    let mut written = String::new();
    Query::parse(own).iter().for_each(|(name, value)| query::append(&mut written, name, value));
    mapped.iter().for_each(|(name, value)| query::append(&mut written, name, value));
    with_query(target, &written)
}

fn by_name(
    rest: &str,
    mapped: &[(String, String)],
    has_body: bool,
    endpoint: &Endpoint,
) -> Operation {
    let service = endpoint.service;
    let (name, own) = rest.split_once(['&', '?']).unwrap_or((rest, ""));
    let own = Query::parse(own);
    let has_parameters = !mapped.is_empty() || own.iter().next().is_some();
    // Where a service reads both forms, parameters are in the query or in the body
    // (docs/internals/aws/integrations.md#actions).
    let json = service.json.filter(|_| service.query.is_none() || has_body && !has_parameters);
    let mut written = String::new();
    query::append(&mut written, "Action", name);
    if let (None, Some(version)) = (json, service.query) {
        let says = |known: &str| known == "Version";
        if !own.iter().any(|(name, _)| says(name)) && !mapped.iter().any(|(name, _)| says(name)) {
            query::append(&mut written, "Version", version);
        }
    }
    own.iter().for_each(|(name, value)| query::append(&mut written, name, value));
    mapped.iter().for_each(|(name, value)| query::append(&mut written, name, value));
    let headers = json.map(|(prefix, version)| {
        [
            (TARGET, format!("{prefix}.{name}")),
            (CONTENT_TYPE, format!("application/x-amz-json-{version}")),
        ]
    });
    let host_prefix = service.prefixes.get(name).filter(|_| endpoint.is_aws);
    Operation {
        target: with_query(format!("{}/", endpoint.base), &written),
        headers: headers.into_iter().flatten().collect(),
        host_prefix: host_prefix.copied().unwrap_or_default(),
    }
}

fn with_query(mut target: String, query: &str) -> String {
    if !query.is_empty() {
        target.push('?');
        target.push_str(query);
    }
    target
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use proptest::prelude::*;

    use super::*;
    use crate::client::endpoints::{Configured, Endpoints};
    use crate::client::environment::Environment;

    fn endpoint(service: &str) -> Endpoint {
        let environment = Arc::new(Environment::default());
        let found = Endpoints::new(environment).find(service, "us-east-1", Configured::Any);
        Endpoint::clone(&found.expect("an endpoint"))
    }

    proptest! {
        #[test]
        fn keys_of_s3_keep_their_bytes_and_have_one_spelling(path in "[^?]{0,40}", query: String) {
            let endpoint = endpoint("s3");
            let write = |rest: &str| Operation::new(Style::Path, rest, &[], false, &endpoint).target;
            let written = write(&format!("{path}?{query}"));
            let key = written.split('?').next().unwrap_or_default();
            let bytes = |text: &str| percent_decode_str(text).collect::<Vec<u8>>();
            prop_assert_eq!(bytes(&key[1..]), bytes(path.trim_start_matches('/')));
            prop_assert!(written.bytes().all(|byte| byte.is_ascii_graphic()));
            let again = key.trim_start_matches('/');
            let written_again = write(again);
            prop_assert_eq!(written_again.trim_start_matches('/'), again);
        }
    }

    #[test]
    fn paths_are_written_as_their_services_read_them() {
        for (service, rest, expected) in [
            ("sqs", "123/queue", "/123/queue?M=a%20b"),
            ("s3", "b/a b+c@%C3%A9%2Fd", "/b/a%20b%2Bc%40%C3%A9/d?M=a%20b"),
            ("s3", "b/k?acl&x=y", "/b/k?acl=&x=y&M=a%20b"),
            ("p.s3-accesspoint", "a@b", "/a%40b?M=a%20b"),
            ("s3tables", "tables/a:b%2F", "/tables/a:b%2F?M=a%20b"),
            ("lambda", "f/a:b%2F", "/f/a:b%2F?M=a%20b"),
        ] {
            let mapped = [("M".to_owned(), "a b".to_owned())];
            let endpoint = endpoint(service);
            let operation = Operation::new(Style::Path, rest, &mapped, true, &endpoint);
            assert_eq!((operation.target.as_str(), operation.headers.len()), (expected, 0));
            let elsewhere = Endpoint { base: "/base".to_owned(), ..endpoint };
            let operation = Operation::new(Style::Path, rest, &mapped, true, &elsewhere);
            assert_eq!(operation.target, format!("/base{expected}"));
        }
    }

    #[test]
    fn actions_are_named_as_their_services_read_them() {
        const QUERY: &str = "";
        for (service, rest, has_body, expected, target, version) in [
            ("sqs", "A&M=a%20b", true, "Action=A&Version=2012-11-05&M=a%20b", QUERY, ""),
            ("sqs", "A&Version=1", true, "Action=A&Version=1", QUERY, ""),
            ("sns", "Publish?T=x", false, "Action=Publish&Version=2010-03-31&T=x", QUERY, ""),
            ("redshift", "A", false, "Action=A&Version=2012-12-01", QUERY, ""),
            ("monitoring", "A", true, "Action=A&Version=2010-08-01", QUERY, ""),
            ("dynamodb", "PutItem", true, "Action=PutItem", "DynamoDB_20120810.PutItem", "1.0"),
            ("dynamodb", "A&x=y", false, "Action=A&x=y", "DynamoDB_20120810.A", "1.0"),
            ("acm", "A", false, "Action=A", "CertificateManager.A", "1.1"),
            ("api.ecr", "A", true, "Action=A", "AmazonEC2ContainerRegistry_V20150921.A", "1.1"),
            // It reads both.
            ("ssm", "A&Name=x", false, "Action=A&Version=2014-11-06&Name=x", QUERY, ""),
            ("ssm", "A&Name=x", true, "Action=A&Version=2014-11-06&Name=x", QUERY, ""),
            ("ssm", "A", false, "Action=A&Version=2014-11-06", QUERY, ""),
            ("ssm", "A", true, "Action=A", "AmazonSSM.A", "1.1"),
            ("newest", "A", true, "Action=A", QUERY, ""),
        ] {
            let operation = Operation::new(Style::Action, rest, &[], has_body, &endpoint(service));
            assert_eq!(operation.target, format!("/?{expected}"), "{service} {rest}");
            let headers = [(TARGET, target), (CONTENT_TYPE, version)];
            let headers = headers.map(|(name, value)| match name {
                CONTENT_TYPE => (name, format!("application/x-amz-json-{value}")),
                _ => (name, value.to_owned()),
            });
            let expected = if target == QUERY { &[][..] } else { &headers };
            assert_eq!(operation.headers, expected, "{service} {rest}");
        }
    }

    #[test]
    fn some_actions_have_hosts_of_their_own() {
        for (service, action, expected) in [
            ("states", "StartSyncExecution", "sync-"),
            ("states", "StartExecution", ""),
            ("servicediscovery", "DiscoverInstances", "data-"),
        ] {
            let endpoint = endpoint(service);
            let prefix = |endpoint: &Endpoint| {
                Operation::new(Style::Action, action, &[], true, endpoint).host_prefix
            };
            assert_eq!(prefix(&endpoint), expected, "{service} {action}");
            assert_eq!(prefix(&Endpoint { is_aws: false, ..endpoint }), "", "{service} {action}");
        }
    }
}

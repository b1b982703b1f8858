//! Credentials from the metadata services of a container or an EC2 instance.
//!
//! Source: "Container credential provider" and "IMDS credential provider", AWS SDKs and Tools
//! Reference Guide.

use std::net::IpAddr;

use reqwest::StatusCode;
use serde::Deserialize;

use super::environment::Environment;
use super::profiles::Profiles;
use super::session::Session;
use crate::client::fetching::{Fetcher, answer, answer_once};
use turnpike_http::client::Origin;
use turnpike_observe::clock::parse_rfc3339;

/// The host of container credentials if the environment gives only a path.
const CONTAINER: &str = "http://169.254.170.2";
/// Hosts of container credentials that may be used without TLS, besides loopback addresses.
const CONTAINER_HOSTS: [&str; 3] = ["169.254.170.2", "169.254.170.23", "fd00:ec2::23"];
/// The instance's metadata service.
const INSTANCE: &str = "http://169.254.169.254";
const INSTANCE_V6: &str = "http://[fd00:ec2::254]";
const ROLE: &str = "/latest/meta-data/iam/security-credentials/";

/// Credentials in the JSON of metadata services and credential processes.
#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Written {
    access_key_id: String,
    secret_access_key: String,
    #[serde(alias = "SessionToken")]
    token: Option<String>,
    expiration: Option<String>,
}

/// Parses credentials in JSON. Errors don't quote the text.
pub(super) fn read(text: &str) -> Result<Session, String> {
    let written: Written = serde_json::from_str(text)
        .map_err(|_| "the response does not contain valid credentials".to_owned())?;
    let ends = written.expiration.as_deref().filter(|text| !text.is_empty());
    let invalid = "the expiration time of the credentials is invalid";
    let expires = ends.map(|text| parse_rfc3339(text).ok_or(invalid)).transpose()?;
    Ok(Session::new(written.access_key_id, written.secret_access_key, written.token, expires))
}

/// The container's credentials, if the environment says where they are.
pub(super) async fn of_container(
    environment: &Environment,
    fetcher: &Fetcher,
) -> Result<Option<Session>, String> {
    let relative = environment.get("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI");
    let uri = match (relative, environment.get("AWS_CONTAINER_CREDENTIALS_FULL_URI")) {
        (Some(path), _) => format!("{CONTAINER}{path}"),
        (None, Some(uri)) if may_be_asked(uri) => uri.to_owned(),
        (None, Some(_)) => {
            return Err(
                "AWS_CONTAINER_CREDENTIALS_FULL_URI must use https or point to a local address"
                    .to_owned(),
            );
        }
        (None, None) => return Ok(None),
    };
    let token = match environment.get("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE") {
        Some(file) => {
            let text = tokio::fs::read_to_string(file).await;
            Some(text.map_err(|error| format!("{file}: {error}"))?.trim().to_owned())
        }
        None => environment.get("AWS_CONTAINER_AUTHORIZATION_TOKEN").map(str::to_owned),
    };
    let mut request = fetcher.direct()?.get(uri);
    if let Some(token) = token {
        request = request.header("authorization", token);
    }
    read(&fine(answer(request, |_| false).await?)?).map(|session| Some(session.outlasting()))
}

/// Whether container credentials may be fetched from a URI: over TLS, or without leaving the
/// machine.
fn may_be_asked(uri: &str) -> bool {
    Origin::parse(uri).is_some_and(|(origin, _)| {
        let address: Option<IpAddr> = origin.host.parse().ok();
        let is_own =
            origin.host == "localhost" || address.is_some_and(|address| address.is_loopback());
        origin.secure || is_own || CONTAINER_HOSTS.contains(&origin.host.as_str())
    })
}

/// The credentials of the instance's role, if this is an instance and has one.
pub(super) async fn of_instance(
    environment: &Environment,
    profiles: &Profiles,
    fetcher: &Fetcher,
) -> Result<Session, String> {
    if environment.is_on("AWS_EC2_METADATA_DISABLED") {
        return Err("the instance metadata service is disabled".to_owned());
    }
    let service = instance_service(environment, profiles);
    let client = fetcher.direct()?;
    let token = client
        .put(format!("{service}/latest/api/token"))
        .header("x-aws-ec2-metadata-token-ttl-seconds", "21600");
    // Most machines that are no instances have nobody there: they need not wait for more attempts.
    let token = fine(answer_once(token).await?)?;
    let get = async |path: String| {
        let request = client.get(format!("{service}{path}"));
        fine(answer(request.header("x-aws-ec2-metadata-token", &token), |_| false).await?)
    };
    let roles = get(ROLE.to_owned()).await?;
    let role = roles.lines().next().map(str::trim).filter(|role| !role.is_empty());
    let role = role.ok_or_else(|| "the instance has no role".to_owned())?;
    read(&get(format!("{ROLE}{role}")).await?).map(Session::outlasting)
}

/// Where the instance's metadata service is, by the settings.
fn instance_service<'s>(environment: &'s Environment, profiles: &'s Profiles) -> &'s str {
    let setting = |variable, name| environment.or_profile(variable, profiles, name);
    let mode =
        setting("AWS_EC2_METADATA_SERVICE_ENDPOINT_MODE", "ec2_metadata_service_endpoint_mode");
    let is_v6 = mode.is_some_and(|mode| mode.eq_ignore_ascii_case("ipv6"));
    let service = setting("AWS_EC2_METADATA_SERVICE_ENDPOINT", "ec2_metadata_service_endpoint");
    service.unwrap_or(if is_v6 { INSTANCE_V6 } else { INSTANCE }).trim_end_matches('/')
}

fn fine(answer: (StatusCode, String)) -> Result<String, String> {
    match answer {
        (StatusCode::OK, text) => Ok(text),
        (status, _) => Err(format!("the server responded with status {status}")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn credentials_are_read_as_they_are_written() {
        let instance = r#"{"Code": "Success", "AccessKeyId": "A", "SecretAccessKey": "S", "Token": "T", "Expiration": "2026-01-01T00:00:00Z"}"#;
        let process =
            r#"{"Version": 1, "AccessKeyId": "A", "SecretAccessKey": "S", "SessionToken": "T"}"#;
        for (text, expected) in [
            (instance, Ok(Some(1_767_225_600))),
            (process, Ok(None)),
            (r#"{"AccessKeyId": "A"}"#, Err("the response does not contain valid credentials")),
            ("nonsense", Err("the response does not contain valid credentials")),
            (
                r#"{"AccessKeyId": "A", "SecretAccessKey": "S", "Expiration": "soon"}"#,
                Err("the expiration time of the credentials is invalid"),
            ),
        ] {
            let found = read(text);
            let shown = found.as_ref().map(|session| session.expires).map_err(String::as_str);
            assert_eq!(shown, expected, "{text}");
            assert!(found.map_or(true, |session| session.token.as_deref() == Some("T")));
        }
    }

    #[test]
    fn settings_say_where_the_instance_is_asked() {
        const ENDPOINT: &str = "AWS_EC2_METADATA_SERVICE_ENDPOINT";
        for (variable, setting, expected) in [
            ((ENDPOINT, ""), "", INSTANCE),
            ((ENDPOINT, "http://e/"), "ec2_metadata_service_endpoint = http://p", "http://e"),
            ((ENDPOINT, ""), "ec2_metadata_service_endpoint = http://p", "http://p"),
            ((ENDPOINT, ""), "ec2_metadata_service_endpoint_mode = IPv6", INSTANCE_V6),
            (("AWS_EC2_METADATA_SERVICE_ENDPOINT_MODE", "ipv6"), "", INSTANCE_V6),
        ] {
            let profiles = Profiles::read(&format!("[default]\n{setting}"), "");
            let environment = Environment::from([variable]);
            assert_eq!(instance_service(&environment, &profiles), expected, "{setting}");
        }
    }

    #[test]
    fn secrets_are_fetched_by_tls_or_from_the_machine_alone() {
        for (uri, expected) in [
            ("https://anywhere/x", true),
            ("http://localhost:80/x", true),
            ("http://127.0.0.2/x", true),
            ("http://[::1]/x", true),
            ("http://169.254.170.23/v1/credentials", true),
            ("http://elsewhere/x", false),
            ("http://169.254.169.254/x", false),
            ("ftp://localhost/x", false),
        ] {
            assert_eq!(may_be_asked(uri), expected, "{uri}");
        }
    }
}

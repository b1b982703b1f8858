//! The two operations of STS that return the session of a role.

use std::sync::Arc;

use reqwest::{RequestBuilder, StatusCode};

use super::endpoints::{Configured, Endpoint, Endpoints};
use super::session::Session;
use super::sign::Scope;
use crate::client::fetching::{Fetcher, answer};
use crate::protocol::{ServiceError, query, xml};
use turnpike_identity::sigv4;
use turnpike_observe::clock::{Clock, parse_rfc3339};

/// Asks STS for sessions.
#[derive(Clone)]
pub(super) struct Sts {
    pub(super) fetcher: Arc<Fetcher>,
    pub(super) endpoints: Arc<Endpoints>,
    pub(super) clock: Clock,
    /// The region of the STS endpoint.
    pub(super) region: String,
}

/// The role to assume, and the name of the session.
pub(super) struct Role<'a> {
    pub(super) arn: &'a str,
    pub(super) session_name: &'a str,
    pub(super) external_id: Option<&'a str>,
    /// How long the session lasts, in seconds, if not as long as STS chooses.
    pub(super) duration: Option<u32>,
    /// The serial number of an MFA device, and its code.
    pub(super) mfa: Option<(&'a str, String)>,
}

/// Refusals that may pass: STS could not reach who issued a token, or has too many calls.
pub(super) const BUSY: [&str; 4] =
    ["IDPCommunicationError", "Throttling", "ThrottlingException", "RequestLimitExceeded"];

impl Sts {
    /// Assumes a role with credentials (`AssumeRole`).
    pub(super) async fn assume(&self, by: &Session, role: &Role<'_>) -> Result<Session, String> {
        let mut form = vec![("RoleArn", role.arn), ("RoleSessionName", role.session_name)];
        form.extend(role.external_id.map(|id| ("ExternalId", id)));
        let duration = role.duration.map(|seconds| seconds.to_string());
        form.extend(duration.as_deref().map(|seconds| ("DurationSeconds", seconds)));
        if let Some((serial, code)) = &role.mfa {
            form.extend([("SerialNumber", *serial), ("TokenCode", code)]);
        }
        self.ask("AssumeRole", &form, Some(by)).await
    }

    /// Assumes a role with a web identity token (`AssumeRoleWithWebIdentity`).
    pub(super) async fn assume_by_token(
        &self,
        token: &str,
        role: &Role<'_>,
    ) -> Result<Session, String> {
        let form = [
            ("RoleArn", role.arn),
            ("RoleSessionName", role.session_name),
            ("WebIdentityToken", token),
        ];
        self.ask("AssumeRoleWithWebIdentity", &form, None).await
    }

    async fn ask(
        &self,
        action: &str,
        form: &[(&str, &str)],
        by: Option<&Session>,
    ) -> Result<Session, String> {
        let endpoint = self
            .endpoints
            .find("sts", &self.region, Configured::Any)
            .map_err(|error| error.to_string())?;
        let request = self.request(&endpoint, action, form, by)?;
        let is_busy =
            |text: &str| xml::text(text, "Code").is_some_and(|code| BUSY.contains(&&*code));
        let (status, text) = answer(request, is_busy)
            .await
            .map_err(|error| format!("STS did not respond: {error}"))?;
        if status == StatusCode::OK {
            session(&text)
        } else {
            Err(refusal("STS", status.as_u16(), &text))
        }
    }

    /// Builds the request for an action, and signs it if there are credentials.
    pub(super) fn request(
        &self,
        endpoint: &Endpoint,
        action: &str,
        form: &[(&str, &str)],
        by: Option<&Session>,
    ) -> Result<RequestBuilder, String> {
        let body = query::request(action, "2011-06-15", &form.iter().copied().collect()).body;
        let path = format!("{}/", endpoint.base);
        let scheme = if endpoint.origin.secure { "https" } else { "http" };
        let authority = endpoint.origin.authority.as_str();
        let content_type = query::CONTENT_TYPE;
        let request = self.fetcher.client()?.post(format!("{scheme}://{authority}{path}"));
        let mut request = request.header("content-type", content_type).header("accept", "text/xml");
        if let Some(session) = by {
            let now = self.clock.seconds();
            let hash = sigv4::hex_sha256(&body);
            let headers = [("content-type", content_type), ("host", authority)];
            let signed = sigv4::Request {
                method: "POST",
                path: &path,
                query: "",
                headers: &headers,
                body: b"",
            };
            for (name, value) in session.signature(&Scope::of(endpoint), &signed, &hash, now) {
                request = request.header(name, value);
            }
        }
        Ok(request.body(body))
    }
}

/// Reads the session in a response.
fn session(answer: &str) -> Result<Session, String> {
    let need = |name: &str| {
        xml::text(answer, name).ok_or_else(|| format!("the STS response has no {name}"))
    };
    let ends = parse_rfc3339(&need("Expiration")?);
    let ends = ends.ok_or("the STS response has no valid expiration time")?;
    let token = Some(need("SessionToken")?);
    Ok(Session::new(need("AccessKeyId")?, need("SecretAccessKey")?, token, Some(ends)))
}

/// Describes an error response of a service.
pub(super) fn refusal(service: &str, status: u16, body: &str) -> String {
    let ServiceError { code, message, .. } = ServiceError::parse(status, None, body.as_bytes());
    if code.is_empty() {
        return format!("{service} responded with status {status}");
    }
    // Logs get the first line only; the rest may quote secrets of the request.
    let line = message.lines().next().unwrap_or_default();
    let message: String =
        line.chars().filter(|character| !character.is_control()).take(500).collect();
    format!("{code}: {message}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn answers_of_sts_are_read() {
        let good = "<AssumeRoleResponse><AssumeRoleResult><Credentials><AccessKeyId>A</AccessKeyId>\n\
                    <SecretAccessKey>S/+</SecretAccessKey><SessionToken>T=</SessionToken>\
                    <Expiration>2026-01-01T00:00:00Z</Expiration></Credentials></AssumeRoleResult></AssumeRoleResponse>";
        let read = session(good).expect("a session");
        assert_eq!((read.access_key_id.as_str(), read.secret_access_key.as_str()), ("A", "S/+"));
        assert_eq!((read.token.as_deref(), read.expires), (Some("T="), Some(1_767_225_600)));
        for (broken, expected) in [
            ("", "the STS response has no Expiration"),
            ("<Expiration>soon</Expiration>", "the STS response has no valid expiration time"),
            (
                "<Expiration>2026-01-01T00:00:00Z</Expiration>",
                "the STS response has no SessionToken",
            ),
            (&good[..good.len() / 2], "the STS response has no Expiration"),
        ] {
            assert_eq!(session(broken).err().as_deref(), Some(expected), "{broken}");
        }
        let refused = "<ErrorResponse><Error><Type>Sender</Type><Code>AccessDenied</Code><Message>no\nway</Message></Error></ErrorResponse>";
        assert_eq!(refusal("STS", 403, refused), "AccessDenied: no");
        assert_eq!(refusal("STS", 403, "nonsense"), "STS responded with status 403");
    }
}

//! The credentials that need a person: the sessions of IAM Identity Center, and MFA codes.
//!
//! Source: "IAM Identity Center credential provider", AWS SDKs and Tools Reference Guide.

use std::io::Write;

use aws_lc_rs::digest::{SHA1_FOR_LEGACY_USE_ONLY, digest};
use serde_json::Value;

use super::endpoints::Configured;
use super::environment::Environment;
use super::fetching::answer;
use super::process;
use super::profiles::{Profiles, Section};
use super::session::Session;
use super::sts::{Sts, refusal};
use turnpike_mapping::query::encoded;

/// Has version 2 of the AWS CLI print a profile's credentials. Version 1 would print its usage.
const EXPORT: &str = r#"aws configure export-credentials --profile "$1" 2>/dev/null"#;

/// Returns the credentials of a profile that signs in with `aws sso login` or `aws login`.
pub(super) async fn signed_in(
    (environment, sts): (&Environment, &Sts),
    profiles: &Profiles,
    name: &str,
    section: &Section,
) -> Result<Option<Session>, String> {
    let (why, login) = if section.contains_key("login_session") {
        ("the AWS CLI has no session for it".to_owned(), "login")
    } else if let Some(session) = section.get("sso_session").or(section.get("sso_start_url")) {
        match of_token((environment, sts), profiles, section, session).await {
            Ok(session) => return Ok(Some(session)),
            Err(why) => (why, "sso login"),
        }
    } else {
        return Ok(None);
    };
    // The AWS CLI owns the cache, so it renews an expired token.
    let renewed = process::run(environment, "the AWS CLI", EXPORT, &[name]).await;
    renewed.map(Some).map_err(|_| format!("{why}; run `aws {login} --profile {name}`"))
}

/// Exchanges the cached token of an SSO session for a role's credentials (`GetRoleCredentials`).
async fn of_token(
    (environment, sts): (&Environment, &Sts),
    profiles: &Profiles,
    section: &Section,
    session: &str,
) -> Result<Session, String> {
    let setting = |name: &str| {
        let value = section.get(name).or_else(|| profiles.sso_session(session)?.get(name));
        value.ok_or_else(|| format!("the SSO setting {name} is missing"))
    };
    let account = encoded(setting("sso_account_id")?);
    let role = encoded(setting("sso_role_name")?);
    let endpoint = sts.endpoints.find("portal.sso", setting("sso_region")?, Configured::Any);
    let url = endpoint.map_err(|error| error.to_string())?.url();
    let hash = hex::encode(digest(&SHA1_FOR_LEGACY_USE_ONLY, session.as_bytes()));
    let file =
        format!("{}/.aws/sso/cache/{hash}.json", environment.get("HOME").unwrap_or_default());
    let cached = tokio::fs::read(file).await.unwrap_or_default();
    let cached: Value = serde_json::from_slice(&cached).unwrap_or_default();
    let token = cached["accessToken"].as_str().ok_or("you have not signed in with SSO")?;
    let url = format!("{url}/federation/credentials?account_id={account}&role_name={role}");
    let request = sts.fetcher.client()?.get(url).header("x-amz-sso_bearer_token", token);
    let response = answer(request, |_| false).await;
    let (status, body) = response.map_err(|error| format!("SSO did not respond: {error}"))?;
    let found = &serde_json::from_str::<Value>(&body).unwrap_or_default()["roleCredentials"];
    let keys = found["accessKeyId"].as_str().zip(found["secretAccessKey"].as_str());
    let (id, secret) = keys.ok_or_else(|| refusal("SSO", status.as_u16(), &body))?;
    let expires = found["expiration"].as_i64().map(|milliseconds| milliseconds / 1000);
    Ok(Session::new(id, secret, found["sessionToken"].as_str().map(str::to_owned), expires))
}

/// Asks for the code of an MFA device on standard error, and reads it from standard input.
pub(super) async fn mfa_code(serial: &str) -> Result<String, String> {
    let _ = write!(std::io::stderr(), "Enter the MFA code for {}: ", serial.escape_debug());
    let (sender, line) = tokio::sync::oneshot::channel();
    // Unlike a blocking task, a thread does not keep the command from exiting after a timeout.
    std::thread::spawn(move || sender.send(std::io::stdin().lines().next().and_then(Result::ok)));
    match line.await.ok().flatten().unwrap_or_default().trim() {
        "" => Err("it has an mfa_serial, but standard input had no MFA code".to_owned()),
        code => Ok(code.to_owned()),
    }
}

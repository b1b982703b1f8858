//! The default credential chain: the sources of AWS's SDKs, in their order.
//!
//! These are the environment, the profile in the shared files (with its role, process or web
//! identity), a web identity in the environment, the container, and the instance. A configured
//! source that fails ends the search: using the rights of another identity instead would be wrong.
//! Source: "Standardized credential providers", AWS SDKs and Tools Reference Guide. SSO and MFA apply
//! only to a person's command (`person.rs`).

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;

use super::environment::Environment;
use super::profiles::Profiles;
use super::profiles::Section;
use super::session::Session;
use super::sts::{Role, Sts};
use super::{Error, metadata, person, process};
use crate::client::fetching::Fetcher;

/// Timeout for the whole search.
const SEARCH_TIMEOUT: Duration = Duration::from_secs(20);
/// Maximum length of a chain of profiles that are each other's source.
const MAX_SOURCE_PROFILES: usize = 5;
/// Timeout for a search during which a person may have to sign in.
const PERSONAL_TIMEOUT: Duration = Duration::from_secs(600);

/// Searches for credentials. Cheap to clone.
#[derive(Clone)]
pub(super) struct Chain {
    pub(super) environment: Arc<Environment>,
    pub(super) fetcher: Arc<Fetcher>,
    pub(super) sts: Sts,
}

impl Chain {
    /// Returns the credentials of the first source that has any.
    pub(super) async fn find(&self) -> Result<Session, Error> {
        let search = async {
            let failed = |place: &str| {
                let place = place.to_owned();
                move |why: String| Error::Credentials { place, why }
            };
            if let Some(session) = self.of_environment().map_err(failed("the environment"))? {
                return Ok(session);
            }
            let profile = self.environment.profile();
            let named = self.environment.get("AWS_PROFILE").is_some();
            let profiles = self.environment.profiles();
            let found = self.of_profile(&profiles, profile, named).await;
            if let Some(session) = found.map_err(failed(&format!("the profile {profile}")))? {
                return Ok(session);
            }
            if let Some(session) =
                self.of_web_identity().await.map_err(failed("the web identity"))?
            {
                return Ok(session);
            }
            let found = metadata::of_container(&self.environment, &self.fetcher).await;
            if let Some(session) = found.map_err(failed("the container"))? {
                return Ok(session);
            }
            let found = metadata::of_instance(&self.environment, &profiles, &self.fetcher).await;
            found.map_err(|why| {
                Error::NoCredentials(format!(
                    "checked the environment, profile {profile} and the instance metadata: {why}"
                ))
            })
        };
        let limit = if self.environment.is_personal { PERSONAL_TIMEOUT } else { SEARCH_TIMEOUT };
        let late = |_| Error::NoCredentials(format!("the search timed out after {limit:?}"));
        tokio::time::timeout(limit, search).await.map_err(late)?
    }

    fn of_environment(&self) -> Result<Option<Session>, String> {
        let names = ["AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY", "AWS_SESSION_TOKEN"];
        keys(names, |name| self.environment.get(name))
    }

    async fn of_web_identity(&self) -> Result<Option<Session>, String> {
        let get = |name| self.environment.get(name);
        let (Some(file), Some(arn)) = (get("AWS_WEB_IDENTITY_TOKEN_FILE"), get("AWS_ROLE_ARN"))
        else {
            return Ok(None);
        };
        let session_name = get("AWS_ROLE_SESSION_NAME").unwrap_or(SESSION_NAME);
        let role = Role { arn, session_name, external_id: None, duration: None, mfa: None };
        self.by_token(file, &role).await.map(Some)
    }

    async fn by_token(&self, file: &str, role: &Role<'_>) -> Result<Session, String> {
        let token =
            tokio::fs::read_to_string(file).await.map_err(|error| format!("{file}: {error}"))?;
        self.sts.assume_by_token(token.trim(), role).await
    }

    /// The credentials of a profile. One that was named must exist.
    async fn of_profile(
        &self,
        profiles: &Profiles,
        name: &str,
        named: bool,
    ) -> Result<Option<Session>, String> {
        match profiles.profile(name) {
            Some(section) => match self.of_section(profiles, name, section, MAX_SOURCE_PROFILES).await? {
                None if self.environment.is_personal => self.of_machine(profiles, section).await?.map(Some).ok_or_else(|| {
                    "it has no keys, SSO session, role or credential_process; to use this machine's \
                     role, set its credential_source to Ec2InstanceMetadata or EcsContainer".to_owned()
                }),
                found => Ok(found),
            },
            None if named => Err("the profile does not exist".to_owned()),
            None => Ok(None),
        }
    }

    /// The credentials of a profile's section; a role has precedence.
    fn of_section<'a>(
        &'a self,
        profiles: &'a Profiles,
        name: &'a str,
        section: &'a Section,
        depth: usize,
    ) -> BoxFuture<'a, Result<Option<Session>, String>> {
        Box::pin(async move {
            let get = |name: &str| {
                section.get(name).map(String::as_str).filter(|value| !value.is_empty())
            };
            let Some(arn) = get("role_arn") else { return self.own(profiles, name, section).await };
            let session_name = get("role_session_name").unwrap_or(SESSION_NAME);
            // What is no number doesn't count, as in other tools that read the file.
            let duration = get("duration_seconds").and_then(|seconds| seconds.parse().ok());
            let mut role =
                Role { arn, session_name, external_id: get("external_id"), duration, mfa: None };
            if let Some(file) = get("web_identity_token_file") {
                return self.by_token(file, &role).await.map(Some);
            }
            let by = match (get("source_profile"), get("credential_source")) {
                // A profile that is its own source has keys beside its role.
                (Some(source), _) if source == name => self.own(profiles, name, section).await?,
                (Some(source), _) => {
                    let section = profiles
                        .profile(source)
                        .ok_or_else(|| format!("the source profile {source} does not exist"))?;
                    let depth = depth.checked_sub(1).ok_or_else(|| {
                        "the source_profile chain is circular or too long".to_owned()
                    })?;
                    self.of_section(profiles, source, section, depth).await?
                }
                (None, Some("Environment")) => self.of_environment()?,
                (None, Some("EcsContainer" | "Ec2InstanceMetadata")) => {
                    self.of_machine(profiles, section).await?
                }
                (None, _) => {
                    return Err("the profile sets role_arn without a usable source_profile or \
                        credential_source"
                        .to_owned());
                }
            };
            let by = by.ok_or_else(|| {
                "can't assume the role: the profile's source_profile or credential_source \
                 provided no credentials"
                    .to_owned()
            })?;
            if let Some(serial) = get("mfa_serial").filter(|_| self.environment.is_personal) {
                role.mfa = Some((serial, person::mfa_code(serial).await?));
            }
            self.sts.assume(&by, &role).await.map(Some)
        })
    }

    /// The credentials of the container or the instance, if a profile's `credential_source` names it.
    async fn of_machine(
        &self,
        profiles: &Profiles,
        section: &Section,
    ) -> Result<Option<Session>, String> {
        let Self { environment, fetcher, .. } = self;
        match section.get("credential_source").map(String::as_str) {
            Some("EcsContainer") => metadata::of_container(environment, fetcher).await,
            Some("Ec2InstanceMetadata") => {
                metadata::of_instance(environment, profiles, fetcher).await.map(Some)
            }
            _ => Ok(None),
        }
    }

    /// The keys in a profile, or from its credential process or its sign-in.
    async fn own(
        &self,
        profiles: &Profiles,
        name: &str,
        section: &Section,
    ) -> Result<Option<Session>, String> {
        let get =
            |name: &str| section.get(name).map(String::as_str).filter(|value| !value.is_empty());
        let names = ["aws_access_key_id", "aws_secret_access_key", "aws_session_token"];
        if let Some(session) = keys(names, get)? {
            return Ok(Some(session));
        }
        let environment = &*self.environment;
        match get("credential_process") {
            Some(command) => {
                process::run(environment, "credential_process", command, &[]).await.map(Some)
            }
            None if environment.is_personal => {
                person::signed_in((environment, &self.sts), profiles, name, section).await
            }
            None => Ok(None),
        }
    }
}

/// Default name for sessions of roles.
const SESSION_NAME: &str = "turnpike";

/// The access key, its secret and its token, if they have one, by their names. A key without its
/// secret is a mistake: going on would find another identity.
fn keys<'v>(
    names: [&str; 3],
    get: impl Fn(&str) -> Option<&'v str>,
) -> Result<Option<Session>, String> {
    let [key, secret, token] = names;
    let Some(id) = get(key) else { return Ok(None) };
    let secret = get(secret).ok_or_else(|| format!("{key} is set, but {secret} is missing"))?;
    Ok(Some(Session::new(id, secret, get(token).map(str::to_owned), None)))
}

#[cfg(test)]
mod tests {

    use super::*;
    use crate::client::endpoints::Endpoints;
    use turnpike_observe::clock::Clock;

    fn chain(environment: Environment) -> Chain {
        let environment = Arc::new(environment);
        let fetcher = Arc::new(Fetcher::default());
        let endpoints = Arc::new(Endpoints::new(Arc::clone(&environment)));
        let sts = Sts {
            fetcher: Arc::clone(&fetcher),
            endpoints,
            clock: Clock::fixed(0),
            region: "us-east-1".into(),
        };
        Chain { environment, fetcher, sts }
    }

    /// The access key that is found, or the error's message.
    async fn found(environment: Environment) -> String {
        match chain(environment).find().await {
            Ok(session) => session.access_key_id,
            Err(error) => error.to_string(),
        }
    }

    #[tokio::test]
    async fn the_environment_comes_before_the_files() {
        let directory = tempfile::tempdir().expect("a directory");
        let file = |name: &str, text: &str| {
            let path = directory.path().join(name);
            std::fs::write(&path, text).expect("a file");
            path.to_str().expect("a path").to_owned()
        };
        let prints = r#"printf '{"Version": 1, "AccessKeyId": "P", "SecretAccessKey": "S"}'"#;
        let config = file(
            "config",
            &format!(
                "[profile printed]\ncredential_process = {prints}\n[profile failing]\ncredential_process = exit 3\n\
                 [profile endless]\nrole_arn = arn:aws:iam::1:role/r\nsource_profile = more\n\
                 [profile more]\nrole_arn = arn:aws:iam::1:role/r\nsource_profile = endless\n\
                 [profile alone]\nrole_arn = arn:aws:iam::1:role/r\n[profile empty]\nregion = x\n\
                 [profile half]\naws_access_key_id = H\ncredential_process = {prints}\n"
            ),
        );
        let credentials =
            file("credentials", "[default]\naws_access_key_id = F\naws_secret_access_key = S\n");
        let (both, none) = (("E", "S"), ("", ""));
        for (profile, (key, secret), expected) in [
            ("", both, "E"),
            ("", none, "F"),
            ("", ("", "S"), "F"),
            (
                "",
                ("E", ""),
                "failed to get AWS credentials from the environment: AWS_ACCESS_KEY_ID is set, but \
                 AWS_SECRET_ACCESS_KEY is missing",
            ),
            ("printed", both, "E"),
            ("printed", none, "P"),
            (
                "half",
                none,
                "failed to get AWS credentials from the profile half: aws_access_key_id is set, \
                 but aws_secret_access_key is missing",
            ),
            (
                "failing",
                none,
                "failed to get AWS credentials from the profile failing: credential_process \
                 failed with exit status: 3",
            ),
            (
                "endless",
                none,
                "failed to get AWS credentials from the profile endless: the source_profile chain \
                 is circular or too long",
            ),
            (
                "alone",
                none,
                "failed to get AWS credentials from the profile alone: the profile sets role_arn \
                 without a usable source_profile or credential_source",
            ),
            (
                "none",
                none,
                "failed to get AWS credentials from the profile none: the profile does not exist",
            ),
            (
                "empty",
                none,
                "no AWS credentials were found: checked the environment, profile empty and the \
                 instance metadata: the instance metadata service is disabled",
            ),
        ] {
            let environment = Environment::from([
                ("AWS_ACCESS_KEY_ID", key),
                ("AWS_SECRET_ACCESS_KEY", secret),
                ("AWS_PROFILE", profile),
                ("AWS_CONFIG_FILE", &config),
                ("AWS_SHARED_CREDENTIALS_FILE", &credentials),
                ("AWS_EC2_METADATA_DISABLED", "true"),
            ]);
            assert_eq!(found(environment).await, expected, "{profile}");
        }
    }
}

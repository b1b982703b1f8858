//! The method that a portal has published: its requirements, its address, and the check that a
//! request reaches no other method.

use std::ptr;
use std::sync::Arc;

use crate::execute::address;
use crate::stage::{CompiledMethod, CompiledStage, Deployed, Directory, Side};
use turnpike_mapping::parameters::Source;
use turnpike_model::http::DEFAULT;
use turnpike_model::id::{ApiId, StageName};
use turnpike_model::key_sources::KeySource;
use turnpike_model::rest::{ApiKeySource, AuthorizationType, Verb};

/// A method of a stage, as a portal has published it.
#[derive(Clone, Debug)]
pub struct Target {
    /// The API.
    pub api: ApiId,
    /// The stage.
    pub stage: StageName,
    /// The resource's path, with its variables.
    pub path: String,
    /// The method's verb, or `ANY`.
    pub verb: Verb,
    /// The host of the API's default endpoint, without a port.
    pub host: String,
}

/// The credentials that the deployed method requires.
#[derive(Clone, Debug, Default)]
pub struct Requirements {
    /// Whether callers must send an API key.
    pub api_key: bool,
    /// How callers send the key, if the API names its key sources.
    pub key_source: Option<KeySource>,
    /// The headers that the authorizer reads.
    pub headers: Vec<String>,
    /// The query parameters that the authorizer reads.
    pub query: Vec<String>,
}

/// The reason why a call is not made.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Rejection {
    /// The stage no longer serves the method.
    NotDeployed,
    /// The API is a WebSocket API.
    WebSocket,
    /// The API is private.
    Private,
    /// The method requires a signature.
    Signed,
    /// The default endpoint is disabled, and no domain name is open to callers without a
    /// certificate.
    NoAddress,
    /// The request would not be routed to the published method.
    OtherMethod,
}

impl Target {
    /// The credentials that the method requires now, on either side of a canary.
    pub fn requirements(&self, directory: &Directory) -> Result<Requirements, Rejection> {
        let stage = self.stage(directory)?;
        if is_endpoint_disabled(&stage) && self.entrances(directory).is_empty() {
            return Err(Rejection::NoAddress);
        }
        let mut found = Requirements::default();
        for side in sides(&stage) {
            let Some(method) = side.declared(&self.path, self.verb) else { continue };
            let has_token = matches!(
                method.authorization,
                AuthorizationType::Jwt | AuthorizationType::CognitoUserPools
            );
            let is_token_holder = has_token && stage.usage_identifier.is_some();
            found.api_key |= method.api_key_required
                && side.key_source == ApiKeySource::Header
                && !is_token_holder;
            let source =
                side.key_sources.as_ref().map(|it| it.preferred(method.authorizer.is_some()));
            found.key_source = found.key_source.or(source);
            for source in method.authorizer.iter().flat_map(|it| it.sources.iter()) {
                let (names, name) = match source {
                    Source::Header(name) | Source::HeaderAll(name) => (&mut found.headers, name),
                    Source::Query(name) | Source::QueryAll(name) => (&mut found.query, name),
                    _ => continue,
                };
                if !names.iter().any(|known| known.eq_ignore_ascii_case(name)) {
                    names.push(name.clone());
                }
            }
        }
        Ok(found)
    }

    /// The host of a request to the stage, and the prefix of its path. If the default endpoint is
    /// disabled, the request enters through a domain name, and is subject to its routing.
    pub(super) fn address(&self, directory: &Directory) -> Result<(String, String), Rejection> {
        if is_endpoint_disabled(&*self.stage(directory)?) {
            return self.entrances(directory).into_iter().min().ok_or(Rejection::NoAddress);
        }
        let api = match address::of_host(&self.host, "/") {
            Some(_) => String::new(),
            None => format!("/_aws/execute-api/{}", self.api),
        };
        let prefix = match self.stage.as_str() {
            DEFAULT => api,
            stage => format!("{api}/{stage}"),
        };
        Ok((self.host.clone(), prefix))
    }

    /// Checks a located request. Both sides are checked, because an authorizer may still move the
    /// request to the other one. A canary without a matching method rejects the request itself.
    pub(super) fn admit(
        &self,
        stage: &CompiledStage,
        path: &str,
        verb: &str,
    ) -> Result<(), Rejection> {
        if stage.api != self.api || stage.name != self.stage {
            return Err(Rejection::OtherMethod);
        }
        self.check(stage)?;
        let is_published = |side: &Deployed| {
            let published = side.declared(&self.path, self.verb);
            side.matching(path, verb).map(|found| published.is_some_and(|it| ptr::eq(it, found)))
        };
        match sides(stage).map(is_published) {
            [Some(true), Some(true) | None] => Ok(()),
            _ => Err(Rejection::OtherMethod),
        }
    }

    fn stage(&self, directory: &Directory) -> Result<Arc<CompiledStage>, Rejection> {
        let stage = directory.find(self.api.as_str(), self.stage.as_str());
        let stage = stage.ok_or(Rejection::NotDeployed)?;
        self.check(&stage).map(|()| stage)
    }

    /// Rejects the kinds of APIs and methods that a portal must not call.
    fn check(&self, stage: &CompiledStage) -> Result<(), Rejection> {
        let methods = sides(stage).map(|side| side.declared(&self.path, self.verb));
        let is_signed = |it: &&CompiledMethod| it.authorization == AuthorizationType::AwsIam;
        if stage.base.routes.is_some() {
            Err(Rejection::WebSocket)
        } else if sides(stage).iter().any(|side| side.is_private) {
            Err(Rejection::Private)
        } else if methods[0].is_none() {
            Err(Rejection::NotDeployed)
        } else if methods.iter().flatten().any(is_signed) {
            Err(Rejection::Signed)
        } else {
            Ok(())
        }
    }

    fn entrances(&self, directory: &Directory) -> Vec<(String, String)> {
        directory.names().entrances(&self.api, &self.stage)
    }
}

/// The base and the canary. Without a canary, both are the base.
fn sides(stage: &CompiledStage) -> [&Deployed; 2] {
    [Side::Base, Side::Canary].map(|side| stage.deployed(side))
}

fn is_endpoint_disabled(stage: &CompiledStage) -> bool {
    !stage.only_hosts.is_empty() || sides(stage).iter().any(|side| side.endpoint_disabled)
}

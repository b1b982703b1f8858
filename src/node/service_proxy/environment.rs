//! The AWS credentials and endpoint variables of a function's environment.

use std::sync::Arc;

use super::Proxy;
use super::pass::{PATH, Pass};
use turnpike_aws::client::{As, CLUSTER_SERVICES, ClusterService, Session};
use turnpike_catalog::keys;
use turnpike_functions::{Credentials, CredentialsOf};
use turnpike_iam::{Issued, Untrusted};
use turnpike_model::id::ApiId;

/// The service that functions' roles have to trust.
const LAMBDA: &str = "lambda.amazonaws.com";
/// Duration of a function's session and pass, in seconds. Its environment is replaced in time.
const SESSION_SECONDS: i64 = 12 * 3600;
/// Time for which a pass outlives its environment, in seconds: the longest invocation.
const PASS_MARGIN: i64 = 900;
/// The access key of a function without credentials. An SDK makes no call without one.
pub(super) const PLACEHOLDER: &str = "TURNPIKEPLACEHOLDER0";
/// The end of a regular expression for AWS's hosts, in the syntax of both Python and JavaScript.
const AWS_DOMAINS: &str = r"(amazonaws\.(com|com\.cn|eu)|api\.aws)$";

impl Proxy {
    /// The credentials of a function, with the variables that lead its SDK to the services.
    pub(super) async fn credentials(
        &self,
        role: String,
        function: String,
    ) -> Result<Option<Credentials>, String> {
        let expires = self.node.iam.now() + SESSION_SECONDS;
        let pass = Pass { role, function, expires: expires + PASS_MARGIN };
        let own = match self.node.credentials {
            CredentialsOf::Cluster => self.cluster_session(&pass).map_err(|it| it.to_string())?,
            CredentialsOf::Node | CredentialsOf::Role => None,
        };
        let is_own = own.is_some();
        let session = match own {
            Some(session) => Arc::new(session),
            None => match self.outside_session(&pass.role).await? {
                Some(session) => session,
                None if self.emulated.any() => {
                    Arc::new(Session::new(PLACEHOLDER, PLACEHOLDER, None, None))
                }
                None => return Ok(None),
            },
        };
        let (catalog, control) = (self.node.catalog.clone(), self.node.control.clone());
        Ok(Some(Credentials {
            access_key_id: session.access_key_id.clone(),
            secret_access_key: session.secret_access_key.clone(),
            session_token: session.token.clone(),
            expires: Some(session.expires.map_or(expires, |own| own.min(expires))),
            endpoint: is_own.then(|| format!("http://{}", self.node.local.admin)),
            api_hosts: Arc::new(move |api| {
                let id = ApiId::new(api);
                let is_here = catalog
                    .read(|it| it.exists(&keys::rest_api(&id)) || it.exists(&keys::api(&id)));
                Some(control.local_endpoint(api).filter(|_| is_here)?.host)
            }),
            defaults: self.variables(&pass, is_own.then_some(&*session)),
        }))
    }

    /// A session of the function's role, if the cluster has that role.
    pub(super) fn cluster_session(&self, pass: &Pass) -> Result<Option<Session>, Untrusted> {
        let issued = self.node.iam.assume_for(LAMBDA, &pass.role, &pass.function, SESSION_SECONDS);
        Ok(issued?.map(|Issued { credentials: key, token, expires }| {
            Session::new(key.access_key_id, key.secret_access_key, Some(token), Some(expires))
        }))
    }

    /// The credentials for services outside the cluster, if the operator gives functions any.
    async fn outside_session(&self, role: &str) -> Result<Option<Arc<Session>>, String> {
        let (aws, region) = (&self.node.aws, &self.node.region);
        let session = match self.node.credentials {
            CredentialsOf::Cluster => return Ok(None),
            CredentialsOf::Node => aws.session(As::Node).await,
            CredentialsOf::Role if self.emulated.any() => aws.role_session(role, region).await,
            CredentialsOf::Role => aws.session(As::Role(role)).await,
        };
        let session = session.map_err(|error| error.to_string())?;
        Ok(Some(session).filter(|session| !Arc::ptr_eq(session, &aws.placeholder())))
    }

    /// The origin for the URLs that a function presigns, if the cluster would accept them. Unlike the
    /// proxy's, it is the same after a restart.
    fn s3_origin(&self, session: &Session) -> Option<String> {
        let control = Some(&self.node.control).filter(|it| it.forwards)?;
        self.node.aws.endpoint("s3", &control.region).ok().filter(|it| it.is_emulator())?;
        let caller = self.node.iam.caller(&session.access_key_id, session.token.as_deref()).ok()?;
        let origin = control
            .s3_url
            .as_ref()
            .map_or_else(|| format!("http://{}", self.node.local.admin), ToString::to_string);
        ["s3:GetObject", "s3:PutObject"]
            .iter()
            .any(|it| caller.may_be_allowed(it))
            .then_some(origin)
    }

    /// `own` is the function's session, if the cluster has issued it.
    fn variables(&self, pass: &Pass, own: Option<&Session>) -> Vec<(String, String)> {
        let (own_key, s3) =
            (own.map(|it| &it.access_key_id), own.and_then(|it| self.s3_origin(it)));
        let (emulated, local) = (&self.emulated, self.node.local);
        let plain = format!("http://{}", local.proxy);
        let proxy = format!("{plain}{PATH}{}", self.passes.issue(pass));
        let mut variables = vec![("TURNPIKE_SERVICE_PROXY".to_owned(), proxy.clone())];
        variables.extend(own_key.map(|key| ("TURNPIKE_PROXIED_KEY".to_owned(), key.clone())));
        variables.extend(s3.clone().map(|origin| ("TURNPIKE_PROXIED_S3".to_owned(), origin)));
        let mut endpoint = |name: &str, url: &str| {
            variables.push((format!("AWS_ENDPOINT_URL_{name}"), url.to_owned()));
        };
        // Without an emulator, a function may call these services at AWS with keys of its own. The
        // bootstraps redirect only the calls that the cluster's key signs.
        if emulated.any() {
            let admin = format!("http://{}", local.admin);
            for name in CLUSTER_SERVICES.map(|service| service.setting) {
                // A parameter may be at the emulator, which only the proxy knows.
                let is_direct = own_key.is_some() && name != "SSM";
                endpoint(name, if is_direct { &admin } else { &proxy });
            }
        }
        if own_key.is_some() || emulated.any() {
            endpoint("APIGATEWAYMANAGEMENTAPI", &proxy);
        }
        let names = emulated.services.iter().flat_map(|(_, names)| names).map(String::as_str);
        for name in names.chain(emulated.all.then_some("S3")) {
            // The pass must not become a part of presigned URLs.
            endpoint(name, if name == "S3" { s3.as_ref().unwrap_or(&plain) } else { &proxy });
        }
        if emulated.all {
            variables.push(("AWS_ENDPOINT_URL".to_owned(), proxy));
        }
        if emulated.any() {
            variables.push(("TURNPIKE_PROXIED_HOSTS".to_owned(), self.proxied_hosts()));
        }
        variables
    }

    /// A regular expression for the AWS hosts that the bootstraps redirect.
    fn proxied_hosts(&self) -> String {
        if self.emulated.all {
            // These hosts are not endpoints of AWS's APIs.
            return format!(
                r"^(?!checkip\.|ip-ranges\.|truststore\.|.*\.(elb|compute|compute-1)\.).*\.{AWS_DOMAINS}"
            );
        }
        let outside = self.emulated.services.iter().map(|(name, _)| *name);
        // Older SDKs call SQS at `queue.amazonaws.com`.
        let legacy = outside.clone().any(|name| name == "sqs").then_some("queue");
        let names: Vec<&str> =
            outside.chain(legacy).chain(ClusterService::signing_names()).collect();
        let names = names.join("|").replace('.', r"\.");
        format!(r"(^|\.)({names})(-fips|-[a-z]{{2}}-[a-z]+-\d)?\.(.+\.)?{AWS_DOMAINS}")
    }
}

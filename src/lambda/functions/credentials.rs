//! AWS credentials of functions' processes.

use std::fmt;
use std::pin::Pin;
use std::str::FromStr;
use std::sync::Arc;

use turnpike_model::rest::Strings;

/// Whose AWS credentials functions get.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum CredentialsOf {
    /// Those of the function's execution role, if the cluster has it. Otherwise none.
    #[default]
    Cluster,
    /// The node's own.
    Node,
    /// Those of the function's execution role, which the node assumes.
    Role,
}

impl FromStr for CredentialsOf {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        match text {
            "none" => Ok(Self::Cluster),
            "node" => Ok(Self::Node),
            "role" => Ok(Self::Role),
            _ => Err("expected none, node or role".to_owned()),
        }
    }
}

/// AWS credentials.
#[derive(Clone)]
pub struct Credentials {
    /// The access key ID.
    pub access_key_id: String,
    /// The secret access key.
    pub secret_access_key: String,
    /// The session token of temporary credentials.
    pub session_token: Option<String>,
    /// Time of expiry in seconds since 1970, if they expire.
    pub expires: Option<i64>,
    /// The URL of the services that know them, if those are the cluster's own.
    pub endpoint: Option<String>,
    /// Further variables that lead the function's SDK to the node's services.
    pub defaults: Vec<(String, String)>,
    /// Finds the hosts that replace AWS's in the function's variables.
    pub api_hosts: ApiHosts,
}

/// Returns the local host of an API by its ID, if it has one.
type ApiHosts = Arc<dyn Fn(&str) -> Option<String> + Send + Sync>;

/// The services that go to [`Credentials::endpoint`] even if a function sets `AWS_ENDPOINT_URL`.
const OWN_SERVICES: [&str; 6] =
    ["API_GATEWAY", "APIGATEWAYV2", "CLOUDWATCH_LOGS", "IAM", "LAMBDA", "STS"];

/// Gets the credentials of a function by the ARN of its execution role and its name, if it has any,
/// or says why it can't.
pub type CredentialsSource = Arc<
    dyn Fn(
            String,
            String,
        ) -> Pin<Box<dyn Future<Output = Result<Option<Credentials>, String>> + Send>>
        + Send
        + Sync,
>;

/// Leaves out the secrets.
impl fmt::Debug for Credentials {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Credentials")
            .field("access_key_id", &self.access_key_id)
            .field("expires", &self.expires)
            .finish_non_exhaustive()
    }
}

impl Credentials {
    /// The environment variables in which Lambda passes them on.
    pub(super) fn variables(&self) -> Vec<(&'static str, String)> {
        let token = self.session_token.clone().map(|token| ("AWS_SESSION_TOKEN", token));
        let keys = [
            ("AWS_ACCESS_KEY_ID", self.access_key_id.clone()),
            ("AWS_SECRET_ACCESS_KEY", self.secret_access_key.clone()),
        ];
        keys.into_iter().chain(token).collect()
    }

    /// The variables with endpoints, which the function's `own` take precedence over.
    pub(super) fn endpoints(&self, own: &Strings) -> impl Iterator<Item = (String, String)> {
        // SDKs would prefer a variable for one service to the function's own for all services.
        let has_endpoint = own.contains_key("AWS_ENDPOINT_URL");
        let defaults = self
            .defaults
            .iter()
            .filter(move |(name, _)| !(has_endpoint && name.starts_with("AWS_ENDPOINT_URL")));
        let endpoint = self.endpoint.clone();
        let named = |url: String| {
            OWN_SERVICES.map(|service| (format!("AWS_ENDPOINT_URL_{service}"), url.clone()))
        };
        endpoint.into_iter().flat_map(named).chain(defaults.cloned())
    }
}

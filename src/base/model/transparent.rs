//! The settings of a transparent API: an HTTP API that passes messages on as a reverse proxy does,
//! without AWS's limits and rewrites (docs/services.md).

use std::time::Duration;

use crate::rest::{Strings, spelled};
use crate::text::is_alphanumeric_or;

/// The tag that makes an HTTP API transparent, with the value `on`.
pub const TRANSPARENT_TAG: &str = "turnpike:transparent";
/// The tag that limits the size of a request's body, in MiB.
pub const MAX_REQUEST_TAG: &str = "turnpike:max-request-mib";
/// The tag that limits the silence of a backend or a caller, in seconds.
pub const TIMEOUT_TAG: &str = "turnpike:timeout-seconds";
/// The tag that names a [`BackendHost`].
pub const BACKEND_HOST_TAG: &str = "turnpike:backend-host";
/// The tag that names the header for the backend's own credential.
pub const CREDENTIAL_TAG: &str = "turnpike:backend-credential-header";
/// The tags that act only together with [`TRANSPARENT_TAG`].
pub const DEPENDENT_TAGS: [&str; 4] =
    [MAX_REQUEST_TAG, TIMEOUT_TAG, BACKEND_HOST_TAG, CREDENTIAL_TAG];

/// The key of the response mappings for every status that has none of its own.
pub const ANY_STATUS: &str = "default";

/// The highest value of [`MAX_REQUEST_TAG`], which is 1 TiB.
pub const MAX_REQUEST_MIB: u32 = 1 << 20;
/// The highest value of [`TIMEOUT_TAG`], which is a week.
pub const MAX_TIMEOUT_SECONDS: u32 = 604_800;
/// The limit of a request's body for an API without [`MAX_REQUEST_TAG`], in bytes.
pub const DEFAULT_REQUEST: u64 = 10 << 30;
/// The value of [`TIMEOUT_TAG`] for an API without the tag.
pub const DEFAULT_TIMEOUT: Duration = Duration::from_secs(3600);

/// Maximum length of a label of a host name.
const MAX_LABEL: usize = 63;
/// The headers that frame or route a request, or that stop request loops.
const NOT_FOR_CREDENTIALS: [&str; 11] = [
    "connection",
    "content-length",
    "expect",
    "host",
    "keep-alive",
    "te",
    "trailer",
    "transfer-encoding",
    "upgrade",
    "via",
    "x-amzn-trace-id",
];

spelled!(
    /// The value of `Host` that a backend gets.
    BackendHost {
        /// The host that the caller used.
        Public = "public",
        /// The host in the backend's URL.
        Own = "own",
    }
);

/// The settings in the tags of a transparent API.
#[derive(Clone, Debug, PartialEq)]
pub struct Transparency {
    /// Maximum length of a request's body, in bytes.
    pub max_request: u64,
    /// The timeout, if the operator has chosen one.
    pub timeout: Option<Duration>,
    /// The `Host` for backends, if the operator has chosen one.
    pub host: Option<BackendHost>,
    /// The header that gets the backend's own credential.
    pub credential_header: Option<String>,
}

impl Transparency {
    /// Reads an API's tags. Returns `None` if the API is not transparent.
    pub fn of(tags: &Strings) -> Option<Self> {
        let number = |tag: &str| tags.get(tag)?.parse::<u32>().ok().map(u64::from);
        is_transparent(tags).then(|| Self {
            max_request: number(MAX_REQUEST_TAG).map_or(DEFAULT_REQUEST, |it| it << 20),
            timeout: number(TIMEOUT_TAG).map(Duration::from_secs),
            host: tags.get(BACKEND_HOST_TAG).and_then(|it| BackendHost::parse(it)),
            credential_header: tags.get(CREDENTIAL_TAG).cloned(),
        })
    }
}

/// Whether an API has the tag that makes it transparent.
pub fn is_transparent(tags: &Strings) -> bool {
    tags.get(TRANSPARENT_TAG).is_some_and(|it| it == "on")
}

/// Whether a header can carry a backend's credential.
pub fn is_credential_header(name: &str) -> bool {
    !name.is_empty()
        && is_alphanumeric_or(name, "-_")
        && !NOT_FOR_CREDENTIALS.iter().any(|reserved| reserved.eq_ignore_ascii_case(name))
}

/// The name of the parameter that stores the credential of an API's backend. The name is fixed,
/// because an API's editor could otherwise have any parameter sent to a server of their choice.
pub fn credential_parameter(api: &str) -> String {
    format!("{CREDENTIAL_FOLDER}{api}/backend-credential")
}

/// The description of a version of that parameter that is only for a stage, or for the backend at an
/// origin. A version with any other description is for all of them.
pub fn credential_scope(stage: Option<&str>, origin: Option<&str>) -> String {
    format!("For the stage {} and the backend {}", stage.unwrap_or("*"), origin.unwrap_or("*"))
}

/// The stage and the origin in a [`credential_scope`].
pub fn parse_credential_scope(description: &str) -> (Option<&str>, Option<&str>) {
    let both = description
        .strip_prefix("For the stage ")
        .and_then(|it| it.split_once(" and the backend "));
    let (stage, origin) = both.unzip();
    (stage.filter(|it| *it != "*"), origin.filter(|it| *it != "*"))
}

/// The start of the names of all parameters that store a backend's credential.
pub const CREDENTIAL_FOLDER: &str = "/turnpike/apis/";

/// The first label of the host whose root is a stage. Returns `None` if a host name cannot contain
/// the stage's name.
pub fn stage_label(api: &str, stage: &str) -> Option<String> {
    let is_valid = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '-';
    let label = format!("{api}-{stage}");
    (label.chars().all(is_valid) && label.len() <= MAX_LABEL && !label.ends_with('-'))
        .then_some(label)
}

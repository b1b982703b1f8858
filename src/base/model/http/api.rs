//! An API of V2, without the parts that belong to it.

use serde::{Deserialize, Serialize};

use super::{Cors, Integration, Protocol};
use crate::id::{ApiId, is_url_id};
use crate::rest::{IpAddressType, Strings, TransferMode};
use crate::transparent::is_transparent;

/// The tag of an HTTP API that sets the default transfer mode of its `HTTP_PROXY` integrations.
/// AWS's clients can set a tag, but do not know an integration's own member.
pub const TRANSFER_MODE_TAG: &str = "turnpike:response-transfer-mode";

/// An API of V2.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Api {
    /// Its id, the first label of its host name.
    pub id: ApiId,
    /// Its name; two APIs may have the same.
    pub name: String,
    /// The protocol.
    pub protocol: Protocol,
    /// The description.
    pub description: Option<String>,
    /// A version, as its owner named it.
    pub version: Option<String>,
    /// Time of creation, in seconds since 1970.
    pub created: i64,
    /// The expression that selects a message's route.
    pub route_selection_expression: String,
    /// The source of callers' API keys.
    pub api_key_selection_expression: String,
    /// Whether the `execute-api` host is refused, so that only custom domain names reach it.
    pub disable_execute_api_endpoint: bool,
    /// Whether schemas of models are accepted without validation; absent if it was never set.
    pub disable_schema_validation: Option<bool>,
    /// The IP versions.
    pub ip_address_type: IpAddressType,
    /// Tags.
    pub tags: Strings,
    /// The region that it was created in; absent if it follows the cluster's.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub region: Option<String>,
    /// The CORS configuration of an HTTP API.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cors: Option<Cors>,
    /// If the API is a service, the name of its file.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub file: Option<String>,
}

impl Api {
    /// Whether the API passes messages on as a reverse proxy does.
    pub fn is_transparent(&self) -> bool {
        self.file.is_some() || (self.protocol == Protocol::Http && is_transparent(&self.tags))
    }

    /// The owner of the API, if it is a service.
    pub fn owner(&self) -> Option<FileOwner> {
        Some(FileOwner { service: self.name.clone(), file: self.file.clone()? })
    }

    /// The transfer mode of an HTTP API's integration, if it or the API's tag has one.
    pub fn transfer_mode_of(&self, integration: &Integration) -> Option<TransferMode> {
        let of_tag = || TransferMode::parse(self.tags.get(TRANSFER_MODE_TAG)?);
        integration
            .transfer_mode
            .or_else(of_tag)
            .filter(|_| integration.can_stream() || is_url_id(self.id.as_str()))
    }
}

/// The service to which a resource belongs.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct FileOwner {
    /// The service's name; empty for what several services share.
    pub service: String,
    /// The name of the file from which the service was last applied.
    pub file: String,
}

impl FileOwner {
    /// The error for a call that would change the resource.
    pub fn refusal(&self) -> String {
        let Self { service, file } = self;
        if service.is_empty() {
            return format!(
                "The file {file} manages this resource, so this call cannot change it. Edit the file and run \
                 `turnpike apply`."
            );
        }
        format!(
            "The file {file} manages the service {service}, so this call cannot change it. Edit the \
             file and run `turnpike apply`, or remove the service with `turnpike delete {service}`."
        )
    }
}

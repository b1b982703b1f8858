//! A REST API, without its resources.

use serde::{Deserialize, Serialize};

use super::{Strings, spelled};
use crate::id::{ApiId, ResourceId};

/// A REST API.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct RestApi {
    /// Its id, the first label of its host name.
    pub id: ApiId,
    /// Its name; two APIs may have the same.
    pub name: String,
    /// The description.
    pub description: Option<String>,
    /// A version, as its owner named it.
    pub version: Option<String>,
    /// Time of creation, in seconds since 1970.
    pub created: i64,
    /// The source of callers' API keys.
    pub api_key_source: ApiKeySource,
    /// Media types that are bytes rather than text, patterns like `image/*` among them.
    pub binary_media_types: Vec<String>,
    /// Minimum size of responses that are compressed, in bytes; absent if none are.
    pub minimum_compression_size: Option<u32>,
    /// The endpoint for callers.
    pub endpoint: Endpoint,
    /// Its resource policy, a JSON text.
    pub policy: Option<String>,
    /// The TLS policy of its endpoint, as its owner named it.
    #[serde(default)]
    pub security_policy: Option<String>,
    /// How strictly its endpoint verifies the host name of a request.
    #[serde(default)]
    pub endpoint_access_mode: Option<EndpointAccessMode>,
    /// Whether the `execute-api` host is refused, so that only custom domain names reach it.
    pub disable_execute_api_endpoint: bool,
    /// Tags.
    pub tags: Strings,
    /// The region that it was created in; absent if it follows the cluster's.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub region: Option<String>,
    /// The resource `/`.
    pub root: ResourceId,
}

/// The endpoint of an API.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Endpoint {
    /// Edge-optimized, regional or private.
    pub kind: EndpointType,
    /// The IP versions.
    pub ip_address_type: IpAddressType,
    /// VPC endpoints of a private API.
    pub vpc_endpoint_ids: Vec<String>,
}

spelled!(
    /// The source of callers' API keys.
    ApiKeySource {
        /// In the `X-API-Key` header.
        Header = "HEADER",
        /// In the authorizer's response.
        Authorizer = "AUTHORIZER",
    }
);

spelled!(
    /// How strictly an endpoint verifies the host name of a request.
    EndpointAccessMode {
        /// The default checks.
        Basic = "BASIC",
        /// The host name must match the TLS server name.
        Strict = "STRICT",
    }
);

spelled!(
    /// Kinds of endpoints.
    EndpointType {
        /// One region.
        Regional = "REGIONAL",
        /// Through a content delivery network.
        Edge = "EDGE",
        /// From inside a private network only.
        Private = "PRIVATE",
    }
);

spelled!(
    /// IP versions that an endpoint speaks.
    IpAddressType {
        /// IPv4 alone.
        Ipv4 = "ipv4",
        /// IPv4 and IPv6.
        Dualstack = "dualstack",
    }
);

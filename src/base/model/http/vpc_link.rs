//! A VPC link of V2: the private network that integrations may call into.

use serde::{Deserialize, Serialize};

use crate::id::VpcLinkId;
use crate::rest::Strings;

/// A VPC link. Nodes call from their own network, whatever it names.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct VpcLink {
    /// The ID.
    pub id: VpcLinkId,
    /// Its name.
    pub name: String,
    /// When it was created, in seconds since 1970.
    pub created: i64,
    /// The IDs of its subnets: at least one.
    pub subnets: Vec<String>,
    /// The IDs of its security groups.
    pub security_groups: Vec<String>,
    /// Tags.
    pub tags: Strings,
}

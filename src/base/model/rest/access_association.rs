//! An access association: a VPC endpoint that may reach a private domain name.

use serde::{Deserialize, Serialize};

use super::Strings;
use crate::arn::Taggable;

/// An access association.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct AccessAssociation {
    /// Its own ARN, by which it is deleted and rejected.
    pub arn: String,
    /// The private domain name's ARN.
    pub domain_arn: String,
    /// The VPC endpoint's id.
    pub source: String,
    /// Tags.
    pub tags: Strings,
}

impl AccessAssociation {
    /// The label of the domain name.
    pub fn label(&self) -> Option<String> {
        match Taggable::parse(&self.domain_arn)? {
            Taggable::DomainName(label) => Some(label),
            _ => None,
        }
    }

    /// Whether the association belongs to the domain name with this label.
    pub fn is_of(&self, label: &str) -> bool {
        self.label().as_deref() == Some(label)
    }
}

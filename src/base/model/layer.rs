//! Lambda layers: those that the cluster publishes, and public ones whose content an operator
//! supplies.

use serde::{Deserialize, Serialize};

use super::arn;
use super::function::Policy;
pub use super::package::Content;
use crate::text::is_alphanumeric_or;

/// The wildcard for the region or the version of a supplied layer.
pub const ANY: &str = "*";
/// Maximum length of a layer's name, and of its ARN.
pub const MAX_NAME: usize = 140;

/// A layer. The document outlives its versions, because version numbers are never reused.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Layer {
    /// The layer's name.
    pub name: String,
    /// Number of the latest version that was published.
    pub published: u64,
}

/// A published version of a layer.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct LayerVersion {
    /// The version's ARN and archive.
    pub content: Content,
    /// The version number.
    pub number: u64,
    /// Time of publication, in milliseconds since 1970.
    pub created: u64,
    /// The publisher's description.
    pub description: String,
    /// The runtimes by which lists can be filtered.
    pub runtimes: Vec<String>,
    /// The architectures by which lists can be filtered.
    pub architectures: Vec<String>,
    /// The software license.
    pub license: Option<String>,
    /// The permissions of other accounts.
    pub policy: Policy,
}

/// The parts of a layer version's ARN.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct LayerArn<'a> {
    /// The partition, such as `aws`.
    pub partition: &'a str,
    /// The region, or [`ANY`].
    pub region: &'a str,
    /// The account that published the layer.
    pub account: &'a str,
    /// The layer's name.
    pub name: &'a str,
    /// The version number, or [`ANY`].
    pub version: &'a str,
}

/// Returns `true` if the string is a valid name for a layer.
pub fn is_name(text: &str) -> bool {
    (1..=MAX_NAME).contains(&text.len()) && is_alphanumeric_or(text, "-_")
}

impl<'a> LayerArn<'a> {
    /// Parses an ARN without wildcards.
    pub fn parse(text: &'a str) -> Option<Self> {
        Self::parse_pattern(text).filter(|arn| arn.region != ANY && arn.version != ANY)
    }

    /// Parses an ARN whose region and version may be [`ANY`].
    pub fn parse_pattern(text: &'a str) -> Option<Self> {
        let ["arn", partition, "lambda", region, account, "layer", name, version] =
            text.splitn(8, ':').collect::<Vec<_>>()[..]
        else {
            return None;
        };
        let is_number = version.parse::<u64>().is_ok_and(|it| it.to_string() == version);
        let is_valid = is_name(partition)
            && (region == ANY || is_name(region) && arn::is_partition_of(partition, region))
            && arn::is_account(account)
            && is_name(name)
            && (version == ANY || is_number);
        is_valid.then_some(Self { partition, region, account, name, version })
    }

    /// The patterns that match this ARN, from the most specific to the most general.
    pub fn patterns(&self) -> [String; 4] {
        let Self { partition, region, account, name, version } = *self;
        [(region, version), (ANY, version), (region, ANY), (ANY, ANY)].map(|(region, version)| {
            format!("arn:{partition}:lambda:{region}:{account}:layer:{name}:{version}")
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_region_and_the_version_may_be_wildcards() {
        for (text, is_arn, is_pattern) in [
            ("arn:aws:lambda:eu-west-1:017000801446:layer:Tools-x86_64:7", true, true),
            ("arn:aws:lambda:*:017000801446:layer:Tools:7", false, true),
            ("arn:aws:lambda:eu-west-1:017000801446:layer:Tools:*", false, true),
            ("arn:aws:lambda:eu-west-1:*:layer:Tools:7", false, false),
            ("arn:aws:lambda:eu-west-1:017000801446:layer:Tools*:7", false, false),
            ("arn:aws:lambda:eu-west-1:017000801446:layer:Tools:+7", false, false),
            ("arn:aws:lambda:eu-west-1:017000801446:layer:Tools", false, false),
            ("arn:aws:lambda:eu-west-1:017000801446:function:Tools:7", false, false),
        ] {
            let parsed = (LayerArn::parse(text).is_some(), LayerArn::parse_pattern(text).is_some());
            assert_eq!(parsed, (is_arn, is_pattern), "{text}");
        }
    }
}

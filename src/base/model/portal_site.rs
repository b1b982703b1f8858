//! The published form of a portal: the snapshot that nodes serve, and its host names.
//!
//! Times are in seconds since 1970.

use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::id::{ApiId, StageName};
use crate::json::{items, text};
use crate::portal::{EndpointPage, ProductPage};
use crate::rest::Strings;

/// Lifetime of a preview, in seconds.
pub const PREVIEW_LIFETIME: i64 = 3600;
/// The query parameter that carries the token of a preview.
pub const PREVIEW_TOKEN: &str = "preview";

/// The tag that marks the product of a stage. Its value is `API/STAGE`.
pub const STAGE_TAG: &str = "turnpike-stage";
/// The tag of a product that chooses the address of its stages.
pub const ADDRESS_TAG: &str = "turnpike:address";

/// One of the two sites of a portal.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Slot {
    /// The site that PublishPortal creates.
    Live,
    /// The site that PreviewPortal creates.
    Preview,
}

/// The state of a site after the last attempt to publish it.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct SiteState {
    /// The release that nodes serve. A failed attempt keeps the previous release.
    pub release: Option<Release>,
    /// Whether the last attempt failed.
    pub has_failed: bool,
    /// The reason for the failure, or the parts that the attempt left out.
    pub problems: Vec<String>,
    /// Likely mistakes in the content that was published.
    #[serde(default)]
    pub warnings: Vec<String>,
}

/// The metadata of a [`Publication`], which nodes read without decoding the content.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Release {
    /// A random ID.
    pub id: String,
    /// Time of creation.
    pub created: i64,
    /// The custom domain name, in lowercase. It replaces the default name.
    pub domain: Option<String>,
    /// Whether the publication has a logo.
    pub has_logo: bool,
}

/// The claim of a published portal to a custom domain name.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct PortalDomain {
    /// The portal's ID.
    pub portal: String,
    /// The ARN of the certificate that nodes present for the name.
    pub certificate_arn: String,
}

/// The snapshot of a portal's settings and content.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Publication {
    /// The display name.
    pub name: String,
    /// The description.
    pub description: Option<String>,
    /// The valid members of `customColors`.
    pub colors: Strings,
    /// The members of `cognitoConfig`. If they are set, all content requires a sign-in.
    pub user_pool: Option<Strings>,
    /// The logo.
    pub logo: Option<Logo>,
    /// The products, in display order.
    pub products: Vec<PublishedProduct>,
}

/// A portal's logo.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Logo {
    /// The media type, as detected from the content.
    pub content_type: String,
    /// The image, in Base64.
    pub data: String,
}

/// A product in a publication.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct PublishedProduct {
    /// The product's ID.
    pub id: String,
    /// The display name.
    pub name: String,
    /// The description.
    pub description: Option<String>,
    /// The page whose text appears in the product's overview.
    pub overview: Option<ProductPage>,
    /// The other Markdown pages, in display order.
    pub pages: Vec<ProductPage>,
    /// The endpoint pages, in display order.
    pub sections: Vec<Section>,
    /// The stages that the endpoint pages document.
    pub stages: Vec<PublishedStage>,
}

/// A named group of endpoint pages.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Section {
    /// The heading.
    pub name: String,
    /// The pages, in display order.
    pub endpoints: Vec<PublishedEndpoint>,
}

/// An endpoint page in a publication.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct PublishedEndpoint {
    /// The override `operationName`, or else the operation's title.
    pub title: String,
    /// The page at the time of publishing.
    pub page: EndpointPage,
}

/// A stage in a published product.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct PublishedStage {
    /// The API.
    pub api: ApiId,
    /// The stage's name.
    pub stage: StageName,
    /// An OpenAPI document with only the operations that the product publishes.
    pub document: Value,
    /// The address that pages show.
    #[serde(default)]
    pub address: StageAddress,
}

/// An address of a stage. Nodes add the scheme and the port from their own settings.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub enum StageAddress {
    /// The API's default endpoint.
    #[default]
    Default,
    /// A custom domain name, and a path that is empty or starts with a slash.
    Mapping(String, String),
    /// A URL that the seller has specified.
    Url(String),
}

impl Release {
    /// The text whose keyed hash is the token of a preview. The token itself is never stored.
    pub fn token_source(&self) -> String {
        format!("portal-preview/{}", self.id)
    }

    /// Whether the release, as a preview, has expired at `now`.
    pub fn has_expired(&self, now: i64) -> bool {
        now >= self.created + PREVIEW_LIFETIME
    }
}

impl PublishedProduct {
    /// All endpoint pages, in display order.
    pub fn endpoints(&self) -> impl Iterator<Item = &PublishedEndpoint> {
        self.sections.iter().flat_map(|section| &section.endpoints)
    }

    /// The description of the tag after which a section is named, or an empty string.
    pub fn description_of(&self, section: &Section) -> &str {
        let mut tags = self.stages.iter().flat_map(|stage| items(&stage.document["tags"]));
        tags.find(|tag| tag["name"] == section.name).map_or("", |tag| text(&tag["description"]))
    }

    /// The stage that an endpoint page documents.
    pub fn stage_of(&self, page: &EndpointPage) -> Option<&PublishedStage> {
        self.stages.iter().find(|it| it.api == page.api && it.stage == page.stage)
    }
}

/// The default host name of a site below `domain`. With `is_one_label` the name adds only one
/// label, so that the wildcard record and certificate of `domain` cover it.
pub fn default_host(portal: &str, slot: Slot, domain: &str, is_one_label: bool) -> String {
    let preview = if slot == Slot::Preview { "-preview" } else { "" };
    format!("{portal}{preview}{}portal.{domain}", if is_one_label { '-' } else { '.' })
}

/// Parses a lowercase host in either form of [`default_host`], below any domain. The portal may not
/// exist.
pub fn parse_default_host(host: &str) -> Option<(&str, Slot)> {
    let (first, rest) = host.split_once('.')?;
    let name = first.strip_suffix("-portal").or(rest.starts_with("portal.").then_some(first))?;
    Some(name.strip_suffix("-preview").map_or((name, Slot::Live), |id| (id, Slot::Preview)))
}

/// Parses a color of the form `#rgb` or `#rrggbb` into red, green and blue.
pub fn parse_color(text: &str) -> Option<[u8; 3]> {
    let digits =
        text.strip_prefix('#')?.chars().map(|digit| u8::try_from(digit.to_digit(16)?).ok());
    match digits.collect::<Option<Vec<_>>>()?[..] {
        [red, green, blue] => Some([red * 17, green * 17, blue * 17]),
        [a, b, c, d, e, f] => Some([a * 16 + b, c * 16 + d, e * 16 + f]),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn default_hosts_are_parsed_back() {
        for (slot, is_one_label, expected) in [
            (Slot::Live, false, "abc.portal.example.com"),
            (Slot::Live, true, "abc-portal.example.com"),
            (Slot::Preview, false, "abc-preview.portal.example.com"),
            (Slot::Preview, true, "abc-preview-portal.example.com"),
        ] {
            assert_eq!(default_host("abc", slot, "example.com", is_one_label), expected);
            assert_eq!(parse_default_host(expected), Some(("abc", slot)));
        }
        for host in ["localhost", "portal.example.com", "abc.execute-api.portal.example.com"] {
            assert_eq!(parse_default_host(host), None, "{host}");
        }
    }

    #[test]
    fn only_hexadecimal_colors_are_valid() {
        for (text, expected) in [
            ("#fA0", Some([255, 170, 0])),
            ("#0a10ff", Some([10, 16, 255])),
            ("0a10ff", None),
            ("#0a10f", None),
            ("#fff;}", None),
        ] {
            assert_eq!(parse_color(text), expected, "{text}");
        }
    }
}

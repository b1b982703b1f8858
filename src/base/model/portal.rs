//! Developer portals, the products that they include, and the pages of products.
//!
//! Times are in seconds since 1970.

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::id::{ApiId, StageName};
use crate::rest::{Strings, Verb, spelled};

/// Length of the IDs of portals, products and pages.
pub const ID_LENGTH: usize = 10;

/// The tag that states where a portal's TLS connections end. Its only value is [`TLS_AT_PROXY`].
pub const TLS_TAG: &str = "turnpike:tls";
/// The value of [`TLS_TAG`] for a proxy that terminates TLS without reporting it.
pub const TLS_AT_PROXY: &str = "proxy";

/// A portal.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Portal {
    /// The ID.
    pub id: String,
    /// Its name for visitors.
    pub name: String,
    /// The description.
    pub description: Option<String>,
    /// The members of `customColors`.
    pub colors: Strings,
    /// The members of `cognitoConfig`; a portal without them is open to everybody.
    pub user_pool: Option<Strings>,
    /// The members of `acmManaged`, if it has a domain name of its own.
    pub domain: Option<Strings>,
    /// The IDs of its products.
    pub products: Vec<String>,
    /// Where its logo is.
    pub logo_uri: Option<String>,
    /// The name of a monitor of CloudWatch RUM.
    pub monitor: Option<String>,
    /// When it was last changed.
    pub modified: i64,
    /// Whether it was published, and not disabled since.
    pub is_published: bool,
    /// When it was last published.
    pub published: Option<i64>,
    /// What was said of it then.
    pub published_description: Option<String>,
    /// Whether a preview was asked for since it was last published.
    pub wants_preview: bool,
    /// Tags.
    pub tags: Strings,
}

impl Portal {
    /// Whether a request that states no scheme counts as HTTPS.
    pub fn has_tls_proxy(&self) -> bool {
        self.tags.get(TLS_TAG).is_some_and(|value| value == TLS_AT_PROXY)
    }
}

/// A portal product: pages that belong together.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Product {
    /// The ID.
    pub id: String,
    /// Its name for visitors.
    pub name: String,
    /// The description.
    pub description: Option<String>,
    /// The order of its pages.
    pub order: Option<DisplayOrder>,
    /// The policy that shares it with other accounts.
    pub sharing_policy: Option<String>,
    /// When it was last changed.
    pub modified: i64,
    /// Tags.
    pub tags: Strings,
}

/// The order of a product's pages, by their IDs.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct DisplayOrder {
    /// The product page that comes first.
    pub overview: Option<String>,
    /// Product pages.
    pub pages: Vec<String>,
    /// Names of sections, each with its endpoint pages.
    pub sections: Vec<(String, Vec<String>)>,
}

/// A page of free text.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct ProductPage {
    /// The ID.
    pub id: String,
    /// The title.
    pub title: String,
    /// The text.
    pub body: String,
    /// When it was last changed.
    pub modified: i64,
}

/// A page about one deployed method of a REST API.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct EndpointPage {
    /// The ID.
    pub id: String,
    /// The API.
    pub api: ApiId,
    /// The stage.
    pub stage: StageName,
    /// The path of the method's resource.
    pub path: String,
    /// The method's verb.
    pub verb: Verb,
    /// The members of `overrides`.
    pub overrides: Strings,
    /// Whether visitors may call the method from the page.
    pub try_it: TryIt,
    /// When it was last changed.
    pub modified: i64,
}

spelled!(
    /// Whether visitors may call a method from its page.
    TryIt {
        /// They may.
        Enabled = "ENABLED",
        /// They may not.
        Disabled = "DISABLED",
    }
);

/// The input of CreatePortal for a public portal with the default domain name and colors.
pub fn new_portal(name: &str) -> Value {
    let colors = json!({
        "accentColor": "#2554d6",
        "backgroundColor": "#ffffff",
        "errorValidationColor": "#b91c1c",
        "headerColor": "#ffffff",
        "navigationColor": "#ffffff",
        "textColor": "#1c2028",
    });
    json!({
        "authorization": {"none": {}},
        "endpointConfiguration": {"none": {}},
        "portalContent": {"displayName": name, "theme": {"customColors": colors}},
    })
}

//! A site's stylesheet, script and logo. Their paths contain a hash, so browsers can cache them.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;

use crate::response::Response;
use crate::theme;
use turnpike_identity::sigv4::hex_sha256;
use turnpike_model::portal_site::Publication;

/// The parts of the stylesheet, which follow the portal's colors.
const STYLES: &[&str] = &[
    include_str!("site.css"),
    include_str!("account/account.css"),
    turnpike_reference::STYLE,
    include_str!("content/content.css"),
    include_str!("try_it/try_it.css"),
];
/// Length of the hash in a path, in hexadecimal digits.
const HASH_LENGTH: usize = 16;
/// The policy for an asset that is opened directly. An SVG logo keeps its styles, but runs no script.
const POLICY: &str =
    "default-src 'none'; style-src 'unsafe-inline'; frame-ancestors 'none'; sandbox";

/// The files that every page refers to.
pub(crate) struct Assets {
    pub(crate) stylesheet: Asset,
    pub(crate) script: Asset,
    pub(crate) logo: Option<Asset>,
}

/// An immutable file.
pub(crate) struct Asset {
    pub(crate) path: String,
    content_type: String,
    body: Bytes,
}

impl Assets {
    pub(crate) fn new(publication: &Publication) -> Self {
        let style = theme::variables(&publication.colors) + &STYLES.concat();
        let logo = publication.logo.as_ref().and_then(|logo| {
            Some(Asset::new("logo", &logo.content_type, STANDARD.decode(&logo.data).ok()?))
        });
        let stylesheet = Asset::new("site.css", "text/css; charset=utf-8", style.into());
        let script = Asset::new("copy.js", "text/javascript", include_bytes!("copy.js").into());
        Self { stylesheet, script, logo }
    }

    /// Serves the asset at a path, if there is one.
    pub(crate) fn serve(&self, path: &str) -> Option<Response> {
        let asset =
            self.logo.iter().chain([&self.stylesheet, &self.script]).find(|it| it.path == path)?;
        let response = Response::new(&asset.content_type, asset.body.clone())
            .with_header("cache-control", "public, max-age=31536000, immutable");
        Some(response.with_header("content-security-policy", POLICY))
    }
}

impl Asset {
    fn new(name: &str, content_type: &str, body: Vec<u8>) -> Self {
        let path = format!("/assets/{:.HASH_LENGTH$}/{name}", hex_sha256(&body));
        Self { path, content_type: content_type.to_owned(), body: body.into() }
    }
}

//! Copies a portal's logo into its publication, so that readers' browsers call no third party.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use percent_encoding::percent_decode_str;

use turnpike_assets::s3;
use turnpike_catalog::{Guarded, keys};
use turnpike_control::Context;
use turnpike_model::arn;
use turnpike_model::portal_site::Logo;

/// Maximum size of a logo, in bytes: AWS's quota.
const MAX_LOGO: usize = 200 * 1024;

/// Reads a logo with the caller's permissions. The error is a message for `statusException`.
pub(super) async fn read(context: &Context, uri: &str) -> Result<Logo, String> {
    let bytes = match (uri.strip_prefix("data:"), object_of(uri)) {
        (Some(data), _) => decode(data).ok_or("the data: URI is malformed.")?,
        (None, Some((bucket, key))) => read_object(context, bucket, key).await?,
        (None, None) => return Err("expected s3://bucket/key, an S3 URL or a data: URI.".into()),
    };
    if bytes.len() > MAX_LOGO {
        return Err(format!("it exceeds {} KB.", MAX_LOGO / 1024));
    }
    let content_type = sniff(&bytes).ok_or("expected a PNG, JPEG, GIF, WebP or SVG image.")?;
    Ok(Logo { content_type: content_type.to_owned(), data: STANDARD.encode(bytes) })
}

/// Decodes the part of a data URI after `data:`.
fn decode(data: &str) -> Option<Vec<u8>> {
    let (kind, content) = data.split_once(',')?;
    let content: Vec<u8> = percent_decode_str(content).collect();
    if kind.ends_with(";base64") { STANDARD.decode(content).ok() } else { Some(content) }
}

/// The bucket and the key in an S3 URI, or in a URL of either of S3's styles. The URL's host is
/// never called.
fn object_of(uri: &str) -> Option<(String, String)> {
    // The bucket becomes part of a host name, where case does not matter.
    let split =
        |path: &str| path.split_once('/').map(|(it, key)| (it.to_lowercase(), key.to_owned()));
    if let Some(path) = uri.strip_prefix("s3://") {
        return split(path);
    }
    let (host, path) = uri.strip_prefix("https://")?.split('?').next()?.split_once('/')?;
    let host = host.strip_suffix(".cn").unwrap_or(host).strip_suffix("amazonaws.com")?;
    let path = percent_decode_str(path).decode_utf8().ok()?;
    match host.rsplit_once(".s3.").or_else(|| host.rsplit_once(".s3-")) {
        Some((bucket, _)) => Some((bucket.to_lowercase(), path.into_owned())),
        None if host.starts_with("s3.") || host.starts_with("s3-") => split(&path),
        None => None,
    }
}

/// Reads from the cluster's own bucket of that name, or else from S3 with the node's credentials.
async fn read_object(context: &Context, bucket: String, key: String) -> Result<Vec<u8>, String> {
    let control = &context.control;
    if control.catalog.read(|documents| documents.exists(&keys::bucket::<()>(&bucket))) {
        let read = Box::pin(s3::read(context, s3::Address { bucket, key, version: None })).await;
        return read.map(Vec::from).map_err(|error| error.to_string());
    }
    let partition = arn::partition(&control.settings.region);
    let object = Guarded::Object(format!("arn:{partition}:s3:::{bucket}/{key}"));
    let document = keys::portal(context.first());
    control.catalog.check_guarded(document.as_str(), object).map_err(|error| error.to_string())?;
    Box::pin(control.aws.object_bytes(&bucket, &key, MAX_LOGO)).await
}

/// The media type of an image, by its content.
fn sniff(bytes: &[u8]) -> Option<&'static str> {
    match bytes {
        [0x89, b'P', b'N', b'G', ..] => Some("image/png"),
        [0xff, 0xd8, 0xff, ..] => Some("image/jpeg"),
        [b'G', b'I', b'F', b'8', ..] => Some("image/gif"),
        [b'R', b'I', b'F', b'F', _, _, _, _, b'W', b'E', b'B', b'P', ..] => Some("image/webp"),
        _ => {
            let text = str::from_utf8(bytes).ok()?.trim_start_matches('\u{feff}');
            // Declarations and comments may precede the root element.
            let mut tags = text.trim_start().strip_prefix('<')?.split('<');
            let root = tags.find(|tag| !tag.starts_with(['?', '!']))?;
            root.starts_with("svg").then_some("image/svg+xml")
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_addresses_of_s3_name_an_object() {
        for (uri, expected) in [
            ("s3://Art/a/b c.png", Some(("art", "a/b c.png"))),
            (
                "https://my.art.s3.eu-west-1.amazonaws.com/a%20b.png?x=1",
                Some(("my.art", "a b.png")),
            ),
            ("https://art.s3.amazonaws.com/a.png", Some(("art", "a.png"))),
            ("https://s3.cn-north-1.amazonaws.com.cn/art/a.png", Some(("art", "a.png"))),
            ("https://art.s3.example.com/a.png", None),
            ("https://ec2.amazonaws.com/art/a.png", None),
            ("s3://art", None),
        ] {
            let found = object_of(uri);
            assert_eq!(
                found.as_ref().map(|(it, key)| (it.as_str(), key.as_str())),
                expected,
                "{uri}"
            );
        }
    }

    #[test]
    fn the_content_decides_the_type() {
        for (data, expected) in [
            ("text/html;base64,iVBORw0KGgo=", Some("image/png")),
            (",<?xml version='1.0'?>%0A<!-- a --><svg/>", Some("image/svg+xml")),
            ("image/svg+xml,<html><svg/></html>", None),
            ("image/png,secret <svg", None),
        ] {
            assert_eq!(sniff(&decode(data).expect("decoded")), expected, "{data}");
        }
    }
}

//! Decides whether a response is compressed, and in which coding.
//!
//! A REST API follows "Payload compression for REST APIs" in the developer guide
//! (docs/internals/aws/requests.md#compression). A service follows RFC 9110.

use http::{Method, StatusCode};

use super::encoder::Encoding;
use crate::execute::failures::broken;
use crate::execute::headers::vary_by;
use crate::execute::state::{Context, Outcome};
use crate::message::Refusal;
use turnpike_http::{Body, FieldValue, Headers, Known, Reply, memory};

/// Response headers that describe the exact bytes of the body, which compression would falsify.
const OF_EXACT_BYTES: [&str; 3] = ["content-digest", "repr-digest", "digest"];
/// The ends of the media types besides `text/…` that a service compresses.
const COMPRESSIBLE: [&str; 11] = [
    "json",
    "jsonl",
    "json-seq",
    "xml",
    "javascript",
    "yaml",
    "/wasm",
    "/graphql",
    "/x-www-form-urlencoded",
    "/otf",
    "/ttf",
];

/// Compresses a response of at least the API's minimum length, if the caller prefers a coding that
/// we have. The response to a mirrored request reaches no caller, so it stays uncompressed.
pub(crate) async fn deflate(reply: &mut Reply, outcome: &Outcome) -> Result<(), Refusal> {
    let context = outcome.context();
    let Some((deployed, minimum)) =
        context.deployed().and_then(|it| Some((it, it.minimum_compression?)))
    else {
        return Ok(());
    };
    // A REST API's streamed responses are not compressed
    // (docs/internals/aws/integrations.md#response-streaming).
    let (is_service, streams) =
        (deployed.service.is_some(), context.method().is_some_and(|it| it.integration.streams()));
    if outcome.is_copy
        || streams && !is_service
        || context.forwarded_grpc().is_some()
        || !may_transform(&reply.headers)
    {
        return Ok(());
    }
    let request = context.head();
    // These responses describe a complete one, so they need its `Vary` and its `ETag`.
    if matches!(reply.status, StatusCode::PARTIAL_CONTENT | StatusCode::NOT_MODIFIED) {
        vary_by(Known::AcceptEncoding, &mut reply.headers);
        let is_held = |tag: &String| request.headers.lists("if-none-match", tag);
        if let Some(tag) = weak_etag(&reply.headers).filter(is_held) {
            reply.headers.set(Known::Etag, FieldValue::trusted(&tag));
        }
        return Ok(());
    }
    let is_short = |body: &Body| body.length().is_some_and(|it| it < u64::from(minimum.max(1)));
    if !reply.allows_body()
        || is_short(&reply.body)
        || is_service && !is_compressible(&reply.headers)
    {
        return Ok(());
    }
    vary_by(Known::AcceptEncoding, &mut reply.headers);
    let Some(encoding) = chosen(context) else { return Ok(()) };
    if request.method != Method::HEAD && !is_service {
        reply.body = reply.body.take().gathered(u64::from(minimum)).await.map_err(broken)?;
    }
    // Without room for the encoder, the response is sent as it is.
    if !is_short(&reply.body)
        && let Some(charge) = memory::take(request.holder(), encoding.memory_for(&reply.body))
    {
        reply.body = encoding
            .compress(reply.body.take(), is_service, charge)
            .map_err(Refusal::configuration)?;
        reply.headers.remove(Known::ContentLength);
        reply.headers.append(Known::ContentEncoding, FieldValue::trusted(encoding.name()));
        // Ranges and strong tags refer to the backend's bytes (RFC 9110, 8.8.1 and 14.1.2).
        reply.headers.remove("accept-ranges");
        if let Some(tag) = weak_etag(&reply.headers) {
            reply.headers.set(Known::Etag, FieldValue::trusted(&tag));
        }
    }
    Ok(())
}

/// Whether a request is for a service that compresses.
pub(crate) fn is_of_service(context: &Context) -> bool {
    context.deployed().is_some_and(|it| it.minimum_compression.is_some() && it.service.is_some())
}

/// The coding in which a caller gets compressed responses.
pub(crate) fn chosen(context: &Context) -> Option<Encoding> {
    let headers = &context.head().headers;
    match is_of_service(context) {
        _ if headers.lists(Known::CacheControl, "no-transform") => None,
        true => negotiated(headers.all(Known::AcceptEncoding).filter_map(FieldValue::text)),
        false => headers.last_text(Known::AcceptEncoding).and_then(preferred),
    }
}

/// Whether a response's headers permit another content coding (RFC 9110, 7.7).
fn may_transform(headers: &Headers) -> bool {
    !headers.has(Known::ContentEncoding)
        && !headers.lists(Known::CacheControl, "no-transform")
        && !OF_EXACT_BYTES.iter().any(|name| headers.has(name))
}

/// Whether a response is text. An event stream would keep an encoder's memory for as long as it is open.
fn is_compressible(headers: &Headers) -> bool {
    let media = headers.last_text(Known::ContentType).and_then(|it| it.split(';').next());
    let media = media.unwrap_or_default().trim().to_ascii_lowercase();
    media != "text/event-stream"
        && (media.starts_with("text/") || COMPRESSIBLE.iter().any(|it| media.ends_with(it)))
}

/// The weak form of a response's `ETag`, if the tag is strong.
fn weak_etag(headers: &Headers) -> Option<String> {
    headers.last_text(Known::Etag).filter(|tag| tag.starts_with('"')).map(|tag| format!("W/{tag}"))
}

/// The codings in an `Accept-Encoding`, each with its weight.
fn weighted(header: &str) -> impl Iterator<Item = (&str, f32)> {
    header.split(',').map(|entry| {
        let (name, weight) = entry.split_once(';').unwrap_or((entry, "q=1"));
        let weight = weight
            .trim()
            .strip_prefix(['q', 'Q'])
            .and_then(|it| it.strip_prefix('=')?.parse().ok());
        (name.trim(), weight.unwrap_or(0.0))
    })
}

/// The coding that an `Accept-Encoding` prefers, if a REST API has it. Of equals the first counts.
fn preferred(header: &str) -> Option<Encoding> {
    let (name, _) =
        weighted(header).fold(("", 0.0), |best, it| if it.1 > best.1 { it } else { best });
    [Encoding::Gzip, Encoding::Deflate].into_iter().find(|it| it.name().eq_ignore_ascii_case(name))
}

/// The best of a service's codings that a caller accepts. Of equals the most efficient counts.
fn negotiated<'a>(lines: impl Iterator<Item = &'a str>) -> Option<Encoding> {
    const NAMES: [&str; 5] = ["zstd", "br", "gzip", "*", "identity"];
    let mut weights = [None; NAMES.len()];
    for (name, weight) in lines.flat_map(weighted) {
        if let Some(at) = NAMES.iter().position(|it| it.eq_ignore_ascii_case(name)) {
            weights[at] = Some(weight);
        }
    }
    let [zstd, brotli, gzip, any, identity] = weights;
    // A client that sends `*` may lack the newer codings.
    let offers = [
        (Some(Encoding::Zstd), zstd),
        (Some(Encoding::Brotli), brotli),
        (Some(Encoding::Gzip), gzip.or(any)),
        (None, identity),
    ];
    offers.into_iter().fold((None, Some(0.0)), |best, it| if it.1 > best.1 { it } else { best }).0
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_coding_that_callers_want_most_is_taken() {
        for (header, of_rest_api, of_service) in [
            ("gzip", "gzip", "gzip"),
            ("GZIP", "gzip", "gzip"),
            ("deflate, gzip", "deflate", "gzip"),
            ("gzip, deflate, br, zstd", "gzip", "zstd"),
            ("deflate;q=0.5, gzip; Q=0.8", "gzip", "gzip"),
            ("br, gzip;q=0.9", "", "br"),
            ("zstd;q=0, br;q=0.1, gzip;q=0.1", "", "br"),
            ("gzip;q=0.9, identity", "", ""),
            ("gzip;q=0, *", "", ""),
            ("*", "", "gzip"),
            ("identity;q=0.5, gzip;q=x", "", ""),
            ("", "", ""),
        ] {
            let found = [preferred(header), negotiated([header].into_iter())];
            assert_eq!(
                found.map(|it| it.map_or("", Encoding::name)),
                [of_rest_api, of_service],
                "{header}"
            );
        }
    }
}

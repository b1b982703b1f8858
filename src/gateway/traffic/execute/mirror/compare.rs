//! Compares the status, the chosen headers and the body of two responses.

use std::collections::BTreeSet;
use std::io::Read;

use bytes::Bytes;
use flate2::read::{MultiGzDecoder, ZlibDecoder};

use super::capture::MAX_BODY;
use super::structure::{self, Content};
use crate::stage::MirroredResponse;
use turnpike_http::{Headers, Known};
use turnpike_model::rest::Mirror;
use turnpike_observe::mirror_figures::{Difference, Kind, MAX_DIFFERENCES, MirrorFigures};
use turnpike_observe::served::{Class, Served};

/// Keeps the parts of a response that are compared.
pub fn response(
    settings: &Mirror,
    served: Served,
    headers: &Headers,
    body: Option<Bytes>,
) -> MirroredResponse {
    let value = |name: &String| {
        let values = headers.all(name.as_str()).map(|value| value.as_bytes());
        let mut value = values.collect::<Vec<_>>().join(&b","[..]);
        if name == "content-type" {
            // Frameworks differ in whether they name the default character set.
            value.truncate(value.iter().position(|byte| *byte == b';').unwrap_or(value.len()));
            value = value.trim_ascii().to_ascii_lowercase();
        }
        headers.has(name.as_str()).then(|| rapidhash::v3::rapidhash_v3(&value))
    };
    let encoding = headers.last_text(Known::ContentEncoding).map(|it| it.trim().to_lowercase());
    MirroredResponse {
        served,
        is_rejected: false,
        headers: settings.headers.iter().map(value).collect(),
        encoding: encoding.filter(|it| !matches!(it.as_str(), "" | "identity")),
        body,
    }
}

/// Whether a response has no encoding, or one that can be decoded.
pub(super) fn is_decodable(response: &MirroredResponse) -> bool {
    matches!(response.encoding.as_deref(), None | Some("gzip" | "deflate" | "br" | "zstd"))
}

/// The decoded body; none if it is unavailable or too large.
fn content(response: &MirroredResponse) -> Option<Content> {
    let body = &response.body.as_ref()?[..];
    let decoder: Box<dyn Read> = match response.encoding.as_deref().filter(|_| !body.is_empty()) {
        None => return Some(Content::of(body)),
        Some("gzip") => Box::new(MultiGzDecoder::new(body)),
        Some("deflate") => Box::new(ZlibDecoder::new(body)),
        Some("br") => Box::new(brotli::Decompressor::new(body, 0)),
        Some("zstd") => {
            let mut decoder = zstd::Decoder::new(body).ok()?;
            // RFC 9659 allows no larger window.
            decoder.window_log_max(23).ok()?;
            Box::new(decoder)
        }
        Some(_) => return None,
    };
    let mut plain = Vec::new();
    match decoder.take(MAX_BODY as u64 + 1).read_to_end(&mut plain) {
        Ok(length) => (length <= MAX_BODY).then(|| Content::of(&plain)),
        Err(_) => Some(Content::Other(0)),
    }
}

/// The result of comparing one pair of responses.
#[derive(Debug, Default)]
pub struct Round {
    found: BTreeSet<Difference>,
    /// Differences that the base shows as well, against itself or against the canary.
    noise: BTreeSet<Difference>,
    is_body_skipped: bool,
}

type Decoded<'a> = (&'a MirroredResponse, Option<Content>);

impl Round {
    /// Compares the canary's response with the base's. `before` is an earlier response of the base.
    pub fn of(
        settings: &Mirror,
        is_safe: bool,
        before: Option<&MirroredResponse>,
        base: &MirroredResponse,
        canary: &MirroredResponse,
    ) -> Self {
        let (base, canary) = ((base, content(base)), (canary, content(canary)));
        let compare = |a: &Decoded<'_>, b: &Decoded<'_>| differences(settings, is_safe, a, b);
        let before = before.filter(|before| before.served.status == base.0.served.status);
        let mut noise = BTreeSet::new();
        let before = before.map(|before| (before, content(before)));
        if let Some(before) = &before {
            noise.extend(compare(before, &base).into_iter().chain(compare(&base, before)));
        }
        let mut found = compare(&base, &canary);
        // A field whose value varies can still be removed, or change its type.
        let hides = |noisy: &Difference, it: &Difference| {
            noisy.subject == it.subject
                && (noisy.kind != Kind::ValueChanged || it.kind == noisy.kind)
        };
        found.retain(|it| !noise.iter().any(|noisy| hides(noisy, it)));
        if !is_safe && before.is_none_or(|(_, content)| content.is_none()) {
            // Nothing shows which values vary anyway, such as the ID of a new resource.
            found.retain(|it| it.kind != Kind::ValueChanged);
        }
        // If both sides are alike, a difference is as likely in one direction as in the other. A
        // changed value has no direction.
        let has_direction =
            |it: &Difference| !matches!(it.kind, Kind::HeaderChanged | Kind::ValueChanged);
        noise.extend(compare(&canary, &base).into_iter().filter(has_direction));
        noise.retain(|it| it.kind.is_regression());
        Self { found, noise, is_body_skipped: base.1.is_none() || canary.1.is_none() }
    }

    /// The differences, most severe first.
    pub fn differences(&self) -> &BTreeSet<Difference> {
        &self.found
    }

    /// Whether a body was missing, too large or in an unknown encoding.
    pub fn is_body_skipped(&self) -> bool {
        self.is_body_skipped
    }

    /// Whether the canary's response is worse.
    pub(super) fn has_regression(&self) -> bool {
        self.found.iter().any(|it| it.kind.is_regression())
    }

    /// Keeps only the differences that are shown without being judged, and the `proven` ones.
    pub(super) fn forget_regressions(&mut self, proven: &[Difference]) {
        self.found.retain(|it| !it.kind.is_regression() || proven.contains(it));
        self.noise.clear();
    }

    /// Adds the result to the figures of its route.
    pub(super) fn record(&self, figures: &mut MirrorFigures) {
        figures.compared += 1;
        figures.bodies_skipped += u64::from(self.is_body_skipped);
        self.noise.iter().for_each(|difference| figures.add(difference, 0, 1));
        // More differences than the route keeps would evict each other, and none would be proven.
        let most_severe = self.found.iter().take(MAX_DIFFERENCES / 2);
        most_severe.rev().for_each(|difference| figures.add(difference, 1, 0));
    }
}

fn differences(
    settings: &Mirror,
    is_safe: bool,
    (base, base_content): &Decoded<'_>,
    (canary, canary_content): &Decoded<'_>,
) -> BTreeSet<Difference> {
    let mut found = BTreeSet::new();
    let (old, new) = (base.served.status, canary.served.status);
    if canary.served.class() == Class::HiddenError
        && Class::SUCCESSES.contains(&base.served.class())
    {
        let (base, canary) = (old.to_string(), "a hidden integration error".to_owned());
        found.insert(Difference { kind: Kind::WorseStatus, subject: String::new(), base, canary });
    } else if old != new {
        let is_worse = is_worse(old, new, is_safe || canary.is_rejected);
        let kind = if is_worse { Kind::WorseStatus } else { Kind::OtherStatus };
        let (base, canary) = (old.to_string(), new.to_string());
        found.insert(Difference { kind, subject: String::new(), base, canary });
    }
    // The headers and bodies of errors may change freely, and are unlike those of successes.
    if old >= 400 || old != new && old.max(new) >= 300 {
        return found;
    }
    for (name, values) in settings.headers.iter().zip(base.headers.iter().zip(&canary.headers)) {
        let kind = match values {
            (Some(_), None) => Kind::HeaderRemoved,
            (None, Some(_)) => Kind::HeaderAdded,
            (old, new) if old != new => Kind::HeaderChanged,
            _ => continue,
        };
        let (base, canary) = Default::default();
        found.insert(Difference { kind, subject: name.clone(), base, canary });
    }
    if let (Some(base), Some(canary)) = (base_content, canary_content) {
        found.extend(structure::differences(base, canary, settings));
    }
    found
}

/// Whether a change of status can break callers. If the base has just performed a request with side
/// effects, a backend may rightly reject the copy, so `counts_rejections` is then false.
fn is_worse(base: u16, canary: u16, counts_rejections: bool) -> bool {
    match (base, canary) {
        (500.., _) | (304, ..400) | (_, 304) => false,
        (_, 500.. | 401 | 403) => true,
        (400.., _) => false,
        (_, 400..) => counts_rejections,
        _ => base / 100 != canary / 100,
    }
}

#[cfg(test)]
mod tests {
    use std::io::Write;

    use flate2::{Compression, write::GzEncoder};

    use super::*;

    fn settings() -> Mirror {
        Mirror { headers: vec!["content-type".into(), "etag".into()], ..Mirror::default() }
    }

    fn reply(status: u16, fields: &[(&str, &str)], body: &[u8]) -> MirroredResponse {
        let mut headers = Headers::default();
        for (name, value) in fields {
            headers.append_text(name.parse::<http::HeaderName>().expect("a name"), value);
        }
        let served = Served { status, ..Served::default() };
        response(&settings(), served, &headers, Some(Bytes::copy_from_slice(body)))
    }

    fn kinds(round: &Round) -> Vec<Kind> {
        round.found.iter().map(|it| it.kind).collect()
    }

    #[test]
    fn only_some_changes_of_status_are_worse() {
        for (base, canary, if_safe, if_unsafe) in [
            (200, 500, true, true),
            (404, 502, true, true),
            (200, 401, true, true),
            (200, 302, true, true),
            (204, 404, true, false),
            (201, 409, true, false),
            (200, 201, false, false),
            (200, 304, false, false),
            (500, 200, false, false),
            (404, 200, false, false),
        ] {
            for (is_safe, expected) in [(true, if_safe), (false, if_unsafe)] {
                let (old, new) = (reply(base, &[], b""), reply(canary, &[], b""));
                let round = Round::of(&settings(), is_safe, None, &old, &new);
                assert_eq!(round.has_regression(), expected, "{base} {canary} {is_safe}");
            }
        }
    }

    #[test]
    fn headers_and_fields_that_vary_in_the_base_are_ignored() {
        let base = reply(200, &[("etag", "1"), ("content-type", "a/b")], br#"{"a":1,"hint":1}"#);
        let canary =
            reply(200, &[("etag", "2"), ("content-type", "A/b; charset=x")], br#"{"a":2}"#);
        let before = reply(200, &[("etag", "3"), ("content-type", "a/b")], br#"{"a":3}"#);
        let round = |before| Round::of(&settings(), true, Some(before), &base, &canary);
        assert_eq!(kinds(&round(&base)), [Kind::FieldRemoved, Kind::HeaderChanged]);
        assert_eq!(kinds(&round(&before)), []);
    }

    #[test]
    fn values_are_compared_on_request_unless_they_vary_or_are_ignored() {
        let settings =
            Mirror { compares_values: true, ignored: vec!["build".into()], ..settings() };
        let before = reply(200, &[], br#"{"time":1,"price":12,"build":1,"tags":["a","b"]}"#);
        let base = reply(200, &[], br#"{"time":2,"price":12,"build":1,"tags":["a","b"]}"#);
        for (canary, expected) in [
            (r#"{"time":3,"price":12.0,"build":2,"tags":["b","a"]}"#, ""),
            (r#"{"time":3,"price":0,"build":1,"tags":["a","b"]}"#, "ValueChanged $.price"),
            (r#"{"time":3,"price":12,"build":1,"tags":[]}"#, "ValueChanged $.tags"),
            (r#"{"price":12,"build":1,"tags":["a","b"]}"#, "FieldRemoved $.time"),
        ] {
            let response = reply(200, &[], canary.as_bytes());
            let round = Round::of(&settings, true, Some(&before), &base, &response);
            let found = round.found.first().map(|it| format!("{:?} {}", it.kind, it.subject));
            assert_eq!(found.unwrap_or_default(), expected, "{canary}");
        }
        let [old, new] = [b"12", b"13"].map(|text| reply(200, &[], text));
        assert!(Round::of(&settings, true, Some(&old), &old, &new).has_regression());
        assert!(!Round::of(&settings, false, None, &old, &new).has_regression());
    }

    #[test]
    fn evidence_grows_although_a_response_has_more_differences_than_are_kept() {
        let fields: Vec<_> = ('a'..='z').map(|name| format!(r#""{name}":1"#)).collect();
        let body = format!("{{{}}}", fields.join(","));
        let base = reply(200, &[("content-type", "a/b")], body.as_bytes());
        let round = Round::of(&settings(), true, Some(&base), &base, &reply(200, &[], b"{}"));
        let mut figures = MirrorFigures::default();
        (0..20).for_each(|_| round.record(&mut figures));
        assert_eq!(figures.differences.iter().map(|it| it.count).max(), Some(20));
    }

    #[test]
    fn compressed_bodies_are_compared_up_to_the_limit() {
        let packed = |text: &[u8]| {
            let mut encoder = GzEncoder::new(Vec::new(), Compression::fast());
            encoder.write_all(text).expect("compressed");
            reply(200, &[("content-encoding", "gzip")], &encoder.finish().expect("compressed"))
        };
        let round = |base| Round::of(&settings(), true, None, &base, &reply(200, &[], b"{}"));
        assert_eq!(kinds(&round(packed(br#"{"a":1}"#))), [Kind::FieldRemoved]);
        assert!(round(packed(&vec![b' '; MAX_BODY + 1])).is_body_skipped);
    }
}

//! `GetObject` and `HeadObject`, with their ranges and conditions.

use std::ops::Range;
use std::time::{Duration, UNIX_EPOCH};

use actix_web::http::header::HttpDate;

use super::records::{Content, Object};
use super::{Target, errors};
use turnpike_control::wire::{Answer, BodyStream, Error};

/// The headers that an object keeps, beside `x-amz-meta-*`.
pub(super) const SYSTEM_METADATA: [&str; 6] = [
    "cache-control",
    "content-disposition",
    "content-encoding",
    "content-language",
    "content-type",
    "expires",
];

/// Whether a list of entity tags has that of a content.
pub(super) fn names_etag(tags: &str, content: &Content) -> bool {
    tags.split(',')
        .map(str::trim)
        .any(|tag| tag == "*" || tag.trim_matches('"') == content.etag.trim_matches('"'))
}

/// Keeps browsers from running what a caller has stored: it has the origin of the node's own pages.
pub(super) fn inert(mut answer: Answer) -> Answer {
    answer.headers.push(("content-security-policy", "sandbox".to_owned()));
    answer.headers.push(("x-content-type-options", "nosniff".to_owned()));
    answer
}

fn last_modified(content: &Content) -> HttpDate {
    (UNIX_EPOCH + Duration::from_secs(content.modified.unsigned_abs())).into()
}

/// The bytes that a `Range` asks for, which may be none. Anything but a single range is ignored.
fn range(header: &str, size: u64) -> Option<Range<u64>> {
    match header.strip_prefix("bytes=")?.split_once('-')? {
        ("", length) => Some(size.saturating_sub(length.parse().ok()?)..size),
        (first, "") => Some(first.parse().ok()?..size),
        (first, last) => {
            let (first, last): (u64, u64) = (first.parse().ok()?, last.parse().ok()?);
            (first <= last).then(|| first..last.saturating_add(1).min(size))
        }
    }
}

impl Target<'_> {
    pub(super) async fn get_object(&self) -> Result<Answer, Error> {
        let Object { content, mut metadata, .. } = self.object()?.value;
        let headers = vec![
            ("etag", content.etag.clone()),
            ("last-modified", last_modified(&content).to_string()),
            ("accept-ranges", "bytes".to_owned()),
        ];
        let mut answer =
            inert(Answer { content_type: "binary/octet-stream", headers, ..Answer::empty(200) });
        if !self.is_wanted(&content, "")? {
            return Ok(Answer { status: 304, ..answer });
        }
        let asked = self.call.header("range").and_then(|header| range(header, content.size));
        if let Some(Range { start, end }) = &asked {
            if start >= end {
                return Err(Error::told(
                    416,
                    "InvalidRange",
                    "The requested range is not satisfiable",
                ));
            }
            answer.status = 206;
            answer
                .headers
                .push(("content-range", format!("bytes {start}-{}/{}", end - 1, content.size)));
        } else if self.call.header("x-amz-checksum-mode") == Some("ENABLED") {
            metadata.extend(content.checksums.clone());
        }
        let replaced =
            |name: &str| Some((name.to_owned(), self.call.parameter(&format!("response-{name}"))?));
        metadata.extend(SYSTEM_METADATA.into_iter().filter_map(replaced));
        answer.metadata.extend(metadata);
        let range = asked.unwrap_or(0..content.size);
        answer.headers.push(("content-length", (range.end - range.start).to_string()));
        answer.stream = Some(if self.call.method == "HEAD" {
            BodyStream(Box::pin(futures_util::stream::empty()))
        } else {
            self.stream(&content, range).await?
        });
        Ok(answer)
    }

    /// Evaluates the conditions in the headers with a prefix: false if the caller has the content
    /// already (RFC 9110, 13.2.2).
    pub(super) fn is_wanted(&self, content: &Content, prefix: &str) -> Result<bool, Error> {
        let header = |name: &str| self.call.header(&format!("{prefix}{name}"));
        let is_same = |tags, since| match header(tags) {
            Some(tags) => Some(names_etag(tags, content)),
            None => Some(last_modified(content) <= header(since)?.parse::<HttpDate>().ok()?),
        };
        match is_same("if-match", "if-unmodified-since") {
            Some(false) => Err(errors::precondition_failed()),
            _ => Ok(is_same("if-none-match", "if-modified-since") != Some(true)),
        }
    }
}

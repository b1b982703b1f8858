//! AWS Signature Version 4: created by our own clients, verified by our servers.
//!
//! No I/O: time and secrets are parameters. Source: "Signature Version 4 signing process", and the
//! public vectors under `tests/vectors/aws-sigv4`.

mod canonical;
mod payload;
mod refusal;
mod s3;
mod signing;

use std::borrow::Cow;
use std::collections::BTreeSet;
use std::fmt::{self, Write};

use aws_lc_rs::digest::{SHA256, digest};
use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;
use time::format_description::BorrowedFormatItem;
use time::macros::format_description;
use time::{Date, OffsetDateTime};

use crate::text::{split, split_once};
use canonical::{canonical, decoded_query, without};
use signing::{is_signature_of, string_to_sign};

pub use canonical::Paths;
pub use payload::{BodyHash, hex_sha256};
pub use refusal::{Compared, Refusal};
pub use s3::Chunked;
pub use signing::{Signer, SigningKey, presign, sign};

/// The only supported algorithm.
const ALGORITHM: &str = "AWS4-HMAC-SHA256";
/// Maximum lifetime of a presigned request, in seconds: a week.
const MAX_EXPIRES: i64 = 604_800;
const STAMP: &[BorrowedFormatItem<'_>] =
    format_description!("[year][month][day]T[hour][minute][second]Z");

/// A service that verifies signatures.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Service {
    /// The service name in the signature's scope.
    pub name: &'static str,
    /// Maximum difference between a signature's time and the clock, in minutes.
    pub skew_minutes: i64,
}

impl Service {
    /// The management planes of API Gateway, V1 and V2.
    pub const API_GATEWAY: Self = Self { name: "apigateway", skew_minutes: 5 };
    /// Calls of deployed APIs.
    pub const EXECUTE_API: Self = Self { name: "execute-api", skew_minutes: 5 };
    /// Identity and Access Management.
    pub const IAM: Self = Self { name: "iam", skew_minutes: 15 };
    /// Lambda.
    pub const LAMBDA: Self = Self { name: "lambda", skew_minutes: 5 };
    /// S3, which has rules of its own: see [`ReceivedSignature::check_s3`].
    pub const S3: Self = Self { name: "s3", skew_minutes: 15 };
    /// The security token service.
    pub const STS: Self = Self { name: "sts", skew_minutes: 15 };
}

/// A request as it is on the wire.
#[derive(Clone, Copy, Debug)]
pub struct Request<'a> {
    /// The verb.
    pub method: &'a str,
    /// The path, still percent-encoded.
    pub path: &'a str,
    /// The query string without the `?`, still percent-encoded.
    pub query: &'a str,
    /// Header fields in order of arrival.
    pub headers: &'a [(&'a str, &'a str)],
    /// The body.
    pub body: &'a [u8],
}

/// An access key ID with its secret.
#[derive(Clone, PartialEq)]
pub struct Credentials {
    /// The access key ID.
    pub access_key_id: String,
    /// The secret access key.
    pub secret_access_key: String,
}

impl fmt::Debug for Credentials {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Credentials")
            .field("access_key_id", &self.access_key_id)
            .finish_non_exhaustive()
    }
}

/// The signature of a request, parsed but not verified.
#[derive(Clone, Debug, PartialEq)]
pub struct ReceivedSignature {
    /// The access key ID of the signer.
    pub access_key_id: String,
    /// The region in its scope.
    pub region: String,
    /// The service in its scope.
    pub service: String,
    date: String,
    stamp: String,
    /// Names in small letters, with `;` between them.
    signed_headers: String,
    signature: String,
    /// Lifetime of a presigned request, in seconds; absent for signatures in a header.
    expires: Option<i64>,
}

/// The header with the hash of the body.
const PAYLOAD_HASH: &str = "x-amz-content-sha256";

/// Whether the value of an `Authorization` header is a signature.
pub fn is_signature(authorization: &str) -> bool {
    authorization.starts_with(ALGORITHM)
}

/// AWS's error message for an `Authorization` header that is no signature. It contains a hash of
/// the value, not the value.
pub fn not_key_value(authorization: &str) -> String {
    let hash = BASE64.encode(digest(&SHA256, authorization.as_bytes()).as_ref());
    format!(
        "Invalid key=value pair (missing equal-sign) in Authorization header (hashed with SHA-256 and encoded with \
         Base64): '{hash}'."
    )
}

/// The header, and the query parameter, with the session token of temporary credentials.
const SESSION_TOKEN: &str = "x-amz-security-token";

/// The query parameter with the signature of a presigned request.
const SIGNATURE: &str = "X-Amz-Signature";

/// The query of a presigned request without its secrets: the signature and the session token.
pub fn without_secrets(query: &str) -> Cow<'_, str> {
    without(query, |name| name == SIGNATURE || name.eq_ignore_ascii_case(SESSION_TOKEN))
}

/// The session token of a request, if it has one.
pub fn session_token(request: &Request<'_>) -> Option<String> {
    let in_query = || {
        let mut query = decoded_query(request.query).into_iter();
        query.find(|(name, _)| name.eq_ignore_ascii_case(SESSION_TOKEN)).map(|(_, value)| value)
    };
    let in_header = header(request, SESSION_TOKEN).map(str::to_owned);
    if request.query.is_empty() { in_header } else { in_header.or_else(in_query) }
}

/// The time that an `X-Amz-Date` says, in seconds since 1970.
pub(crate) fn seconds_of(stamp: &str) -> Option<i64> {
    // By hand, because every signed request has one, and `time` takes four times the instructions.
    let [date @ .., b'T', h, hh, m, mm, s, ss, b'Z'] =
        *<&[u8; 16]>::try_from(stamp.as_bytes()).ok()?
    else {
        return None;
    };
    let digit = |byte: u8| byte.is_ascii_digit().then(|| byte - b'0');
    let two = |tens, ones| Some(10 * digit(tens)? + digit(ones)?);
    let year = 100 * i32::from(two(date[0], date[1])?) + i32::from(two(date[2], date[3])?);
    let (month, day) = (two(date[4], date[5])?.try_into().ok()?, two(date[6], date[7])?);
    let date = Date::from_calendar_date(year, month, day).ok()?;
    Some(date.with_hms(two(h, hh)?, two(m, mm)?, two(s, ss)?).ok()?.assume_utc().unix_timestamp())
}

impl ReceivedSignature {
    /// Parses a request's signature, from its header or, if it is presigned, from its query.
    pub fn parse(request: &Request<'_>) -> Result<Self, Refusal> {
        let mut values = headers(request, "authorization");
        if let Some(authorization) = values.next() {
            if values.next().is_some() {
                return Err(repeated("Authorization"));
            }
            return Self::from_header(request, authorization);
        }
        let query = decoded_query(request.query);
        match query.iter().any(|(name, _)| name == SIGNATURE || name == "X-Amz-Algorithm") {
            true => Self::from_query(&query),
            false => Err(Refusal::Missing),
        }
    }

    fn from_header(request: &Request<'_>, authorization: &str) -> Result<Self, Refusal> {
        let Some(parameters) = authorization.strip_prefix(ALGORITHM) else {
            return Err(Refusal::Incomplete(not_key_value(authorization)));
        };
        let mut found = [None; 3];
        let names = ["Credential", "Signature", "SignedHeaders"];
        for pair in split(parameters, b',').map(str::trim).filter(|pair| !pair.is_empty()) {
            let Some((name, value)) = split_once(pair, b'=') else {
                return Err(Refusal::Incomplete(not_key_value(authorization)));
            };
            if let Some(at) = names.iter().position(|known| *known == name)
                && found[at].replace(value).is_some()
            {
                return Err(repeated(name));
            }
        }
        let stamp = header(request, "x-amz-date").or_else(|| header(request, "date"));
        let (Some(credential), Some(signature), Some(signed), Some(stamp)) =
            (found[0], found[1], found[2], stamp)
        else {
            let mut message = String::new();
            for (name, value) in names.iter().zip(found) {
                if value.is_none() {
                    let _ = write!(message, "Authorization header requires '{name}' parameter. ");
                }
            }
            if stamp.is_none() {
                message
                    .push_str("Authorization header requires existence of either a 'X-Amz-Date' or a 'Date' header. ");
            }
            let hash = BASE64.encode(digest(&SHA256, authorization.as_bytes()).as_ref());
            let _ = write!(
                message,
                "(Hashed with SHA-256 and encoded with Base64) Authorization={hash}"
            );
            return Err(Refusal::Incomplete(message));
        };
        Self::assemble(credential, signature, signed, stamp, None)
    }

    fn from_query(query: &[(String, String)]) -> Result<Self, Refusal> {
        let find = |name: &str| {
            query.iter().find(|(known, _)| known == name).map(|(_, value)| value.as_str())
        };
        let need = |name: &str| {
            find(name).ok_or_else(|| {
                Refusal::Incomplete(format!(
                    "AWS query-string parameters must include '{name}'. Re-examine the query-string parameters."
                ))
            })
        };
        if need("X-Amz-Algorithm")? != ALGORITHM {
            return Err(Refusal::Incomplete(format!(
                "AWS query-string parameters must include 'X-Amz-Algorithm={ALGORITHM}'."
            )));
        }
        let expires = need("X-Amz-Expires")?
            .parse()
            .ok()
            .filter(|seconds| (1..=MAX_EXPIRES).contains(seconds));
        let expires = expires.ok_or_else(|| {
            Refusal::Incomplete(format!(
                "X-Amz-Expires must be a number of seconds from 1 to {MAX_EXPIRES}."
            ))
        })?;
        if query.iter().filter(|(name, _)| name == SIGNATURE).count() > 1 {
            return Err(repeated(SIGNATURE));
        }
        let (credential, signature) = (need("X-Amz-Credential")?, need(SIGNATURE)?);
        Self::assemble(
            credential,
            signature,
            need("X-Amz-SignedHeaders")?,
            need("X-Amz-Date")?,
            Some(expires),
        )
    }

    fn assemble(
        credential: &str,
        signature: &str,
        signed: &str,
        stamp: &str,
        expires: Option<i64>,
    ) -> Result<Self, Refusal> {
        let mut parts = Vec::with_capacity(5);
        parts.extend(split(credential, b'/'));
        let [access_key_id, date, region, service, "aws4_request"] = parts[..] else {
            return Err(Refusal::Incomplete(format!(
                "Credential must have exactly 5 slash-delimited elements, e.g. keyid/date/region/service/term, got '{credential}'"
            )));
        };
        // The canonical request lists each name once and in order, whatever the client sent.
        let mut signed_headers = signed.to_ascii_lowercase();
        if !split(&signed_headers, b';').is_sorted_by(|a, b| a < b) {
            let names: BTreeSet<&str> = split(&signed_headers, b';').collect();
            signed_headers = Vec::from_iter(names).join(";");
        }
        Ok(Self {
            access_key_id: access_key_id.to_owned(),
            region: region.to_owned(),
            service: service.to_owned(),
            date: date.to_owned(),
            stamp: stamp.to_owned(),
            signed_headers,
            signature: signature.to_owned(),
            expires,
        })
    }

    /// Whether the signature covers a header, given its lowercase name.
    pub fn covers(&self, header: &str) -> bool {
        self.signed_headers().any(|known| known == header)
    }

    fn signed_headers(&self) -> impl Iterator<Item = &str> {
        split(&self.signed_headers, b';')
    }

    /// Checks the time, in seconds since 1970, the region and the service: none needs a key.
    pub fn check_place(&self, service: Service, region: &str, now: i64) -> Result<(), Refusal> {
        if self.region == region {
            return self.check_scope(service, now);
        }
        self.check_time(service.skew_minutes, now)?;
        // AWS's message ends with a space.
        Err(Refusal::Invalid("Credential should be scoped to a valid region. ".to_owned()))
    }

    /// Checks the time, in seconds since 1970, and the service: neither needs a key.
    pub fn check_scope(&self, service: Service, now: i64) -> Result<(), Refusal> {
        let invalid = |message: String| Err(Refusal::Invalid(message));
        self.check_time(service.skew_minutes, now)?;
        if self.stamp.get(..8) != Some(self.date.as_str()) {
            return invalid(format!(
                "Date in Credential scope does not match YYYYMMDD from ISO-8601 version of date from HTTP: '{}' != '{}', from '{}'.",
                self.date,
                self.stamp.get(..8).unwrap_or_default(),
                self.stamp
            ));
        }
        if self.service != service.name {
            // AWS's message ends with a space.
            return invalid(format!(
                "Credential should be scoped to correct service: '{}'. ",
                service.name
            ));
        }
        Ok(())
    }

    /// Verifies the signature of a request with the secret access key.
    pub fn check(&self, request: &Request<'_>, secret: &str) -> Result<(), Refusal> {
        self.check_with_key(request, &self.signing_key(secret))
    }

    /// Derives the signing key from the secret. It is the same for all requests of a day to a
    /// service in a region.
    pub fn signing_key(&self, secret: &str) -> SigningKey {
        SigningKey::of_scope(secret, self.scope())
    }

    /// Verifies the signature with a derived key, which must be for the signature's day, region and
    /// service: see [`ReceivedSignature::matches_key`].
    pub fn check_with_key(&self, request: &Request<'_>, key: &SigningKey) -> Result<(), Refusal> {
        self.check_with_hash(request, &hex_sha256(request.body), key)
    }

    /// The same for a request whose body has this hash, in hexadecimal.
    pub fn check_with_hash(
        &self,
        request: &Request<'_>,
        hash: &str,
        key: &SigningKey,
    ) -> Result<(), Refusal> {
        self.check_payload(request, hash, key)?;
        match header(request, PAYLOAD_HASH) {
            Some(stated) if stated != hash => Err(self.mismatch(request, hash, key)),
            _ => Ok(()),
        }
    }

    /// Whether a derived key is for the signature's day, region and service.
    pub fn matches_key(&self, key: &SigningKey) -> bool {
        key.has_scope(&[&self.date, &self.region, &self.service])
    }

    /// Verifies the signature before the body is read; returns the hash that the body must have, in
    /// hexadecimal.
    pub fn check_before_body<'a>(
        &self,
        request: &Request<'a>,
        secret: &str,
    ) -> Result<&'a str, Refusal> {
        let stated = header(request, PAYLOAD_HASH);
        let hash = stated
            .filter(|hash| hash.len() == 64 && hash.bytes().all(|byte| byte.is_ascii_hexdigit()));
        let hash = hash.ok_or_else(|| {
            Refusal::Invalid(format!("'{PAYLOAD_HASH}' must be the body's SHA-256."))
        })?;
        self.check_payload(request, hash, &self.signing_key(secret))?;
        Ok(hash)
    }

    fn check_payload(
        &self,
        request: &Request<'_>,
        hash: &str,
        key: &SigningKey,
    ) -> Result<(), Refusal> {
        let invalid = |message: String| Err(Refusal::Invalid(message));
        let signed: Vec<&str> = self.signed_headers().collect();
        let unsigned = request.headers.iter().map(|(name, _)| name);
        let mut unsigned = unsigned.filter(|name| {
            let is_amz = name.get(..6).is_some_and(|start| start.eq_ignore_ascii_case("x-amz-"));
            is_amz && !signed.iter().any(|known| known.eq_ignore_ascii_case(name))
        });
        if !signed.contains(&"host") {
            return invalid(
                "'Host' or ':authority' must be a 'SignedHeader' in the AWS Authorization."
                    .to_owned(),
            );
        }
        if let Some(name) = unsigned.next() {
            let name = name.to_ascii_lowercase();
            return invalid(format!("'{name}' must be a 'SignedHeader' in the AWS Authorization."));
        }
        let canonical = self.canonical(request, &signed, hash);
        if !is_signature_of(&self.signature, key, &self.stamp, &canonical) {
            return Err(self.mismatch(request, hash, key));
        }
        // An absent header has the canonical form of an empty one.
        match signed.iter().find(|name| header(request, name).is_none()) {
            Some(name) => invalid(format!(
                "'{name}' is named as a 'SignedHeader', but it does not exist in the HTTP request."
            )),
            None => Ok(()),
        }
    }

    /// The canonical form of a request. A presigned one has its signature in the query, which can't
    /// cover itself.
    fn canonical(&self, request: &Request<'_>, signed: &[&str], hash: &str) -> String {
        let query = match self.expires {
            Some(_) => without(request.query, |name| name == SIGNATURE),
            None => Cow::Borrowed(request.query),
        };
        let request = Request { query: &query, ..*request };
        let paths =
            if self.service == Service::S3.name { Paths::Encoded } else { Paths::Normalized };
        canonical(&request, signed, hash, paths)
    }

    fn mismatch(&self, request: &Request<'_>, hash: &str, key: &SigningKey) -> Refusal {
        let canonical = self.canonical(request, &self.signed_headers().collect::<Vec<_>>(), hash);
        let to_sign = string_to_sign(key, &self.stamp, &canonical);
        Refusal::Mismatch(Box::new(Compared { canonical, to_sign }))
    }

    fn check_time(&self, skew_minutes: i64, now: i64) -> Result<(), Refusal> {
        let invalid = |message: String| Err(Refusal::Invalid(message));
        let Some(signed_at) = seconds_of(&self.stamp) else {
            return Err(Refusal::Incomplete(format!(
                "Date must be in ISO-8601 'basic format'. Got '{}'. See http://en.wikipedia.org/wiki/ISO_8601",
                self.stamp
            )));
        };
        let skew = skew_minutes * 60;
        let end = signed_at + self.expires.unwrap_or(skew);
        if now > end {
            return match self.expires {
                Some(seconds) => invalid(format!(
                    "Signature expired: {} is more than {seconds} seconds ago (X-Amz-Expires).",
                    self.stamp
                )),
                None => invalid(format!(
                    "Signature expired: {} is now earlier than {} ({} - {skew_minutes} min.)",
                    self.stamp,
                    stamp_of(now - skew),
                    stamp_of(now)
                )),
            };
        }
        if signed_at > now + skew {
            return invalid(format!(
                "Signature not yet current: {} is still later than {} ({} + {skew_minutes} min.)",
                self.stamp,
                stamp_of(now + skew),
                stamp_of(now)
            ));
        }
        Ok(())
    }

    fn scope(&self) -> String {
        format!("{}/{}/{}/aws4_request", self.date, self.region, self.service)
    }
}

fn stamp_of(seconds: i64) -> String {
    let time = OffsetDateTime::from_unix_timestamp(seconds).unwrap_or(OffsetDateTime::UNIX_EPOCH);
    time.format(STAMP).unwrap_or_default()
}

/// Rejects a repeated part of a signature: two readers could each take another one.
fn repeated(name: &str) -> Refusal {
    Refusal::Incomplete(format!("'{name}' must not be repeated."))
}

fn header<'a>(request: &Request<'a>, name: &str) -> Option<&'a str> {
    headers(request, name).next()
}

fn headers<'a>(request: &Request<'a>, name: &str) -> impl Iterator<Item = &'a str> {
    let named = request.headers.iter().filter(move |(known, _)| known.eq_ignore_ascii_case(name));
    named.map(|(_, value)| *value)
}

#[cfg(test)]
mod tests;

//! AWS Signature Version 4: created by our own clients, verified by our servers. APIs also
//! accept its asymmetric variant, SigV4a (`asymmetric`).
//!
//! No I/O: time and secrets are parameters. Source: "Signature Version 4 signing process", and the
//! public vectors under `tests/vectors/aws-sigv4`.

mod asymmetric;
mod canonical;
mod parse;
mod payload;
mod refusal;
mod s3;
mod signing;

use std::borrow::Cow;
use std::cell::RefCell;
use std::fmt;

use aws_lc_rs::digest::{SHA256, digest};
use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;
use time::format_description::BorrowedFormatItem;
use time::macros::format_description;
use time::{Date, OffsetDateTime};

use crate::text::split;
use canonical::{canonical, decoded_query, without};

pub use asymmetric::PublicKey;
pub use canonical::Paths;
pub use payload::{BodyHash, hex_sha256};
pub use refusal::{Compared, Refusal};
pub use s3::Chunked;
pub use signing::{Signer, SigningKey, presign, sign};

/// The algorithm of symmetric signatures.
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
    /// The region in its scope; for SigV4a, its region set.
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
    is_asymmetric: bool,
}

/// A key that verifies signatures of one algorithm.
pub trait VerifyingKey {
    /// Whether `signature` was made for a request with this canonical form.
    fn verifies(&self, signature: &ReceivedSignature, canonical: &str) -> bool;
}

/// The header with the hash of the body.
const PAYLOAD_HASH: &str = "x-amz-content-sha256";

/// Whether the value of an `Authorization` header is a signature.
pub fn is_signature(authorization: &str) -> bool {
    authorization.starts_with(ALGORITHM) || authorization.starts_with(asymmetric::ALGORITHM)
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
    /// Whether its algorithm is SigV4a.
    pub fn is_asymmetric(&self) -> bool {
        self.is_asymmetric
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
        if self.region == region || (self.is_asymmetric && asymmetric::covers(&self.region, region))
        {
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
        key: &impl VerifyingKey,
    ) -> Result<(), Refusal> {
        self.check_payload(request, hash, key)?;
        match header(request, PAYLOAD_HASH) {
            Some(stated) if stated != hash => Err(self.mismatch(request, hash)),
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
        key: &impl VerifyingKey,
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
        if !key.verifies(self, &canonical) {
            return Err(self.mismatch(request, hash));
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

    fn mismatch(&self, request: &Request<'_>, hash: &str) -> Refusal {
        let canonical = self.canonical(request, &self.signed_headers().collect::<Vec<_>>(), hash);
        let to_sign = self.string_to_sign(&canonical);
        Refusal::Mismatch(Box::new(Compared { canonical, to_sign }))
    }

    /// Checks only the time, in seconds since 1970.
    pub fn check_time(&self, skew_minutes: i64, now: i64) -> Result<(), Refusal> {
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

    fn string_to_sign(&self, canonical: &str) -> String {
        let algorithm = if self.is_asymmetric { asymmetric::ALGORITHM } else { ALGORITHM };
        [algorithm, &self.stamp, &self.scope(), &hex_sha256(canonical.as_bytes())].join("\n")
    }

    fn scope(&self) -> String {
        match self.is_asymmetric {
            true => format!("{}/{}/aws4_request", self.date, self.service),
            false => format!("{}/{}/{}/aws4_request", self.date, self.region, self.service),
        }
    }
}

fn stamp_of(seconds: i64) -> String {
    thread_local! {
        /// The last second with its stamp. Formatting takes as long as hashing a request does.
        static LAST: RefCell<Option<(i64, String)>> = const { RefCell::new(None) };
    }
    let format = || {
        let time =
            OffsetDateTime::from_unix_timestamp(seconds).unwrap_or(OffsetDateTime::UNIX_EPOCH);
        time.format(STAMP).unwrap_or_default()
    };
    LAST.with_borrow_mut(|last| {
        last.take_if(|(known, _)| *known != seconds);
        last.get_or_insert_with(|| (seconds, format())).1.clone()
    })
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

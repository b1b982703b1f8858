//! Reads the signature of a request, from its header or from its query.

use std::collections::BTreeSet;
use std::fmt::Write;

use aws_lc_rs::digest::{SHA256, digest};
use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;

use super::asymmetric::{self, REGION_SET};
use super::canonical::decoded_query;
use super::{
    ALGORITHM, MAX_EXPIRES, ReceivedSignature, Refusal, Request, SIGNATURE, header, headers,
    not_key_value,
};
use crate::text::{split, split_once};

impl ReceivedSignature {
    /// Parses a request's signature, from its header or, if it is presigned, from its query.
    /// Rejects SigV4a.
    pub fn parse(request: &Request<'_>) -> Result<Self, Refusal> {
        Self::read(request, false)
    }

    /// Like [`parse`](Self::parse), but also accepts SigV4a, which only a
    /// [`PublicKey`](super::PublicKey) verifies.
    pub fn parse_any(request: &Request<'_>) -> Result<Self, Refusal> {
        Self::read(request, true)
    }

    fn read(request: &Request<'_>, accepts_asymmetric: bool) -> Result<Self, Refusal> {
        let mut values = headers(request, "authorization");
        if let Some(authorization) = values.next() {
            if values.next().is_some() {
                return Err(repeated("Authorization"));
            }
            return Self::from_header(request, authorization, accepts_asymmetric);
        }
        let query = decoded_query(request.query);
        match query.iter().any(|(name, _)| name == SIGNATURE || name == "X-Amz-Algorithm") {
            true => Self::from_query(&query, accepts_asymmetric),
            false => Err(Refusal::Missing),
        }
    }

    fn from_header(
        request: &Request<'_>,
        authorization: &str,
        accepts_asymmetric: bool,
    ) -> Result<Self, Refusal> {
        let (parameters, regions) = match authorization.strip_prefix(ALGORITHM) {
            Some(parameters) => (parameters, None),
            None => match authorization.strip_prefix(asymmetric::ALGORITHM) {
                Some(parameters) if accepts_asymmetric => (parameters, Some(region_set(request)?)),
                Some(_) => return Err(unsupported()),
                None => return Err(Refusal::Incomplete(not_key_value(authorization))),
            },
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
        Self::assemble(credential, signature, signed, stamp, None, regions)
    }

    fn from_query(query: &[(String, String)], accepts_asymmetric: bool) -> Result<Self, Refusal> {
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
        let regions = match need("X-Amz-Algorithm")? {
            ALGORITHM => None,
            asymmetric::ALGORITHM if accepts_asymmetric => Some(need(REGION_SET)?),
            asymmetric::ALGORITHM => return Err(unsupported()),
            _ => {
                return Err(Refusal::Incomplete(format!(
                    "AWS query-string parameters must include 'X-Amz-Algorithm={ALGORITHM}'."
                )));
            }
        };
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
            regions,
        )
    }

    /// `regions` is the region set, if the algorithm is SigV4a.
    fn assemble(
        credential: &str,
        signature: &str,
        signed: &str,
        stamp: &str,
        expires: Option<i64>,
        regions: Option<&str>,
    ) -> Result<Self, Refusal> {
        let mut parts = Vec::with_capacity(5);
        parts.extend(split(credential, b'/'));
        if let Some(regions) = regions {
            // The region set takes the place of the scope's region.
            if !matches!(parts[..], [_, _, _, "aws4_request"]) {
                return Err(Refusal::Incomplete(format!(
                    "Credential must have exactly 4 slash-delimited elements, e.g. keyid/date/service/term, got '{credential}'"
                )));
            }
            parts.insert(2, regions);
        }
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
            is_asymmetric: regions.is_some(),
        })
    }
}

/// The header with the region set. It must be signed, like every `X-Amz-` header.
fn region_set<'a>(request: &Request<'a>) -> Result<&'a str, Refusal> {
    header(request, REGION_SET).ok_or_else(|| {
        Refusal::Incomplete(format!(
            "Authorization header requires existence of a '{REGION_SET}' header."
        ))
    })
}

/// Rejects a repeated part of a signature: two readers could each take another one.
fn repeated(name: &str) -> Refusal {
    Refusal::Incomplete(format!("'{name}' must not be repeated."))
}

/// Rejects SigV4a where it is not accepted.
fn unsupported() -> Refusal {
    Refusal::Incomplete(format!(
        "Unsupported AWS 'algorithm': '{}'. Only APIs accept it; sign this call with {ALGORITHM}.",
        asymmetric::ALGORITHM
    ))
}

//! The signatures of requests to APIs and of `@connections` calls
//! (docs/internals/aws/authorization.md#signatures).
//!
//! A signature is read and verified in two steps, so that the body of a stranger is not read.

use std::borrow::Cow;
use std::rc::Rc;

use crate::message::Head;
use turnpike_iam::{CallerCache, KnownCaller};
use turnpike_identity::policy::{AccessRequest, ResourcePolicy, Ruling};
use turnpike_identity::sigv4::{self, BodyHash, ReceivedSignature, Refusal, Service};

/// Length of the pieces in which a body is hashed, in bytes. Other requests run between two pieces.
const PIECE: usize = 256 * 1024;

/// What a request's signature claims. It is still to be verified.
pub struct Claim<'h> {
    head: &'h Head,
    headers: Vec<(&'h str, &'h str)>,
    query: Cow<'h, str>,
    signature: ReceivedSignature,
    caller: Rc<KnownCaller>,
}

impl<'h> Claim<'h> {
    /// Reads the signature of a request, and checks everything that can be checked without the
    /// body. `head` is as it arrived. The signature must be for `region`, if there is one.
    pub fn read(
        head: &'h Head,
        region: Option<&str>,
        callers: &CallerCache,
    ) -> Result<Self, Refusal> {
        Self::read_for(Service::EXECUTE_API, head, region, callers)
    }

    /// Like [`Self::read`], for a signature with the scope of any service.
    pub fn read_for(
        service: Service,
        head: &'h Head,
        region: Option<&str>,
        callers: &CallerCache,
    ) -> Result<Self, Refusal> {
        let (headers, query) = (texts(head), query(head));
        let request = request(head, &headers, &query);
        let signature = ReceivedSignature::parse_any(&request)?;
        let now = i64::try_from(head.arrived.as_secs()).unwrap_or(i64::MAX);
        match region {
            Some(region) => signature.check_place(service, region, now)?,
            None => signature.check_scope(service, now)?,
        }
        let token = sigv4::session_token(&request);
        let caller = callers.find(&signature.access_key_id, token.as_deref())?;
        Ok(Self { head, headers, query, signature, caller })
    }

    /// Whether the signature covers a header, given its lowercase name.
    pub fn covers(&self, header: &str) -> bool {
        self.signature.covers(header)
    }

    /// Verifies the signature of a request whose body has this hash, in hexadecimal. Returns who
    /// has signed it.
    pub fn verify(self, hash: &str) -> Result<Rc<KnownCaller>, Refusal> {
        let request = request(self.head, &self.headers, &self.query);
        self.caller.verify(&self.signature, &request, hash)?;
        Ok(self.caller)
    }
}

/// Whether a request has a signature, in its header or in its query: browsers that ask for
/// WebSocket connections can't set headers.
pub fn is_signed(head: &Head) -> bool {
    let in_header = head.headers.last_text("authorization").is_some_and(sigv4::is_signature);
    in_header || head.uri.query().is_some_and(|query| query.contains("X-Amz-Signature="))
}

/// What the policies of a caller say about a request, together with that of the resource.
/// `condition` has the values of condition keys, by their lowercase names. Policies can also name
/// the resource by the cluster's `region`.
pub fn decide(
    caller: &turnpike_iam::Caller,
    condition: &dyn Fn(&str) -> Option<String>,
    (action, resource, region): (&str, &str, &str),
    policy: Option<&ResourcePolicy>,
) -> Ruling {
    let context = |key: &str| condition(key).into_iter().collect();
    caller.decide(
        &AccessRequest { action, resource, also_in: Some(region), context: &context },
        policy,
    )
}

/// The hash of a body, in hexadecimal. A long body does not block the worker.
pub async fn hash(body: &[u8]) -> String {
    let mut hash = BodyHash::default();
    for piece in body.chunks(PIECE) {
        hash.update(piece);
        if piece.len() == PIECE {
            tokio::task::yield_now().await;
        }
    }
    hash.finish()
}

fn request<'a>(
    head: &'a Head,
    headers: &'a [(&'a str, &'a str)],
    query: &'a str,
) -> sigv4::Request<'a> {
    let (method, path) = (head.method.as_str(), head.uri.path());
    sigv4::Request { method, path, query, headers, body: b"" }
}

/// Header fields as text. One that is none gets a value that nobody can send, so that no signature
/// covers it.
fn texts(head: &Head) -> Vec<(&str, &str)> {
    if let Some(texts) = head.headers.texts() {
        return texts;
    }
    let fields = head.headers.by_text();
    fields
        .map(|(name, value)| (name, std::str::from_utf8(value.as_bytes()).unwrap_or("\0")))
        .collect()
}

/// The query as the gateway reads it, for which `+` is a space and `;` separates parameters.
/// Otherwise `%2B` and `%3B` could be replaced by them in a signed request, and mean something else.
fn query(head: &Head) -> Cow<'_, str> {
    let query = head.uri.query().unwrap_or_default();
    match query.contains(['+', ';']) {
        true => Cow::Owned(query.replace('+', "%20").replace(';', "&")),
        false => Cow::Borrowed(query),
    }
}

#[cfg(test)]
mod tests;

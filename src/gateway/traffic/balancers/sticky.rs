//! Recognizes the sticky callers of a target group, by a cookie or by their address.

use std::net::SocketAddr;

use aws_lc_rs::digest::{SHA256, digest};

use crate::message::{Head, Peer};
use turnpike_http::client::pool::{Affinity, Preference};
use turnpike_http::{FieldValue, Headers, Known, Name, cookie};
use turnpike_model::balancer::{Stickiness, TargetGroup};

const SET_COOKIE: &str = "Set-Cookie";
/// The name that stands for any cookie of the application.
const ANY: &str = "*";

/// The stickiness of a group.
pub(crate) struct Sticky {
    kind: Stickiness,
    key: [u8; 16],
    /// The names of the cookie and of its copy for cross-site requests. Unlike at AWS, they are
    /// specific to the group, because the APIs of one host may use several groups.
    names: [String; 2],
}

impl Sticky {
    pub(super) fn of(group: &TargetGroup) -> Option<Self> {
        let kind = group.stickiness()?;
        // An ARN ends in a random ID that callers do not know.
        let hash = digest(&SHA256, group.arn.as_bytes());
        let (key, rest) = hash.as_ref().split_first_chunk()?;
        let suffix = u32::from_be_bytes(*rest.first_chunk()?);
        let names = ["AWSALB", "AWSALBCORS"].map(|name| format!("{name}-{suffix:08x}"));
        Some(Self { kind, key: *key, names })
    }

    /// A caller's tie to its target.
    pub(crate) fn affinity(&self, request: &Head) -> Affinity {
        let find = |name: &str| {
            cookie::find(request.headers.all(Known::Cookie).map(FieldValue::as_bytes), name)
        };
        let preference = match (&self.kind, request.peer) {
            (Stickiness::SourceIp, Peer::Address(address)) => Some(Preference::Source(address)),
            (Stickiness::SourceIp, Peer::Test) => None,
            (Stickiness::Cookie { application: Some(name), .. }, _)
                if name != ANY && find(name).is_none() =>
            {
                None
            }
            (Stickiness::Cookie { .. }, _) => {
                let token = self.names.iter().find_map(|name| find(name));
                token.and_then(|it| u64::from_str_radix(it, 16).ok()).map(Preference::Token)
            }
        };
        Affinity { key: self.key, preference }
    }

    /// The cookies for a caller whom `target` has answered with these fields.
    pub(crate) fn cookies(
        &self,
        affinity: Affinity,
        target: SocketAddr,
        response: &Headers,
        is_secure: bool,
    ) -> Headers {
        let mut cookies = Headers::default();
        let Stickiness::Cookie { seconds, application } = &self.kind else { return cookies };
        let is_set = |name: &String| {
            let mut all = response
                .all(SET_COOKIE)
                .filter_map(|it| it.as_bytes().split(|byte| *byte == b'=').next());
            all.any(|set| name == ANY || set.trim_ascii() == name.as_bytes())
        };
        if affinity.preference.is_none() && !application.as_ref().is_none_or(is_set) {
            return cookies;
        }
        let token = format!("{:016x}", affinity.token(target));
        let mut set =
            |value: String| cookies.append_text(Name::parsed(SET_COOKIE.as_bytes()), &value);
        let [own, cross_site] = &self.names;
        set(cookie::set(own, &token, "/", (*seconds).into(), false));
        if is_secure {
            set(format!(
                "{cross_site}={token}; Path=/; Max-Age={seconds}; HttpOnly; SameSite=None; Secure"
            ));
        }
        cookies
    }
}

//! The condition keys of policies that a request has by itself, whoever sends it.

use turnpike_identity::circumstances::Circumstances;

use crate::message::{Head, Peer};

/// The value of a condition key, given its lowercase name.
pub fn condition(head: &Head, key: &str) -> Option<String> {
    let header = |name: &str| head.headers.last_text(name).map(Into::into);
    let circumstances = Circumstances {
        source_ip: match head.peer {
            Peer::Address(address) => Some(address),
            Peer::Test => None,
        },
        user_agent: header("user-agent"),
        referer: header("referer"),
        secure: head.secure,
        arrived: i64::try_from(head.arrived.as_secs()).ok()?,
        region: None,
    };
    circumstances.value(key)
}

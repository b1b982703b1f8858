//! New access keys and unique IDs, in AWS's forms.

use turnpike_identity::sigv4::Credentials;
use turnpike_model::id::random_string;

const IDS: &[u8] = b"ABCDEFGHIJKLMNOPQRSTUVWXYZ234567";
const SECRETS: &[u8] = b"ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";

/// Makes an access key. The IDs of long-term keys begin with `AKIA`, those of sessions with `ASIA`.
pub fn new_access_key(prefix: &str) -> Credentials {
    Credentials {
        access_key_id: format!("{prefix}{}", random_string(IDS, 16)),
        secret_access_key: random_string(SECRETS, 40),
    }
}

/// Makes a unique ID: `AIDA…` of a user, `AGPA…` of a group, `AROA…` of a role, `ANPA…` of a policy.
pub fn new_id(prefix: &str) -> String {
    format!("{prefix}{}", random_string(IDS, 17))
}

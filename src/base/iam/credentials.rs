//! New access keys and unique IDs, in AWS's forms.

use rand::Rng;

use turnpike_identity::sigv4::Credentials;

const IDS: &[u8] = b"ABCDEFGHIJKLMNOPQRSTUVWXYZ234567";
const SECRETS: &[u8] = b"ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";

/// Makes an access key. The IDs of long-term keys begin with `AKIA`, those of sessions with `ASIA`.
pub fn new_access_key(prefix: &str) -> Credentials {
    Credentials {
        access_key_id: format!("{prefix}{}", random(IDS, 16)),
        secret_access_key: random(SECRETS, 40),
    }
}

/// Makes a unique ID: `AIDA…` of a user, `AGPA…` of a group, `AROA…` of a role, `ANPA…` of a policy.
pub fn new_id(prefix: &str) -> String {
    format!("{prefix}{}", random(IDS, 17))
}

fn random(alphabet: &[u8], length: usize) -> String {
    let mut random = rand::rng();
    (0..length).map(|_| char::from(alphabet[random.random_range(0..alphabet.len())])).collect()
}

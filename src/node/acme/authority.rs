//! The authority that certificates come from.

use std::fmt;

use base64::Engine;
use base64::alphabet::URL_SAFE;
use base64::engine::{DecodePaddingMode, GeneralPurpose, GeneralPurposeConfig};

/// Some authorities issue random strings as keys, whose last character has unused bits.
const BASE64: GeneralPurpose = GeneralPurpose::new(
    &URL_SAFE,
    GeneralPurposeConfig::new()
        .with_decode_padding_mode(DecodePaddingMode::Indifferent)
        .with_decode_allow_trailing_bits(true),
);
/// The widths at which `openssl base64` and `base64` wrap their output.
const WRAP_WIDTHS: [usize; 2] = [64, 76];

/// The authority that issues certificates.
#[derive(Clone, Debug)]
pub struct Authority {
    /// The URL of its directory.
    pub directory: String,
    /// Whom it writes to, as a URL, if anybody.
    pub contact: Option<String>,
    /// The certificate profile to order, instead of the authority's default.
    pub profile: Option<String>,
    /// The operator's account with the authority, if it requires one.
    pub external_account: Option<ExternalAccount>,
}

/// The credentials for external account binding (RFC 8555, 7.3.4).
#[derive(Clone)]
pub struct ExternalAccount {
    pub(super) key_id: String,
    pub(super) key: Vec<u8>,
}

impl ExternalAccount {
    /// Reads the HMAC key from the text of a file, in either base64 alphabet. The error does not
    /// contain the text.
    pub fn new(key_id: String, text: &str) -> Result<Self, &'static str> {
        let lines: Vec<_> =
            text.split(['\r', '\n']).map(str::trim).filter(|line| !line.is_empty()).collect();
        let Some((_, wrapped)) = lines.split_last() else { return Err("the file is empty") };
        // Other lines, such as the key ID, would silently become a part of the key.
        if !wrapped.iter().all(|line| WRAP_WIDTHS.contains(&line.len())) {
            return Err("the file has several lines; expected only the HMAC key");
        }
        let encoded = lines.concat().replace('+', "-").replace('/', "_");
        let key = BASE64.decode(encoded.trim_matches(['"', '\''])).ok();
        let key = key.filter(|key| !key.is_empty());
        Ok(Self { key_id, key: key.ok_or("expected only the HMAC key, in base64url or base64")? })
    }
}

impl fmt::Debug for ExternalAccount {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ExternalAccount").field("key_id", &self.key_id).finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_key_is_read_as_people_save_it() {
        let key = |text: &str| ExternalAccount::new(String::new(), text).map(|it| it.key);
        for text in ["-_-_AQ", "+/+/AQ==\n", "\r\n -_-_AQ\u{a0}\r\n\r\n", "\"-_-_AQ\"", "-_-_AR"] {
            assert_eq!(key(text), Ok(vec![0xfb, 0xff, 0xbf, 1]), "{text:?}");
        }
        assert_eq!(key(&format!("{}\nAAAA\n", "A".repeat(76))), Ok(vec![0; 60]));
        for text in ["", " \n", "\"\"", "kid1\n-_-_AQ", "KEY=-_-_AQ", "key -_-_AQ", "{\"k\": 1}"] {
            assert!(key(text).is_err(), "{text:?}");
        }
    }
}

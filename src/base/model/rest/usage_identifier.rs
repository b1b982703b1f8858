//! Identifies the holders of tokens in usage plans by their claims.
//!
//! Each holder has an API key whose value names the claims, such as `usage-identifier tenant=acme`.
//! That value is not a secret. It is stored with a line feed at its end, which no header can
//! contain. Therefore no node, whatever its release, finds the key by a caller's `x-api-key`.

use super::Strings;

/// The stage tag that names the claims of a [`UsageIdentifier`].
pub const USAGE_IDENTIFIER_TAG: &str = "turnpike:usage-identifier";
/// The tag of a usage plan that enrolls new token holders. Its value is the number of keys at which
/// enrollment stops.
pub const TOKEN_HOLDERS_TAG: &str = "turnpike:token-holders";
/// The start of a holder's key value. Ordinary values cannot contain its space, and every holder's
/// value reaches the minimum length that clients check.
const PREFIX: &str = "usage-identifier ";
/// The end of a holder's key value as it is stored.
const END: char = '\n';
/// Maximum number of claims in an identifier.
const MAX_CLAIMS: usize = 3;
/// Maximum length of a claim's name, in bytes.
const MAX_NAME: usize = 128;
/// Maximum length of a claim's value, in bytes.
const MAX_VALUE: usize = 256;
/// Maximum value of [`TOKEN_HOLDERS_TAG`]. Every node stores every key.
pub(crate) const MAX_HOLDERS: u32 = 100_000;

/// The claims whose values identify a token's holder.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UsageIdentifier {
    /// Sorted, so that the order in the tag does not change the keys.
    claims: Vec<String>,
}

/// The value of a token holder's API key.
#[derive(Debug, PartialEq, Eq)]
pub struct HolderValue(String);

impl UsageIdentifier {
    /// Parses the tag of a stage, if it has one. The error is a message for the operator.
    pub fn of_tags(tags: &Strings) -> Result<Option<Self>, String> {
        let Some(value) = tags.get(USAGE_IDENTIFIER_TAG) else { return Ok(None) };
        Self::of_names(value.split(' ')).map(Some).ok_or_else(|| {
            format!(
                "Invalid value '{value}' of tag '{USAGE_IDENTIFIER_TAG}': expected 1 to \
                 {MAX_CLAIMS} different claim names separated by spaces, such as 'tenant' or 'iss \
                 sub'. A name has at most {MAX_NAME} printable ASCII characters, without '=' or '&'"
            )
        })
    }

    pub(crate) fn of_names<'a>(names: impl Iterator<Item = &'a str>) -> Option<Self> {
        let mut claims: Vec<String> = names.map(str::to_owned).collect();
        claims.sort();
        let is_name = |name: &String| {
            (1..=MAX_NAME).contains(&name.len())
                && name.bytes().all(|byte| byte.is_ascii_graphic() && !b"=&".contains(&byte))
        };
        let is_valid = claims.len() <= MAX_CLAIMS
            && claims.iter().all(is_name)
            && claims.windows(2).all(|pair| pair[0] != pair[1]);
        is_valid.then_some(Self { claims })
    }

    /// The key value for a token's claims. The error is the name of a claim that has no usable
    /// value.
    pub fn value<T: AsRef<str>>(
        &self,
        claim: impl Fn(&str) -> Option<T>,
    ) -> Result<HolderValue, &str> {
        let mut text = String::with_capacity(MAX_NAME);
        for name in &self.claims {
            let value = claim(name).filter(|value| is_usable(value.as_ref())).ok_or(&**name)?;
            text.extend([if text.is_empty() { PREFIX } else { "&" }, name, "="]);
            for character in value.as_ref().chars() {
                // Escaped, so that a value cannot pass for another combination of claims.
                match character {
                    '%' => text.push_str("%25"),
                    '&' => text.push_str("%26"),
                    other => text.push(other),
                }
            }
        }
        text.push(END);
        Ok(HolderValue(text))
    }
}

fn is_usable(value: &str) -> bool {
    value.len() <= MAX_VALUE && !value.trim().is_empty() && !value.contains(char::is_control)
}

impl HolderValue {
    /// Describes the claim values that identify a holder, for messages.
    pub const USABLE: &str = "an integer, or a string of 1 to 256 bytes without control characters";

    /// Parses a value that an operator chose for a key. Returns `None` for an ordinary value. Only
    /// the spelling that requests produce is accepted, because no other would ever match.
    pub fn parse(value: &str) -> Result<Option<Self>, String> {
        let Some(pairs) = value.strip_prefix(PREFIX) else { return Ok(None) };
        let pairs = || pairs.split('&').map(|pair| pair.split_once('=').unwrap_or((pair, "")));
        let claim = |name: &str| {
            let (_, value) = pairs().find(|(known, _)| *known == name)?;
            Some(value.replace("%26", "&").replace("%25", "%"))
        };
        let identifier = UsageIdentifier::of_names(pairs().map(|(name, _)| name));
        match identifier.and_then(|identifier| identifier.value(claim).ok()) {
            Some(parsed) if Self::shown(parsed.stored()) == value => Ok(Some(parsed)),
            _ => Err(format!(
                "Invalid API Key value for a token holder: expected '{PREFIX}CLAIM=VALUE', where \
                 VALUE is {}. Sort several claims by name and join them with '&'. In a VALUE, \
                 write '%' as %25 and '&' as %26",
                Self::USABLE
            )),
        }
    }

    /// The value as it is stored and looked up.
    pub fn stored(&self) -> &str {
        &self.0
    }

    /// The claims and their values, such as `tenant=acme`.
    pub fn name(&self) -> &str {
        &Self::shown(&self.0)[PREFIX.len()..]
    }

    /// The stored value of any API key, as operators and backends see it.
    pub fn shown(stored: &str) -> &str {
        stored.strip_suffix(END).unwrap_or(stored)
    }

    /// Returns `true` if a stored value is a token holder's.
    pub fn is_stored(value: &str) -> bool {
        value.ends_with(END)
    }
}

/// The number of keys up to which a usage plan with these tags enrolls token holders, if it does.
/// The error is a message for the operator.
pub fn holder_limit(tags: &Strings) -> Result<Option<u64>, String> {
    let Some(value) = tags.get(TOKEN_HOLDERS_TAG) else { return Ok(None) };
    let limit = value.parse().ok().filter(|limit| (1..=u64::from(MAX_HOLDERS)).contains(limit));
    limit.map(Some).ok_or_else(|| {
        format!(
            "Invalid value '{value}' of tag '{TOKEN_HOLDERS_TAG}': expected the maximum number of \
             API keys in the usage plan, from 1 to {MAX_HOLDERS}"
        )
    })
}

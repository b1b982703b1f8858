//! Function references: a name, a partial ARN or an ARN, each with or without a qualifier.

use super::error::InvokeError;
use turnpike_model::arn;
use turnpike_model::function::{Function, FunctionName};

/// Maximum length of a function's name, in characters.
pub const MAX_NAME: usize = 64;
/// Maximum length of a reference, in characters.
const MAX_REFERENCE: usize = 256;
/// Maximum length of a qualifier, in characters.
const MAX_QUALIFIER: usize = 128;

/// A function, and the qualifier that a caller gave.
#[derive(Clone, Debug, PartialEq)]
pub struct Reference {
    /// Its name.
    pub name: FunctionName,
    /// A version, an alias, or `$LATEST`.
    pub qualifier: Option<String>,
}

/// The account and region that functions belong to, as their ARNs say.
#[derive(Clone, Debug)]
pub struct ArnScope {
    /// The account's 12 digits.
    pub account: String,
    /// The region.
    pub region: String,
}

impl ArnScope {
    /// The scope of a function, which may be in another region than the cluster's.
    #[must_use]
    pub fn of(&self, function: &Function) -> Self {
        let region = function.region.as_ref().unwrap_or(&self.region).clone();
        Self { account: self.account.clone(), region }
    }

    /// The ARN of a function, or of one of its versions or aliases.
    pub fn arn(&self, name: &FunctionName, qualifier: Option<&str>) -> String {
        let arn = format!("arn:aws:lambda:{}:{}:function:{name}", self.region, self.account);
        match qualifier {
            Some(qualifier) => format!("{arn}:{qualifier}"),
            None => arn,
        }
    }

    /// The ARN of all functions whose reference starts with a prefix, ending with `*`. Returns `None`
    /// if the prefix names another account.
    pub fn pattern(&self, prefix: &str) -> Option<String> {
        let start = match prefix.split(':').collect::<Vec<_>>()[..] {
            ["arn", _, _, _, account, _, ..] if account != self.account => return None,
            ["arn", _, _, _, _, "function", ref rest @ ..] => rest.join(":"),
            // The rest can turn a bare name into an ARN.
            _ => String::new(),
        };
        Some(self.arn(&FunctionName::new(format!("{start}*")), None))
    }

    /// Rejects an ARN whose region is neither the one that is `called` nor the functions' own. Names
    /// and partial ARNs have no region.
    pub fn check_region(&self, text: &str, called: &str) -> Result<(), InvokeError> {
        let ["arn", partition, "lambda", region, ..] = text.split(':').collect::<Vec<_>>()[..]
        else {
            return Ok(());
        };
        if region != called && region != self.region {
            return Err(InvokeError::other_region(region, called));
        }
        if !arn::is_partition_of(partition, region) {
            return Err(InvokeError::not_found(text));
        }
        Ok(())
    }

    /// Parses a function reference, and the qualifier that was given separately. The region is
    /// checked by [`Self::check_region`].
    pub fn parse(&self, text: &str, qualifier: Option<&str>) -> Result<Reference, InvokeError> {
        let malformed = || {
            InvokeError::invalid(format!(
                "{text} is not a valid function name, partial ARN or ARN; names may contain only \
                 letters, digits, - and _"
            ))
        };
        let parts: Vec<&str> = text.split(':').collect();
        let (account, rest) = match parts.as_slice() {
            // `function:` is optional, so the last part is the name.
            ["arn", partition, "lambda", _, account, _] if partition.starts_with("aws") => {
                (Some(*account), &parts[5..])
            }
            ["arn", partition, "lambda", _, account, "function", rest @ ..]
                if partition.starts_with("aws") =>
            {
                (Some(*account), rest)
            }
            [account, "function", rest @ ..] => (Some(*account), rest),
            ["function", rest @ ..] if !rest.is_empty() => (None, rest),
            rest => (None, rest),
        };
        let (name, inline) = match rest {
            [name] => (*name, None),
            [name, qualifier] => (*name, Some(*qualifier)),
            _ => return Err(malformed()),
        };
        if !is_word(name, MAX_NAME) || inline.is_some_and(|inline| !is_qualifier(inline)) {
            return Err(self.unknown(name, inline.or(qualifier)).unwrap_or_else(malformed));
        }
        if account.is_some_and(|account| account != self.account) {
            return Err(InvokeError::not_found(text));
        }
        let qualifier = match (inline, qualifier.filter(|qualifier| !qualifier.is_empty())) {
            (Some(inline), Some(separate)) if inline != separate => {
                return Err(InvokeError::invalid(
                    "The derived qualifier from the function name does not match the specified qualifier.",
                ));
            }
            (_, Some(separate)) if !is_qualifier(separate) => {
                return Err(self.unknown(name, Some(separate)).unwrap_or_else(|| {
                    InvokeError::invalid(format!(
                        "{separate} is not a version, an alias or $LATEST"
                    ))
                }));
            }
            (inline, separate) => inline.or(separate).map(str::to_owned),
        };
        Ok(Reference { name: FunctionName::new(name), qualifier })
    }

    /// The error for a reference that AWS's patterns allow, although no function can have it.
    fn unknown(&self, name: &str, qualifier: Option<&str>) -> Option<InvokeError> {
        let is_allowed = |text: &str| is_word(&text.replace(['.', '$'], "_"), MAX_REFERENCE);
        (is_allowed(name) && qualifier.is_none_or(is_allowed))
            .then(|| InvokeError::not_found(&self.arn(&FunctionName::new(name), qualifier)))
    }
}

fn is_qualifier(text: &str) -> bool {
    is_word(text.strip_prefix('$').filter(|rest| *rest == "LATEST").unwrap_or(text), MAX_QUALIFIER)
}

fn is_word(text: &str, limit: usize) -> bool {
    let allowed = |byte: u8| byte.is_ascii_alphanumeric() || byte == b'-' || byte == b'_';
    (1..=limit).contains(&text.len()) && text.bytes().all(allowed)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_function_is_named_by_name_partial_arn_or_arn() {
        let arn_scope =
            ArnScope { account: "123456789012".to_owned(), region: "us-east-1".to_owned() };
        let long = "f".repeat(65);
        for (text, qualifier, expected) in [
            ("echo", None, Some(("echo", None))),
            ("echo", Some("live"), Some(("echo", Some("live")))),
            ("echo:3", None, Some(("echo", Some("3")))),
            ("echo:live", Some("live"), Some(("echo", Some("live")))),
            ("echo:live", Some("other"), None),
            ("echo:$LATEST", None, Some(("echo", Some("$LATEST")))),
            ("echo", Some("$OTHER"), None),
            ("function:echo", None, Some(("echo", None))),
            ("123456789012:function:echo:live", None, Some(("echo", Some("live")))),
            ("arn:aws:lambda:eu-west-1:123456789012:function:echo", None, Some(("echo", None))),
            (
                "arn:aws:lambda:us-east-1:123456789012:function:echo:1",
                None,
                Some(("echo", Some("1"))),
            ),
            ("arn:aws:lambda:us-east-1:999999999999:function:echo", None, None),
            ("arn:aws:sqs:us-east-1:123456789012:echo", None, None),
            ("ec ho", None, None),
            ("a/../b", None, None),
            ("", None, None),
            (long.as_str(), None, None),
        ] {
            let parsed = arn_scope.parse(text, qualifier).ok();
            let parsed =
                parsed.as_ref().map(|parsed| (parsed.name.as_str(), parsed.qualifier.as_deref()));
            assert_eq!(parsed, expected, "{text} {qualifier:?}");
        }
        let name = FunctionName::new("echo");
        assert_eq!(
            arn_scope.arn(&name, Some("2")),
            "arn:aws:lambda:us-east-1:123456789012:function:echo:2"
        );
    }
}

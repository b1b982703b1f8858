//! The string formats that AWS's validator knows, with its messages.

use std::fmt;

use serde_json::Value;

use super::Error;
use super::report::Report;
use super::rule::Rule;

/// Maximum number of named groups, lookbehinds and references by name in a string of the format
/// `regex`. The time of the check grows with its square.
const MAX_NAMES: usize = 200;

/// A known format.
#[derive(Debug)]
pub(super) struct Format {
    check: Check,
}

#[derive(Debug)]
enum Check {
    /// A rule, and the description of what a violating string is not.
    Rule(Rule, &'static str),
    DateTime(Rule),
    Regex(Rule),
    Base64,
    /// A fixed number of hexadecimal digits.
    Hexadecimal(usize),
    Mac,
    Uuid,
}

impl Format {
    /// The format with this name, if it is known.
    pub(super) fn named(name: &str) -> Result<Option<Self>, Error> {
        let check = match name {
            "date-time" => Check::DateTime(Rule::format("date-time")?),
            "email" => Check::Rule(Rule::format("email")?, "a valid email address"),
            "hostname" => Check::Rule(Rule::format("hostname")?, "a valid hostname"),
            "ipv4" => Check::Rule(Rule::format("ipv4")?, "a valid IPv4 address"),
            "ipv6" => Check::Rule(Rule::format("ipv6")?, "a valid IPv6 address"),
            "regex" => Check::Regex(Rule::format("regex")?),
            // Java's `URI` accepts relative references too.
            "uri" => Check::Rule(Rule::format("uri-reference")?, "a valid URI"),
            "json-pointer" => Check::Rule(Rule::format("json-pointer")?, "a valid JSON Pointer"),
            "base64" => Check::Base64,
            "md5" => Check::Hexadecimal(32),
            "sha1" => Check::Hexadecimal(40),
            "sha256" => Check::Hexadecimal(64),
            "sha512" => Check::Hexadecimal(128),
            "mac" => Check::Mac,
            "uuid" => Check::Uuid,
            _ => return Ok(None),
        };
        Ok(Some(Self { check }))
    }

    /// Checks a string's format.
    pub(super) fn check(&self, text: &str, report: &mut Report) {
        match &self.check {
            Check::Rule(rule, what) => {
                if !rule.allows(&text.into()) {
                    // Messages of formats that were added later start with another word.
                    let input = if what.ends_with("JSON Pointer") { "input " } else { "" };
                    report.wrong(format_args!("{input}string \"{text}\" is not {what}"));
                }
            }
            Check::DateTime(rule) => {
                if !rule.allows(&text.into())
                    && !with_colon(text).is_some_and(|text| rule.allows(&text))
                {
                    report.wrong(format_args!(
                        "string \"{text}\" is invalid against requested date format(s) \
                         [yyyy-MM-dd'T'HH:mm:ssZ, yyyy-MM-dd'T'HH:mm:ss.[0-9]{{1,12}}Z]"
                    ));
                }
            }
            Check::Regex(rule) => regex(rule, text, report),
            Check::Base64 => base64(text, report),
            Check::Hexadecimal(length) => hexadecimal(text, *length, report),
            Check::Mac => not_a(text, "MAC address", is_mac(text), report),
            Check::Uuid => not_a(text, "UUID", is_uuid(text), report),
        }
    }
}

fn not_a(text: &str, what: impl fmt::Display, fine: bool, report: &mut Report) {
    if !fine {
        report.wrong(format_args!("input string \"{text}\" is not a valid {what}"));
    }
}

/// Adds the colon that a time's offset lacks, because the validator accepts both.
fn with_colon(text: &str) -> Option<Value> {
    let at = text.len().checked_sub(5)?;
    let (time, offset) = (text.get(..at)?, text.get(at..)?);
    let digits = offset.strip_prefix(['+', '-'])?;
    (time.len() < 40 && digits.bytes().all(|byte| byte.is_ascii_digit()))
        .then(|| Value::String(format!("{time}{}:{}", &offset[..3], &offset[3..])))
}

fn regex(rule: &Rule, text: &str, report: &mut Report) {
    if text.matches("(?<").chain(text.matches(r"\k<")).count() > MAX_NAMES {
        report.wrong(format_args!(
            "a regular expression can have at most {MAX_NAMES} named groups and references to them"
        ));
    } else if !rule.allows(&text.into()) {
        report.wrong(format_args!("string \"{text}\" is not a valid ECMA 262 regular expression"));
    }
}

fn base64(text: &str, report: &mut Report) {
    let length = text.encode_utf16().count();
    let data = text.strip_suffix("==").or_else(|| text.strip_suffix('=')).unwrap_or(text);
    if !length.is_multiple_of(4) {
        report.wrong(format_args!(
            "input has illegal length (must be a multiple of 4, found {length})"
        ));
    } else if let Some((at, character)) = data
        .chars()
        .enumerate()
        .find(|(_, one)| !one.is_ascii_alphanumeric() && !['+', '/'].contains(one))
    {
        report.wrong(format_args!(
            "illegal character \"{character}\" at index {at} (not in Base64 alphabet)"
        ));
    }
}

fn hexadecimal(text: &str, expected: usize, report: &mut Report) {
    let length = text.encode_utf16().count();
    if length != expected {
        report.wrong(format_args!(
            "input string has incorrect length ({length}, expected {expected})"
        ));
    } else if let Some((at, character)) =
        text.chars().enumerate().find(|(_, one)| !one.is_ascii_hexdigit())
    {
        report.wrong(format_args!("illegal character \"{character}\" in input at index {at}"));
    }
}

fn is_mac(text: &str) -> bool {
    let is_pair = |pair: &str| pair.len() == 2 && pair.bytes().all(|byte| byte.is_ascii_hexdigit());
    text.split(':').count() == 6 && text.split(':').all(is_pair)
}

/// Like Java's `UUID.fromString`, which requires five groups of any length.
fn is_uuid(text: &str) -> bool {
    let is_group = |group: &str| {
        (1..=16).contains(&group.len()) && group.bytes().all(|byte| byte.is_ascii_hexdigit())
    };
    text.split('-').count() == 5 && text.split('-').all(is_group)
}

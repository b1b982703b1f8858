//! Constraints of the service models `iam/2010-05-08` and `sts/2011-06-15`. With a few exceptions,
//! which their operations check, parameters with the same name have the same constraints.

use super::Form;
use crate::wire::{Error, Violations};

/// Maximum number of characters of a policy document that an error message quotes.
const MAX_QUOTED: usize = 40;

/// What a parameter's value must be.
enum Rule {
    /// A text with a length between these, in characters, of this form.
    Text(usize, usize, Pattern),
    /// A number between these.
    Number(i64, i64),
    /// One of these.
    OneOf(&'static [&'static str]),
    /// A list with at most this number of members, whose texts have at most this length.
    List(usize, usize),
}

/// The forms of texts.
#[derive(Clone, Copy)]
enum Pattern {
    Any,
    Name,
    Word,
    Path,
    Prefix,
    Document,
    Version,
    External,
}

impl Pattern {
    /// The regular expression that AWS shows.
    fn expression(self) -> &'static str {
        match self {
            Self::Any => ".*",
            Self::Name => r"[\w+=,.@-]+",
            Self::Word => r"[\w]+",
            Self::Path => r"(\u002F)|(\u002F[\u0021-\u007E]+\u002F)",
            Self::Prefix => r"\u002F[\u0021-\u007F]*",
            Self::Document => r"[\u0009\u000A\u000D\u0020-\u00FF]+",
            Self::Version => r"v[1-9][0-9]*(\.[A-Za-z0-9-]*)?",
            Self::External => r"[\w+=,.@:\/-]*",
        }
    }

    fn fits(self, text: &str) -> bool {
        let only = |marks: &str| {
            text.chars().all(|c| c.is_ascii_alphanumeric() || c == '_' || marks.contains(c))
        };
        let visible = || text.chars().all(|c| c.is_ascii_graphic());
        match self {
            Self::Any => true,
            Self::Name => only("+=,.@-"),
            Self::Word => only(""),
            Self::Path => text == "/" || is_enclosed(text) && visible(),
            Self::Prefix => text.starts_with('/') && visible(),
            Self::Document => forbidden_character(text).is_none(),
            Self::Version => version_number(text).is_some(),
            Self::External => only("+=,.@:/-"),
        }
    }
}

/// Describes the first character that a policy document must not contain, with its position.
fn forbidden_character(document: &str) -> Option<String> {
    document.split('\n').zip(1..).find_map(|(text, line)| {
        let is_allowed = |c: char| matches!(c, '\t' | '\r' | ' '..='\u{ff}');
        let (found, column) = text.chars().zip(1..).find(|(c, _)| !is_allowed(*c))?;
        let cause = match found {
            '\u{feff}' => "found a byte-order mark; save the file as UTF-8 without one".to_owned(),
            _ => format!("the character U+{:04X} is not allowed", u32::from(found)),
        };
        Some(format!("line {line}, column {column}: {cause}"))
    })
}

/// Whether a text has something between two slashes.
fn is_enclosed(text: &str) -> bool {
    text.len() > 2 && text.starts_with('/') && text.ends_with('/')
}

/// The number of a version `v1`.
pub fn version_number(text: &str) -> Option<u32> {
    text.strip_prefix('v')?.parse().ok().filter(|number| *number > 0)
}

fn rule(parameter: &str) -> Rule {
    use Pattern::{Any, Document, External, Name, Path, Prefix, Version, Word};
    match parameter {
        "UserName"
        | "GroupName"
        | "PolicyName"
        | "NewGroupName"
        | "AWSServiceName"
        | "InstanceProfileName" => Rule::Text(1, 128, Name),
        "NewUserName" | "RoleName" | "CustomSuffix" => Rule::Text(1, 64, Name),
        "RoleSessionName" | "SourceIdentity" => Rule::Text(2, 64, Name),
        "Name" => Rule::Text(2, 32, Name),
        "AccessKeyId" => Rule::Text(16, 128, Word),
        "Path" | "NewPath" => Rule::Text(1, 512, Path),
        "PathPrefix" => Rule::Text(1, 512, Prefix),
        "PolicyArn"
        | "PermissionsBoundary"
        | "PolicySourceArn"
        | "RoleArn"
        | "OpenIDConnectProviderArn" => Rule::Text(20, 2048, Any),
        "PolicyDocument" | "AssumeRolePolicyDocument" => Rule::Text(1, 131_072, Document),
        "Policy" => Rule::Text(1, 2048, Document),
        "Description" => Rule::Text(0, 1000, Any),
        "VersionId" => Rule::Text(2, 16, Version),
        "ExternalId" => Rule::Text(2, 1224, External),
        "EncodedMessage" => Rule::Text(1, 10_240, Any),
        "Url" | "ClientID" => Rule::Text(1, 255, Any),
        "ClientIDList" | "ThumbprintList" => Rule::List(1000, 255),
        "Marker" => Rule::Text(1, 1024, Any),
        "MaxItems" => Rule::Number(1, 1000),
        "MaxSessionDuration" => Rule::Number(3600, 43_200),
        "DurationSeconds" => Rule::Number(900, 129_600),
        // Turnpike's own.
        "ExpiresInSeconds" => Rule::Number(60, 10 * 366 * 86_400),
        "Status" => Rule::OneOf(&["Active", "Inactive"]),
        "Scope" => Rule::OneOf(&["All", "AWS", "Local"]),
        "PolicyUsageFilter" => Rule::OneOf(&["PermissionsPolicy", "PermissionsBoundary"]),
        "EntityFilter" => {
            Rule::OneOf(&["User", "Role", "Group", "LocalManagedPolicy", "AWSManagedPolicy"])
        }
        "CallerArn" | "ResourceOwner" => Rule::Text(1, 2048, Any),
        "Tags" | "TagKeys" | "TransitiveTagKeys" => Rule::List(50, 128),
        "PolicyArns" => Rule::List(10, 2048),
        "PermissionsBoundaryPolicyInputList" => Rule::List(1, 131_072),
        "PolicyInputList" => Rule::List(100, 131_072),
        "ActionNames" => Rule::List(100, 128),
        "ResourceArns" => Rule::List(100, 2048),
        "ContextEntries" => Rule::List(100, 256),
        _ => Rule::Text(0, 131_072, Any),
    }
}

/// Checks the parameters of an operation, as its table names them, and tells all violations.
/// Returns the form without all others.
pub fn check(form: &Form, parameters: &str) -> Result<Form, Error> {
    let mut violations = Violations::new();
    for parameter in parameters.split_whitespace() {
        let (name, required) =
            parameter.strip_suffix('!').map_or((parameter, false), |name| (name, true));
        let mut position = name.to_owned();
        position[..1].make_ascii_lowercase();
        if let Rule::List(limit, longest) = rule(name) {
            let count = form.structures(name).len();
            violations.present(!required || count > 0 || form.get(name).is_some(), &position);
            let constraint = format!("Member must have length less than or equal to {limit}");
            violations.holds(count <= limit, format!("[{count} members]"), &position, &constraint);
            let constraint = format!(
                "Member must satisfy constraint: [Member must have length less than or equal to {longest}]"
            );
            let fits = |text: &String| text.chars().count() <= longest;
            let all_fit = form.list(name).iter().all(fits);
            violations.holds(all_fit, format!("[{count} members]"), &position, &constraint);
            continue;
        }
        match form.get(name) {
            Some(value) => check_value(&mut violations, &position, value, &rule(name)),
            None => violations.present(!required, &position),
        }
    }
    violations.check()?;
    Ok(form.only(parameters))
}

fn check_value(violations: &mut Violations, position: &str, value: &str, rule: &Rule) {
    let is_document = matches!(rule, Rule::Text(_, _, Pattern::Document));
    let shown = match value.char_indices().nth(MAX_QUOTED).filter(|_| is_document) {
        Some((end, _)) => &format!("{}...", &value[..end]),
        None => value,
    };
    let mut holds = |holds: bool, constraint: &str| {
        violations.holds(holds, shown, position, constraint);
    };
    match *rule {
        Rule::Text(least, most, pattern) => {
            let length = value.chars().count();
            let more = format!("Member must have length greater than or equal to {least}");
            let less = format!("Member must have length less than or equal to {most}");
            holds(length >= least, &more);
            holds(length <= most, &less);
            let expression = pattern.expression();
            let cause = is_document.then(|| forbidden_character(value)).flatten();
            let cause = cause.map(|cause| format!(" ({cause})")).unwrap_or_default();
            holds(
                value.is_empty() || pattern.fits(value),
                &format!("Member must satisfy regular expression pattern: {expression}{cause}"),
            );
        }
        Rule::Number(least, most) => match value.parse::<i64>() {
            Ok(number) => {
                let more = format!("Member must have value greater than or equal to {least}");
                let less = format!("Member must have value less than or equal to {most}");
                holds(number >= least, &more);
                holds(number <= most, &less);
            }
            Err(_) => holds(false, "Member must be a number"),
        },
        Rule::OneOf(allowed) => violations.one_of(value, position, allowed),
        Rule::List(..) => {}
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn form(pairs: &[(&str, &str)]) -> Form {
        Form(pairs.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect())
    }

    #[test]
    fn only_parameters_of_the_operation_are_left() {
        let known = [("UserName", "bob"), ("Tags.member.1.Key", "a"), ("Tags.2.Key", "b")];
        let unknown = [("PermissionsBoundary", "b"), ("TagKeys.member.1", "a"), ("Tag", "a")];
        let checked = check(&form(&[known, unknown].concat()), "UserName! Path Tags!");
        assert_eq!(checked.expect("a form").0, form(&known).0);
    }

    #[test]
    fn texts_in_lists_have_a_maximum_length() {
        for (name, length, fits) in [
            ("ActionNames", 128, true),
            ("ActionNames", 129, false),
            ("ResourceArns", 2048, true),
            ("ResourceArns", 2049, false),
        ] {
            let (name_of_first, text) = (format!("{name}.member.1"), "x".repeat(length));
            let form = form(&[(&*name_of_first, &*text)]);
            assert_eq!(check(&form, name).is_ok(), fits, "{name} {length}");
        }
    }

    #[test]
    fn violations_are_told_in_the_words_of_aws() {
        let long = "x".repeat(65);
        for (name, value, expected) in [
            ("UserName!", Some("bob"), None),
            (
                "UserName!",
                None,
                Some(
                    "Value null at 'userName' failed to satisfy constraint: Member must not be null",
                ),
            ),
            ("UserName", None, None),
            (
                "UserName",
                Some("b b"),
                Some(
                    r"Value 'b b' at 'userName' failed to satisfy constraint: Member must satisfy regular expression pattern: [\w+=,.@-]+",
                ),
            ),
            ("NewUserName", Some(&*long), Some("Member must have length less than or equal to 64")),
            ("Path", Some("/"), None),
            ("Path", Some("/a/b/"), None),
            ("Path", Some("//"), Some("regular expression")),
            ("Path", Some("a/"), Some("regular expression")),
            (
                "MaxItems",
                Some("0"),
                Some(
                    "Value '0' at 'maxItems' failed to satisfy constraint: Member must have value greater than or equal to 1",
                ),
            ),
            ("MaxItems", Some("x"), Some("must be a number")),
            ("Status", Some("On"), Some("Member must satisfy enum value set: [Active, Inactive]")),
            ("VersionId", Some("v0"), Some("regular expression")),
            ("VersionId", Some("v12"), None),
            ("Tags!", None, Some("Value null at 'tags'")),
            ("Tags!", Some(""), None),
        ] {
            let given =
                value.map(|value| (name.trim_end_matches('!').to_owned(), value.to_owned()));
            let told = check(&Form(given.into_iter().collect()), name).err();
            let told = told.map(|error| error.to_string());
            match expected {
                None => assert_eq!(told, None, "{name}"),
                Some(expected) => {
                    let told = told.expect("refused");
                    assert!(
                        told.starts_with("1 validation error detected: ")
                            && told.contains(expected),
                        "{told}"
                    );
                }
            }
        }
    }
}

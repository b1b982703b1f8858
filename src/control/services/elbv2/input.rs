//! Reads and validates the parameters of a form.

use std::fmt::Display;
use std::ops::RangeInclusive;
use std::str::FromStr;

use super::limits;
use turnpike_control::wire::Error;
use turnpike_control::wire::aws_json::told;
use turnpike_control::wire::query::Form;
use turnpike_model::balancer::Protocol;

/// Maximum length of the name of a load balancer or a target group.
const MAX_NAME: usize = 32;

/// The error for a required parameter that is absent.
pub(super) fn missing(name: &str) -> Error {
    Error::validation(format!("The parameter {name} is required."))
}

/// The error for a parameter's value, with what was expected instead.
pub(super) fn invalid(name: &str, value: &str, expected: impl Display) -> Error {
    Error::validation(format!(
        "Invalid {name} '{:.200}': {expected}.",
        value.escape_debug().to_string()
    ))
}

/// The error for a feature of AWS that is not implemented, with advice on what to do instead.
pub(super) fn unsupported(feature: impl Display, advice: &str) -> Error {
    told("InvalidConfigurationRequest", format!("Turnpike does not support {feature}. {advice}"))
}

/// Converts a parameter's value to a type of the model that validates it.
pub(super) fn parsed<T>(name: &str, value: &str) -> Result<T, Error>
where
    T: TryFrom<String, Error = &'static str>,
{
    T::try_from(value.to_owned()).map_err(|expected| invalid(name, value, expected))
}

/// Returns `true` if `key` is the parameter `name` or one of its members.
fn is_within(key: &str, name: &str) -> bool {
    key.strip_prefix(name).is_some_and(|rest| rest.is_empty() || rest.starts_with('.'))
}

/// Typed access to a form. An empty value counts as absent, because it also encodes an empty list.
pub(super) trait Parameters {
    /// The form.
    fn form(&self) -> &Form;

    /// Rejects all parameters but those in a space-separated list, so that none is ignored.
    fn allow_only(&self, names: &str) -> Result<(), Error> {
        let is_known = |key: &str| {
            // Presigned URLs have their signature among the parameters.
            key.starts_with("X-Amz-") || names.split_whitespace().any(|name| is_within(key, name))
        };
        match self.form().pairs().find(|(key, value)| !value.is_empty() && !is_known(key)) {
            Some((key, _)) => {
                Err(unsupported(format_args!("the parameter {key:.200} here"), "Remove it."))
            }
            None => Ok(()),
        }
    }

    /// A parameter's value.
    fn given(&self, name: &str) -> Option<&str> {
        self.form().get(name).filter(|value| !value.is_empty())
    }

    /// The value of a required parameter.
    fn required(&self, name: &str) -> Result<&str, Error> {
        self.given(name).ok_or_else(|| missing(name))
    }

    /// A string of at most `max` bytes.
    fn bounded(&self, name: &str, max: usize) -> Result<Option<String>, Error> {
        match self.given(name) {
            Some(value) if value.len() > max => {
                Err(invalid(name, value, format_args!("expected at most {max} bytes")))
            }
            value => Ok(value.map(str::to_owned)),
        }
    }

    /// An integer in a range.
    fn integer<T>(&self, name: &str, range: RangeInclusive<T>) -> Result<Option<T>, Error>
    where
        T: FromStr + PartialOrd + Display,
    {
        let Some(value) = self.given(name) else { return Ok(None) };
        let number = value.parse().ok().filter(|number| range.contains(number));
        let (min, max) = (range.start(), range.end());
        let expected = || invalid(name, value, format!("expected an integer from {min} to {max}"));
        number.map(Some).ok_or_else(expected)
    }

    /// One of the `allowed` strings.
    fn choice(&self, name: &str, allowed: &[&str]) -> Result<Option<&str>, Error> {
        match self.given(name) {
            Some(value) if !allowed.contains(&value) => {
                Err(invalid(name, value, format!("expected one of {}", allowed.join(", "))))
            }
            value => Ok(value),
        }
    }

    /// A boolean.
    fn flag(&self, name: &str) -> Result<Option<bool>, Error> {
        Ok(self.choice(name, &["true", "false"])?.map(|value| value == "true"))
    }

    /// A port number.
    fn port(&self, name: &str) -> Result<Option<u16>, Error> {
        self.integer(name, 1..=u16::MAX)
    }

    /// The protocol of a listener or a target group.
    fn protocol(&self) -> Result<Option<Protocol>, Error> {
        let parse = |name: &str| {
            let message = format!(
                "Turnpike does not support the protocol '{name:.20}'. Use HTTP, HTTPS, TCP or TLS."
            );
            Protocol::parse(name).ok_or_else(|| told("UnsupportedProtocol", message))
        };
        self.given("Protocol").map(parse).transpose()
    }

    /// The name of a new load balancer or target group.
    fn name(&self) -> Result<&str, Error> {
        let name = self.required("Name")?;
        let expected =
            "expected at most 32 letters, digits and hyphens, without a hyphen at either end";
        match name.len() <= MAX_NAME && is_label(name, b"-") {
            true => Ok(name),
            false => Err(invalid("Name", name, expected)),
        }
    }

    /// A list of at most `max` structures.
    fn items(&self, name: &str, max: usize) -> Result<Vec<Form>, Error> {
        let items = self.form().structures(name);
        match items.len() <= max && self.given(name).is_none() {
            true => Ok(items),
            false => {
                Err(Error::validation(format!("{name} must be a list of at most {max} members.")))
            }
        }
    }

    /// A list of at most `max` short strings, none of which is empty.
    fn strings(&self, name: &str, max: usize) -> Result<Vec<String>, Error> {
        let string = |item: &Form| match item.text("") {
            value if (1..=limits::TEXT).contains(&value.len()) => Ok(value.to_owned()),
            value => Err(invalid(name, value, format!("expected 1 to {} bytes", limits::TEXT))),
        };
        self.items(name, max)?.iter().map(string).collect()
    }

    /// Rejects a call that selects resources by more than one of these parameters.
    fn exclusive(&self, names: &[&str]) -> Result<(), Error> {
        let is_given = |name: &&&str| {
            self.form().pairs().any(|(key, value)| !value.is_empty() && is_within(key, name))
        };
        match names.iter().filter(is_given).count() {
            0 | 1 => Ok(()),
            _ => Err(Error::validation(format!("Specify only one of {}.", names.join(", ")))),
        }
    }
}

impl Parameters for Form {
    fn form(&self) -> &Form {
        self
    }
}

/// Returns `true` for letters, digits and `marks`, without a hyphen at either end.
pub(super) fn is_label(text: &str, marks: &[u8]) -> bool {
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || marks.contains(&byte);
    !text.is_empty() && text.trim_matches('-') == text && text.bytes().all(is_allowed)
}

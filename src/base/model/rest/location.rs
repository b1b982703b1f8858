//! Locations of documentation parts.
//!
//! Source: docs/internals/aws/openapi.md#documentation-parts; the API Gateway developer guide,
//! "Documentation part types".

use super::{Location, LocationType, Verb};

/// The wildcard for every method and every status code.
const ANY: &str = "*";
/// Maximum length of a member, in characters.
const MAX_TEXT: usize = 1024;

/// The members that a location type has.
struct Fields {
    path: bool,
    method: bool,
    status_code: bool,
    name: bool,
}

impl LocationType {
    fn fields(self) -> Fields {
        let (path, method, status_code, name) = match self {
            Self::Api => (false, false, false, false),
            Self::Authorizer | Self::Model => (false, false, false, true),
            Self::Resource => (true, false, false, false),
            Self::Method | Self::RequestBody => (true, true, false, false),
            Self::PathParameter | Self::QueryParameter | Self::RequestHeader => {
                (true, true, false, true)
            }
            Self::Response | Self::ResponseBody => (true, true, true, false),
            Self::ResponseHeader => (true, true, true, true),
        };
        Fields { path, method, status_code, name }
    }

    /// Whether locations of this type need a name.
    fn needs_name(self) -> bool {
        matches!(self, Self::PathParameter | Self::RequestHeader | Self::ResponseHeader)
    }
}

impl Location {
    /// A location with this type and no other members.
    pub fn of(kind: LocationType) -> Self {
        Self { kind, path: None, method: None, status_code: None, name: None }
    }

    /// Validates a location for its type, treating empty members as absent. The error says what is
    /// wrong.
    pub fn checked(mut self) -> Result<Self, String> {
        let fields = self.kind.fields();
        for (allowed, value, field) in [
            (fields.path, &mut self.path, "path"),
            (fields.method, &mut self.method, "method"),
            (fields.status_code, &mut self.status_code, "statusCode"),
            (fields.name, &mut self.name, "name"),
        ] {
            *value = value.take().filter(|text| !text.is_empty());
            match value {
                Some(_) if !allowed => {
                    return Err(format!(
                        "The field '{field}' is not valid for documentation part type '{}'",
                        self.kind
                    ));
                }
                Some(text) if text.len() > MAX_TEXT => {
                    return Err(format!(
                        "The field '{field}' can be at most {MAX_TEXT} characters"
                    ));
                }
                _ => {}
            }
        }
        if self.path.as_ref().is_some_and(|path| !path.starts_with('/')) {
            return Err("The field 'path' must start with a slash".to_owned());
        }
        if let Some(method) =
            self.method.as_ref().filter(|method| *method != ANY && Verb::parse(method).is_none())
        {
            return Err(format!("The field 'method' is not an HTTP method: {method}"));
        }
        if let Some(code) = self.status_code.as_ref().filter(|code| *code != ANY) {
            let code = code.as_bytes();
            if code.len() != 3
                || !matches!(code[0], b'1'..=b'5')
                || !code.iter().all(u8::is_ascii_digit)
            {
                return Err("The field 'statusCode' must be a status code".to_owned());
            }
        }
        if self.kind.needs_name() && self.name.is_none() {
            return Err(format!(
                "The field 'name' is required for documentation part type '{}'",
                self.kind
            ));
        }
        Ok(self)
    }

    /// Fills in the defaults of the location's type: the path `/`, every method, every status code.
    /// Locations are stored and returned as the caller wrote them, because Terraform would replace
    /// a part whose location has additional members.
    pub fn completed(&self) -> Self {
        let fields = self.kind.fields();
        let filled = |has: bool, said: &Option<String>, default: &str| {
            said.clone().or_else(|| has.then(|| default.to_owned()))
        };
        Self {
            kind: self.kind,
            path: filled(fields.path, &self.path, "/"),
            method: filled(fields.method, &self.method, ANY),
            status_code: filled(fields.status_code, &self.status_code, ANY),
            name: self.name.clone(),
        }
    }

    /// Formats the members that are set, for messages and as a sort key: `RESPONSE /pets GET 200`.
    pub fn spelled(&self) -> String {
        let parts = [&self.path, &self.method, &self.status_code, &self.name].into_iter().flatten();
        std::iter::once(self.kind.as_str())
            .chain(parts.map(String::as_str))
            .collect::<Vec<_>>()
            .join(" ")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Parses a location from `kind path method statusCode name`, with `-` for absent members.
    fn read(text: &str) -> Location {
        let mut words =
            text.split(' ').map(|word| Some(word.to_owned()).filter(|word| word != "-"));
        let kind =
            words.next().flatten().and_then(|kind| LocationType::parse(&kind)).expect("a kind");
        let mut next = || words.next().flatten();
        Location { kind, path: next(), method: next(), status_code: next(), name: next() }
    }

    #[test]
    fn locations_are_checked_and_completed() {
        for (text, expected) in [
            ("API", Some("API")),
            ("API /", None),
            ("MODEL - - - Pet", Some("MODEL - - - Pet")),
            ("MODEL /pets", None),
            ("RESOURCE", Some("RESOURCE /")),
            ("RESOURCE /pets GET", None),
            ("RESOURCE pets", None),
            ("METHOD /pets", Some("METHOD /pets *")),
            ("METHOD /pets FETCH", None),
            ("METHOD /pets GET 200", None),
            ("PATH_PARAMETER /pets", None),
            ("REQUEST_HEADER", None),
            ("QUERY_PARAMETER", Some("QUERY_PARAMETER / *")),
            ("RESPONSE /pets GET", Some("RESPONSE /pets GET *")),
            ("RESPONSE /pets GET 600", None),
            ("RESPONSE /pets GET 20", None),
            ("RESPONSE_HEADER - - 404 X", Some("RESPONSE_HEADER / * 404 X")),
            ("RESPONSE_HEADER / * 404", None),
        ] {
            assert_eq!(
                read(text).checked().ok().map(|said| said.completed()),
                expected.map(read),
                "{text}"
            );
        }
    }
}

//! The identity of a caller: the values of an authorizer's identity sources in a request.

use std::fmt;

use super::Denied;
use turnpike_mapping::parameters::Source;
use turnpike_mapping::pattern::{Error, Pattern};
use turnpike_model::rest::{Authorizer, AuthorizerType, Strings};

/// Identity source of authorizers that have none.
const DEFAULT_SOURCE: &str = "method.request.header.Authorization";

/// Where an authorizer finds a caller's identity.
#[derive(Debug)]
pub struct IdentitySources {
    /// Expressions as operators wrote them, and compiled. An invalid one never has a value.
    sources: Vec<(String, Option<Source>)>,
    /// The pattern for tokens, in authorizers of type TOKEN.
    expression: Expression,
}

/// The values that identify a caller, in the order of their sources. None of them is empty.
#[derive(PartialEq)]
pub struct Identity(Vec<String>);

/// A regular expression that has to match a whole text. Without one, every text matches.
#[derive(Debug, Default)]
pub struct Expression(Option<(String, Result<Pattern, Error>)>);

impl IdentitySources {
    /// Compiles an authorizer's identity sources for a stage's variables.
    pub fn new(authorizer: &Authorizer, variables: &Strings) -> Self {
        let sources =
            authorizer.identity_source.as_deref().unwrap_or_default().split(',').map(str::trim);
        let mut sources: Vec<&str> = sources.filter(|source| !source.is_empty()).collect();
        if sources.is_empty() && authorizer.kind != AuthorizerType::Request {
            sources.push(DEFAULT_SOURCE);
        }
        let source = |text: &str| (text.to_owned(), Source::parse(text, variables));
        let looks_at_token = authorizer.kind == AuthorizerType::Token;
        Self {
            sources: sources.into_iter().map(source).collect(),
            expression: if looks_at_token {
                Expression::of(authorizer)
            } else {
                Expression::default()
            },
        }
    }

    /// Reads all values of a repeated header or parameter, as the events of HTTP APIs have them.
    pub fn join_repeated(&mut self) {
        for (_, source) in &mut self.sources {
            *source = source.take().map(|source| match source {
                Source::Header(name) => Source::HeaderAll(name),
                Source::Query(name) => Source::QueryAll(name),
                other => other,
            });
        }
    }

    /// The valid sources.
    pub fn iter(&self) -> impl Iterator<Item = &Source> {
        self.sources.iter().filter_map(|(_, source)| source.as_ref())
    }

    /// Whether there are no sources, so that callers can't be told apart.
    pub fn is_empty(&self) -> bool {
        self.sources.is_empty()
    }

    /// Reads all sources. Each must have a value, and a token must match the authorizer's pattern.
    pub fn identity(
        &self,
        value_of: impl Fn(&Source) -> Option<String>,
    ) -> Result<Identity, Denied> {
        let value = |(text, source): &(String, Option<Source>)| {
            let value = source.as_ref().and_then(&value_of).filter(|value| !value.is_empty());
            value.ok_or_else(|| Denied::Missing(text.clone()))
        };
        let identity = Identity(self.sources.iter().map(value).collect::<Result<_, _>>()?);
        self.expression.check([identity.token()])?;
        Ok(identity)
    }
}

impl Identity {
    /// The first value, which is the token in authorizers that have one.
    pub fn token(&self) -> &str {
        self.0.first().map_or("", String::as_str)
    }

    /// The values in their order.
    pub fn values(&self) -> impl Iterator<Item = &str> {
        self.0.iter().map(String::as_str)
    }
}

/// For logs, which show only the end of it.
impl fmt::Display for Identity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0.join(","))
    }
}

/// Leaves out the values, which are secrets.
impl fmt::Debug for Identity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Identity of {} values", self.0.len())
    }
}

impl Expression {
    /// Compiles an authorizer's identity validation expression.
    pub fn of(authorizer: &Authorizer) -> Self {
        let expression = authorizer.identity_validation_expression.as_deref().unwrap_or_default();
        if expression.is_empty() {
            return Self::default();
        }
        Self(Some((expression.to_owned(), Pattern::whole(expression))))
    }

    /// Checks that the expression matches one of the texts.
    pub fn check<'t>(&self, texts: impl IntoIterator<Item = &'t str>) -> Result<(), Denied> {
        let Some((expression, pattern)) = &self.0 else { return Ok(()) };
        let unusable = |error: &Error| {
            Denied::Configuration(format!("the expression {expression} can't be used: {error}"))
        };
        let pattern = pattern.as_ref().map_err(unusable)?;
        for text in texts {
            if pattern.is_match(text).map_err(|error| unusable(&error))? {
                return Ok(());
            }
        }
        Err(Denied::Mismatch(expression.clone()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use turnpike_model::id::AuthorizerId;

    fn check(
        kind: AuthorizerType,
        sources: &str,
        expression: &str,
        expected: Result<&[&str], Denied>,
    ) {
        let authorizer = Authorizer {
            id: AuthorizerId::new("a"),
            name: "a".to_owned(),
            kind,
            provider_arns: Vec::new(),
            auth_type: "custom".to_owned(),
            uri: None,
            credentials: None,
            identity_source: Some(sources.to_owned()).filter(|sources| !sources.is_empty()),
            identity_validation_expression: Some(expression.to_owned()),
            result_ttl_seconds: None,
            jwt: None,
        };
        let variables = Strings::from([("v".to_owned(), "variable".to_owned())]);
        let value_of = |source: &Source| match source {
            Source::Header(name) if name.eq_ignore_ascii_case("authorization") => {
                Some("token-1".to_owned())
            }
            Source::Header(name) if name == "X-Empty" => Some(String::new()),
            Source::Query(name) if name == "q" => Some("2".to_owned()),
            Source::Context(name) if name == "identity.sourceIp" => Some("1.2.3.4".to_owned()),
            Source::Constant(value) => Some(value.clone()),
            _ => None,
        };
        let expected = expected
            .map(|values| Identity(values.iter().map(|value| (*value).to_owned()).collect()));
        let found = IdentitySources::new(&authorizer, &variables).identity(value_of);
        assert_eq!(found, expected, "{kind} {sources} {expression}");
    }

    #[test]
    fn identities_are_read_from_their_sources() {
        use AuthorizerType::{CognitoUserPools, Request, Token};
        let header = "method.request.header.Authorization";
        let missing = |source: &str| Err(Denied::Missing(source.to_owned()));
        check(Token, header, "", Ok(&["token-1"]));
        check(Token, "", "", Ok(&["token-1"]));
        check(Token, header, r"token-\d", Ok(&["token-1"]));
        check(Token, header, "token", Err(Denied::Mismatch("token".to_owned())));
        check(Token, header, "(?!admin).*", Ok(&["token-1"]));
        check(
            Token,
            header,
            "(",
            Err(Denied::Configuration(
                "the expression ( can't be used: `)` is missing (character 2)".to_owned(),
            )),
        );
        // The expression of a user pool's authorizer applies to the token's audience.
        check(CognitoUserPools, header, "other", Ok(&["token-1"]));
        check(Token, "method.request.header.X-None", "", missing("method.request.header.X-None"));
        check(Token, "method.request.header.X-Empty", "", missing("method.request.header.X-Empty"));
        check(Request, "", "", Ok(&[]));
        check(
            Request,
            "method.request.header.authorization, method.request.querystring.q,stageVariables.v,\
             context.identity.sourceIp",
            "",
            Ok(&["token-1", "2", "variable", "1.2.3.4"]),
        );
        check(Request, "stageVariables.v,stageVariables.none", "", missing("stageVariables.none"));
        check(Request, "nonsense", "", missing("nonsense"));
    }
}

//! Tokens of the issuers that a `JWT` authorizer trusts: all checks but the signature's
//! (docs/internals/aws/authorization.md#jwt-authorizers).

use serde_json::Value;

use super::{Candidate, Claims, Denied, Issuer};
use turnpike_identity::jwt::{MAX_CLOCK_DIFFERENCE, Unverified};
use turnpike_model::rest::{ClaimRule, JwtConfiguration, JwtIssuer};

/// Seconds by which an issuer's clock may be ahead in an HTTP API, so that a new token can be used.
const MAX_HTTP_EARLINESS: i64 = 5;
/// Why a token with the wrong audience is refused.
pub(super) const OTHER_AUDIENCE: &str = "The incoming token is for another audience";

/// The issuers that an authorizer trusts, ready to check tokens.
#[derive(Default)]
pub struct TrustedIssuers {
    configuration: JwtConfiguration,
    is_http_api: bool,
}

impl TrustedIssuers {
    /// Compiles the configuration of an authorizer.
    pub fn new(configuration: &JwtConfiguration) -> Self {
        Self { configuration: configuration.clone(), is_http_api: false }
    }

    /// The same in an HTTP API (docs/internals/aws/http-apis.md#authorizers).
    pub fn of_http_api(configuration: &JwtConfiguration) -> Self {
        Self { is_http_api: true, ..Self::new(configuration) }
    }

    /// Checks a token's form, algorithm, issuer, times and audience.
    pub fn check<'t>(&self, token: &'t str, now: i64) -> Result<Candidate<'t>, Denied> {
        let token = Unverified::parse(token)
            .map_err(|_| Denied::Unfit("The incoming token is not a signed token"))?;
        if !self.configuration.algorithms.iter().any(|known| known == token.algorithm()) {
            return Err(Denied::Unfit(
                "The incoming token is signed with an algorithm that is not allowed",
            ));
        }
        if token.has_critical_extensions() {
            return Err(Denied::Unfit("The incoming token requires unsupported extensions (crit)"));
        }
        let issuer = self.issuer_of(&token).ok_or(Denied::Unfit(
            "The incoming token was not issued by one of the authorizer's issuers",
        ))?;
        let (early, late) = match self.is_http_api {
            true => (MAX_HTTP_EARLINESS, 0),
            false => (MAX_CLOCK_DIFFERENCE, MAX_CLOCK_DIFFERENCE),
        };
        let expires = token.expires().saturating_add(late);
        if expires <= now {
            return Err(Denied::Expired);
        }
        if token.begins_after(now.saturating_add(early)) {
            return Err(Denied::Unfit("The incoming token is not valid yet"));
        }
        let audience = audience(&token, self.is_http_api);
        if !audience.iter().any(|name| issuer.audiences.iter().any(|known| known == name)) {
            return Err(Denied::Unfit(OTHER_AUDIENCE));
        }
        let issuer = Issuer { url: issuer.url.clone(), has_metadata: true };
        let claims = match self.is_http_api {
            true => Claims::of_http_api(token.claims()),
            false => Claims::as_json(token.claims()),
        };
        Ok(Candidate { token, issuer, claims, expires })
    }

    /// Checks the rules for further claims of a token whose signature was verified.
    pub fn check_rules(&self, token: &Unverified<'_>) -> Result<(), Denied> {
        let rules = self.issuer_of(token).map(|issuer| issuer.rules.as_slice());
        match rules.unwrap_or_default().iter().all(|rule| holds(rule, token)) {
            true => Ok(()),
            false => Err(Denied::Forbidden(
                "A claim of the incoming token does not have the required value",
            )),
        }
    }

    fn issuer_of(&self, token: &Unverified<'_>) -> Option<&JwtIssuer> {
        let named = token.text("iss")?;
        self.configuration.issuers.iter().find(|issuer| issuer.url == named)
    }
}

/// Whom a token is for. Cognito's access tokens name their client instead; in HTTP APIs any may.
fn audience<'t>(token: &'t Unverified<'_>, is_http_api: bool) -> Vec<&'t str> {
    let audience = token.audience();
    if audience.is_empty() && (is_http_api || token.text("token_use") == Some("access")) {
        return token.text("client_id").into_iter().collect();
    }
    audience
}

fn holds(rule: &ClaimRule, token: &Unverified<'_>) -> bool {
    match (token.claims().get(&rule.claim), &rule.expected) {
        (None, _) => !rule.is_required,
        (Some(_), None) => true,
        (Some(Value::String(value)), Some(expected)) => value == expected,
        (Some(_), Some(_)) => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use base64::Engine;
    use base64::engine::general_purpose::URL_SAFE_NO_PAD as BASE64;
    use serde_json::json;

    fn trusted() -> TrustedIssuers {
        let rule = |claim: &str, is_required, expected: Option<&str>| ClaimRule {
            claim: claim.to_owned(),
            is_required,
            expected: expected.map(str::to_owned),
        };
        let issuer = |url: &str, rules| JwtIssuer {
            url: url.to_owned(),
            audiences: vec!["api".to_owned(), "other".to_owned()],
            rules,
            jwks_uri: None,
        };
        let rules = vec![rule("department", true, Some("eng")), rule("level", false, Some("1"))];
        TrustedIssuers::new(&JwtConfiguration {
            issuers: vec![issuer("https://a.example", rules), issuer("https://b.example/", vec![])],
            algorithms: vec!["RS256".to_owned(), "ES256".to_owned()],
        })
    }

    /// The status for a token at 1,000 s, with what `header` and `claims` change of a good one.
    fn status(header: &Value, claims: &Value) -> u16 {
        let with = |mut good: Value, changes: &Value| {
            for (name, value) in changes.as_object().into_iter().flatten() {
                good[name] = value.clone();
            }
            BASE64.encode(good.to_string())
        };
        let header = with(json!({"alg": "RS256", "kid": "k"}), header);
        let good = json!({
            "iss": "https://a.example", "aud": "api", "exp": 1100, "department": "eng",
        });
        let token = format!("{header}.{}.c2ln", with(good, claims));
        let trusted = trusted();
        let checked =
            trusted.check(&token, 1000).and_then(|found| trusted.check_rules(&found.token));
        checked.map_or_else(|denied| denied.status(), |()| 200)
    }

    #[test]
    fn tokens_are_checked_against_their_issuers_settings() {
        for (header, claims, expected) in [
            (json!({}), json!({}), 200),
            (json!({"alg": "ES256"}), json!({}), 200),
            (json!({"alg": "RS512"}), json!({}), 401),
            (json!({"alg": "HS256"}), json!({}), 401),
            (json!({"alg": "none"}), json!({}), 401),
            (json!({"jwk": {}}), json!({}), 200),
            (json!({"crit": ["b64"]}), json!({}), 401),
            (json!({}), json!({"iss": "https://a.example/"}), 401),
            (json!({}), json!({"iss": "https://b.example/", "department": null}), 200),
            (json!({}), json!({"iss": null}), 401),
            (json!({}), json!({"aud": ["x", "other"]}), 200),
            (json!({}), json!({"aud": "x"}), 401),
            (json!({}), json!({"aud": null}), 401),
            (json!({}), json!({"aud": null, "client_id": "api"}), 401),
            (json!({}), json!({"aud": null, "client_id": "api", "token_use": "access"}), 200),
            // A minute for clocks that differ.
            (json!({}), json!({"exp": 941}), 200),
            (json!({}), json!({"exp": 940}), 401),
            (json!({}), json!({"nbf": 1060}), 200),
            (json!({}), json!({"iat": 1061}), 401),
            (json!({}), json!({"department": "ops"}), 403),
            (json!({}), json!({"department": ["eng"]}), 403),
            (json!({}), json!({"department": null}), 403),
            (json!({}), json!({"level": "1"}), 200),
            (json!({}), json!({"level": 1}), 403),
        ] {
            assert_eq!(status(&header, &claims), expected, "{header} {claims}");
        }
    }
}

//! Tokens of Cognito user pools: all checks but the signature's, so that the pool's keys are not
//! fetched for a token that is refused anyway.
//!
//! Source: "Control access to REST APIs using Amazon Cognito user pools"
//! (docs/internals/aws/authorization.md#cognito-user-pools).

use super::{Claims, Denied, Expression};
use turnpike_aws::client::issuers::user_pool_issuer;
use turnpike_identity::jwt::{MAX_CLOCK_DIFFERENCE, Unverified};
use turnpike_model::rest::Authorizer;

/// The user pools of an authorizer, ready to check tokens.
pub struct UserPools {
    /// ARNs with the issuers that AWS has for them. An invalid ARN has none.
    pools: Vec<(String, Option<String>)>,
    /// What one name in a token's audience must match.
    audience: Expression,
}

/// Who has issued a token, and with whose keys its signature has to be verified.
#[derive(Debug, PartialEq)]
pub struct Issuer {
    /// Its URL, as the token has it.
    pub url: String,
    /// Whether its metadata say where its keys are. Those of Cognito are at a fixed address.
    pub has_metadata: bool,
}

/// A token that the pools could have issued. Its signature has not been verified.
pub struct Candidate<'t> {
    /// The token.
    pub token: Unverified<'t>,
    /// Who is said to have issued it.
    pub issuer: Issuer,
    /// Its claims.
    pub claims: Claims,
    /// Until when it is accepted, in seconds since 1970.
    pub expires: i64,
}

impl UserPools {
    /// Compiles the pools of an authorizer.
    pub fn new(authorizer: &Authorizer) -> Self {
        let pools = authorizer.provider_arns.iter().map(|arn| (arn.clone(), user_pool_issuer(arn)));
        Self { pools: pools.collect(), audience: Expression::of(authorizer) }
    }

    /// Checks a token's form, issuer, times, audience and use. `stand_in` finds the issuer that an
    /// operator has put in the place of a pool, by the pool's ARN.
    pub fn check<'t, 's>(
        &self,
        token: &'t str,
        scopes: &[String],
        stand_in: impl Fn(&str) -> Option<&'s str>,
        now: i64,
    ) -> Result<Candidate<'t>, Denied> {
        let token = Unverified::parse(token)
            .map_err(|_| Denied::Unfit("The incoming token is not a signed token"))?;
        if token.algorithm() != "RS256" {
            return Err(Denied::Unfit("The incoming token is not signed with RS256"));
        }
        if token.has_critical_extensions() {
            return Err(Denied::Unfit("The incoming token requires unsupported extensions (crit)"));
        }
        let issuer = self.issuer_of(&token, stand_in).ok_or(Denied::Unfit(
            "The incoming token was not issued by one of the authorizer's user pools",
        ))?;
        if token.expires() <= now {
            return Err(Denied::Expired);
        }
        if token.begins_after(now.saturating_add(MAX_CLOCK_DIFFERENCE)) {
            return Err(Denied::Unfit("The incoming token is not valid yet"));
        }
        let claims = Claims::new(token.claims());
        let claims = if issuer.has_metadata { claims.with_use(used_for(&token)) } else { claims };
        claims.suit(scopes)?;
        self.audience.check(token.audience())?;
        let expires = token.expires();
        Ok(Candidate { token, issuer, claims, expires })
    }

    fn issuer_of<'s>(
        &self,
        token: &Unverified<'_>,
        stand_in: impl Fn(&str) -> Option<&'s str>,
    ) -> Option<Issuer> {
        let named = token.text("iss")?;
        self.pools.iter().find_map(|(arn, issuer)| {
            let stand_in = stand_in(arn);
            let url = stand_in.or(issuer.as_deref()).filter(|url| *url == named)?;
            Some(Issuer { url: url.to_owned(), has_metadata: stand_in.is_some() })
        })
    }
}

/// What a token is for that does not say so as Cognito's do. Keycloak has a type in the claims, and
/// RFC 9068 one in the header; scopes and the client's name are otherwise only in access tokens.
fn used_for(token: &Unverified<'_>) -> &'static str {
    let kind = token.kind().unwrap_or("JWT").to_ascii_lowercase();
    let kind = kind.strip_prefix("application/").unwrap_or(&kind);
    let is_for_access = || {
        ["scope", "scp", "client_id", "cid"].iter().any(|name| token.claims().contains_key(*name))
    };
    match (token.text("typ"), kind) {
        (Some("ID"), _) => "id",
        (Some("Bearer"), _) | (None, "at+jwt") => "access",
        (None, "jwt") if is_for_access() => "access",
        (None, "jwt") => "id",
        (Some(_), _) | (None, _) => "other",
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use base64::Engine;
    use base64::engine::general_purpose::URL_SAFE_NO_PAD as BASE64;
    use serde_json::{Value, json};
    use turnpike_model::id::AuthorizerId;
    use turnpike_model::rest::AuthorizerType;

    const ISSUER: &str = "https://cognito-idp.us-east-1.amazonaws.com/us-east-1_Pool";
    const POOL: &str = "arn:aws:cognito-idp:us-east-1:000000000000:userpool/us-east-1_Pool";
    const OWN: &str = "https://login.example.com";
    const OWN_POOL: &str = "arn:aws:cognito-idp:us-east-1:000000000000:userpool/us-east-1_Own";

    fn pools() -> UserPools {
        UserPools::new(&Authorizer {
            id: AuthorizerId::new("a"),
            name: "a".to_owned(),
            kind: AuthorizerType::CognitoUserPools,
            provider_arns: ["nonsense", POOL, OWN_POOL].map(str::to_owned).to_vec(),
            auth_type: "cognito_user_pools".to_owned(),
            uri: None,
            credentials: None,
            identity_source: None,
            identity_validation_expression: Some("client-.".to_owned()),
            result_ttl_seconds: None,
            jwt: None,
        })
    }

    /// Checks a token at 100 s, with what `header` and `claims` change of a good one.
    fn checked(header: &Value, claims: &Value) -> Result<(Issuer, Option<String>), Denied> {
        let with = |mut good: Value, changes: &Value| {
            for (name, value) in changes.as_object().into_iter().flatten() {
                good[name] = value.clone();
            }
            BASE64.encode(good.to_string())
        };
        let header = with(json!({"alg": "RS256", "kid": "k"}), header);
        let good = json!({"exp": 101, "iss": ISSUER, "token_use": "id", "aud": "client-1"});
        let token = format!("{header}.{}.c2ln", with(good, claims));
        let stand_in = |arn: &str| (arn == OWN_POOL).then_some(OWN);
        let candidate = pools().check(&token, &[], stand_in, 100)?;
        Ok((candidate.issuer, candidate.claims.get("token_use").map(str::to_owned)))
    }

    #[test]
    fn only_tokens_that_the_pool_could_have_issued_pass() {
        let cognito = Issuer { url: ISSUER.to_owned(), has_metadata: false };
        let id = Some("id".to_owned());
        assert_eq!(checked(&json!({}), &json!({})), Ok((cognito, id)));
        let unfit = |end| Denied::Unfit(end);
        let foreign = "The incoming token was not issued by one of the authorizer's user pools";
        let future = "The incoming token is not valid yet";
        let algorithm = "The incoming token is not signed with RS256";
        let critical = "The incoming token requires unsupported extensions (crit)";
        let other_use = "The incoming token is not an identity token";
        let other_pool = "https://cognito-idp.us-east-1.amazonaws.com/us-east-1_Own";
        for (header, claims, expected) in [
            (json!({"alg": "none"}), json!({}), unfit(algorithm)),
            (json!({"alg": "HS256"}), json!({}), unfit(algorithm)),
            (json!({"alg": "rs256"}), json!({}), unfit(algorithm)),
            (json!({"crit": ["b64"]}), json!({}), unfit(critical)),
            (json!({}), json!({"iss": "https://elsewhere"}), unfit(foreign)),
            (json!({}), json!({"iss": format!("{ISSUER}/")}), unfit(foreign)),
            (json!({}), json!({"iss": [ISSUER]}), unfit(foreign)),
            // A stand-in takes the place of the pool's own issuer.
            (json!({}), json!({"iss": other_pool}), unfit(foreign)),
            (json!({}), json!({"iss": "https://elsewhere", "exp": 1}), unfit(foreign)),
            (json!({}), json!({"exp": 100}), Denied::Expired),
            (json!({}), json!({"exp": null}), Denied::Expired),
            (json!({}), json!({"iat": 161}), unfit(future)),
            (json!({}), json!({"nbf": 161}), unfit(future)),
            (json!({}), json!({"token_use": "access"}), unfit(other_use)),
            (json!({}), json!({"token_use": null}), unfit(other_use)),
            (json!({}), json!({"aud": "other"}), Denied::Mismatch("client-.".to_owned())),
            (json!({}), json!({"aud": null}), Denied::Mismatch("client-.".to_owned())),
        ] {
            assert_eq!(checked(&header, &claims), Err(expected), "{header} {claims}");
        }
    }

    #[test]
    fn stand_ins_say_otherwise_what_a_token_is_for() {
        for (header, claims, is_identity) in [
            (json!({}), json!({}), true),
            (json!({}), json!({"typ": "ID"}), true),
            (json!({}), json!({"typ": "Bearer"}), false),
            (json!({}), json!({"typ": "Refresh"}), false),
            (json!({}), json!({"scope": "openid"}), false),
            (json!({"typ": "at+jwt"}), json!({}), false),
            (json!({"typ": "JWT"}), json!({}), true),
            (json!({}), json!({"token_use": "access", "typ": "ID"}), false),
        ] {
            let mut changed = json!({"iss": OWN, "token_use": null});
            for (name, value) in claims.as_object().into_iter().flatten() {
                changed[name] = value.clone();
            }
            let own = Issuer { url: OWN.to_owned(), has_metadata: true };
            let found = checked(&header, &changed).ok();
            let expected = is_identity.then(|| (own, Some("id".to_owned())));
            assert_eq!(found, expected, "{header} {claims}");
        }
    }
}

//! What a `JWT` authorizer trusts, as JSON: the same in calls, patches and OpenAPI documents
//! (docs/internals/aws/authorization.md#jwt-authorizers).

use std::collections::BTreeSet;

use serde_json::Value;

use turnpike_control::Control;
use turnpike_control::wire::{Error, Input, Members};
use turnpike_identity::jwks::ALGORITHMS;
use turnpike_model::rest::{ClaimRule, JwtConfiguration, JwtIssuer};

/// Maximum number of issuers of an authorizer: AWS's quota, as the next two.
const MAX_ISSUERS: usize = 10;
/// Maximum number of audiences of an issuer.
const MAX_AUDIENCES: usize = 100;
/// Maximum number of claim rules of an issuer.
const MAX_RULES: usize = 10;
/// Claims that no rule can be for: they are checked in any case.
const RESERVED: [&str; 7] = ["iss", "aud", "exp", "nbf", "iat", "scope", "scp"];
/// The only form of a claim's value that rules can be for.
const SINGLE_STRING: &str = "SINGLE_STRING";

/// Reads `jwtConfiguration`. `jwksUri` is not read: it is found by asking the issuer.
pub(crate) fn read(configuration: &Input) -> Result<JwtConfiguration, Error> {
    let algorithms = configuration.texts("defaultAlgorithms")?.unwrap_or_default();
    if algorithms.is_empty() {
        return Err(Error::bad_request(
            "A JWT authorizer must have at least one signing algorithm",
        ));
    }
    if let Some(other) = algorithms.iter().find(|name| !ALGORITHMS.contains(&name.as_str())) {
        return Err(Error::bad_request(format!(
            "Invalid signing algorithm specified: {other:.40}. Valid options are {}",
            ALGORITHMS.join(",")
        )));
    }
    let issuers = configuration.objects("issuers")?;
    if issuers.is_empty() || issuers.len() > MAX_ISSUERS {
        return Err(Error::bad_request(format!(
            "A JWT authorizer must have 1 to {MAX_ISSUERS} issuers"
        )));
    }
    let issuers = issuers.iter().map(issuer).collect::<Result<Vec<_>, _>>()?;
    let urls: BTreeSet<&str> = issuers.iter().map(|issuer| issuer.url.as_str()).collect();
    if urls.len() < issuers.len() {
        return Err(Error::bad_request("The issuers of a JWT authorizer must be unique"));
    }
    Ok(JwtConfiguration { issuers, algorithms })
}

fn issuer(issuer: &Input) -> Result<JwtIssuer, Error> {
    let url = issuer.required("issuer", "An issuer must have a URL")?;
    let audiences = issuer.texts("audiences")?.unwrap_or_default();
    if audiences.is_empty() || audiences.len() > MAX_AUDIENCES || audiences.contains(&String::new())
    {
        return Err(Error::bad_request(format!(
            "The issuer {url:.200} must have 1 to {MAX_AUDIENCES} audiences, and none may be empty"
        )));
    }
    let rules = issuer.objects("additionalClaims")?;
    if rules.len() > MAX_RULES {
        return Err(Error::bad_request(format!(
            "The issuer {url:.200} may have at most {MAX_RULES} additional claims"
        )));
    }
    let rules = rules.iter().map(rule).collect::<Result<Vec<_>, _>>()?;
    let claims: BTreeSet<&str> = rules.iter().map(|rule| rule.claim.as_str()).collect();
    if claims.len() < rules.len() {
        return Err(Error::bad_request(format!(
            "The additional claims of the issuer {url:.200} must be unique"
        )));
    }
    Ok(JwtIssuer { url, audiences, rules, jwks_uri: None })
}

fn rule(rule: &Input) -> Result<ClaimRule, Error> {
    let claim = rule.text("claimName")?.unwrap_or_default();
    if claim.is_empty() || RESERVED.contains(&claim.as_str()) {
        return Err(Error::bad_request(format!(
            "Invalid additional claim specified: {claim:.100}"
        )));
    }
    if rule.text("format")?.as_deref() != Some(SINGLE_STRING) {
        return Err(Error::bad_request(format!(
            "Invalid format of the additional claim {claim:.100}. Valid options are {SINGLE_STRING}"
        )));
    }
    let mut expected = rule.texts("expectedValues")?.unwrap_or_default();
    if expected.len() > 1 || expected.contains(&String::new()) {
        return Err(Error::bad_request(format!(
            "The additional claim {claim:.100} must have either no expected value or one \
             expected value that is not empty"
        )));
    }
    let is_required = rule.boolean("required")?.unwrap_or_default();
    Ok(ClaimRule { claim, is_required, expected: expected.pop() })
}

/// `jwtConfiguration`, with `jwksUri` where answers show it.
pub(crate) fn members(configuration: &JwtConfiguration, with_addresses: bool) -> Value {
    let rule = |rule: &ClaimRule| {
        let expected: Vec<Value> = rule.expected.iter().cloned().map(Value::from).collect();
        Value::from(
            Members::new()
                .set("claimName", rule.claim.as_str())
                .set("format", SINGLE_STRING)
                .set("required", rule.is_required)
                .unless_empty("expectedValues", expected),
        )
    };
    let issuer = |issuer: &JwtIssuer| {
        let rules: Vec<Value> = issuer.rules.iter().map(rule).collect();
        Value::from(
            Members::new()
                .set("issuer", issuer.url.as_str())
                .set("audiences", issuer.audiences.clone())
                .unless_empty("additionalClaims", rules)
                .some("jwksUri", issuer.jwks_uri.clone().filter(|_| with_addresses)),
        )
    };
    let issuers: Vec<Value> = configuration.issuers.iter().map(issuer).collect();
    let members = Members::new().set("issuers", issuers);
    members.set("defaultAlgorithms", configuration.algorithms.clone()).into()
}

/// Asks each issuer where its keys are. One that does not answer is refused: its tokens could
/// not be verified.
pub(crate) async fn find_keys(
    control: &Control,
    configuration: &mut JwtConfiguration,
) -> Result<(), Error> {
    for issuer in &mut configuration.issuers {
        let found = control.issuers.address_of_keys(&issuer.url).await.map_err(|why| {
            Error::bad_request(format!(
                "Unable to use the OpenID configuration of the issuer {:.200}: {why}",
                issuer.url
            ))
        })?;
        issuer.jwks_uri = Some(found);
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn configuration(change: impl Fn(&mut Value)) -> Value {
        let mut value = json!({
            "issuers": [{
                "issuer": "https://a.example",
                "audiences": ["api"],
                "additionalClaims": [{
                    "claimName": "department", "format": "SINGLE_STRING", "required": true,
                    "expectedValues": ["eng"],
                }],
            }],
            "defaultAlgorithms": ["RS256", "ES512"],
        });
        change(&mut value);
        value
    }

    fn input(value: &Value) -> Input {
        Input::from(value.as_object().cloned().unwrap_or_default())
    }

    #[test]
    fn what_is_read_is_shown_again() {
        let value = configuration(|_| {});
        assert_eq!(members(&read(&input(&value)).expect("a configuration"), true), value);
    }

    #[test]
    fn what_could_not_be_checked_is_refused() {
        type Change = fn(&mut Value);
        let changes: [(Change, &str); 10] = [
            (|it| it["defaultAlgorithms"] = json!([]), "at least one signing algorithm"),
            (|it| it["defaultAlgorithms"] = json!(["HS256"]), "HS256"),
            (|it| it["defaultAlgorithms"] = json!(["none"]), "none"),
            (|it| it["issuers"] = json!([]), "1 to 10 issuers"),
            (|it| it["issuers"] = vec![it["issuers"][0].clone(); 2].into(), "unique"),
            (|it| it["issuers"][0]["audiences"] = json!([]), "1 to 100 audiences"),
            (|it| it["issuers"][0]["audiences"] = json!([""]), "none may be empty"),
            (|it| it["issuers"][0]["additionalClaims"][0]["claimName"] = json!("aud"), "aud"),
            (|it| it["issuers"][0]["additionalClaims"][0]["format"] = json!("LIST"), "format"),
            (
                |it| it["issuers"][0]["additionalClaims"][0]["expectedValues"] = json!(["a", "b"]),
                "one expected value",
            ),
        ];
        for (change, expected) in changes {
            let error = read(&input(&configuration(change))).expect_err(expected).to_string();
            assert!(error.contains(expected), "{error}");
        }
    }
}

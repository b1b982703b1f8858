//! Verifies the tokens of user pools (docs/internals/aws/authorization.md#cognito-user-pools), and of
//! the issuers that `JWT` authorizers trust (docs/internals/aws/authorization.md#jwt-authorizers).

use std::sync::Arc;
use std::time::Duration;

use super::verified_tokens::VERIFIED_TOKENS;
use crate::authorizer::{Authorized, Candidate, Denied, Identity, Permission};
use crate::execute::Backends;
use crate::execute::state::Outcome;
use crate::stage::CompiledAuthorizer;

/// Checks the caller's token for a method with these scopes. One that was verified is remembered,
/// and costs little after that.
pub(super) async fn permit(
    authorizer: &CompiledAuthorizer,
    scopes: &[String],
    identity: &Identity,
    backends: &Backends,
    outcome: &mut Outcome,
) -> Result<Authorized, Denied> {
    let token = identity.token();
    let token = without_scheme(token).trim();
    let place =
        authorizer.cache.as_ref().map(|(cache, ttl)| (VERIFIED_TOKENS.place(cache, token), *ttl));
    let permission = match place.as_ref().and_then(|(place, _)| VERIFIED_TOKENS.get(place)) {
        Some(permission) => {
            outcome.decided("authorizer", |_| {
                "cached result; the token was verified earlier".to_owned()
            });
            // Another method may want another kind of token.
            permission.claims.suit(scopes)?;
            permission
        }
        None => {
            let (permission, left) = Box::pin(verify(authorizer, scopes, token, backends)).await?;
            if let Some((place, longest)) = place {
                VERIFIED_TOKENS.insert(&place, Arc::clone(&permission), left.min(longest));
                VERIFIED_TOKENS.keep_swept();
            }
            permission
        }
    };
    Ok(Authorized { permission, latency: Duration::ZERO })
}

/// A token without `Bearer`, in letters of either case.
fn without_scheme(token: &str) -> &str {
    const SCHEME: &str = "Bearer ";
    match token.split_at_checked(SCHEME.len()) {
        Some((scheme, token)) if scheme.eq_ignore_ascii_case(SCHEME) => token,
        _ => token,
    }
}

/// Verifies a token. Returns the time until it expires, too.
async fn verify(
    authorizer: &CompiledAuthorizer,
    scopes: &[String],
    token: &str,
    backends: &Backends,
) -> Result<(Arc<Permission>, Duration), Denied> {
    let now = backends.clock.seconds();
    let stand_in = |arn: &str| backends.issuers.stand_in(arn);
    let candidate = match &authorizer.issuers {
        Some(issuers) => issuers.check(token, now)?,
        None => authorizer.pools.check(token, scopes, stand_in, now)?,
    };
    let Candidate { token, issuer, claims, expires } = candidate;
    let key = token.key_id().ok_or(Denied::Unfit("The incoming token has no key ID"))?;
    let keys = backends.issuers.keys(&issuer.url, issuer.has_metadata, key).await;
    let keys = keys.map_err(|error| Denied::Configuration(error.to_string()))?;
    let keys = keys.ok_or(Denied::Unfit("The incoming token has an unknown key ID"))?;
    if !keys.verifies(&token) {
        return Err(Denied::Unfit("The incoming token has an invalid signature"));
    }
    if let Some(issuers) = &authorizer.issuers {
        // Not before: nobody is told what a token lacks who could have made it up.
        issuers.check_rules(&token)?;
        claims.suit(scopes)?;
    }
    // The keys may have taken some seconds.
    let left = expires.saturating_sub(backends.clock.seconds());
    let left = u64::try_from(left).ok().filter(|left| *left > 0).ok_or(Denied::Expired)?;
    Ok((Arc::new(Permission::of_user(claims)), Duration::from_secs(left)))
}

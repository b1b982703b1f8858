//! Identifies the API key of a request by the claims of its token, on a stage with the tag
//! `turnpike:usage-identifier` (docs/authorizers.md#usage-plans-for-token-holders).

use std::sync::Arc;

use super::api_key::{self, forbidden};
use crate::authorizer::Claims;
use crate::execute::state::{Admitted, Context, Keyed, Outcome};
use crate::message::Refusal;
use crate::usage::{Holder, KeyCache, NotEnrolled};
use turnpike_model::rest::{HolderValue, USAGE_IDENTIFIER_TAG};

/// Replaces [`api_key::identify`] on a stage with a usage identifier. A method that has no token
/// authorizer, or requires no key, works as on any other stage.
pub(crate) async fn identify(
    admitted: Admitted,
    key_cache: &KeyCache,
    outcome: &mut Outcome,
) -> Result<Keyed, Refusal> {
    let (stage, method) = (&admitted.0.stage, &admitted.0.method);
    let Some((identifier, claims)) = stage.usage_identifier.as_ref().zip(claims(outcome.context()))
    else {
        return api_key::identify(admitted, key_cache, outcome);
    };
    if !method.api_key_required {
        outcome.decided("API key", |_| {
            format!("not required, so the stage's tag {USAGE_IDENTIFIER_TAG} has no effect here")
        });
        return api_key::identify(admitted, key_cache, outcome);
    }
    let value = identifier.value(|name| claims.identifier(name)).map_err(|name| {
        forbidden(match claims.get(name) {
            None => format!("the token lacks the claim {name}, which identifies its usage"),
            Some(_) => format!("the token's claim {name} must be {}", HolderValue::USABLE),
        })
    })?;
    // A mirrored request must not enroll its caller in a usage plan.
    if outcome.is_copy
        && matches!(key_cache.access(value.stored(), &stage.api, &stage.name), Ok(None))
    {
        return Ok(Keyed { admitted, key: None });
    }
    let holder = Holder { value: &value, api: &stage.api, stage: &stage.name };
    let key = key_cache.access_of_holder(holder).await.map_err(|error| match error {
        NotEnrolled::Busy | NotEnrolled::Catalog(_) => {
            Refusal::throttled(error.to_string()).caused_by_cluster()
        }
        _ => forbidden(error.to_string()),
    })?;
    outcome.context_mut().key = Some(Arc::clone(&key));
    outcome.decided("API key", |_| {
        format!("key {} of usage plan {}, identified by the token's claims", key.id(), key.plan())
    });
    Ok(Keyed { admitted, key: Some(key) })
}

/// The claims that the method's authorizer verified. A function's response never has any.
fn claims(context: &Context) -> Option<&Claims> {
    Some(&context.authorized()?.permission.claims).filter(|claims| !claims.is_empty())
}

//! The cluster's throttle settings: their first value, the operator's changes, and restores.

use serde::Deserialize;
use serde_json::json;

use turnpike_catalog::{Catalog, Edit, keys};
use turnpike_control::wire::{Answer, Error};
use turnpike_model::throttling::{AccountThrottle, ThrottleScope, Throttling};

/// A change of the settings. Absent members keep their values.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
struct Change {
    scope: Option<ThrottleScope>,
    account: Option<AccountThrottle>,
    #[serde(default)]
    remove_account: bool,
}

/// Makes a cluster that this node has just created count its throttles together.
pub(super) async fn initialize(catalog: &Catalog) {
    let settings = Throttling { scope: ThrottleScope::Cluster, account: None };
    if let Err(error) = catalog.commit(Edit::new().create(&keys::throttling(), &settings)).await {
        tracing::warn!(
            %error,
            "failed to store the throttle settings, so each node counts separately; run `turnpike \
             cluster throttles --scope cluster`"
        );
    }
}

/// Responds with this node's copy of the settings.
pub(super) fn show(catalog: &Catalog) -> Result<Answer, Error> {
    Ok(respond(read(catalog)?))
}

/// Changes the settings, and waits until the live nodes apply them.
pub(super) async fn change(
    control: &turnpike_control::Control,
    body: &[u8],
) -> Result<Answer, Error> {
    let (catalog, key, change) = (&control.catalog, keys::throttling(), parse(body)?);
    catalog.fresh().await?;
    let found = catalog.get(&key)?;
    let before = found.as_ref().map(|found| found.value).unwrap_or_default();
    let settings = Throttling {
        scope: change.scope.unwrap_or(before.scope),
        account: change.account.or(before.account).filter(|_| !change.remove_account),
    };
    let edit = Edit::new().upsert(&key, found.as_ref(), &settings);
    let index = catalog.commit(edit).await.map_err(|error| match error {
        turnpike_catalog::Error::Conflict { .. } => {
            Error::conflict("Another call changed the throttle settings concurrently. Try again.")
        }
        error => error.into(),
    })?;
    catalog.settled(index, control.settings.settle_within).await;
    Ok(respond(Some(settings)))
}

fn parse(body: &[u8]) -> Result<Change, Error> {
    let invalid = |why: &str| Error::bad_request(format!("Invalid throttle settings: {why}."));
    let change: Change = serde_json::from_slice(body).map_err(|it| invalid(&it.to_string()))?;
    match change.account {
        Some(_) if change.remove_account => {
            Err(invalid("specify either account or removeAccount, not both"))
        }
        Some(account) if account.rate_limit <= 0.0 || account.burst_limit == 0 => {
            Err(invalid("the account's rate and burst must be greater than 0"))
        }
        _ => Ok(change),
    }
}

/// Replaces the settings with a backup's, so that its APIs are throttled as they were.
/// The restore itself can neither replace nor remove an existing document.
pub(super) async fn adopt(catalog: &Catalog, settings: Option<Throttling>) -> Result<(), Error> {
    // An interrupted restore has already adopted the settings, and blocks all other changes.
    if read(catalog)? != settings && catalog.cluster().restoring().is_none() {
        let edit = match &settings {
            Some(settings) => Edit::new().put(&keys::throttling(), settings),
            None => Edit::new().discard(&keys::throttling()),
        };
        catalog.commit(edit).await?;
    }
    Ok(())
}

fn read(catalog: &Catalog) -> Result<Option<Throttling>, Error> {
    Ok(catalog.get(&keys::throttling())?.map(|found| found.value))
}

fn respond(stored: Option<Throttling>) -> Answer {
    let Throttling { scope, account } = stored.unwrap_or_default();
    Answer::json(200, json!({"scope": scope, "scopeChosen": stored.is_some(), "account": account}))
}

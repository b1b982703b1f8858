//! The steps that follow an apply's commit: they wait for all nodes, for a rollout or for an authority.
//! The node that has applied a file tries them at once, and the leader repeats them until they succeed.

use std::collections::{BTreeSet, HashMap};
use std::time::Duration;

use serde_json::Value;

use crate::messages::Applied;
use crate::staged::Staged;
use crate::{domain, plans, portal};
use turnpike_catalog::{Edit, keys};
use turnpike_control::wire::Error;
use turnpike_control::{Control, retry_on_conflict};
use turnpike_model::arn::certificate_id;
use turnpike_model::http::FileOwner;
use turnpike_model::rest::Strings;
use turnpike_model::service::ServiceRecord;
use turnpike_observe::job_failed;

/// The time between two attempts of the leader.
const INTERVAL: Duration = Duration::from_secs(1);
/// The number of attempts that the leader skips after one has failed.
const SKIPPED: u32 = 30;
/// The members of a service's mark.
const AWAITS: &str = "awaits";
const PROBLEM: &str = "problem";

/// Completes applies whenever this node leads. Never returns.
pub async fn complete_on_leader(control: Control) {
    let mut pauses = HashMap::<(String, u64), u32>::new();
    loop {
        control.catalog.cluster().leader_tick(INTERVAL).await;
        pauses.retain(|_, left| left.checked_sub(1).map(|it| *left = it).is_some());
        for mark in control.catalog.pick_all(&keys::unfinished_services()) {
            let attempt = (mark.name().to_owned(), mark.revision());
            if !pauses.contains_key(&attempt)
                && let Err(error) = complete(&control, mark.name()).await
            {
                job_failed!("services" for mark.name(), service = mark.name(), %error, "failed to complete an apply; retrying");
                pauses.insert(attempt, SKIPPED);
            }
        }
    }
}

/// Makes the steps that are possible now. A failure is stored for those who wait for them.
pub(crate) async fn complete(control: &Control, name: &str) -> Result<(), Error> {
    let key = keys::unfinished_service(name);
    let attempt = async || {
        let staged = Staged::new(control).await?;
        let Some(before) = staged.get(&key)?.and(staged.value(&keys::service(name))?) else {
            return Ok(());
        };
        let (mut record, owned) = (before.clone(), owned_keys(&staged, &before)?);
        let mark = advance(&staged, &mut record).await?;
        let file = staged.require(&keys::api(&record.api))?.file.unwrap_or_default();
        store(&staged, FileOwner { service: name.to_owned(), file }, &record, owned, mark).await?;
        staged.commit().await
    };
    let Err(error) = Box::pin(retry_on_conflict(attempt)).await else { return Ok(()) };
    if let Some(found) = control.catalog.get(&key)?.filter(|_| error.parts().0 < 500) {
        let mark = Strings::from([(PROBLEM.to_owned(), error.parts().2.to_owned())]);
        if mark != found.value {
            control.catalog.commit(Edit::new().update(&key, &found, &mark)).await?;
        }
    }
    Err(error)
}

/// Returns what the service still waits for.
async fn advance(
    staged: &Staged<'_>,
    record: &mut ServiceRecord,
) -> Result<Option<Strings>, Error> {
    let mut mark = Strings::new();
    let stage = staged.require(&keys::api_stage(&record.api, &record.stage))?;
    portal::leave_former(staged, record).await?;
    if let Some(former) = record.former_stage.take() {
        staged
            .call("DELETE", &format!("/v2/apis/{}/stages/{former}", record.api), Value::Null)
            .await?;
    }
    if let Some(request) = domain::attach(staged, record).await? {
        let name = request.names.join(", ");
        mark.insert(AWAITS.to_owned(), format!("the certificate of {name}"));
        let advice = "Check that the domain name leads to the cluster on port 80 or 443.";
        let problem = request.problem.filter(|_| request.end.is_some());
        mark.extend(problem.map(|it| {
            (
                PROBLEM.to_owned(),
                format!("The authority has not issued the certificate of {name}: {it}. {advice}"),
            )
        }));
    }
    let edition = record.edition_for(stage.deployment.as_ref());
    match &record.portal {
        Some(_) if stage.canary.is_some() => {
            mark.entry(AWAITS.to_owned()).or_insert("the rollout".to_owned());
        }
        Some(portal) if record.edition != edition => {
            portal::show(staged, portal, record).await?;
            record.edition = edition;
        }
        Some(_) | None => {}
    }
    Ok(Some(mark).filter(|it| !it.is_empty()))
}

/// The keys of the documents that only a service's operations may change, besides those of its API.
pub(crate) fn owned_keys(
    staged: &Staged<'_>,
    record: &ServiceRecord,
) -> Result<BTreeSet<String>, Error> {
    let plans =
        plans::current(staged, record)?.into_iter().map(|(_, plan)| keys::usage_plan(&plan.id));
    let mut all: BTreeSet<_> = plans.map(|key| key.as_str().to_owned()).collect();
    if let Some(own) = &record.domain {
        let certificate =
            own.certificate.as_deref().and_then(certificate_id).map(keys::certificate);
        all.extend(certificate.map(|key| key.as_str().to_owned()));
        all.insert(keys::domain_name(&own.name).as_str().to_owned());
        all.insert(keys::base_path_mapping(&own.name, "").as_str().to_owned());
    }
    Ok(all)
}

/// Writes a service's record and its mark, and locks its documents in the place of those that it has `owned`.
pub(crate) async fn store(
    staged: &Staged<'_>,
    owner: FileOwner,
    record: &ServiceRecord,
    owned: BTreeSet<String>,
    mark: Option<Strings>,
) -> Result<(), Error> {
    let now = owned_keys(staged, record)?;
    for key in &now {
        staged.write(&keys::file_owner(key), &owner).await?;
    }
    let released =
        owned.difference(&now).fold(Edit::new(), |edit, key| edit.discard(&keys::file_owner(key)));
    let key = keys::unfinished_service(&owner.service);
    match mark {
        Some(mark) => staged.write(&key, &mark).await?,
        None if staged.get(&key)?.is_some() => staged.edit(Edit::new().discard(&key)).await?,
        None => {}
    }
    staged.edit(released).await?;
    staged.write(&keys::service(&owner.service), record).await
}

/// The state of a service.
pub(crate) async fn state(
    staged: &Staged<'_>,
    name: &str,
    record: &ServiceRecord,
) -> Result<Applied, Error> {
    let stage = staged.require(&keys::api_stage(&record.api, &record.stage))?;
    let mut mark = staged.value(&keys::unfinished_service(name))?;
    let newest = stage.canary.as_ref().map(|it| &it.deployment).or(stage.deployment.as_ref());
    let plans = plans::current(staged, record)?.into_iter();
    Ok(Applied {
        api: record.api.to_string(),
        stage: record.stage.to_string(),
        plans: plans.map(|(name, plan)| (name.to_owned(), plan.id.to_string())).collect(),
        domain: record.domain.as_ref().map(|it| it.name.clone()),
        portal_url: portal::url(staged, record).await,
        deployment_id: newest.map(ToString::to_string).unwrap_or_default(),
        is_live: stage.canary.is_none(),
        problem: mark.as_mut().and_then(|it| it.remove(PROBLEM)),
        awaits: mark.map(|mut it| it.remove(AWAITS).unwrap_or("the leader".to_owned())),
    })
}

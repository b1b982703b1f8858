//! The steps that follow an apply's commit: they wait for all nodes, for a rollout or for an authority.
//! The node that has applied a file tries them at once, and the leader repeats them until they succeed.

use std::collections::{BTreeSet, HashMap};
use std::time::Duration;

use serde_json::Value;

use crate::messages::Applied;
use crate::staged::Staged;
use crate::{certificates, plans, portal};
use turnpike_catalog::{Edit, keys};
use turnpike_control::wire::Error;
use turnpike_control::{Control, retry_on_conflict};
use turnpike_model::http::FileOwner;
use turnpike_model::id::UsagePlanId;
use turnpike_model::rest::Strings;
use turnpike_model::service::{ServiceAddress, ServiceRecord};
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
        let marks = control.catalog.pick_all(&keys::unfinished_services());
        let marks = marks.iter().map(|it| (it.name().to_owned(), it.revision()));
        let marks: HashMap<_, _> = marks.filter(|it| !pauses.contains_key(it)).collect();
        for (name, error) in
            complete(&control, &Vec::from_iter(marks.keys().map(String::as_str))).await
        {
            job_failed!("services" for name, service = name, %error, "failed to complete an apply; retrying");
            pauses.insert((name.to_owned(), marks[name]), SKIPPED);
        }
        let abandoned = control.catalog.discard_abandoned_parts(control.clock.seconds()).await;
        if let Err(error) = attach_issued(&control).await.and(abandoned.map_err(Error::from)) {
            job_failed!("services", %error, "failed to complete an apply; retrying");
        }
    }
}

/// Gives the hosts the certificates that an authority has issued since their applies.
pub(crate) async fn attach_issued(control: &Control) -> Result<(), Error> {
    for found in control
        .catalog
        .pick_all(&keys::service_hosts())
        .iter()
        .filter(|it| it.mentions("\"is_pending\":true"))
    {
        let attempt = async || {
            let (staged, key) = (Staged::new(control).await?, keys::service_host(found.name()));
            let Some(mut own) = staged.value(&key)? else { return Ok(()) };
            certificates::attach(&staged, found.name(), &mut own).await?;
            staged.write(&key, &own).await?;
            staged.commit().await
        };
        Box::pin(retry_on_conflict(attempt)).await?;
    }
    Ok(())
}

/// Makes the steps of some services that are possible now. Returns the failures, and stores them for
/// those who wait.
pub(crate) async fn complete<'n>(control: &Control, names: &[&'n str]) -> Vec<(&'n str, Error)> {
    let is_marked =
        |name: &&str| control.catalog.read(|it| it.exists(&keys::unfinished_service(name)));
    let (names, mut failures) =
        (Vec::from_iter(names.iter().copied().filter(is_marked)), Vec::new());
    if names.len() > 1 && complete_together(control, &names).await.is_ok() {
        return failures;
    }
    // The failure of one service must not hold up the others.
    for name in names {
        let Err(error) = complete_together(control, &[name]).await else { continue };
        let (key, mark) = (
            keys::unfinished_service(name),
            Strings::from([(PROBLEM.to_owned(), error.parts().2.to_owned())]),
        );
        if let Ok(Some(found)) = control.catalog.get(&key)
            && error.parts().0 < 500
            && found.value != mark
        {
            // The next attempt stores it otherwise.
            let _ = control.catalog.commit(Edit::new().update(&key, &found, &mark)).await;
        }
        failures.push((name, error));
    }
    failures
}

async fn complete_together(control: &Control, names: &[&str]) -> Result<(), Error> {
    let attempt = async || {
        let (staged, mut portals) = (Staged::new(control).await?, BTreeSet::new());
        for name in names {
            let mark = staged.get(&keys::unfinished_service(name))?;
            let Some(mut record) = mark.and(staged.value(&keys::service(name))?) else { continue };
            let owned = owned_keys(&staged, &record)?;
            let mark = advance(&staged, &mut record, &mut portals).await?;
            let file = staged.require(&keys::api(&record.api))?.file.unwrap_or_default();
            store(&staged, FileOwner { service: (*name).to_owned(), file }, &record, &owned, mark)
                .await?;
            tokio::task::yield_now().await;
        }
        portal::publish(&staged, portals).await?;
        staged.commit().await
    };
    Box::pin(retry_on_conflict(attempt)).await
}

/// Returns what the service still waits for, and adds the `portals` that have changed.
async fn advance(
    staged: &Staged<'_>,
    record: &mut ServiceRecord,
    portals: &mut BTreeSet<String>,
) -> Result<Option<Strings>, Error> {
    let stage = staged.require(&keys::api_stage(&record.api, &record.stage))?;
    portal::leave_former(staged, record, portals).await?;
    if let Some(former) = record.former_stage.take() {
        staged
            .call("DELETE", &format!("/v2/apis/{}/stages/{former}", record.api), Value::Null)
            .await?;
    }
    let edition = record.edition_for(stage.deployment.as_ref());
    match &record.portal {
        Some(_) if stage.canary.is_some() => {
            return Ok(Some(Strings::from([(AWAITS.to_owned(), "the rollout".to_owned())])));
        }
        Some(portal) if record.edition != edition => {
            portal::show(staged, portal, record, portals).await?;
            record.edition = edition;
        }
        Some(_) | None => {}
    }
    Ok(None)
}

/// The keys of the documents that only a service's operations may change, besides those of its API.
pub(crate) fn owned_keys(
    staged: &Staged<'_>,
    record: &ServiceRecord,
) -> Result<BTreeSet<String>, Error> {
    let plans =
        plans::current(staged, record)?.into_iter().map(|(_, plan)| keys::usage_plan(&plan.id));
    let mappings = record
        .addresses
        .iter()
        .map(|it| keys::base_path_mapping(&it.host, &it.prefix).as_str().to_owned());
    Ok(plans.map(|key| key.as_str().to_owned()).chain(mappings).collect())
}

/// Writes a service's record and its mark, and locks its documents in the place of those that it has `owned`.
pub(crate) async fn store(
    staged: &Staged<'_>,
    owner: FileOwner,
    record: &ServiceRecord,
    owned: &BTreeSet<String>,
    mark: Option<Strings>,
) -> Result<(), Error> {
    let now = owned_keys(staged, record)?;
    for key in &now {
        staged.write(&keys::file_owner(key), &owner).await?;
    }
    unlock(staged, &owner.service, owned.difference(&now)).await?;
    let key = keys::unfinished_service(&owner.service);
    match mark {
        // An apply that changes nothing leaves what the service waits for.
        Some(mark)
            if mark.is_empty() && staged.value(&key)?.is_some_and(|it| it.contains_key(AWAITS)) => {
        }
        Some(mark) => staged.write(&key, &mark).await?,
        None => staged.remove(&key).await?,
    }
    staged.write(&keys::service(&owner.service), record).await
}

/// Removes a service's locks, except where another service of the apply has taken the document.
pub(crate) async fn unlock(
    staged: &Staged<'_>,
    service: &str,
    documents: impl Iterator<Item = &String>,
) -> Result<(), Error> {
    for key in documents.map(|it| keys::file_owner(it)) {
        if staged.value(&key)?.is_some_and(|it| it.service == service) {
            staged.remove(&key).await?;
        }
    }
    Ok(())
}

/// Reads the states of services. What they share is read once.
pub(crate) struct States<'a> {
    pub(crate) staged: Staged<'a>,
    portal_urls: HashMap<String, Option<String>>,
    plan_names: HashMap<UsagePlanId, String>,
}

impl<'a> States<'a> {
    pub(crate) fn new(staged: Staged<'a>) -> Self {
        Self { staged, portal_urls: HashMap::new(), plan_names: HashMap::new() }
    }

    /// The state of the service with a name.
    pub(crate) async fn of(
        &mut self,
        name: &str,
        record: &ServiceRecord,
    ) -> Result<Applied, Error> {
        let staged = &self.staged;
        let stage = staged.require(&keys::api_stage(&record.api, &record.stage))?;
        let mut mark = staged.value(&keys::unfinished_service(name))?;
        let newest = stage.canary.as_ref().map(|it| &it.deployment).or(stage.deployment.as_ref());
        let mut state = Applied {
            api: record.api.to_string(),
            stage: record.stage.to_string(),
            addresses: record.addresses.iter().map(ToString::to_string).collect(),
            is_domain_only: stage.service.iter().any(|it| !it.only_hosts.is_empty()),
            deployment_id: newest.map(ToString::to_string).unwrap_or_default(),
            is_live: stage.canary.is_none(),
            problem: mark.as_mut().and_then(|it| it.remove(PROBLEM)),
            awaits: mark.map(|mut it| it.remove(AWAITS).unwrap_or("the leader".to_owned())),
            ..Applied::default()
        };
        let own = plans::current(staged, record)?.into_iter().map(|(name, it)| (name, it.id));
        for (name, id) in
            own.chain(record.shared_plans.iter().map(|(name, id)| (name.as_str(), id.clone())))
        {
            if !self.plan_names.contains_key(&id) {
                self.plan_names.insert(id.clone(), staged.require(&keys::usage_plan(&id))?.name);
            }
            state.plan_names.insert(name.to_owned(), self.plan_names[&id].clone());
            state.plans.insert(name.to_owned(), id.to_string());
        }
        if let Some(portal) = record.portal.as_ref().filter(|_| !record.edition.is_empty()) {
            if !self.portal_urls.contains_key(portal) {
                self.portal_urls.insert(portal.clone(), portal::url(staged, portal).await);
            }
            state.portal_url.clone_from(&self.portal_urls[portal]);
        }
        for ServiceAddress { host, .. } in &record.addresses {
            let Some(own) = staged.value(&keys::service_host(host))?.filter(|it| it.is_pending)
            else {
                continue;
            };
            let failed = certificates::awaited(staged, &own)?
                .filter(|it| it.end.is_some())
                .and_then(|it| it.problem);
            let advice = "Check that the domain name leads to the cluster on port 80 or 443.";
            state.awaits = Some(format!("the certificate of {host}"));
            state.problem = failed
                .map(|it| {
                    format!(
                        "The authority has not issued the certificate of {host}: {it}. {advice}"
                    )
                })
                .or(state.problem);
        }
        Ok(state)
    }
}

//! Stores the behavior versions of the APIs that earlier releases created, and logs
//! the APIs that a stricter default stops.

use std::collections::BTreeSet;
use std::io::Seek;
use std::time::Duration;

use tokio::time::sleep;
use turnpike_cluster::backup::{self, FrameError, Scratch};

use turnpike_catalog::{Catalog, Edit, Error, keys};
use turnpike_model::rest::behavior::Origins;
use turnpike_observe::job_failed;
use turnpike_observe::tasks;
use turnpike_upgrade::{Evidence, Inventory, Outbound, Release, stopped_apis};

/// Interval between attempts to store the origins.
const RETRY: Duration = Duration::from_secs(5);
/// Time after which a node knows the listeners of the other members.
const MEMBERS_KNOWN: Duration = Duration::from_secs(10);

/// Determines the origins before any stage is compiled, and stores them when the cluster can commit.
pub(super) async fn start(catalog: &Catalog) {
    let mut evidence = Evidence::of_cluster(catalog.cluster());
    if evidence.is_stored() {
        return;
    }
    if evidence.origins().is_some_and(|origins| origins.skipped_0_3) {
        catalog.cluster().identify_members().await;
        for member in
            catalog.cluster().roster().members().iter().filter(|it| !it.is_release_assumed)
        {
            evidence.served_by(Release::of(&member.release.to_string()));
        }
    }
    let Some(origins) = evidence.origins() else { return };
    if !origins.apis.is_empty() {
        let apis = origins.apis.len();
        tracing::info!(
            apis,
            "APIs of 0.2.0 keep an earlier behavior version; see `turnpike upgrade api`"
        );
    }
    catalog.assume_origins(origins.clone());
    let catalog = catalog.clone();
    tasks::spawn_local(async move {
        loop {
            match catalog.commit(Edit::new().create(&keys::origins(), &origins)).await {
                // Another node's conclusion is as good.
                Ok(_) | Err(Error::Conflict { .. }) => return,
                Err(error) => {
                    job_failed!(
                        "behavior-versions", %error,
                        "failed to store the behavior versions of older APIs; retrying"
                    );
                }
            }
            sleep(RETRY).await;
        }
    });
}

/// Examines a backup. Blocks while it reads the whole file.
pub(super) fn of_backup(file: &mut Scratch) -> Result<Evidence, backup::Error> {
    let mut evidence = Evidence::default();
    file.rewind().map_err(FrameError::Read)?;
    let summary = backup::inspect(file, |key, value| evidence.add(key, value))?;
    evidence.served_by(Release::of(&summary.header.release));
    Ok(evidence)
}

/// Replaces the origins with a backup's, before its stages are restored and compiled.
pub(super) async fn adopt(catalog: &Catalog, origins: Option<Origins>) -> Result<(), Error> {
    let key = keys::origins();
    let stored = catalog.get(&key)?.map(|found| found.value);
    // An interrupted restore has already adopted them, and blocks all other changes.
    if stored != origins && catalog.cluster().restoring().is_none() {
        let edit = match &origins {
            Some(origins) => Edit::new().put(&key, origins),
            None => Edit::new().discard(&key),
        };
        catalog.commit(edit).await?;
    }
    Ok(())
}

/// Logs each deployed API that a stricter default stops, if the cluster has APIs from before 0.3.0.
pub(super) async fn log_stopped_apis(catalog: Catalog, outbound: Outbound) {
    if *catalog.origins() == Origins::default() {
        return;
    }
    let (cluster, mut logged) = (catalog.cluster(), BTreeSet::new());
    let later = (cluster.member_ids().len() > 1).then_some(MEMBERS_KNOWN);
    for pause in [Duration::ZERO].into_iter().chain(later) {
        sleep(pause).await;
        let (cluster, outbound) = (cluster.clone(), outbound.clone());
        let runtime = tokio::runtime::Handle::current();
        // Decoding all deployments takes too long for the thread that handles signals.
        let find =
            move || runtime.block_on(stopped_apis(&Inventory::of_apis(&cluster, "")?, &outbound));
        let findings = match tokio::task::spawn_blocking(find).await {
            Ok(Ok(findings)) => findings,
            Ok(Err(error)) => return tracing::warn!(%error, "failed to check the deployed APIs"),
            Err(_) => return,
        };
        for finding in findings {
            for subject in finding.subjects {
                if logged.insert((finding.check, subject.id.clone())) {
                    let (api, routes) = (subject.id, subject.details);
                    tracing::warn!(api, ?routes, "{} {}", finding.message, finding.remedy);
                }
            }
        }
    }
}

//! Snapshots of deployments that clients of AWS have deleted while stages served them.

use turnpike_catalog::{Documents, Edit, Error, keys};
use turnpike_model::id::{ApiId, DeploymentId, StageName};

/// Removes the snapshots that the stage `name` serves no longer, of deployments that were deleted
/// before, unless another stage still serves them.
pub fn release<'a>(
    documents: &Documents<'_>,
    api: &ApiId,
    name: &StageName,
    no_longer: impl IntoIterator<Item = &'a DeploymentId>,
) -> Result<Edit, Error> {
    let mut edit = Edit::new();
    for id in no_longer {
        let is_deleted = !documents.exists(&keys::deployment(api, id))
            && !documents.exists(&keys::api_deployment(api, id));
        if is_deleted && !is_served(documents, api, name, id)? {
            // No stage may come to serve it between this look and the commit.
            edit = edit
                .unchanged(documents, &keys::stages(api))
                .unchanged(documents, &keys::api_stages(api))
                .discard(&keys::snapshot(api, id))
                .discard(&keys::api_snapshot(api, id))
                .discard(&keys::deployed_annotations(api, id))
                .discard(&keys::api_deployed_annotations(api, id));
        }
    }
    Ok(edit)
}

/// Whether a stage other than `name` serves a deployment.
fn is_served(
    documents: &Documents<'_>,
    api: &ApiId,
    name: &StageName,
    id: &DeploymentId,
) -> Result<bool, Error> {
    let rest = documents.list(&keys::stages(api))?;
    let rest = rest.into_iter().map(|stage| (stage.value.name.clone(), stage.value.served()));
    let http = documents.list(&keys::api_stages(api))?;
    let http = http.into_iter().map(|stage| (stage.value.name.clone(), stage.value.served()));
    let mut others = rest.chain(http).filter(|(other, _)| other != name);
    Ok(others.any(|(_, served)| served.deployments().any(|served| served == id)))
}

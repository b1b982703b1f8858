//! VPC links: CreateVpcLink, GetVpcLinks, GetVpcLink, UpdateVpcLink, DeleteVpcLink.

use super::tagging::{self, Shown};
use super::{Target, bounded};
use turnpike_catalog::{Documents, Edit, EncodedDocument, Stored, keys};
use turnpike_control::wire::{
    Answer, Error, Members, Op, Operation, Page, any_of, operations, patched,
};
use turnpike_model::id::{IntegrationId, StageName, VpcLinkId};
use turnpike_model::rest::{ConnectionType, Snapshot, VpcLink};
use turnpike_model::{arn, http};

/// AWS's message for a link that there isn't.
pub(super) const MISSING: &str = "Invalid Vpc Link identifier specified";
const NO_NAME: &str = "Name cannot be empty";
const PATHS: &[&str] = &["/name", "/description"];
const MAX_NAME: usize = 1024;
const MAX_DESCRIPTION: usize = 1024;
/// Maximum number of VPC links of an account: AWS's own limit is 20.
const MAX_LINKS: u64 = 200;

impl Target<'_> {
    /// Answers `PENDING` as AWS does, though the link can be used at once: clients poll until it is
    /// available.
    pub(super) async fn create_vpc_link(&self) -> Result<Answer, Error> {
        let name = self.body.required("name", NO_NAME)?;
        let target_arns = self.body.texts("targetArns")?.unwrap_or_default();
        if target_arns.len() != 1 {
            return Err(Error::bad_request("Exactly one target ARN must be specified"));
        }
        if let Some(bad) = target_arns.iter().find(|target| !is_balancer(target)) {
            return Err(Error::bad_request(format!("Invalid ARN. ARN is not well formed {bad}")));
        }
        let description = self.body.non_empty("description")?;
        let link = VpcLink {
            id: self.new_id(VpcLinkId::random(), VpcLinkId::new, keys::vpc_link)?,
            name: bounded(Some(name), "name", MAX_NAME)?.unwrap_or_default(),
            description: bounded(description, "description", MAX_DESCRIPTION)?,
            target_arns,
            tags: tagging::read(self.body)?,
        };
        if self.control.catalog.read(|documents| documents.count(&keys::vpc_links())) >= MAX_LINKS {
            return Err(Error::limit_exceeded(format!(
                "There may be at most {MAX_LINKS} VPC links"
            )));
        }
        self.commit(Edit::new().create(&keys::vpc_link(&link.id), &link)).await?;
        // At AWS it takes minutes until the link is there; here only this first answer says so.
        let answer = described(&link).set("status", "PENDING");
        Ok(Answer::json(202, tagging::show(answer, &link.tags, Shown::UnlessEmpty)))
    }

    /// Pages are in the order of ids.
    pub(super) fn get_vpc_links(&self) -> Result<Answer, Error> {
        let page = Page::read(self.call)?;
        let found = self.list(&keys::vpc_links())?;
        Ok(page.list(found, |link| link.id.as_str(), |link| members(link, Shown::UnlessEmpty)))
    }

    /// The link is always available.
    pub(super) fn get_vpc_link(&self, id: &str) -> Result<Answer, Error> {
        let found = self.read(|documents| find(documents, &VpcLinkId::new(id)))?;
        Ok(Answer::json(200, members(&found.value, Shown::Always)))
    }

    /// Changes name and description; a link to another load balancer is a new one.
    pub(super) async fn update_vpc_link(&self, id: &str) -> Result<Answer, Error> {
        let operations = operations(self.body, "updateVpcLinkInput")?;
        let id = VpcLinkId::new(id);
        let found = self.read(|documents| find(documents, &id))?;
        let changed = patched(&found.value, &operations, patch)?;
        self.save(Edit::new(), &keys::vpc_link(&id), &found, &changed).await?;
        Ok(Answer::json(200, members(&changed, Shown::Always)))
    }

    /// Refuses while a deployed method or route uses the link, and lists them. Links that stage
    /// variables name don't count.
    pub(super) async fn delete_vpc_link(&self, id: &str) -> Result<Answer, Error> {
        let id = VpcLinkId::new(id);
        let (found, deployed, edit) = self.read(|documents| {
            let found = find(documents, &id)?;
            // Nothing that uses the link is deployed meanwhile: deletions of links are rare, and
            // may be repeated.
            let edit = Edit::new()
                .unchanged(documents, &keys::rest_apis())
                .unchanged(documents, &keys::apis());
            Ok((found, deployed(documents)?, edit))
        })?;
        let mut users = Vec::new();
        for (stage, snapshot) in deployed {
            users.extend(match snapshot {
                Deployed::Rest(snapshot) => uses(&stage, &snapshot.read()?, &id),
                Deployed::WebSocket(snapshot) => uses_of_routes(&stage, &snapshot.read()?, &id),
            });
        }
        if !users.is_empty() {
            users.sort();
            users.dedup();
            return Err(Error::bad_request(format!(
                "Cannot delete vpc link. Vpc link '{id}', is referenced in [{}] in format of [Method:Resource:Stage].",
                users.join(", ")
            )).in_use());
        }
        self.commit(edit.delete(&keys::vpc_link(&id), &found)).await?;
        Ok(Answer::empty(202))
    }
}

/// What a stage serves, in bytes.
enum Deployed {
    Rest(EncodedDocument<Snapshot>),
    WebSocket(EncodedDocument<http::Snapshot>),
}

/// What all stages of all APIs serve.
fn deployed(documents: &Documents<'_>) -> Result<Vec<(StageName, Deployed)>, Error> {
    let mut found = Vec::new();
    for (api, name) in documents.all_stage_keys() {
        if let Some(stage) = documents.get(&keys::stage(&api, &name))? {
            let canary = stage.value.canary.map(|canary| canary.deployment);
            let deployments = [Some(stage.value.deployment), canary].into_iter().flatten();
            let snapshots = deployments.filter_map(|id| documents.pick(&keys::snapshot(&api, &id)));
            found.extend(snapshots.map(|snapshot| (name.clone(), Deployed::Rest(snapshot))));
        } else if let Some(stage) = documents.get(&keys::api_stage(&api, &name))? {
            let served = stage.value.served();
            let snapshots =
                served.deployments().filter_map(|id| documents.pick(&keys::api_snapshot(&api, id)));
            found.extend(snapshots.map(|snapshot| (name.clone(), Deployed::WebSocket(snapshot))));
        }
    }
    Ok(found)
}

/// The deployed routes that use a link, in the form of methods: an integration stands where the
/// resource does.
fn uses_of_routes(stage: &StageName, snapshot: &http::Snapshot, link: &VpcLinkId) -> Vec<String> {
    let through_link = |id: &IntegrationId| {
        let mut all = snapshot.integrations.iter().map(|it| &it.integration);
        all.any(|it| {
            it.id == *id
                && it.connection_type == ConnectionType::VpcLink
                && it.connection_id.as_deref() == Some(link.as_str())
        })
    };
    let routes =
        snapshot.routes.iter().filter_map(|it| Some((&it.route.key, it.route.target.as_ref()?)));
    routes
        .filter(|(_, id)| through_link(id))
        .map(|(key, id)| format!("{key}:{id}:{stage}"))
        .collect()
}

/// The deployed methods that use a link, as AWS prints them. One named by a stage variable is not
/// found, as at AWS.
fn uses(stage: &StageName, snapshot: &Snapshot, link: &VpcLinkId) -> Vec<String> {
    let methods = snapshot
        .resources
        .iter()
        .flat_map(|resource| resource.methods.iter().map(move |it| (resource, it)));
    let users = methods.filter(|(_, method)| {
        method.integration.as_ref().is_some_and(|integration| {
            integration.connection_type == Some(ConnectionType::VpcLink)
                && integration.connection_id.as_deref() == Some(link.as_str())
        })
    });
    users.map(|(resource, method)| format!("{}:{}:{stage}", method.verb, resource.id)).collect()
}

/// Whether a text is the ARN of a load balancer.
fn is_balancer(text: &str) -> bool {
    arn::service(text) == Some("elasticloadbalancing")
}

fn find(documents: &Documents<'_>, id: &VpcLinkId) -> Result<Stored<VpcLink>, Error> {
    documents.get(&keys::vpc_link(id))?.ok_or_else(|| Error::not_found(MISSING))
}

fn described(link: &VpcLink) -> Members {
    Members::new()
        .set("id", link.id.as_str())
        .set("name", link.name.as_str())
        .some("description", link.description.clone())
        .set("targetArns", link.target_arns.clone())
}

fn members(link: &VpcLink, tags: Shown) -> Members {
    let members = described(link)
        .set("status", "AVAILABLE")
        .set("statusMessage", "Your vpc link is ready for use");
    tagging::show(members, &link.tags, tags)
}

/// What of a VPC link can be patched, and how.
fn patch(link: &mut VpcLink, operation: &Operation) -> Result<(), Error> {
    match (operation.op, operation.parts().as_slice()) {
        (Op::Replace, ["name"]) => {
            let name = operation.some_text().ok_or_else(|| Error::bad_request(NO_NAME))?;
            link.name = bounded(Some(name), "name", MAX_NAME)?.unwrap_or_default();
        }
        (Op::Replace, ["description"]) => {
            link.description = bounded(operation.some_text(), "description", MAX_DESCRIPTION)?;
        }
        _ => return Err(any_of(operation, PATHS)),
    }
    Ok(())
}

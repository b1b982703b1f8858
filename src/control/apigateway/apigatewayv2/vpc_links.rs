//! VPC links of V2: CreateVpcLink, GetVpcLinks, GetVpcLink, UpdateVpcLink, DeleteVpcLink.

use super::changes::{Changes, bounded, missing};
use super::http_integrations::unlinked_listener;
use super::{Target, date, find_named, room_in};
use crate::apigateway::tagging;
use crate::gateway_call::require;
use turnpike_catalog::{Documents, Edit, Stored, keys};
use turnpike_control::wire::{Answer, Error, Members};
use turnpike_model::balancer::ResourceName;
use turnpike_model::http::{Api, Integration, Protocol, VpcLink};
use turnpike_model::id::VpcLinkId;
use turnpike_model::rest::ConnectionType;

/// Maximum number of links, as in V1: AWS's own limit is 10, on request more.
const MAX_LINKS: usize = 200;
/// Maximum number of subnets of a link, and of its security groups.
const MAX_IDS: usize = 10;
const MAX_NAME: usize = 128;

impl Target<'_> {
    /// Answers `PENDING` as AWS does, though the link can be used at once.
    pub(super) async fn create_vpc_link(&self) -> Result<Answer, Error> {
        let link = VpcLink {
            id: self.new_id(VpcLinkId::random(), VpcLinkId::new, keys::vpc_link_v2)?,
            name: bounded("name", self.body.required("name", "Name must be specified")?, MAX_NAME)?,
            created: self.control.clock.seconds(),
            subnets: self.network_ids("subnetIds")?,
            security_groups: self.network_ids("securityGroupIds")?,
            tags: tagging::read(self.body)?,
        };
        if link.subnets.is_empty() {
            return Err(missing("subnetIds"));
        }
        self.read(|documents| {
            room_in("An account", documents, &keys::vpc_links_v2(), "VPC links", MAX_LINKS)
        })?;
        self.commit(Edit::new().create(&keys::vpc_link_v2(&link.id), &link)).await?;
        let answer = members(&link).set("vpcLinkStatus", "PENDING");
        Ok(Answer::json(201, answer.set("vpcLinkStatusMessage", "VPC link is provisioning ENIs")))
    }

    /// Pages are in the order of ids. Links of V1 are not listed.
    pub(super) fn get_vpc_links(&self) -> Result<Answer, Error> {
        let found = self.list(&keys::vpc_links_v2())?;
        self.page(found, |link| link.id.as_str(), members)
    }

    /// The link is always available.
    pub(super) fn get_vpc_link(&self, id: &str) -> Result<Answer, Error> {
        Ok(Answer::json(200, members(&self.find_link(id)?.value)))
    }

    /// Changes the name alone.
    pub(super) async fn update_vpc_link(&self, id: &str) -> Result<Answer, Error> {
        let found = self.find_link(id)?;
        let mut changed = found.value.clone();
        Changes(self.body).always("name", &mut changed.name, MAX_NAME)?;
        let edit = Edit::new().update(&keys::vpc_link_v2(&changed.id), &found, &changed);
        self.commit(edit).await?;
        Ok(Answer::json(200, members(&changed)))
    }

    /// Refuses while an integration of this version names the link.
    pub(super) async fn delete_vpc_link(&self, id: &str) -> Result<Answer, Error> {
        let found = self.find_link(id)?;
        let edit = self.read(|documents| {
            for api in documents.list(&keys::apis())? {
                let all = documents.piece(&keys::integrations(&api.value.id), None, usize::MAX);
                for encoded in all.iter().filter(|encoded| encoded.mentions(id)) {
                    let integration = encoded.read()?;
                    if link_of(&integration) == Some(id) {
                        return Err(Error::bad_request(format!(
                            "Cannot delete VpcLink {id}, is referenced in integration {} of API {}",
                            integration.id, api.value.id
                        ))
                        .in_use());
                    }
                }
            }
            Ok(Edit::new().unchanged(documents, &keys::apis()))
        })?;
        self.commit(edit.delete(&keys::vpc_link_v2(&found.value.id), &found)).await?;
        Ok(Answer::json(202, Members::new()))
    }

    fn find_link(&self, id: &str) -> Result<Stored<VpcLink>, Error> {
        let key = keys::vpc_link_v2(&VpcLinkId::new(id));
        self.read(|documents| find_named(documents, &key, "VpcLink", id))
    }

    fn network_ids(&self, name: &str) -> Result<Vec<String>, Error> {
        let ids = self.body.texts(name)?.unwrap_or_default();
        if ids.len() > MAX_IDS || ids.iter().any(|id| !(1..=MAX_NAME).contains(&id.len())) {
            return Err(Error::bad_request(format!(
                "Invalid {name}, can be at most {MAX_IDS} IDs of 1 to {MAX_NAME} characters."
            )));
        }
        Ok(ids)
    }
}

/// The link of an HTTP API's private integration must exist, and go on existing until the commit.
/// One that a stage variable names is not looked for. Without a link, a listener must be this
/// cluster's own.
pub(super) fn rely_on_link(
    documents: &Documents<'_>,
    api: &Api,
    integration: &Integration,
) -> Result<Edit, Error> {
    if let Some(arn) = unlinked_listener(integration) {
        return rely_on_listener(documents, arn);
    }
    let named = link_of(integration).filter(|id| !id.starts_with("${stageVariables."));
    let (Some(id), Protocol::Http) = (named, api.protocol) else { return Ok(Edit::new()) };
    let key = keys::vpc_link_v2(&VpcLinkId::new(id));
    require(documents, Edit::new(), &key, &format!("Invalid VpcLink identifier specified {id}"))
}

fn rely_on_listener(documents: &Documents<'_>, arn: &str) -> Result<Edit, Error> {
    let key = keys::load_balancer(ResourceName::parse(arn).map_or("", |parsed| parsed.name));
    match documents.get(&key)? {
        Some(found) if found.value.listeners.iter().any(|listener| listener.arn == arn) => {
            Ok(Edit::new().rely_on(&key, &found))
        }
        _ => Err(Error::bad_request(format!(
            "The listener {arn:.256} does not exist in this cluster. For a listener at AWS, set \
             ConnectionType to VPC_LINK."
        ))),
    }
}

fn link_of(integration: &Integration) -> Option<&str> {
    integration
        .connection_id
        .as_deref()
        .filter(|_| integration.connection_type == ConnectionType::VpcLink)
}

fn members(link: &VpcLink) -> Members {
    Members::new()
        .set("createdDate", date(link.created))
        .set("name", link.name.as_str())
        .set("securityGroupIds", link.security_groups.clone())
        .set("subnetIds", link.subnets.clone())
        .set("tags", serde_json::json!(link.tags))
        .set("vpcLinkId", link.id.as_str())
        .set("vpcLinkStatus", "AVAILABLE")
        .set("vpcLinkStatusMessage", "VPC link is ready to route traffic")
        .set("vpcLinkVersion", "V2")
}

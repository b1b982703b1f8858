//! Tags: TagResource, GetTags, UntagResource, of everything that can be tagged.

use super::tagging::{
    check, check_of_http_api, check_of_http_stage, check_of_stage, check_of_usage_plan,
};
use super::{
    Target, access_associations, api_keys, client_certificates, domain_name_lookup, kinds,
    usage_plans, vpc_links,
};
use turnpike_catalog::{Document, Documents, Edit, Key, keys};
use turnpike_control::system_tags;
use turnpike_control::wire::{Answer, Error, Members, Page};
use turnpike_model::arn::{self, Taggable};
use turnpike_model::http::Protocol;
use turnpike_model::rest::behavior::BehaviorVersion;
use turnpike_model::rest::{RestApi, Strings};

/// The tags of something that was found, and the edit that gives it others.
struct Tagged {
    tags: Strings,
    retag: Box<dyn FnOnce(Strings) -> Edit + Send>,
}

impl Target<'_> {
    /// Adds to the tags that are there; keys that are there get the new value.
    pub(crate) async fn tag_resource(&self, resource_arn: &str) -> Result<Answer, Error> {
        let added = self.body.strings("tags")?.unwrap_or_default();
        check(&added)?;
        self.retag(resource_arn, |tags| tags.extend(added)).await
    }

    /// Keys that the thing doesn't have are no error; a call without keys is.
    pub(crate) async fn untag_resource(&self, resource_arn: &str) -> Result<Answer, Error> {
        let removed = self.call.parameters("tagKeys");
        if removed.is_empty() {
            return Err(Error::bad_request("Tag keys must be specified"));
        }
        self.retag(resource_arn, |tags| tags.retain(|key, _| !removed.contains(key))).await
    }

    /// All tags, unless a page of them is asked for.
    pub(crate) fn get_tags(&self, resource_arn: &str) -> Result<Answer, Error> {
        let thing = self.taggable(resource_arn)?;
        let tags = self.read(|documents| self.find_tagged(documents, &thing))?.tags;
        let is_page = ["limit", "position"].iter().any(|name| self.call.parameter(name).is_some());
        let (tags, position) = match is_page {
            true => Page::read(self.call)?
                .take(tags.into_iter().collect(), |(key, _): &(String, String)| key),
            false => (tags.into_iter().collect(), None),
        };
        let tags: Strings = tags.into_iter().collect();
        Ok(Answer::json(
            200,
            Members::new().set("tags", serde_json::json!(tags)).some("position", position),
        ))
    }

    /// Changes something's tags. The tags of stages and usage plans affect requests, so every node
    /// has them when the call returns.
    async fn retag(
        &self,
        resource_arn: &str,
        change: impl FnOnce(&mut Strings),
    ) -> Result<Answer, Error> {
        let thing = self.taggable(resource_arn)?;
        let found = self.read(|documents| self.find_tagged(documents, &thing))?;
        let mut tags = found.tags.clone();
        check(&system_tags::change(&mut tags, change).map_err(Error::bad_request)?)?;
        let is_stage = matches!(thing, Taggable::Stage(..) | Taggable::ApiStage(..));
        if is_stage {
            check_of_stage(&tags)?;
            super::tagging::check_releases(&self.control.catalog, &tags).await?;
        }
        let mut is_websocket = false;
        if let Taggable::Api(api) | Taggable::ApiStage(api, _) = &thing {
            match (self.read(|documents| kinds::protocol(documents, api))?, is_stage) {
                (Some(Protocol::Http), true) => check_of_http_stage(&tags)?,
                (Some(Protocol::Http), false) => check_of_http_api(&tags)?,
                (Some(Protocol::WebSocket), true) => {
                    is_websocket = true;
                    super::tagging::check_of_websocket_stage(&tags)?
                }
                _ => {}
            }
        }
        if is_stage {
            let stored = Some(&found.tags);
            super::tagging::check_socket_tags(&self.control.catalog, is_websocket, &tags, stored)
                .await?;
        }
        let is_api = matches!(thing, Taggable::RestApi(_) | Taggable::Api(_));
        if is_api {
            super::tagging::check_upgraded(&self.control.catalog, &tags, &found.tags).await?;
        }
        let is_portal = matches!(thing, Taggable::Portal(_));
        if is_portal {
            super::tagging::check_of_portal(&tags, &found.tags)?;
        }
        let is_plan = matches!(thing, Taggable::UsagePlan(_));
        if is_plan {
            check_of_usage_plan(&tags, &found.tags)?;
        }
        if tags != found.tags {
            let index = self.commit((found.retag)(tags)).await?;
            if is_api || is_stage || is_plan || is_portal {
                self.control.settle(index).await;
            }
            if let Taggable::UsagePlan(plan) = &thing {
                self.warn_of_unused_enrollment(plan);
            }
        }
        Ok(Answer::empty(204))
    }

    /// The resource of this cluster that an ARN names.
    fn taggable(&self, text: &str) -> Result<Taggable, Error> {
        let thing = read(text)?;
        if !self.control.is_local(self.call, text) {
            return Err(Error::not_found(format!(
                "The resource {text} is in a different partition, region or account"
            )));
        }
        Ok(thing)
    }

    /// Where each kind of thing keeps its tags: a line for each.
    fn find_tagged(&self, documents: &Documents<'_>, thing: &Taggable) -> Result<Tagged, Error> {
        let absent = |message: &'static str| move || Error::not_found(message);
        let no_stage = absent("Invalid stage identifier specified");
        match thing {
            Taggable::RestApi(api) => {
                found_api(documents, keys::rest_api(api), of_rest_api, || self.unknown_api(api))
            }
            Taggable::Stage(api, stage) => {
                found(documents, keys::stage(api, stage), |stage| &mut stage.tags, no_stage)
            }
            Taggable::Api(api) => {
                let unknown =
                    || Error::not_found(format!("Invalid API identifier specified {api}"));
                found_api(documents, keys::api(api), |it| (&mut it.tags, &mut it.behavior), unknown)
            }
            // The stage of a function URL has no API.
            Taggable::ApiStage(api, _) if !documents.exists(&keys::api(api)) => Err(no_stage()),
            Taggable::ApiStage(api, stage) => {
                found(documents, keys::api_stage(api, stage), |stage| &mut stage.tags, no_stage)
            }
            Taggable::ApiKey(key) => {
                let unknown = absent(api_keys::MISSING);
                found(documents, keys::api_key(key), |key| &mut key.tags, unknown)
            }
            Taggable::UsagePlan(plan) => {
                let unknown = absent(usage_plans::MISSING);
                found(documents, keys::usage_plan(plan), |plan| &mut plan.tags, unknown)
            }
            Taggable::ClientCertificate(id) => {
                let unknown = absent(client_certificates::MISSING);
                found(documents, keys::client_certificate(id), |it| &mut it.tags, unknown)
            }
            Taggable::Portal(id) => {
                let unknown = absent("Invalid Portal identifier specified");
                found(documents, keys::portal(id), |portal| &mut portal.tags, unknown)
            }
            Taggable::PortalProduct(id) => {
                let unknown = absent("Invalid PortalProduct identifier specified");
                found(documents, keys::portal_product(id), |product| &mut product.tags, unknown)
            }
            Taggable::VpcLink(link) => {
                let unknown = absent(vpc_links::MISSING);
                match documents.exists(&keys::vpc_link(link)) {
                    true => found(documents, keys::vpc_link(link), |link| &mut link.tags, unknown),
                    false => {
                        found(documents, keys::vpc_link_v2(link), |link| &mut link.tags, unknown)
                    }
                }
            }
            Taggable::DomainName(label) => {
                let unknown = absent(domain_name_lookup::MISSING);
                found(documents, keys::domain_name(label), |domain| &mut domain.tags, unknown)
            }
            Taggable::AccessAssociation(arn) => {
                let unknown = absent(access_associations::MISSING);
                found(documents, keys::access_association(arn), |it| &mut it.tags, unknown)
            }
        }
    }
}

fn found<T: Document + Clone + Send + 'static>(
    documents: &Documents<'_>,
    key: Key<T>,
    tags: impl Fn(&mut T) -> &mut Strings + Send + 'static,
    unknown: impl FnOnce() -> Error,
) -> Result<Tagged, Error> {
    let stored = documents.get(&key)?.ok_or_else(unknown)?;
    let mut changed = stored.value.clone();
    let found = tags(&mut changed).clone();
    let retag = move |new| {
        *tags(&mut changed) = new;
        Edit::new().update(&key, &stored, &changed)
    };
    Ok(Tagged { tags: found, retag: Box::new(retag) })
}

fn of_rest_api(api: &mut RestApi) -> (&mut Strings, &mut Option<BehaviorVersion>) {
    (&mut api.tags, &mut api.behavior)
}

/// Like [`found`], for an API. It keeps its behavior version when the version's tag is removed.
fn found_api<T: Document + Clone + Send + 'static>(
    documents: &Documents<'_>,
    key: Key<T>,
    fields: fn(&mut T) -> (&mut Strings, &mut Option<BehaviorVersion>),
    unknown: impl FnOnce() -> Error,
) -> Result<Tagged, Error> {
    let stored = documents.get(&key)?.ok_or_else(unknown)?;
    let mut changed = stored.value.clone();
    let found = fields(&mut changed).0.clone();
    let retag = move |new: Strings| {
        let (tags, behavior) = fields(&mut changed);
        *behavior = BehaviorVersion::stated(BehaviorVersion::stated(*behavior, tags), &new);
        *tags = new;
        Edit::new().update(&key, &stored, &changed)
    };
    Ok(Tagged { tags: found, retag: Box::new(retag) })
}

fn read(text: &str) -> Result<Taggable, Error> {
    if !arn::well_formed(text) {
        return Err(Error::bad_request("Invalid ARN specified in the request"));
    }
    Taggable::parse(text)
        .ok_or_else(|| Error::bad_request(format!("The resource {text} can't be tagged")))
}

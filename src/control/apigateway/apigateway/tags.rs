//! Tags: TagResource, GetTags, UntagResource, of everything that can be tagged.

use super::tagging::check;
use super::{
    Target, access_associations, api_keys, client_certificates, domain_name_lookup, kinds,
    usage_plans, vpc_links,
};
use crate::own_tags;
use turnpike_catalog::{Document, Documents, Edit, Key, keys, migrations};
use turnpike_control::tags::differ_in_setting;
use turnpike_control::wire::{Answer, Call, Error, Members, Page};
use turnpike_control::{Context, system_tags};
use turnpike_model::arn::{self, Taggable};
use turnpike_model::id::UsagePlanId;
use turnpike_model::rest::{EXPIRES_TAG, Measure, Strings};
use turnpike_model::tags::TagHolder;

/// The tags of something that was found, and the edit that gives it others.
struct Tagged {
    tags: Strings,
    retag: Box<dyn FnOnce(Strings) -> Edit + Send>,
}

/// Finds a document with the field `tags`.
macro_rules! tagged {
    ($documents:expr, $key:expr) => {
        found($documents, $key, |it| &mut it.tags)?
    };
}

impl Target<'_> {
    /// Adds to the tags that are there; keys that are there get the new value.
    pub(crate) async fn tag_resource(
        &self,
        context: &Context,
        resource_arn: &str,
    ) -> Result<Answer, Error> {
        let added = self.body.strings("tags")?.unwrap_or_default();
        check(&added)?;
        self.retag(context, resource_arn, &added, &[]).await
    }

    /// Keys that the thing doesn't have are no error; a call without keys is.
    pub(crate) async fn untag_resource(
        &self,
        context: &Context,
        resource_arn: &str,
    ) -> Result<Answer, Error> {
        let removed = self.call.parameters("tagKeys");
        if removed.is_empty() {
            return Err(Error::bad_request("Tag keys must be specified"));
        }
        self.retag(context, resource_arn, &Strings::new(), &removed).await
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
        context: &Context,
        resource_arn: &str,
        added: &Strings,
        removed: &[String],
    ) -> Result<Answer, Error> {
        let thing = self.taggable(resource_arn)?;
        let found = self.read(|documents| self.find_tagged(documents, &thing))?;
        let mut tags = found.tags.clone();
        let own = system_tags::change(&mut tags, |tags| {
            tags.retain(|key, _| !removed.contains(key));
            tags.extend(added.clone());
        });
        check(&own.map_err(Error::bad_request)?)?;
        let (holder, before) = (self.holder(&thing)?, &found.tags);
        let is_setting = differ_in_setting(holder, before, &tags);
        if is_setting {
            context.authorize_call(&update_of(&thing, resource_arn))?;
            if let Taggable::Api(api) | Taggable::ApiStage(api, _) = &thing
                && let Some(owner) =
                    self.control.catalog.get(&keys::api(api))?.and_then(|it| it.value.owner())
            {
                return Err(Error::bad_request(owner.refusal()));
            }
        }
        own_tags::admit(self.control, holder, before, &tags, added)?;
        for key in removed {
            migrations::check_removed_tag(holder, key, before, &tags)
                .map_err(Error::bad_request)?;
        }
        if tags != *before {
            if let Taggable::UsagePlan(plan) = &thing {
                self.warn_of_new_measure(plan, before, &tags);
            }
            let affects_requests = match holder {
                TagHolder::ApiKey => before.get(EXPIRES_TAG) != tags.get(EXPIRES_TAG),
                TagHolder::Product | TagHolder::Other => false,
                _ => true,
            };
            let edit = (found.retag)(tags);
            let index = self.commit(if is_setting { edit } else { edit.beside_file() }).await?;
            if affects_requests {
                self.control.settle(index).await;
            }
            if let Taggable::UsagePlan(plan) = &thing {
                self.warn_of_unused_enrollment(plan);
            }
        }
        Ok(Answer::empty(204))
    }

    /// Warns if a plan with usage starts to count another quantity, because its history has no units.
    fn warn_of_new_measure(&self, plan: &UsagePlanId, before: &Strings, after: &Strings) {
        let (before, after) = (Measure::of(before), Measure::of(after));
        if before != after && !self.control.catalog.read(|all| all.users_of(plan, "", 1)).is_empty()
        {
            self.control.warn(format!(
                "The usage plan {plan} now counts {after}. Its reports and its quota take the {before} \
                 that it has counted so far for {after}."
            ));
        }
    }

    fn holder(&self, thing: &Taggable) -> Result<TagHolder, Error> {
        let of_protocol = |api, holder: fn(_) -> TagHolder| {
            Ok(self
                .read(|documents| kinds::protocol(documents, api))?
                .map_or(TagHolder::Other, holder))
        };
        Ok(match thing {
            Taggable::Api(api) => return of_protocol(api, TagHolder::api),
            Taggable::ApiStage(api, _) => return of_protocol(api, TagHolder::stage),
            Taggable::RestApi(_) => TagHolder::RestApi,
            Taggable::Stage(..) => TagHolder::RestStage,
            Taggable::UsagePlan(_) => TagHolder::UsagePlan,
            Taggable::ApiKey(_) => TagHolder::ApiKey,
            Taggable::Portal(_) => TagHolder::Portal,
            Taggable::PortalProduct(_) => TagHolder::Product,
            Taggable::AccessAssociation(_)
            | Taggable::ClientCertificate(_)
            | Taggable::DomainName(_)
            | Taggable::VpcLink(_) => TagHolder::Other,
        })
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
    fn find_tagged(&self, all: &Documents<'_>, thing: &Taggable) -> Result<Tagged, Error> {
        let no_stage = "Invalid stage identifier specified";
        let (tagged, absent) = match thing {
            Taggable::RestApi(api) => {
                return tagged!(all, keys::rest_api(api)).ok_or_else(|| self.unknown_api(api));
            }
            Taggable::Api(api) => {
                let absent = format!("Invalid API identifier specified {api}");
                return tagged!(all, keys::api(api)).ok_or_else(|| Error::not_found(absent));
            }
            Taggable::Stage(api, stage) => (tagged!(all, keys::stage(api, stage)), no_stage),
            // The stage of a function URL has no API.
            Taggable::ApiStage(api, _) if !all.exists(&keys::api(api)) => (None, no_stage),
            Taggable::ApiStage(api, stage) => (tagged!(all, keys::api_stage(api, stage)), no_stage),
            Taggable::ApiKey(key) => (tagged!(all, keys::api_key(key)), api_keys::MISSING),
            Taggable::UsagePlan(id) => (tagged!(all, keys::usage_plan(id)), usage_plans::MISSING),
            Taggable::ClientCertificate(id) => {
                (tagged!(all, keys::client_certificate(id)), client_certificates::MISSING)
            }
            Taggable::Portal(id) => {
                (tagged!(all, keys::portal(id)), "Invalid Portal identifier specified")
            }
            Taggable::PortalProduct(id) => (
                tagged!(all, keys::portal_product(id)),
                "Invalid PortalProduct identifier specified",
            ),
            Taggable::VpcLink(link) if all.exists(&keys::vpc_link(link)) => {
                (tagged!(all, keys::vpc_link(link)), vpc_links::MISSING)
            }
            Taggable::VpcLink(link) => (tagged!(all, keys::vpc_link_v2(link)), vpc_links::MISSING),
            Taggable::DomainName(label) => {
                (tagged!(all, keys::domain_name(label)), domain_name_lookup::MISSING)
            }
            Taggable::AccessAssociation(arn) => {
                (tagged!(all, keys::access_association(arn)), access_associations::MISSING)
            }
        };
        tagged.ok_or_else(|| Error::not_found(absent))
    }
}

/// The call that updates a resource, without a body.
fn update_of(thing: &Taggable, resource_arn: &str) -> Call {
    let version = match thing {
        Taggable::Api(_)
        | Taggable::ApiStage(..)
        | Taggable::Portal(_)
        | Taggable::PortalProduct(_) => "/v2",
        Taggable::RestApi(_)
        | Taggable::Stage(..)
        | Taggable::ApiKey(_)
        | Taggable::UsagePlan(_)
        | Taggable::AccessAssociation(_)
        | Taggable::ClientCertificate(_)
        | Taggable::DomainName(_)
        | Taggable::VpcLink(_) => "",
    };
    let path = resource_arn.splitn(6, ':').nth(5).unwrap_or_default();
    Call { method: "PATCH".to_owned(), path: [version, path].concat(), ..Call::default() }
}

fn found<T: Document + Clone + Send + 'static>(
    documents: &Documents<'_>,
    key: Key<T>,
    tags_of: fn(&mut T) -> &mut Strings,
) -> Result<Option<Tagged>, Error> {
    let Some(stored) = documents.get(&key)? else { return Ok(None) };
    let mut changed = stored.value.clone();
    let tags = tags_of(&mut changed).clone();
    let retag = move |new: Strings| {
        *tags_of(&mut changed) = new;
        Edit::new().update(&key, &stored, &changed)
    };
    Ok(Some(Tagged { tags, retag: Box::new(retag) }))
}

fn read(text: &str) -> Result<Taggable, Error> {
    if !arn::well_formed(text) {
        return Err(Error::bad_request("Invalid ARN specified in the request"));
    }
    Taggable::parse(text)
        .ok_or_else(|| Error::bad_request(format!("The resource {text} can't be tagged")))
}

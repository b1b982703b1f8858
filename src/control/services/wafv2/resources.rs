//! Creates, reads, updates, deletes and lists resources of all four types.

use serde_json::{Value, json};
use uuid::Uuid;

use super::documents::{self, key};
use super::errors::{in_use, over_limit};
use super::kinds::{self, IMMUTABLE, noun, wire_name};
use super::nodes::Nodes;
use super::{Output, Target, show};
use turnpike_catalog::{Edit, Stored};
use turnpike_control::system_tags;
use turnpike_control::wire::Error;
use turnpike_control::wire::aws_json::told;
use turnpike_identity::sigv4::hex_sha256;
use turnpike_model::json::without_nulls;
use turnpike_model::waf::{Kind, ROLLBACK, Resource};

/// Maximum number of resources of each type. It is AWS's default quota, except for regex pattern
/// sets, of which AWS allows 10.
const MAX_RESOURCES: usize = 100;

fn new_token() -> String {
    Uuid::new_v4().to_string()
}

fn digest(resource: &Resource) -> String {
    let mut definition = Value::Object(resource.clone().with_edition(None).definition);
    definition.sort_all_objects();
    hex_sha256(definition.to_string().as_bytes())
}

impl Target<'_> {
    /// The call's definition, in a resource that has no identity yet.
    pub(super) fn draft(&self, kind: Kind) -> Resource {
        let given = kinds::members(kind).iter().map(|name| (name, &self.input.0[name]));
        let given = given.filter(|(_, value)| !value.is_null());
        let mut definition: serde_json::Map<_, _> =
            given.map(|(name, value)| ((*name).to_owned(), without_nulls(value.clone()))).collect();
        if matches!(kind, Kind::WebAcl | Kind::RuleGroup) {
            definition.entry("Rules").or_insert(json!([]));
        }
        let [id, name, arn, lock_token] = Default::default();
        Resource {
            kind,
            id,
            name,
            arn,
            lock_token,
            tags: Default::default(),
            definition,
            replaced: None,
        }
    }

    pub(super) async fn create(&self) -> Output {
        let (kind, id, name) = (self.kind(), new_token(), self.input.required::<String>("Name")?);
        let nodes = self.nodes().await;
        let mut resource = Resource {
            arn: self.new_arn(kind, &name, &id),
            id,
            name,
            lock_token: new_token(),
            ..self.draft(kind).with_edition(nodes.edition(None))
        };
        self.retag(&mut resource.tags)?;
        resource.tags = system_tags::added_to(resource.tags);
        self.change(|| {
            let edit = documents::unchanged(self.catalog);
            self.validate(&resource, &nodes)?;
            self.check_room(&resource)?;
            let output = json!({"Summary": show::summary(&resource)});
            Ok((edit.create(&key(&resource), &resource), output))
        })
        .await
    }

    /// Rejects a new resource whose name is taken, or that exceeds the quota.
    fn check_room(&self, Resource { kind, name, .. }: &Resource) -> Result<(), Error> {
        let (others, noun) = (documents::all(self.catalog, *kind), noun(*kind));
        if documents::by_name(self.catalog, *kind, name)?.is_some() {
            let message = format!("The {noun} {name} already exists. Choose another name.");
            return Err(told("WAFDuplicateItemException", message));
        }
        if others.len() >= MAX_RESOURCES {
            return Err(over_limit(format!(
                "A cluster may have at most {MAX_RESOURCES} {noun}s. Delete one that is unused."
            )));
        }
        Ok(())
    }

    /// Replaces the whole definition, as at AWS.
    pub(super) async fn update(&self) -> Output {
        let nodes = self.nodes().await;
        self.change(|| {
            // Addresses cannot invalidate a rule, so frequent updates of them need not conflict.
            let is_ip_set = self.kind() == Kind::IpSet;
            let edit = if is_ip_set { Edit::new() } else { documents::unchanged(self.catalog) };
            let found = self.locked()?;
            let mut definition = self.draft(self.kind()).definition;
            for name in IMMUTABLE {
                definition
                    .extend(found.value.definition.get(name).map(|it| (name.into(), it.clone())));
            }
            let changed = Resource { lock_token: new_token(), definition, ..found.value.clone() };
            let changed = self.successor(&found.value, changed, &nodes)?;
            if !is_ip_set {
                self.validate_dependents(&changed)?;
            }
            let output = json!({"NextLockToken": changed.lock_token});
            Ok((edit.update(&key(&changed), &found, &changed), output))
        })
        .await
    }

    /// Gives a changed resource its edition, and validates it. A rollback gets the edition that the
    /// definition had before, because it must not enforce rules that only counted.
    fn successor(&self, old: &Resource, new: Resource, nodes: &Nodes) -> Result<Resource, Error> {
        if self.context.call.header(ROLLBACK).is_some() {
            let mut known = old.replaced.clone().into_iter().chain([(digest(old), old.edition())]);
            if let Some((_, edition)) = known.find(|(known, _)| *known == digest(&new)) {
                let restored = Resource { replaced: None, ..new.with_edition(edition) };
                // Without an edition, the resource is closed again, and the rollback must still succeed.
                if edition.is_some() {
                    self.report(&restored)?;
                }
                return Ok(restored);
            }
        }
        let edition = nodes.edition(old.edition());
        let replaced = (edition != old.edition()).then(|| (digest(old), old.edition()));
        let new = Resource { replaced, ..new.with_edition(edition) };
        self.validate(&new, nodes).map(|()| new)
    }

    pub(super) async fn delete_resource(&self) -> Output {
        self.change(|| {
            let (edit, found) = (documents::unchanged(self.catalog), self.locked()?);
            let resource = &found.value;
            if let Some(user) = documents::dependents(self.catalog, resource)?.first() {
                return Err(in_use(format!(
                    "The {} {} is used by the {} {}. Remove the reference first.",
                    noun(resource.kind),
                    resource.name,
                    noun(user.kind),
                    user.name
                )));
            }
            let edit = match resource.kind {
                Kind::WebAcl => edit.and(self.release_associations(resource)?),
                _ => edit,
            };
            Ok((edit.delete(&key(resource), &found), json!({})))
        })
        .await
    }

    /// The resource that the call names, if the call has its current lock token.
    fn locked(&self) -> Result<Stored<Resource>, Error> {
        let found = self.find(self.kind(), &self.named_arn()?)?;
        if found.value.lock_token != self.input.required::<String>("LockToken")? {
            let message = format!(
                "The {} {} has changed since this LockToken was issued. Get it again, and retry \
                 with its current token.",
                noun(found.value.kind),
                found.value.name
            );
            return Err(told("WAFOptimisticLockException", message));
        }
        Ok(found)
    }

    pub(super) fn get_resource(&self) -> Output {
        let resource = self.find(self.kind(), &self.named_arn()?)?.value;
        let mut output = self.show(&resource)?;
        output["LockToken"] = resource.lock_token.into();
        Ok(output)
    }

    /// Pages are in the order of IDs, so that only the documents on a page are decoded.
    pub(super) fn list_resources(&self) -> Output {
        let (page, marker) =
            self.page(documents::all(self.catalog, self.kind()), |it| it.name())?;
        let summaries = page.iter().map(|document| Ok(show::summary(&document.read()?)));
        let summaries = summaries.collect::<Result<Value, Error>>()?;
        let member = format!("{}s", wire_name(self.kind()));
        Ok(without_nulls(json!({member: summaries, "NextMarker": marker})))
    }
}

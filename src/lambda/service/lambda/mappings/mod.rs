//! Event source mappings: Create, Get, List, Update and DeleteEventSourceMapping, and their tags.
//!
//! [`turnpike_events`] polls the sources.

mod access;
mod input;
mod show;

use serde_json::json;
use uuid::Uuid;

use super::lists::Page;
use super::{Target, errors, tags};
use turnpike_catalog::{Edit, Stored, keys};
use turnpike_control::system_tags;
use turnpike_control::wire::{Answer, Error, Members};
use turnpike_events::mapping::{Consumer, Execution, Mapping, Status};
use turnpike_events::pollers::{self, Inspection};

/// Maximum number of mappings in a cluster.
const MAX_MAPPINGS: usize = 500;

impl Target<'_> {
    pub(super) async fn create_event_source_mapping(&self) -> Result<Answer, Error> {
        // Read first: with `LATEST`, every record from here on must be delivered.
        let now = self.control.clock.millis();
        let function = self.body.text("FunctionName")?.unwrap_or_default();
        let (source, resource) = input::source(self.body)?;
        let start = input::start(self.body, &resource, now)?;
        let settings = input::settings(self.body, &resource, input::defaults(&resource))?;
        let tags = self.body.strings("Tags")?.unwrap_or_default();
        tags::RULES.check(&tags)?;
        let tags = system_tags::added_to(tags);
        let (function, execution) = self.consumer(&function)?;
        let uuid = Uuid::new_v4().to_string();
        // The mapping is in the region of its function.
        let scope = function.arn.split(":function:").next().unwrap_or_default();
        let mut mapping = Mapping {
            arn: format!("{scope}:event-source-mapping:{uuid}"),
            uuid,
            source,
            function,
            settings,
            start,
            needs_role: true,
            created: now,
            modified: now,
            generation: 0,
            tags,
        };
        mapping.needs_role = self.authorize_delivery(&mapping, &execution)?;
        let found = self.context.once(self.inspect(&mapping, &execution)).await?;
        let prefix = keys::event_checkpoints(&mapping.uuid);
        let checkpoints = found.checkpoints.iter();
        let edit: Edit = checkpoints.map(|(id, it)| Edit::new().put(&prefix.key(id), it)).collect();
        let key = keys::event_sources().key(&mapping.uuid);
        self.commit(self.room_for(&mapping)?.and(edit).create(&key, &mapping)).await?;
        let mut response = Answer::json(202, self.show_mapping(&mapping, Some("Creating"))?);
        if let Some(warning) = show::warning(found, &execution) {
            tracing::warn!(mapping = mapping.uuid, "{warning}");
            response.headers.push(("x-turnpike-warning", warning));
        }
        Ok(response)
    }

    pub(super) fn get_event_source_mapping(&self, uuid: &str) -> Result<Answer, Error> {
        Ok(Answer::json(200, self.show_mapping(&self.find_mapping(uuid)?.value, None)?))
    }

    pub(super) fn list_event_source_mappings(&self) -> Result<Answer, Error> {
        let (page, source) = (Page::read(self.call)?, self.call.non_empty("EventSourceArn"));
        let named = self.call.non_empty("FunctionName");
        named.iter().try_for_each(|it| self.check_region(it))?;
        let named = named.map(|it| self.functions.arn_scope().parse(&it, None)).transpose()?;
        let is_meant = |Mapping { source: own, function, .. }: &Mapping| {
            let is_function = |it: &turnpike_functions::Reference| {
                it.name == function.name && it.qualifier == function.qualifier
            };
            source.as_ref().is_none_or(|it| it == own) && named.as_ref().is_none_or(is_function)
        };
        let found = self.mappings()?.1.into_iter().filter(is_meant).collect();
        let (found, marker) = page.take(found, |mapping: &Mapping| mapping.uuid.clone());
        let shown = found.iter().map(|mapping| self.show_mapping(mapping, None));
        let shown = shown.collect::<Result<Vec<_>, _>>()?;
        let body = Members::new().set("EventSourceMappings", shown).some("NextMarker", marker);
        Ok(Answer::json(200, body))
    }

    /// Members that the request lacks keep their values, and the checkpoints stay.
    pub(super) async fn update_event_source_mapping(&self, uuid: &str) -> Result<Answer, Error> {
        let found = self.find_mapping(uuid)?;
        let (old, mut mapping) = (&found.value, found.value.clone());
        let resource = old.resource().ok_or_else(Error::internal)?;
        mapping.settings = input::settings(self.body, &resource, old.settings.clone())?;
        if let Some(function) = self.body.text("FunctionName")? {
            mapping.function = self.consumer(&function)?.0;
        }
        let mut edit = Edit::new();
        let destination = &mapping.settings.on_failure;
        let has_new_destination = destination.is_some() && *destination != old.settings.on_failure;
        if mapping.function != old.function || has_new_destination {
            let execution = self.consumer(&mapping.function.arn)?.1;
            mapping.needs_role = self.authorize_delivery(&mapping, &execution)?;
            edit = self.room_for(&mapping)?;
        }
        (mapping.modified, mapping.generation) = (self.control.clock.millis(), old.generation + 1);
        self.commit(edit.update(&keys::event_sources().key(uuid), &found, &mapping)).await?;
        let state = match (old.settings.enabled, mapping.settings.enabled) {
            (false, true) => "Enabling",
            (true, false) => "Disabling",
            _ => "Updating",
        };
        Ok(Answer::json(202, self.show_mapping(&mapping, Some(state))?))
    }

    pub(super) async fn delete_event_source_mapping(&self, uuid: &str) -> Result<Answer, Error> {
        let found = self.find_mapping(uuid)?;
        let shown = self.show_mapping(&found.value, Some("Deleting"))?;
        let progress = keys::event_progress::<Status>(uuid);
        let edit = Edit::new().delete(&keys::event_sources().key(uuid), &found);
        self.commit(edit.discard(&progress).discard_below(&progress)).await?;
        Ok(Answer::json(202, shown))
    }

    pub(super) fn list_mapping_tags(&self, arn: &str) -> Result<Answer, Error> {
        Ok(Answer::json(200, json!({"Tags": self.find_mapping_by_arn(arn)?.value.tags})))
    }

    pub(super) async fn retag_mapping(&self, arn: &str) -> Result<Answer, Error> {
        let found = self.find_mapping_by_arn(arn)?;
        let mut mapping = found.value.clone();
        self.tag_changes()?.apply(&mut mapping.tags, &tags::RULES)?;
        let edit = Edit::new().update(&keys::event_sources().key(&mapping.uuid), &found, &mapping);
        self.control.catalog.commit(edit).await?;
        Ok(Answer::empty(204))
    }

    fn find_mapping(&self, uuid: &str) -> Result<Stored<Mapping>, Error> {
        let found = self.control.catalog.get(&keys::event_sources().key(uuid))?;
        found.ok_or_else(errors::no_resource)
    }

    fn find_mapping_by_arn(&self, arn: &str) -> Result<Stored<Mapping>, Error> {
        let unknown = format!("Event source mapping not found: {arn}");
        let found = self.find_mapping(Mapping::uuid_in(arn).unwrap_or_default());
        let found = found.map_err(errors::missing_as(&unknown))?;
        if !self.refers_to(arn, &found.value.arn) {
            return Err(errors::not_found(unknown));
        }
        Ok(found)
    }

    /// All mappings, and the condition that they stay as they are.
    fn mappings(&self) -> Result<(Edit, Vec<Mapping>), Error> {
        let prefix = keys::event_sources::<Mapping>();
        let (unchanged, all) = self.control.catalog.read(|documents| {
            (Edit::new().unchanged(documents, &prefix), documents.piece(&prefix, None, usize::MAX))
        });
        Ok((unchanged, all.iter().map(|it| it.read()).collect::<Result<_, _>>()?))
    }

    /// Rejects a duplicate, or one mapping too many. Returns the condition that this still holds.
    fn room_for(&self, mapping: &Mapping) -> Result<Edit, Error> {
        let (unchanged, mut others) = self.mappings()?;
        others.retain(|other| other.uuid != mapping.uuid);
        let Mapping { source, function, .. } = mapping;
        if let Some(other) =
            others.iter().find(|it| it.source == *source && it.function == *function)
        {
            return Err(errors::conflict(format!(
                "The event source arn (\" {source} \") and function (\" {} \") provided mapping \
                 already exists. Please update or delete the existing mapping with UUID {}",
                function.name, other.uuid
            )));
        }
        if others.len() >= MAX_MAPPINGS {
            return Err(errors::invalid(format!(
                "The cluster has {MAX_MAPPINGS} event source mappings, which is the limit. Delete \
                 one first."
            )));
        }
        Ok(unchanged)
    }

    /// Finds the function that a request names.
    fn consumer(&self, text: &str) -> Result<(Consumer, Execution), Error> {
        let named = self.functions.arn_scope().parse(text, None)?;
        if self.functions.isolates_tenants(text) == Some(true) {
            return Err(errors::invalid(
                "An event source mapping can't invoke a function with TenancyConfig, because its \
                 records have no tenant ID. Map the source to a function that invokes this one.",
            ));
        }
        let arn = self.arn(&named.name, named.qualifier.as_deref());
        let consumer = Consumer { name: named.name, qualifier: named.qualifier, arn };
        let found = self.control.catalog.read(|documents| consumer.find(documents))?;
        Ok((consumer, found.ok_or_else(|| errors::invalid("Function does not exist"))?))
    }

    async fn inspect(&self, mapping: &Mapping, execution: &Execution) -> Result<Inspection, Error> {
        let source = mapping.resource().ok_or_else(Error::internal)?;
        let clients = (&self.control.aws, self.functions);
        pollers::inspect(clients, execution, &source, mapping.start).await.map_err(|failure| {
            let message = format!("Cannot access the event source {}. {failure}", mapping.source);
            // Clients retry this error by themselves.
            match failure.is_throttling() {
                true => Error::told(429, "TooManyRequestsException", message),
                false => errors::invalid(message),
            }
        })
    }
}

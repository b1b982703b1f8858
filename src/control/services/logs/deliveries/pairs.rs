//! Deliveries, each of which pairs a source with a destination.

use serde_json::{Value, json};
use uuid::Uuid;

use super::{Target, passes, shown_tags};
use turnpike_catalog::{Key, keys};
use turnpike_control::access::Needs;
use turnpike_control::wire::{Error, Members};
use turnpike_model::log_delivery::{Delivery, DeliveryId, Destination, FIELDS, Source};
use turnpike_model::rest::Strings;

/// Maximum number of a source's deliveries. Each one multiplies the stage's log events.
const MAX_PER_SOURCE: usize = 5;
/// The delimiters of the plain format. The first is the default.
const DELIMITERS: [&str; 3] = ["\t", " ", ","];

impl Target<'_> {
    /// `CreateDelivery` applies to the new delivery, to its source and to its destination.
    pub(in crate::logs) fn delivery_and_ends(&self) -> Needs {
        let (mut needs, (source, destination)) = (self.delivery_subject()?, self.ends()?);
        needs.extend([self.need_on::<Source>(&source), self.need_on::<Destination>(&destination)]);
        Ok(needs)
    }

    /// The names of the call's source and destination. The second is empty for any other ARN.
    fn ends(&self) -> Result<(String, String), Error> {
        let arn = self.body.text("deliveryDestinationArn")?.unwrap_or_default();
        let destination = arn.strip_prefix(self.arn_of::<Destination>("").as_str());
        let source = self.body.text("deliverySourceName")?.unwrap_or_default();
        Ok((source, destination.unwrap_or_default().to_owned()))
    }

    /// Starts to deliver a stage's execution log.
    pub(in crate::logs) async fn create_delivery(&self) -> Result<Members, Error> {
        let (edit, (source, destination)) = (self.begin(), self.ends()?);
        let source = self.find::<Source>(&source)?.value;
        self.authorize_stage(&source)?;
        let destination = self.find::<Destination>(&destination)?.value;
        let id = Uuid::new_v4().simple().to_string().split_off(16);
        let mut delivery = self.configured(Delivery {
            id: id.clone(),
            source: source.name.clone(),
            destination: destination.name.clone(),
            fields: FIELDS.map(str::to_owned).into(),
            delimiter: destination.is_plain().then(|| DELIMITERS[0].to_owned()),
            tags: Strings::new(),
        })?;
        let mut others = self.every::<Delivery>()?;
        others.retain(|it| it.source == source.name);
        if others.iter().any(|it| it.destination == destination.name) {
            return Err(Error::conflict(
                "A delivery from this source to this destination already exists.",
            ));
        }
        if others.len() >= MAX_PER_SOURCE {
            return Err(Error::limit_exceeded(format!(
                "A delivery source can have at most {MAX_PER_SOURCE} deliveries."
            )));
        }
        let edit = self.save(edit, &id, &mut delivery)?;
        let shown = self.shown_delivery(&delivery)?;
        let edit = edit.put(&index_key(&source, &id), &DeliveryId(id.clone()));
        Ok(self.commit(edit).await?.set("delivery", shown))
    }

    /// Applies the call's fields and delimiter. Absent or empty members change nothing.
    fn configured(&self, mut delivery: Delivery) -> Result<Delivery, Error> {
        if let Some(fields) = self.body.texts("recordFields")?.filter(|it| !it.is_empty()) {
            let known = FIELDS.iter().filter(|known| fields.iter().any(|it| it == *known));
            if known.count() != fields.len() {
                return Err(Error::bad_request(format!(
                    "recordFields has an unknown or repeated field. Turnpike supports {}.",
                    FIELDS.join(", ")
                )));
            }
            delivery.fields = fields;
        }
        if let Some(delimiter) = self.body.non_empty("fieldDelimiter")? {
            if delivery.delimiter.is_none() || !DELIMITERS.contains(&delimiter.as_str()) {
                return Err(Error::bad_request(
                    "fieldDelimiter must be a tab, a space or a comma, and requires a destination \
                     with the outputFormat plain.",
                ));
            }
            delivery.delimiter = Some(delimiter);
        }
        Ok(delivery)
    }

    /// Changes the format of a delivery's records.
    pub(in crate::logs) async fn update_delivery(&self) -> Result<Members, Error> {
        let (edit, id) = (self.begin(), self.subject());
        let delivery = self.configured(self.find::<Delivery>(id)?.value)?;
        self.commit(edit.put(&keys::log_deliveries().key(id), &delivery)).await
    }

    /// Shows a delivery.
    pub(in crate::logs) fn get_delivery(&self) -> Result<Members, Error> {
        let found = self.find::<Delivery>(self.subject())?;
        Ok(Members::new().set("delivery", self.shown_delivery(&found.value)?))
    }

    /// Lists deliveries.
    pub(in crate::logs) fn describe_deliveries(&self) -> Result<Members, Error> {
        let (mut all, wanted) =
            (self.every::<Delivery>()?, self.body.texts("deliverySourceNames")?);
        all.retain(|it| passes(wanted.as_deref(), &it.source));
        self.listed("deliveries", all, |it| &it.id, |it| self.shown_delivery(it))
    }

    /// Ends a delivery. After a stage's last one, its log returns to the standard group.
    pub(in crate::logs) async fn delete_delivery(&self) -> Result<Members, Error> {
        let (edit, id) = (self.begin(), self.subject());
        let found = self.find::<Delivery>(id)?;
        let source = self.find::<Source>(&found.value.source)?.value;
        let edit = edit.delete(&keys::log_deliveries().key(id), &found);
        self.commit(edit.discard(&index_key(&source, id))).await
    }

    fn shown_delivery(&self, delivery: &Delivery) -> Result<Value, Error> {
        let destination = self.lookup::<Destination>(&delivery.destination)?;
        Ok(Members::new()
            .set("id", &*delivery.id)
            .set("arn", self.arn_of::<Delivery>(&delivery.id))
            .set("deliverySourceName", &*delivery.source)
            .set("deliveryDestinationArn", self.arn_of::<Destination>(&delivery.destination))
            .some("deliveryDestinationType", destination.map(|it| it.value.kind()))
            .set("recordFields", json!(delivery.fields))
            .some("fieldDelimiter", delivery.delimiter.clone())
            .some("tags", shown_tags(&delivery.tags))
            .into())
    }
}

fn index_key(source: &Source, id: &str) -> Key<DeliveryId> {
    keys::stage_deliveries(&source.api, &source.stage).key(id)
}

//! Delivery destinations, and their policies.

use serde_json::{Value, json};

use super::{Target, passes, shown_tags};
use turnpike_catalog::{Edit, Key, keys};
use turnpike_control::wire::{Error, Members};
use turnpike_model::arn;
use turnpike_model::log_delivery::{Delivery, Destination, DestinationPolicy, Source};
use turnpike_model::logs::LogGroup;
use turnpike_model::rest::Strings;
use turnpike_model::text::is_alphanumeric_or;

/// The start of the names of the only streams to which nodes send with their own credentials.
const STREAM_PREFIX: &str = "amazon-apigateway-";
/// Maximum length of a Firehose stream's name.
const MAX_STREAM_NAME: usize = 64;

impl Target<'_> {
    /// Creates a destination, or points an existing one to another resource.
    pub(in crate::logs) async fn put_destination(&self) -> Result<Members, Error> {
        let (edit, name) = (self.begin(), self.subject());
        let mut destination = self.given_destination()?;
        if let Some(Destination { resource, .. }) = self.replaced_by(&destination)?
            && resource != destination.resource
        {
            for delivery in self.every::<Delivery>()?.iter().filter(|it| it.destination == name) {
                self.authorize_stage(&self.find::<Source>(&delivery.source)?.value)?;
            }
        }
        let edit = self.save(edit, name, &mut destination)?;
        let shown = self.shown_destination(&destination);
        Ok(self.commit(edit).await?.set("deliveryDestination", shown))
    }

    fn given_destination(&self) -> Result<Destination, Error> {
        let configuration = self.body.object("deliveryDestinationConfiguration")?;
        let resource = configuration.map(|it| it.text("destinationResourceArn")).transpose()?;
        let destination = Destination {
            name: self.subject().to_owned(),
            resource: resource.flatten().unwrap_or_default(),
            format: self.body.text("outputFormat")?,
            tags: Strings::new(),
        };
        self.check_resource(&destination.resource)?;
        let kind = destination.kind();
        if self.body.text("deliveryDestinationType")?.is_some_and(|given| given != kind) {
            return Err(Error::bad_request(format!(
                "deliveryDestinationType does not match destinationResourceArn. Expected {kind}."
            )));
        }
        match destination.format.as_deref() {
            None | Some("json" | "plain") => Ok(destination),
            Some(format) => Err(Error::bad_request(format!(
                "Turnpike does not support the outputFormat {format}. Use json or plain."
            ))),
        }
    }

    fn check_resource(&self, resource: &str) -> Result<(), Error> {
        let (region, account) = (&self.control.settings.region, &self.control.settings.account);
        let partition = arn::partition(region);
        let streams = format!("arn:{partition}:firehose:{region}:{account}:deliverystream/");
        let group = resource.strip_prefix(self.arns.as_str());
        let is_group =
            group.is_some_and(|it| LogGroup::is_name(it.strip_suffix(":*").unwrap_or(it)));
        let is_stream = resource.strip_prefix(streams.as_str()).is_some_and(|name| {
            name.starts_with(STREAM_PREFIX)
                && name.len() <= MAX_STREAM_NAME
                && is_alphanumeric_or(name, "._-")
        });
        if is_group || is_stream {
            return Ok(());
        }
        Err(Error::bad_request(format!(
            "Turnpike does not deliver logs to this destination. S3 buckets, X-Ray, and other \
             accounts and regions are not supported. Expected a destinationResourceArn of the form \
             {}NAME or {streams}{STREAM_PREFIX}NAME.",
            self.arns
        )))
    }

    /// The stored destination of the same name. Its deliveries rely on its type and format.
    fn replaced_by(&self, new: &Destination) -> Result<Option<Destination>, Error> {
        match self.lookup::<Destination>(&new.name)?.map(|found| found.value) {
            Some(old) if (old.kind(), old.is_plain()) != (new.kind(), new.is_plain()) => {
                Err(Error::conflict(
                    "The type and the outputFormat of a delivery destination cannot change. Create \
                     another destination.",
                ))
            }
            old => Ok(old),
        }
    }

    /// Shows a destination.
    pub(in crate::logs) fn get_destination(&self) -> Result<Members, Error> {
        let found = self.find::<Destination>(self.subject())?;
        Ok(Members::new().set("deliveryDestination", self.shown_destination(&found.value)))
    }

    /// Lists destinations.
    pub(in crate::logs) fn describe_destinations(&self) -> Result<Members, Error> {
        let (mut all, wanted) = (self.every::<Destination>()?, self.body.texts("names")?);
        all.retain(|it| passes(wanted.as_deref(), &it.name));
        self.listed("deliveryDestinations", all, |it| &it.name, |it| Ok(self.shown_destination(it)))
    }

    /// Deletes a destination without deliveries, and its policy.
    pub(in crate::logs) async fn delete_destination(&self) -> Result<Members, Error> {
        let edit = Edit::new().discard(&keys::delivery_policy(self.subject()));
        self.delete_unused::<Destination>(edit, |it| &it.destination).await
    }

    /// Creates or replaces a destination's policy.
    pub(in crate::logs) async fn put_destination_policy(&self) -> Result<Members, Error> {
        let (edit, key) = (self.begin(), self.destination_policy_key()?);
        let document = self.body.text("deliveryDestinationPolicy")?.unwrap_or_default();
        crate::logs::policies::check_document("deliveryDestinationPolicy", &document)?;
        let policy = DestinationPolicy(document);
        Ok(self.commit(edit.put(&key, &policy)).await?.set("policy", shown_policy(&policy)))
    }

    /// Shows a destination's policy, which is empty if none is set.
    pub(in crate::logs) fn get_destination_policy(&self) -> Result<Members, Error> {
        let key = self.destination_policy_key()?;
        let found = self.control.catalog.get(&key)?;
        Ok(Members::new().set("policy", found.map_or(json!({}), |it| shown_policy(&it.value))))
    }

    /// Deletes a destination's policy.
    pub(in crate::logs) async fn delete_destination_policy(&self) -> Result<Members, Error> {
        self.commit(Edit::new().discard(&self.destination_policy_key()?)).await
    }

    /// Fails if the destination does not exist.
    fn destination_policy_key(&self) -> Result<Key<DestinationPolicy>, Error> {
        Ok(keys::delivery_policy(&self.find::<Destination>(self.subject())?.value.name))
    }

    fn shown_destination(&self, destination: &Destination) -> Value {
        let configuration = json!({"destinationResourceArn": destination.resource});
        Members::new()
            .set("name", &*destination.name)
            .set("arn", self.arn_of::<Destination>(&destination.name))
            .set("deliveryDestinationType", destination.kind())
            .some("outputFormat", destination.format.clone())
            .set("deliveryDestinationConfiguration", configuration)
            .some("tags", shown_tags(&destination.tags))
            .into()
    }
}

fn shown_policy(policy: &DestinationPolicy) -> Value {
    json!({"deliveryDestinationPolicy": policy.0})
}

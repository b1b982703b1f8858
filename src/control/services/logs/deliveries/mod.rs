//! Deliveries of execution logs, and the code that sources, destinations and deliveries share
//! (docs/internals/aws/logs.md#deliveries).

mod destinations;
mod pairs;
mod sources;

use serde_json::{Value, json};

use super::{Target, input};
use turnpike_catalog::{Document, Edit, Prefix, Stored, keys};
use turnpike_control::access::{Need, Needs};
use turnpike_control::system_tags;
use turnpike_control::wire::{Error, Input, Members};
use turnpike_model::log_delivery::{Delivery, Destination, Source};
use turnpike_model::rest::Strings;

/// Maximum number of sources, of destinations, and of deliveries.
const MAX_EACH: usize = 500;

/// A source, a destination or a delivery.
trait Item: Document + Clone {
    /// The resource type in its ARN.
    const TYPE: &'static str;
    /// Its name in messages.
    const TITLE: &'static str;

    fn all() -> Prefix<Self>;
    fn tags(&mut self) -> &mut Strings;
}

macro_rules! item {
    ($item:ty, $type:literal, $title:literal, $all:ident) => {
        impl Item for $item {
            const TYPE: &'static str = $type;
            const TITLE: &'static str = $title;

            fn all() -> Prefix<Self> {
                keys::$all()
            }

            fn tags(&mut self) -> &mut Strings {
                &mut self.tags
            }
        }
    };
}

item!(Source, "delivery-source", "Delivery Source", delivery_sources);
item!(Destination, "delivery-destination", "Delivery Destination", delivery_destinations);
item!(Delivery, "delivery", "Delivery", log_deliveries);

/// The resource that a call is about, with its name or ID. The name is empty for a list.
pub(super) enum Subject {
    Source(String),
    Destination(String),
    Delivery(String),
}

impl Subject {
    /// Parses the part of an ARN after the account.
    pub(super) fn of_resource(resource: &str) -> Option<Self> {
        let (kind, name) = resource.split_once(':')?;
        match kind {
            Source::TYPE => Some(Self::Source(name.to_owned())),
            Destination::TYPE => Some(Self::Destination(name.to_owned())),
            Delivery::TYPE => Some(Self::Delivery(name.to_owned())),
            _ => None,
        }
    }
}

/// The kind of an operation's subject, and the member that names the subject.
pub(super) struct Naming(fn(String) -> Subject, Option<&'static str>);

impl Naming {
    /// `None` unless the operation is about deliveries, their sources or their destinations.
    pub(super) fn of(operation: &str) -> Option<Self> {
        Some(match operation {
            "CreateDelivery"
            | "DescribeDeliveries"
            | "DescribeDeliveryDestinations"
            | "DescribeDeliverySources" => Self(Subject::Delivery, None),
            "GetDelivery" | "UpdateDeliveryConfiguration" | "DeleteDelivery" => {
                Self(Subject::Delivery, Some("id"))
            }
            "PutDeliverySource" | "GetDeliverySource" | "DeleteDeliverySource" => {
                Self(Subject::Source, Some("name"))
            }
            "PutDeliveryDestination" | "GetDeliveryDestination" | "DeleteDeliveryDestination" => {
                Self(Subject::Destination, Some("name"))
            }
            "PutDeliveryDestinationPolicy"
            | "GetDeliveryDestinationPolicy"
            | "DeleteDeliveryDestinationPolicy" => {
                Self(Subject::Destination, Some("deliveryDestinationName"))
            }
            _ => return None,
        })
    }

    /// Reads the subject of a call.
    pub(super) fn subject(self, body: &Input) -> Result<Subject, Error> {
        let Self(kind, member) = self;
        Ok(kind(member.map_or(Ok(None), |member| body.text(member))?.unwrap_or_default()))
    }
}

impl Target<'_> {
    /// The call's action on its subject, and the permission to tag it if the call has tags.
    pub(super) fn delivery_subject(&self) -> Needs {
        let need = match &self.about.delivery {
            Some(Subject::Source(name)) => self.need_on::<Source>(name),
            Some(Subject::Destination(name)) => self.need_on::<Destination>(name),
            Some(Subject::Delivery(id)) if !id.is_empty() => self.need_on::<Delivery>(id),
            _ => self.need_on::<Delivery>("*"),
        };
        let tags = !self.about.tags.added.is_empty() && self.context.operation() != "TagResource";
        Ok(need.and_if(tags, "logs:TagResource"))
    }

    /// The call's action on all resources, for lists.
    pub(super) fn everything(&self) -> Needs {
        Ok(vec![self.context.need("*")])
    }

    fn need_on<T: Item>(&self, name: &str) -> Need {
        let present = self.find::<T>(name).map(|mut found| found.value.tags().clone());
        let need = self.context.need(self.arn_of::<T>(name));
        need.with_tag_change(&present.unwrap_or_default(), &self.about.tags)
    }

    fn arn_of<T: Item>(&self, name: &str) -> String {
        self.context.arn(&format!("{}:{name}", T::TYPE))
    }

    /// The name or ID of the call's subject.
    fn subject(&self) -> &str {
        match &self.about.delivery {
            Some(Subject::Source(name) | Subject::Destination(name) | Subject::Delivery(name)) => {
                name
            }
            None => "",
        }
    }

    fn lookup<T: Item>(&self, name: &str) -> Result<Option<Stored<T>>, Error> {
        Ok(self.control.catalog.get(&T::all().key(name))?)
    }

    fn find<T: Item>(&self, name: &str) -> Result<Stored<T>, Error> {
        let missing = || format!("Requested {} does not exist in this account.", T::TITLE);
        self.lookup(name)?.ok_or_else(|| Error::not_found(missing()))
    }

    fn every<T: Item>(&self) -> Result<Vec<T>, Error> {
        Ok(self.control.catalog.values(&T::all())?)
    }

    /// An edit that fails if a source, a destination or a delivery changes from now on. Permissions
    /// and references depend on all three, so a change starts with this, before it reads.
    fn begin(&self) -> Edit {
        self.control.catalog.read(|it| {
            let edit = Edit::new().unchanged(it, &Source::all());
            edit.unchanged(it, &Destination::all()).unchanged(it, &Delivery::all())
        })
    }

    /// Adds the write of a new or replaced item, which keeps its tags and gets the call's.
    fn save<T: Item>(&self, edit: Edit, name: &str, item: &mut T) -> Result<Edit, Error> {
        *item.tags() = match self.lookup::<T>(name)? {
            Some(mut found) => self.changed_tags(found.value.tags().clone())?,
            None if self.control.catalog.read(|it| it.has_at_least(&T::all(), MAX_EACH)) => {
                return Err(Error::limit_exceeded(format!(
                    "There can be at most {MAX_EACH} resources of the type {}.",
                    T::TYPE
                )));
            }
            None => system_tags::added_to(self.changed_tags(Strings::new())?),
        };
        Ok(edit.put(&T::all().key(name), &*item))
    }

    /// Deletes the call's source or destination, unless a delivery uses it.
    async fn delete_unused<T: Item>(
        &self,
        edit: Edit,
        used: fn(&Delivery) -> &str,
    ) -> Result<Members, Error> {
        let (edit, name) = (self.begin().and(edit), self.subject());
        let found = self.find::<T>(name)?;
        if let Some(delivery) = self.every::<Delivery>()?.iter().find(|it| used(it) == name) {
            return Err(Error::conflict(format!(
                "The {} is used by the delivery {}. Delete the delivery first.",
                T::TITLE,
                delivery.id
            )));
        }
        self.commit(edit.delete(&T::all().key(name), &found)).await
    }

    /// A page of `items`, in the order of their names, as the response's `member`.
    fn listed<T>(
        &self,
        member: &'static str,
        mut items: Vec<T>,
        name: fn(&T) -> &str,
        shown: impl Fn(&T) -> Result<Value, Error>,
    ) -> Result<Members, Error> {
        items.sort_by(|a, b| name(a).cmp(name(b)));
        let (items, next) = input::page(self.body)?.take(items, name);
        let items = items.iter().map(shown).collect::<Result<Vec<_>, _>>()?;
        Ok(Members::new().set(member, items).some("nextToken", next))
    }

    /// Lists the tags of a source, a destination or a delivery.
    pub(super) fn delivery_tags(&self, subject: &Subject) -> Result<Strings, Error> {
        Ok(match subject {
            Subject::Source(name) => self.find::<Source>(name)?.value.tags,
            Subject::Destination(name) => self.find::<Destination>(name)?.value.tags,
            Subject::Delivery(id) => self.find::<Delivery>(id)?.value.tags,
        })
    }

    /// The edit that applies the call's change to those tags.
    pub(super) fn retag_delivery(&self, subject: &Subject) -> Result<Edit, Error> {
        match subject {
            Subject::Source(name) => self.retag::<Source>(name),
            Subject::Destination(name) => self.retag::<Destination>(name),
            Subject::Delivery(id) => self.retag::<Delivery>(id),
        }
    }

    fn retag<T: Item>(&self, name: &str) -> Result<Edit, Error> {
        let found = self.find::<T>(name)?;
        let mut item = found.value.clone();
        let tags = self.changed_tags(item.tags().clone())?;
        *item.tags() = tags;
        Ok(Edit::new().update(&T::all().key(name), &found, &item))
    }
}

/// Returns `true` if a list's filter is absent or empty, or contains the value.
fn passes(filter: Option<&[String]>, value: &String) -> bool {
    filter.is_none_or(|wanted| wanted.is_empty() || wanted.contains(value))
}

/// The `tags` member of a response, which the model does not allow to be empty.
fn shown_tags(tags: &Strings) -> Option<Value> {
    (!tags.is_empty()).then(|| json!(tags))
}

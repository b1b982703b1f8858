//! A type as data, and the usual steps that follow from it.

use serde_json::{Value, json};

use super::calls::{filled, path_of, retag};
use super::merge::Merge;
use super::names::{respelled, written};
use super::patch::Patch;
use crate::client::Request;
use crate::handler::{Shape, Step};
use crate::resources::tags;
use crate::template::{members, text};
use turnpike_control::wire::Error;
use turnpike_model::text::{capitalized, uncapitalized};

/// Maximum length of a generated name.
const MAX_NAME: usize = 64;

/// Where the last part of a resource's path comes from. Patterns have it as `{Key}`.
#[derive(Clone, Copy)]
pub(crate) enum Key {
    /// From API Gateway; this is what stands before it in the catalog.
    Chosen(&'static str),
    /// From this member.
    Member(&'static str),
}

/// How a resource is changed.
#[derive(Clone, Copy)]
pub(crate) enum Update {
    /// By replacing the members that [`Patch::replace`] is given.
    Replace(&'static str),
    Patch(fn(&mut Patch<'_>)),
    Merge(Merge),
    /// As a whole.
    Put,
}

/// A resource type.
pub(crate) struct Kind {
    pub(crate) name: &'static str,
    pub(crate) properties: &'static str,
    /// A single one is the physical ID. Several are members of what API Gateway shows.
    pub(crate) attributes: &'static str,
    /// The pattern of its collection's path. The properties in it are no members.
    pub(crate) path: &'static str,
    pub(crate) key: Key,
    /// The pattern of its physical ID.
    pub(crate) id: &'static str,
    /// A member that gets a generated name if it is not set.
    pub(crate) generated: &'static str,
    /// Properties with their members, where the names differ by more than a capital.
    pub(crate) renamed: &'static [(&'static str, &'static str)],
    /// Properties that are no members.
    pub(crate) unsent: &'static [&'static str],
    /// Properties that API Gateway doesn't show.
    pub(crate) unread: &'static [&'static str],
    /// Brings members from the form of properties into that of calls.
    pub(crate) sent: fn(&mut Value),
    /// The way back, for a resource with these properties.
    pub(crate) shown: fn(&mut Value, &Value),
    pub(crate) update: Update,
    /// Steps with the same value of this property run one at a time.
    pub(crate) turns: &'static str,
}

impl Kind {
    pub(crate) const USUAL: Self = Self {
        name: "",
        properties: "",
        attributes: "",
        path: "",
        key: Key::Member(""),
        id: "{Key}",
        generated: "",
        renamed: &[],
        unsent: &[],
        unread: &[],
        sent: |_| {},
        shown: |_, _| {},
        update: Update::Replace(""),
        turns: "",
    };
    /// A part of an API of version 2.
    pub(crate) const PART: Self =
        Self { update: Update::Merge(Merge::PLAIN), turns: "ApiId", ..Self::USUAL };

    fn shape(&self) -> Shape {
        Shape::parse(self.properties).unwrap_or(Shape::Json)
    }

    fn member(&self, property: &str) -> String {
        let renamed = self.renamed.iter().find(|(name, _)| *name == property);
        uncapitalized(renamed.map_or(property, |(_, member)| member))
    }

    fn is_sent(&self, property: &str) -> bool {
        !self.unsent.contains(&property) && !self.path.contains(&format!("{{{property}}}"))
    }

    /// Properties as the members of calls.
    pub(crate) fn members(&self, properties: &Value) -> Value {
        let (shape, mut all) = (self.shape(), json!({}));
        for (name, value) in members(properties) {
            all[self.member(name)] = match shape.of(name).filter(|_| self.is_sent(name)) {
                None => continue,
                Some(_) if name == "Tags" => json!(tags::of(properties)),
                Some(Shape::Json) => written(value).into(),
                Some(shape) => respelled(shape, value, uncapitalized),
            };
        }
        (self.sent)(&mut all);
        all
    }

    /// What API Gateway shows, as the properties that a resource has now.
    pub(super) fn actual(&self, properties: &Value, found: Value) -> Value {
        let (shape, sent, mut shown) = (self.shape(), self.members(properties), found.clone());
        (self.shown)(&mut shown, properties);
        let parsed = |value: &Value| serde_json::from_str::<Value>(text(value)).ok();
        let actual = |name: &str, expected: &Value| {
            let member = self.member(name);
            let sent = if expected.is_null() { &Value::Null } else { sent.get(&member)? };
            let shown = &shown[&member];
            Some(match shape.of(name)? {
                _ if *sent == found[&member] => expected.clone(),
                Shape::List(_) if name == "Tags" => {
                    members(shown).map(|(key, value)| json!({"Key": key, "Value": value})).collect()
                }
                Shape::Json if parsed(sent).is_some() && parsed(sent) == parsed(shown) => {
                    expected.clone()
                }
                Shape::Json => {
                    parsed(shown).filter(|_| !expected.is_string()).unwrap_or_else(|| shown.clone())
                }
                shape => respelled(shape, shown, capitalized),
            })
        };
        let read = shape.names().filter(|name| !self.unread.contains(name) && self.is_sent(name));
        read.filter_map(|name| Some((name, actual(name, &properties[name])?))).collect()
    }

    /// The path of a resource that has been made.
    pub(crate) fn place(&self, step: &Step<'_>) -> String {
        path_of(step, &format!("{}/{{Key}}", self.path))
    }

    /// The call that makes a resource of these members.
    pub(crate) fn post(&self, step: &Step<'_>, all: &Value) -> Request {
        Request::new("POST", path_of(step, self.path)).json(all)
    }

    pub(crate) async fn create(&self, step: &Step<'_>) -> Result<(), Error> {
        self.create_of(step, self.members(&step.properties)).await
    }

    /// Makes a resource of these members.
    pub(crate) async fn create_of(&self, step: &Step<'_>, mut all: Value) -> Result<(), Error> {
        if !self.generated.is_empty() && all[self.generated].is_null() {
            all[self.generated] = step.generated_name(MAX_NAME).replace('-', "").into();
        }
        let request = self.post(step, &all);
        let key = match self.key {
            Key::Chosen(collection) => step.create(request, collection).await?,
            Key::Member(name) => {
                step.change(request).await.map(|()| text(&all[name]).to_owned())?
            }
        };
        self.made(step, &key).await
    }

    /// Says that the resource exists, and gives it its ID and its attributes.
    pub(crate) async fn made(&self, step: &Step<'_>, key: &str) -> Result<(), Error> {
        step.set("Key", key);
        step.made(key);
        self.read_attributes(step).await?;
        step.made(filled(step, self.id, str::to_owned));
        if self.attributes.split_whitespace().count() == 1 {
            step.set(self.attributes, step.id());
        }
        Ok(())
    }

    async fn read_attributes(&self, step: &Step<'_>) -> Result<(), Error> {
        if self.attributes.contains(' ') {
            let mut found = self.get(step).await?;
            (self.shown)(&mut found, &step.properties);
            for name in self.attributes.split_whitespace() {
                step.set(name, text(found.get(self.member(name)).unwrap_or(&step.attribute(name))));
            }
        }
        Ok(())
    }

    pub(crate) async fn update(&self, step: &Step<'_>, old: &Value) -> Result<(), Error> {
        self.apply(step, &self.place(step), &self.members(old), &self.members(&step.properties))
            .await?;
        self.read_attributes(step).await
    }

    /// Changes what is at a path from old members to new ones. Tags are first, since some say what
    /// the others may be.
    pub(crate) async fn apply(
        &self,
        step: &Step<'_>,
        path: &str,
        old: &Value,
        new: &Value,
    ) -> Result<(), Error> {
        retag(step, path, old, new).await?;
        self.send(step, Request::new("PATCH", path), old, new).await
    }

    /// Sets members again that an import has overwritten.
    pub(crate) async fn reassert(&self, step: &Step<'_>, all: &Value) -> Result<(), Error> {
        // The journal must not take it for an equal call before the import.
        let request = Request::new("PATCH", self.place(step)).header("x-turnpike-after", "import");
        self.send(step, request, &Value::Null, all).await
    }

    async fn send(
        &self,
        step: &Step<'_>,
        request: Request,
        old: &Value,
        new: &Value,
    ) -> Result<(), Error> {
        let mut patch = Patch::between(old, new);
        match &self.update {
            Update::Replace(paths) => patch.replace(paths),
            Update::Patch(write) => write(&mut patch),
            Update::Merge(merge) => return merge.send(step, request, old, new).await,
            Update::Put => return step.change(Request::new("PUT", request.path).json(new)).await,
        }
        patch.send(step, request).await
    }

    pub(crate) async fn delete(&self, step: &Step<'_>) -> Result<(), Error> {
        step.change(Request::new("DELETE", self.place(step))).await
    }

    pub(crate) async fn get(&self, step: &Step<'_>) -> Result<Value, Error> {
        step.read(Request::new("GET", self.place(step))).await
    }
}

//! The permissions that a call needs, and their check against the caller's policies
//! (docs/internals/aws/control-plane.md#permissions).

use std::cell::Cell;
use std::collections::BTreeMap;
use std::sync::Arc;

use super::Control;
use super::tags::TagChange;
use super::wire::Error;
use turnpike_iam::Caller;
use turnpike_identity::policy::{AccessRequest, ResourcePolicy, Ruling};
use turnpike_model::arn;
use turnpike_model::rest::Strings;

/// The values of condition keys, by the keys' lowercase names.
pub type Conditions = BTreeMap<String, Vec<String>>;

/// Looks up the values of a condition key, given its lowercase name. It is called only for keys that
/// a policy has.
pub type Keys = Arc<dyn Fn(&str) -> Vec<String> + Send + Sync>;

/// Everything that a call needs. The first is the operation's own action.
pub type Needs = Result<Vec<Need>, Error>;

/// An action on a resource that a caller must be allowed.
#[derive(Clone)]
pub struct Need {
    /// The action, with its service's prefix.
    pub action: String,
    /// The ARN of the resource.
    pub resource: String,
    /// The condition keys of the call and the resource.
    pub keys: Keys,
    /// The policy of the resource, which may allow the action as well.
    pub policy: Option<Arc<ResourcePolicy>>,
    /// A second region by which policies can name the resource.
    also_in: Option<String>,
    is_on_some_resource: bool,
}

impl Need {
    /// An action on a resource, without condition keys.
    pub fn new(action: impl Into<String>, resource: impl Into<String>) -> Self {
        let (action, resource, keys) = (action.into(), resource.into(), Arc::new(|_: &str| vec![]));
        Self { action, resource, keys, policy: None, also_in: None, is_on_some_resource: false }
    }

    /// An action whose resources are checked later, one by one. It is denied only to a caller whose
    /// policies allow it on no resource.
    pub fn on_some_resource(action: impl Into<String>) -> Self {
        Self { is_on_some_resource: true, ..Self::new(action, "*") }
    }

    /// Also applies the policies for the resource's ARN in `region`, which is the cluster's. Names are
    /// unique across regions, so a caller must not evade a denial by choosing another region.
    #[must_use]
    pub fn also_in(self, region: &str) -> Self {
        Self { also_in: Some(region.to_owned()), ..self }
    }

    /// Adds condition keys.
    #[must_use]
    pub fn with(self, conditions: Conditions) -> Self {
        let others = Arc::clone(&self.keys);
        let keys = move |key: &str| conditions.get(key).cloned().unwrap_or_else(|| others(key));
        Self { keys: Arc::new(keys), ..self }
    }

    /// Replaces the condition keys by ones that are looked up on demand.
    #[must_use]
    pub fn with_keys(self, keys: &Keys) -> Self {
        Self { keys: Arc::clone(keys), ..self }
    }

    /// Adds one condition key, given in lowercase.
    #[must_use]
    pub fn with_key(self, key: &str, values: impl IntoIterator<Item = String>) -> Self {
        self.with([(key.to_owned(), values.into_iter().collect())].into())
    }

    /// Adds the condition keys of a call that adds and removes tags of a resource that has `present`.
    #[must_use]
    pub fn with_tags(self, present: &Strings, added: &Strings, removed: &[String]) -> Self {
        self.with(tag_conditions(present, added, removed))
    }

    /// Like [`Need::with_tags`], for a [`TagChange`].
    #[must_use]
    pub fn with_tag_change(self, present: &Strings, change: &TagChange) -> Self {
        self.with_tags(present, &change.added, &change.removed)
    }

    /// Adds the condition key `{prefix}/{key}` for each tag. Tags whose keys differ only in case
    /// share a condition key, which has all their values.
    #[must_use]
    pub fn with_tag_values(self, prefix: &str, tags: &Strings) -> Self {
        self.with(tag_values(prefix, tags))
    }

    /// Another action with the same resource and condition keys.
    #[must_use]
    pub fn for_action(&self, action: &str) -> Self {
        Self { action: action.to_owned(), ..self.clone() }
    }

    /// Lists this need and, if it `applies`, another action on the same resource.
    pub fn and_if(self, applies: bool, action: &str) -> Vec<Self> {
        let other = applies.then(|| self.for_action(action));
        [self].into_iter().chain(other).collect()
    }

    /// Rejects a caller who is not allowed this.
    pub fn check(&self, caller: &Caller) -> Result<(), Error> {
        if self.is_on_some_resource && caller.may_be_allowed(&self.action) {
            return Ok(());
        }
        self.result(caller, &self.decide(caller, &*self.keys))
    }

    /// Rejects a caller who is denied this whatever the input of the call is.
    pub(crate) fn check_without_input(&self, caller: &Caller) -> Result<(), Error> {
        let depends_on_input = Cell::new(self.is_on_some_resource);
        let ruling = self.decide(caller, &|_| {
            depends_on_input.set(true);
            Vec::new()
        });
        let may_be_allowed = self.policy.is_some() || caller.may_be_allowed(&self.action);
        if depends_on_input.get() && may_be_allowed { Ok(()) } else { self.result(caller, &ruling) }
    }

    /// Like [`check`](Self::check), for a role that stage variables may name later.
    pub(crate) fn check_role(&self, caller: &Caller) -> Result<(), Error> {
        if !self.resource.contains("${") {
            return self.check(caller);
        }
        self.result(caller, &caller.decide_unnamed(&self.request(&*self.keys)))
    }

    fn request<'a>(&'a self, context: &'a dyn Fn(&str) -> Vec<String>) -> AccessRequest<'a> {
        let also_in = self.also_in.as_deref();
        AccessRequest { action: &self.action, resource: &self.resource, also_in, context }
    }

    fn decide(&self, caller: &Caller, keys: &dyn Fn(&str) -> Vec<String>) -> Ruling {
        caller.decide(&self.request(keys), self.policy.as_deref())
    }

    fn result(&self, caller: &Caller, ruling: &Ruling) -> Result<(), Error> {
        match ruling.is_allowed() {
            true => Ok(()),
            false => {
                Err(Error::access_denied(denial(caller, &self.action, &self.resource, ruling)))
            }
        }
    }
}

/// The condition keys of a call that adds and removes tags of a resource that has `present`.
pub fn tag_conditions(present: &Strings, added: &Strings, removed: &[String]) -> Conditions {
    let mut conditions = tag_values("aws:resourcetag", present);
    conditions.extend(tag_values("aws:requesttag", added));
    conditions.insert("aws:tagkeys".to_owned(), added.keys().chain(removed).cloned().collect());
    conditions
}

fn tag_values(prefix: &str, tags: &Strings) -> Conditions {
    let mut conditions = Conditions::new();
    for (key, value) in tags {
        let name = format!("{prefix}/{}", key.to_ascii_lowercase());
        conditions.entry(name).or_default().push(value.clone());
    }
    conditions
}

impl Control {
    /// An action of the node's own, which no AWS service has: `turnpike:{action}` on a path.
    pub fn own_need(&self, action: &str, path: &str) -> Need {
        let (region, account) = (&self.settings.region, &self.settings.account);
        let resource = format!("arn:{}:turnpike:{region}:{account}:{path}", arn::partition(region));
        Need::new(format!("turnpike:{action}"), resource)
    }

    /// Rejects a caller who is not allowed an action of the node's own.
    pub fn authorize_own(&self, caller: &Caller, action: &str, path: &str) -> Result<(), Error> {
        self.own_need(action, path).check(caller)
    }
}

/// AWS's message for an action that a caller's policies do not allow.
pub fn denial(caller: &Caller, action: &str, resource: &str, ruling: &Ruling) -> String {
    let (user, reason) = (&caller.principal.arn, ruling.reason(action));
    format!("User: {user} is not authorized to perform: {action} on resource: {resource}{reason}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_condition_key_has_the_values_of_all_spellings_of_a_tag() {
        let tags = [("Env", "prod"), ("env", "test"), ("Team", "shop")];
        let tags = Strings::from(tags.map(|(key, value)| (key.to_owned(), value.to_owned())));
        let need = Need::new("ssm:GetParameter", "*").with_tag_values("ssm:resourcetag", &tags);
        for (key, expected) in [
            ("ssm:resourcetag/env", "prod test"),
            ("ssm:resourcetag/team", "shop"),
            ("ssm:resourcetag/other", ""),
        ] {
            assert_eq!((need.keys)(key).join(" "), expected, "{key}");
        }
    }
}

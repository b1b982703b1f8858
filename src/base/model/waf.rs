//! Web ACLs and the resources that they reference.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};

use crate::id::{ApiId, StageName};
use crate::json::children;
use crate::rest::{Strings, spelled};

spelled! {
    /// The type of a resource, spelled as in its ARN.
    Kind {
        /// Rules and a default action, which stages are associated with.
        WebAcl = "webacl",
        /// Rules that several web ACLs can share.
        RuleGroup = "rulegroup",
        /// CIDR blocks.
        IpSet = "ipset",
        /// Regular expressions.
        RegexPatternSet = "regexpatternset",
    }
}

/// A web ACL, rule group, IP set or regex pattern set.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Resource {
    /// The resource's type.
    pub kind: Kind,
    /// The resource's UUID.
    pub id: String,
    /// A name that is unique among the resources of this type.
    pub name: String,
    /// `arn:aws:wafv2:{region}:{account}:regional/{kind}/{name}/{id}`.
    pub arn: String,
    /// The token that the next update or deletion must present.
    pub lock_token: String,
    /// The resource's tags.
    pub tags: Strings,
    /// The other members, such as `Rules` or `Addresses`, in WAFv2's wire format. Tools compare
    /// them with what they sent, including statements that Turnpike does not evaluate.
    pub definition: Map<String, Value>,
    /// If the last update changed the edition: the digest of the definition that it replaced, and that
    /// definition's edition. A stack's rollback restores it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub replaced: Option<(String, Option<Edition>)>,
}

/// The member of a definition, and of some responses, that holds an [`Edition`].
pub const EDITION: &str = "TurnpikeEdition";
/// The header with which a stack marks an update as a rollback.
pub const ROLLBACK: &str = "x-turnpike-rollback";

/// The cluster's capabilities when a definition was saved. They fix the definition's meaning,
/// so that neither a new release nor a new flag changes which requests are blocked.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Edition {
    /// The version of the attack signatures, unless a rule names one.
    pub signatures: usize,
    /// Whether the nodes had a geo database.
    pub has_geo: bool,
}

/// The resources that a web ACL or rule group references, directly or indirectly, by ARN.
pub type Referenced = BTreeMap<String, Resource>;

/// The web ACL of a stage.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Association {
    /// The stage's API, of any type.
    pub api: ApiId,
    /// The stage.
    pub stage: StageName,
    /// The web ACL's ARN.
    pub web_acl: String,
}

/// The type and ID in the ARN of a resource.
pub fn parse_arn(arn: &str) -> Option<(Kind, &str)> {
    let (_, path) = arn.split_once(":regional/").filter(|_| arn.starts_with("arn:"))?;
    let (kind, rest) = path.split_once('/')?;
    Some((Kind::parse(kind)?, rest.split_once('/')?.1))
}

/// Writes the names of single headers and query arguments in lowercase, as AWS returns them. The
/// JSON parser's depth limit bounds the recursion.
pub fn lowercase_field_names(value: &mut Value) {
    for field in ["/FieldToMatch/SingleHeader/Name", "/FieldToMatch/SingleQueryArgument/Name"] {
        if let Some(Value::String(name)) = value.pointer_mut(field) {
            name.make_ascii_lowercase();
        }
    }
    match value {
        Value::Array(items) => items.iter_mut().for_each(lowercase_field_names),
        Value::Object(members) => members.values_mut().for_each(lowercase_field_names),
        _ => {}
    }
}

impl Resource {
    /// The definition's edition. Without one, its meaning is not fixed, so it does not compile.
    pub fn edition(&self) -> Option<Edition> {
        Edition::deserialize(self.definition.get(EDITION)?).ok()
    }

    /// The same resource with another edition.
    #[must_use]
    pub fn with_edition(mut self, edition: Option<Edition>) -> Self {
        self.definition.shift_remove(EDITION);
        self.definition.extend(edition.map(|it| (EDITION.to_owned(), json!(it))));
        self
    }

    /// The values of all members with this name in the rules or the patterns, at any depth.
    pub fn find_all(&self, name: &str) -> Vec<&Value> {
        let lists = ["Rules", "RegularExpressionList"].map(|it| self.definition.get(it));
        let (mut found, mut pending) = (Vec::new(), Vec::from_iter(lists.into_iter().flatten()));
        while let Some(value) = pending.pop() {
            found.extend(value.get(name));
            pending.extend(children(value));
        }
        found
    }

    /// The ARNs that this resource's rules reference directly.
    pub fn references(&self) -> BTreeSet<&str> {
        self.find_all("ARN").into_iter().filter_map(Value::as_str).collect()
    }

    /// Collects all referenced resources with `read`. Resources that do not exist are left out.
    pub fn gather<E>(
        &self,
        mut read: impl FnMut(Kind, &str) -> Result<Option<Self>, E>,
    ) -> Result<Referenced, E> {
        let mut all = Referenced::new();
        let mut pending: Vec<String> = self.references().into_iter().map(Into::into).collect();
        while let Some(arn) = pending.pop() {
            let Some((kind, id)) = parse_arn(&arn).filter(|_| !all.contains_key(&arn)) else {
                continue;
            };
            if let Some(found) = read(kind, id)?.filter(|found| found.arn == arn) {
                pending.extend(found.references().into_iter().map(Into::into));
                all.insert(arn, found);
            }
        }
        Ok(all)
    }
}

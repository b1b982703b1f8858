//! Web ACLs and the resources that they reference.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

use crate::id::{ApiId, StageName};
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

impl Resource {
    /// The ARNs that this resource's rules reference directly.
    pub fn references(&self) -> BTreeSet<&str> {
        let mut found = BTreeSet::new();
        let mut pending: Vec<&Value> = self.definition.get("Rules").into_iter().collect();
        while let Some(value) = pending.pop() {
            match value {
                Value::Array(items) => pending.extend(items),
                Value::Object(members) => {
                    found.extend(members.get("ARN").and_then(Value::as_str));
                    pending.extend(members.values());
                }
                _ => {}
            }
        }
        found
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

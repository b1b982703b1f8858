//! Reads and updates WAFv2's resources. An update replaces the whole definition.

use turnpike_model::waf::Kind;

use crate::pages::prelude::*;

/// The only scope that the cluster has.
pub(super) const SCOPE: &str = "REGIONAL";
/// The members of a response that an update does not have, or that identify the resource.
const NOT_EDITED: &str = "ARN AvailableLabels Capacity ConsumedLabels IPAddressVersion Id \
    LabelNamespace ManagedByFirewallManager Name RetrofittedByFirewallManager";

/// A type of resource.
pub(super) struct Type {
    pub(super) kind: Kind,
    /// Its name in operations and responses.
    pub(super) member: &'static str,
    pub(super) noun: &'static str,
    pub(super) plural: &'static str,
    /// The path of its list.
    pub(super) list: &'static str,
    /// The content of an empty list.
    pub(super) advice: &'static str,
}

/// The type that stages are associated with.
pub(super) const WEB_ACL: Type = Type {
    kind: Kind::WebAcl,
    member: "WebACL",
    noun: "web ACL",
    plural: "Web ACLs",
    list: "/web-acls",
    advice: "No web ACLs yet. Create one to limit or block callers, and associate it with a stage.",
};
const TYPES: &[Type] = &[
    WEB_ACL,
    Type {
        kind: Kind::IpSet,
        member: "IPSet",
        noun: "IP set",
        plural: "IP sets",
        list: "/web-acls/ipset",
        advice: "No IP sets yet. Create one to list the addresses that a rule blocks or allows.",
    },
    Type {
        kind: Kind::RegexPatternSet,
        member: "RegexPatternSet",
        noun: "regex pattern set",
        plural: "Regex pattern sets",
        list: "/web-acls/regexpatternset",
        advice: "No regex pattern sets yet. Create one to share patterns between rules.",
    },
    Type {
        kind: Kind::RuleGroup,
        member: "RuleGroup",
        noun: "rule group",
        plural: "Rule groups",
        list: "/web-acls/rulegroup",
        advice: "No rule groups yet. Create one to share rules between web ACLs.",
    },
];

impl Type {
    /// The type that the path names, or else that of web ACLs.
    pub(super) fn of(visit: &Visit) -> Result<&'static Self> {
        let name = visit.name("kind");
        let found = TYPES.iter().find(|it| name.is_empty() || it.kind.as_str() == name);
        found.ok_or_else(|| Failure::new(404, "This page does not exist."))
    }

    /// Returns `true` for web ACLs and rule groups.
    pub(super) fn has_rules(&self) -> bool {
        matches!(self.kind, Kind::WebAcl | Kind::RuleGroup)
    }

    /// The operation with this verb, such as `GetIPSet`.
    pub(super) fn operation(&self, verb: &str) -> String {
        format!("wafv2 {verb}{}", self.member)
    }

    /// The template of a resource's address.
    pub(super) fn href(&self) -> String {
        format!("/web-acls/{}/{{Name}}/{{Id}}", self.kind.as_str())
    }
}

/// A resource as its service shows it.
pub(super) struct Resource {
    pub(super) kind: &'static Type,
    pub(super) shown: Value,
    /// The rules that are stored but not enforced, each with its `Rule` and its `Feature`.
    pub(super) unenforced: Vec<Value>,
    /// The version of each managed group, by the name of its rule.
    pub(super) versions: Value,
    lock_token: String,
}

impl Resource {
    /// Reads the resource with the `Name` and the `Id` in `named`.
    pub(super) async fn read(visit: &Visit, kind: &'static Type, named: &Value) -> Result<Self> {
        let input = json!({"Name": named["Name"], "Id": named["Id"], "Scope": SCOPE});
        Ok(Self::of(kind, visit.call(&kind.operation("Get"), input).await?))
    }

    /// The resource in a response.
    pub(super) fn of(kind: &'static Type, mut found: Value) -> Self {
        Self {
            kind,
            shown: take(&mut found, kind.member),
            unenforced: found.list("UnenforcedRules").to_vec(),
            versions: take(&mut found, "ManagedVersions"),
            lock_token: found.text("LockToken"),
        }
    }

    /// The members that an update or a deletion needs.
    pub(super) fn identity(&self) -> Value {
        let Self { shown, lock_token, .. } = self;
        json!({"Name": shown["Name"], "Id": shown["Id"], "Scope": SCOPE, "LockToken": lock_token})
    }

    /// The members that an update replaces.
    pub(super) fn definition(&self) -> Value {
        let is_edited = |name: &str| NOT_EDITED.split(' ').all(|it| it != name);
        let all = self.shown.entries("").into_iter();
        let all = all.filter(|(name, value)| is_edited(name) && *value != "");
        all.map(|(name, value)| (name, value.clone())).collect()
    }

    /// A form whose input `change` applies to the definition. A page is built again when its form
    /// is sent, so the definition and the lock token are current.
    pub(super) fn form(
        &self,
        id: &str,
        title: &str,
        change: impl Fn(&mut Value, Value) -> Result<()> + 'static,
    ) -> Form {
        let (definition, identity) = (self.definition(), self.identity());
        Form::new(id, title, &self.kind.operation("Update")).plan(move |call| {
            let mut input = definition.clone();
            change(&mut input, call.input)?;
            text::extend(&mut input, &identity);
            Ok(vec![Call { input, ..call }])
        })
    }

    /// A banner with every rule that is not enforced, if there are any.
    pub(super) fn warning(&self, visit: &Visit) -> Option<Markup> {
        let href = visit.href_of(&self.kind.href(), &self.shown);
        (!self.unenforced.is_empty()).then(|| html! {
            div.note.bad {
                strong { "Unenforced rules. " }
                "Turnpike does not enforce these rules of the " (self.kind.noun) " "
                a href=(href) { (short(self.shown.str("Name"))) } ", so they protect nothing:"
                ul { @for it in &self.unenforced {
                    li {
                        strong { (view::sentence(&it["Rule"])) } " uses " (short(it.str("Feature")))
                        @if it["Counts"] == true {
                            ". It only counts until the resource that contains it is saved again."
                        }
                    }
                } }
            }
        })
    }
}

/// The settings of a new web ACL, rule group or rule: metrics and samples under its own name.
pub(super) fn visibility(name: &str) -> Value {
    json!({"SampledRequestsEnabled": true, "CloudWatchMetricsEnabled": true, "MetricName": name})
}

/// The name of the only member of an action or a statement.
pub(super) fn variant(value: &Value) -> &str {
    value.entries("").first().map_or("", |(name, _)| name.as_str())
}

/// The action with this name. It keeps its settings if it is the `current` one.
pub(super) fn with_variant(current: &Value, name: &str) -> Value {
    if variant(current) == name { current.clone() } else { json!({name: {}}) }
}

//! The functions and roles that APIs use, and the access that the nodes need to those that stay at AWS.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Value, json};

use super::lambda::LAMBDA;
use crate::arns;
use crate::item::Item;
use crate::report::Level;
use crate::run::Run;
use turnpike_model::json::{children, text};

/// The members of integrations and authorizers, in drafts and exports of both versions.
const URIS: [&str; 4] = ["uri", "authorizerUri", "integrationUri", "integrationSubtype"];
const ROLES: [&str; 4] =
    ["credentials", "authorizerCredentials", "credentialsArn", "authorizerCredentialsArn"];

/// What the APIs call.
#[derive(Default)]
pub(super) struct Uses {
    /// The unqualified ARNs of functions, with their qualifiers. The empty one is the function itself.
    pub(super) functions: BTreeMap<String, BTreeSet<String>>,
    /// The URIs of integrations and authorizers by their roles, which may be empty or have variables.
    calls: BTreeMap<String, BTreeSet<String>>,
}

impl Uses {
    pub(super) fn new(
        run: &Run<'_>,
        references: &BTreeSet<String>,
        definitions: &[&Value],
    ) -> Self {
        let mut uses = Self::default();
        definitions.iter().for_each(|it| uses.collect(it));
        // A stage variable may have contributed an ARN within another.
        for reference in references.iter().flat_map(|it| arns::find(it)) {
            let named =
                reference.split_once(":lambda:path/").and_then(|(_, path)| path.split('/').nth(2));
            let arn = match named.filter(|it| !it.starts_with("arn:")) {
                Some(name) => format!("{}:function:{name}", run.from.arn_start(LAMBDA)),
                None => reference.split('/').next().unwrap_or_default().to_owned(),
            };
            let parts: Vec<_> = arn.splitn(8, ':').collect();
            if let ["arn", _, LAMBDA, _, _, "function", name, ..] = parts[..]
                && !name.is_empty()
                && !name.contains("${")
            {
                let qualifier = parts.get(7).copied().unwrap_or_default();
                let qualifiers = uses.functions.entry(parts[..7].join(":")).or_default();
                qualifiers.extend((!qualifier.contains("${")).then(|| qualifier.to_owned()));
            }
        }
        uses
    }

    fn collect(&mut self, value: &Value) {
        if let Some(uri) = URIS.iter().find_map(|name| value[name].as_str()) {
            let role = ROLES
                .iter()
                .map(|name| text(&value[name]))
                .find(|it| it.contains(":role/") || it.contains("${"));
            self.calls
                .entry(role.unwrap_or_default().to_owned())
                .or_default()
                .insert(uri.to_owned());
        }
        let nested = children(value);
        nested.for_each(|it| self.collect(it));
    }

    /// The roles of integrations and authorizers: those that invoke only functions in the cluster, and
    /// those that the nodes must assume at AWS.
    pub(super) fn roles(
        &self,
        references: &BTreeSet<String>,
        left: &BTreeSet<String>,
    ) -> [BTreeSet<String>; 2] {
        let [mut inside, mut outside] = [BTreeSet::new(), BTreeSet::new()];
        for (role, uris) in self.calls.iter().filter(|(role, _)| !role.is_empty()) {
            let is_inside = |uri: &String| {
                uri.contains(":lambda:") && !left.iter().any(|it| may_invoke(uri, it))
            };
            let all = if uris.iter().all(is_inside) { &mut inside } else { &mut outside };
            match role.split_once("${") {
                None => drop(all.insert(role.clone())),
                Some((start, _)) => {
                    let is_selected = |it: &&String| {
                        it.starts_with(start) && it.contains(":role/") && !it.contains("${")
                    };
                    all.extend(references.iter().filter(is_selected).cloned());
                }
            }
        }
        [&inside - &outside, outside]
    }

    /// Whether a stage variable selects a role.
    pub(super) fn has_variable_role(&self) -> bool {
        self.calls.keys().any(|role| role.contains("${"))
    }

    /// Sets the nodes' policy, and reports the policies at AWS that must change.
    pub(super) fn report_access(
        &self,
        run: &Run<'_>,
        left: &BTreeSet<String>,
        roles: &BTreeSet<String>,
    ) {
        let mut invoked = BTreeSet::new();
        for (arn, qualifiers) in self.functions.iter().filter(|(arn, _)| left.contains(*arn)) {
            let callers =
                self.calls.iter().filter(|(_, uris)| uris.iter().any(|it| may_invoke(it, arn)));
            // The empty role is the first.
            if callers.map(|(role, _)| role.is_empty()).next() == Some(false) {
                continue;
            }
            let qualified =
                |it: &String| [arn.as_str(), it].join(":").trim_end_matches(':').to_owned();
            invoked.extend(qualifiers.iter().map(qualified).filter(|it| !it.contains('{')));
        }
        for role in roles {
            let item = Item::about(super::roles::KIND, role, "");
            let message =
                "The role stays at AWS, where the nodes assume it instead of API Gateway.";
            let advice = "Allow the nodes' IAM identity sts:AssumeRole in its trust policy, and give the nodes the policy in this report.";
            item.report(Level::Warning, message, advice);
            run.add_findings(&item);
        }
        let statements: Vec<_> = [("lambda:InvokeFunction", &invoked), ("sts:AssumeRole", roles)]
            .iter()
            .filter(|(_, all)| !all.is_empty())
            .map(|(action, all)| json!({"Effect": "Allow", "Action": action, "Resource": all}))
            .collect();
        if !statements.is_empty() {
            run.report.borrow_mut().node_policy =
                Some(json!({"Version": "2012-10-17", "Statement": statements}));
        }
    }
}

/// Whether a URI names a function, or may do so with some value of a variable.
fn may_invoke(uri: &str, function: &str) -> bool {
    let named = uri.split_once("/functions/").map_or(uri, |(_, rest)| rest);
    let named = named.split('/').next().unwrap_or_default();
    let (known, is_open) =
        named.split_once("${").map_or((named, false), |(start, _)| (start, true));
    let rest = known.strip_prefix(function);
    rest.is_some_and(|it| it.is_empty() || it.starts_with(':'))
        || (is_open && function.starts_with(known))
        || function.rsplit(':').next() == known.split(':').next()
}

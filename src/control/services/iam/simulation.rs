//! What policies would say about calls that nobody makes
//! (docs/internals/aws/authorization.md#simulation).

use std::collections::{BTreeMap, HashMap};

use serde_json::{Value, json};

use super::{Target, documents, errors, limits, list_of};
use turnpike_control::wire::query::Output;
use turnpike_control::wire::{Error, Members, Page};
use turnpike_iam::Permissions;
use turnpike_identity::policy::{
    AccessRequest, Decision, Match, Position, ResourcePolicy, context_keys, statement_positions,
};
use turnpike_identity::principal::{Kind, Principal};
use turnpike_model::work;

/// The parameter with the resource's policy, and that policy's ID in results.
const RESOURCE_POLICY: &str = "ResourcePolicy";
/// The work of listing one statement or key in a result. It bounds the size of a page.
const LISTING_STEPS: usize = 5000;

/// The simulated policies, as results describe them.
#[derive(Default)]
struct Sources {
    /// Each policy's ID and type, and the positions of its statements, by the name under which it is
    /// evaluated. The resource's policy has the empty name.
    policies: HashMap<String, (Value, Vec<(Position, Position)>)>,
    /// The condition keys that they use, by their lowercase names.
    keys: BTreeMap<String, String>,
}

impl Target<'_> {
    /// The policies of a user, group or role, together with those that the call has.
    pub(super) fn simulate_principal_policy(&self) -> Output {
        let arn = self.text("PolicySourceArn");
        let found = self.control.iam.policies_of(arn)?;
        let (principal, permissions) =
            found.ok_or_else(|| errors::missing(format!("The entity {arn} cannot be found.")))?;
        let other = self.named_caller().filter(|caller| caller.arn != arn);
        self.simulate(Some(other.unwrap_or(principal)), permissions)
    }

    /// The policies that the call has, for a caller who may be named.
    pub(super) fn simulate_custom_policy(&self) -> Output {
        self.simulate(self.named_caller(), Permissions::default())
    }

    /// The caller in `CallerArn`, as far as the ARN describes it.
    fn named_caller(&self) -> Option<Principal> {
        let arn = self.unless_empty("CallerArn")?;
        let user = arn.rsplit('/').next().filter(|_| arn.contains(":user/")).unwrap_or_default();
        let account = arn.split(':').nth(4).unwrap_or(&self.control.settings.account);
        Some(Principal {
            kind: if arn.contains(":role/") { Kind::AssumedRole } else { Kind::User(user.into()) },
            source_arn: arn.clone(),
            arn: arn.clone(),
            id: String::new(),
            ..Principal::root(self.control.iam.partition(), account)
        })
    }

    /// Refuses policies that would take long to evaluate.
    fn check_size(&self) -> Result<(), Error> {
        let lists = ["PolicyInputList", "PermissionsBoundaryPolicyInputList"];
        let texts = lists.iter().flat_map(|list| self.form.list(list));
        let size: usize = texts.map(|text| limits::size(&text)).sum();
        match size + limits::size(self.text(RESOURCE_POLICY)) <= limits::SIMULATED {
            true => Ok(()),
            false => Err(errors::quota("PolicySize", limits::SIMULATED)),
        }
    }

    /// The names and documents of the policies in a parameter.
    fn policies(&self, list: &str) -> Result<Vec<(String, String)>, Error> {
        let texts = self.form.list(list).into_iter().zip(1..);
        let read = |(text, number): (String, u32)| {
            documents::check_identity(&text).map(|()| (format!("{list}.{number}"), text))
        };
        texts.map(read).collect()
    }

    fn resource_policy(&self) -> Result<Option<ResourcePolicy>, Error> {
        let Some(text) = self.unless_empty(RESOURCE_POLICY) else { return Ok(None) };
        let malformed = |error: &dyn ToString| errors::malformed(error.to_string());
        let document = turnpike_identity::json::parse(&text).map_err(|cause| {
            malformed(&format!("Syntax errors in policy. (ResourcePolicy: {cause})"))
        })?;
        ResourcePolicy::parse(&document).map(Some).map_err(|error| malformed(&error))
    }

    /// Evaluates each action on each resource.
    fn simulate(&self, caller: Option<Principal>, mut permissions: Permissions) -> Output {
        self.check_size()?;
        permissions.identity.extend(self.policies("PolicyInputList")?);
        if let Some(boundary) = self.policies("PermissionsBoundaryPolicyInputList")?.pop() {
            permissions.boundary = Some(boundary);
        }
        let resource_policy = self.resource_policy()?;
        let sources = Sources::new(&mut permissions, self.text(RESOURCE_POLICY));
        let grants = permissions.parsed();
        let entries = self.form.structures("ContextEntries");
        let given = entries.iter().rev().map(|entry| {
            (entry.text("ContextKeyName").to_ascii_lowercase(), entry.list("ContextKeyValues"))
        });
        let given: HashMap<_, _> = given.collect();
        let of_caller = |key: &str| caller.as_ref()?.value(key).filter(|value| !value.is_empty());
        let context = |key: &str| {
            // Copying the values is work too, and the evaluation charges it only afterwards.
            let values = given.get(key).filter(|_| work::check().is_ok()).cloned();
            values.unwrap_or_else(|| of_caller(key).into_iter().collect())
        };
        let missing = sources.keys.iter();
        let missing =
            missing.filter(|(key, _)| !given.contains_key(*key) && of_caller(key).is_none());
        let missing: Vec<&str> = missing.map(|(_, written)| written.as_str()).collect();
        let principal = caller.clone().unwrap_or_else(|| self.unnamed_caller());
        let mut resources = self.form.list("ResourceArns");
        if resources.is_empty() {
            resources.push("*".to_owned());
        }
        let actions = self.form.list("ActionNames");
        let pairs =
            actions.iter().flat_map(|action| resources.iter().map(move |one| (action, one)));
        let numbered = pairs.enumerate().map(|(number, pair)| (format!("{number:08}"), pair));
        // Only what is shown is evaluated: there may be ten thousand pairs.
        let (page, mut marker) = self.form.page()?.take(numbered.collect(), |(number, _)| number);
        let (mut results, mut last) = (Vec::new(), None);
        for (number, (action, resource)) in &page {
            let request = AccessRequest { action, resource, also_in: None, context: &context };
            let (decision, matches) =
                grants.explain(&principal, &request, resource_policy.as_ref());
            let boundary = grants.boundary.as_ref().map(|it| it.policy.decide(&request));
            if let Err(exhausted) = work::spend(LISTING_STEPS * (matches.len() + missing.len())) {
                marker = Some(last.map(Page::position).ok_or(exhausted)?);
                break;
            }
            let matched = matches.iter().filter_map(|it| sources.describe(it)).collect();
            results.push(result(&request, (decision, boundary), matched, &missing).into());
            last = Some(number.as_str());
        }
        Ok(Some(list_of("EvaluationResults", results, marker)))
    }

    /// A user of the account whom no policy can name.
    fn unnamed_caller(&self) -> Principal {
        Principal {
            kind: Kind::User(String::new()),
            arn: String::new(),
            source_arn: String::new(),
            ..Principal::root(self.control.iam.partition(), &self.control.settings.account)
        }
    }
}

impl Sources {
    /// Renames the policies, because a user and its groups may have policies of the same name.
    fn new(permissions: &mut Permissions, resource_policy: &str) -> Self {
        let mut sources = Self::default();
        let all = permissions.identity.iter_mut().chain(&mut permissions.boundary);
        for (number, (name, text)) in all.enumerate() {
            // A managed policy is named by its ARN. No other name has a slash.
            let (id, kind) = match name.rsplit_once('/') {
                Some((arn, id)) if arn.contains(":iam::aws:") => (id, "aws-managed"),
                Some((_, id)) => (id, "user-managed"),
                None => (name.as_str(), "none"),
            };
            sources.add(number.to_string(), (id, kind), text);
            *name = number.to_string();
        }
        sources.add(String::new(), (RESOURCE_POLICY, "resource"), resource_policy);
        sources
    }

    fn add(&mut self, name: String, (id, kind): (&str, &str), text: &str) {
        let Ok(document) = serde_json::from_str(text) else { return };
        for key in context_keys(&document) {
            self.keys.entry(key.to_ascii_lowercase()).or_insert_with(|| key.to_owned());
        }
        let source = json!({"SourcePolicyId": id, "SourcePolicyType": kind});
        self.policies.insert(name, (source, statement_positions(text)));
    }

    /// An item of `MatchedStatements`.
    fn describe(&self, matched: &Match) -> Option<Value> {
        let (source, positions) =
            self.policies.get(matched.policy.as_deref().unwrap_or_default())?;
        let mut statement = source.clone();
        if let Some((start, end)) = positions.get(matched.statement.number - 1) {
            statement["StartPosition"] = json!({"Line": start.line, "Column": start.column});
            statement["EndPosition"] = json!({"Line": end.line, "Column": end.column});
        }
        Some(statement)
    }
}

/// An item of `EvaluationResults`. `boundary` is the decision of the permissions boundary alone.
fn result(
    request: &AccessRequest<'_>,
    (decision, boundary): (Decision, Option<Decision>),
    matched: Vec<Value>,
    missing: &[&str],
) -> Members {
    let decision = match decision {
        Decision::Allowed => "allowed",
        Decision::ExplicitDeny => "explicitDeny",
        Decision::ImplicitDeny => "implicitDeny",
    };
    let boundary =
        boundary.map(|it| json!({"AllowedByPermissionsBoundary": it == Decision::Allowed}));
    let common = Members::new()
        .set("EvalResourceName", request.resource)
        .set("MatchedStatements", matched)
        .set("MissingContextValues", missing)
        .some("PermissionsBoundaryDecisionDetail", boundary);
    let specific = (request.resource != "*")
        .then(|| vec![common.clone().set("EvalResourceDecision", decision)]);
    common
        .set("EvalActionName", request.action)
        .set("EvalDecision", decision)
        .some("ResourceSpecificResults", specific)
}

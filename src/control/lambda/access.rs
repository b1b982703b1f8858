//! What calls for Lambda need: `lambda:{Operation}` on the function that they name, which the
//! function's own policy may allow as well (docs/aws-behaviour/control-plane.md#permissions).

use std::sync::Arc;

use serde_json::Value;

use super::Target;
use super::operations::{Operation, Route};
use crate::permissions::{Context, Permissions, entries, texts};
use crate::wire::Error;
use turnpike_catalog::keys;
use turnpike_functions::{Reference, policy};
use turnpike_iam::Caller;
use turnpike_identity::policy::ResourcePolicy;
use turnpike_model::function::LATEST;

/// Condition keys of Lambda's with the member of a request that has their value.
const MEMBERS: &[(&str, &str)] =
    &[("lambda:principal", "/Principal"), ("lambda:functionurlauthtype", "/FunctionUrlAuthType")];

impl Target<'_> {
    /// The call as its caller's policies see it.
    pub(super) fn permissions(
        &self,
        route: &Route,
        caller: Caller,
    ) -> Result<Arc<Permissions>, Error> {
        let named = match route.operation {
            Operation::GetAccountSettings | Operation::ListFunctions => None,
            Operation::CreateFunction => match self.body.text("FunctionName")? {
                Some(name) => {
                    self.check_region(route.operation, &name)?;
                    Some(self.functions.arn_scope().parse(&name, None)?)
                }
                None => None,
            },
            operation => {
                self.check_region(operation, route.first())?;
                let named = self.read(route.first())?;
                let qualifier = named.qualifier.filter(|_| operation.is_of_qualifier());
                Some(Reference { qualifier, ..named })
            }
        };
        let arn = |named: &Reference| self.arn(&named.name, named.qualifier.as_deref());
        let resource = named.as_ref().map_or_else(|| "*".to_owned(), arn);
        let mut needed = vec![(action(route.operation), resource.clone())];
        if route.operation == Operation::CreateFunction && self.body.has("Tags") {
            needed.push(("lambda:TagResource".to_owned(), resource.clone()));
        }
        let of_resource = match &named {
            Some(named) => self.policy_of(named)?,
            None => None,
        };
        let context = self.context(named, route.operation);
        Ok(Arc::new(Permissions { caller, resource, needed, of_resource, context }))
    }

    /// Rejects the ARN of a function in another region than the call's. Responses have ARNs of the
    /// cluster's region, so clients of all regions may use those, except to delete a function.
    fn check_region(&self, operation: Operation, function: &str) -> Result<(), Error> {
        let called = self.control.region_of(self.call);
        let mut scope = self.functions.arn_scope().clone();
        if operation == Operation::DeleteFunction {
            scope.region.clone_from(&called);
        }
        Ok(scope.check_region(function, &called)?)
    }

    /// The policy of a function, or of its version or alias.
    fn policy_of(&self, named: &Reference) -> Result<Option<ResourcePolicy>, Error> {
        let qualifier = named.qualifier.as_deref().filter(|qualifier| *qualifier != LATEST);
        let key = keys::function_policy(&named.name, qualifier);
        let Some(found) = self.control.catalog.read(|documents| documents.get(&key))? else {
            return Ok(None);
        };
        let arn = self.arn(&named.name, named.qualifier.as_deref());
        ResourcePolicy::parse(&policy::document(&found.value, &arn)).map(Some).map_err(|error| {
            tracing::error!(%error, function = %named.name, "a function's policy can't be read");
            Error::internal()
        })
    }

    /// What policies can ask about the call, and about the function.
    fn context(&self, named: Option<Reference>, operation: Operation) -> Context {
        let (catalog, call) = (self.control.catalog.clone(), self.call.clone());
        let tags = move || {
            let found = catalog.read(|it| it.get(&keys::function(&named.as_ref()?.name)).ok()?);
            serde_json::json!(found.map(|found| found.value.tags))
        };
        Box::new(move |key: &str| {
            // An event is nothing that a policy could ask about, nor is what an operation ignores.
            let has_member = match key {
                "lambda:principal" | "lambda:functionurlauthtype" => {
                    operation == Operation::AddPermission
                }
                _ => operation.has_tags(),
            };
            let body = || match has_member {
                true => serde_json::from_slice::<Value>(&call.body).unwrap_or_default(),
                false => Value::Null,
            };
            if let Some(name) = key.strip_prefix("aws:resourcetag/") {
                return entries(&tags(), name);
            }
            if let Some(name) = key.strip_prefix("aws:requesttag/") {
                return entries(&body()["Tags"], name);
            }
            if key == "aws:tagkeys" {
                let body = body();
                let given = body["Tags"].as_object().into_iter().flatten();
                let removed = call.parameters("tagKeys").into_iter().filter(|_| has_member);
                return given.map(|(name, _)| name.clone()).chain(removed).collect();
            }
            let member = MEMBERS.iter().find(|(known, _)| *known == key);
            member.map(|(_, path)| texts(&body(), path)).unwrap_or_default()
        })
    }
}

/// The action that an operation is. All but one way to invoke a function are the same action.
fn action(operation: Operation) -> String {
    match operation {
        Operation::Invoke | Operation::InvokeWithResponseStream => {
            "lambda:InvokeFunction".to_owned()
        }
        other => format!("lambda:{other:?}"),
    }
}

//! What calls for Lambda need: `lambda:{Operation}` on the function that they name, which the
//! function's own policy may allow as well (docs/internals/aws/control-plane.md#permissions).

use std::sync::Arc;

use super::Target;
use turnpike_catalog::keys;
use turnpike_control::access::{Need, Needs};
use turnpike_control::wire::Error;
use turnpike_functions::{Reference, policy};
use turnpike_identity::policy::ResourcePolicy;
use turnpike_model::arn;
use turnpike_model::function::LATEST;

impl Target<'_> {
    pub(super) fn account(&self) -> Needs {
        Ok(vec![self.context.need("*")])
    }

    pub(super) fn new_function(&self) -> Needs {
        let Some(name) = self.body.text("FunctionName")? else { return self.account() };
        self.check_region(&name)?;
        let need = self.need(&self.read_new_name(&name)?)?;
        self.with_layer_needs(need.and_if(self.body.has("Tags"), "lambda:TagResource"))
    }

    /// The function in the path, whichever version or alias the call names.
    pub(super) fn function(&self) -> Needs {
        self.with_layer_needs(vec![self.need(&Reference { qualifier: None, ..self.named()? })?])
    }

    /// The function in the path, with its version or alias.
    pub(super) fn qualified(&self) -> Needs {
        Ok(vec![self.need(&self.named()?)?])
    }

    fn named(&self) -> Result<Reference, Error> {
        self.check_region(self.context.first())?;
        self.read(self.context.first())
    }

    /// Members that an operation ignores are not values of condition keys.
    pub(super) fn need(&self, named: &Reference) -> Result<Need, Error> {
        let need = self.context.need(self.arn(&named.name, named.qualifier.as_deref()));
        let mut need = need.also_in(&self.control.settings.region);
        need.policy = self.policy_of(named)?.map(Arc::new);
        let change = self.tag_changes()?;
        if self.context.operation() == "AddPermission" {
            need = need
                .with_key("lambda:principal", self.body.text("Principal")?)
                .with_key("lambda:functionurlauthtype", self.body.text("FunctionUrlAuthType")?);
        }
        let found = self.control.catalog.get(&keys::function(&named.name))?;
        Ok(need.with_tag_change(&found.map(|it| it.value.tags).unwrap_or_default(), &change))
    }

    /// Rejects the ARN of a function in another region than the call's. Responses have ARNs of the
    /// function's region, so clients of all regions may use those and the cluster's, except to delete
    /// a function.
    pub(super) fn check_region(&self, function: &str) -> Result<(), Error> {
        let called = self.control.region_of(self.call);
        let own = self.functions.arn_scope();
        let named = own.parse(function, None);
        let mut scope = named.map_or_else(|_| own.clone(), |it| self.functions.scope_of(&it.name));
        if self.context.operation() == "DeleteFunction" {
            scope.region.clone_from(&called);
        } else if own.check_region(function, &called).is_ok() {
            return Ok(());
        }
        Ok(scope.check_region(function, &called)?)
    }

    /// Whether an ARN refers to the layer version or mapping whose own ARN is `own`. It may also have
    /// the region of the call or of the cluster.
    pub(super) fn refers_to(&self, given: &str, own: &str) -> bool {
        let called = self.control.region_of(self.call);
        let regions = [called.as_str(), self.control.settings.region.as_str()];
        given == own || regions.iter().any(|it| arn::in_region(own, it).as_deref() == Some(given))
    }

    /// The policy of a function, or of its version or alias.
    fn policy_of(&self, named: &Reference) -> Result<Option<ResourcePolicy>, Error> {
        let qualifier = named.qualifier.as_deref().filter(|qualifier| *qualifier != LATEST);
        let key = keys::function_policy(&named.name, qualifier);
        let Some(found) = self.control.catalog.get(&key)? else {
            return Ok(None);
        };
        let arn = self.arn(&named.name, named.qualifier.as_deref());
        ResourcePolicy::parse(&policy::document(&found.value, &arn)).map(Some).map_err(|error| {
            tracing::error!(%error, function = %named.name, "failed to parse a function's policy");
            Error::internal()
        })
    }
}

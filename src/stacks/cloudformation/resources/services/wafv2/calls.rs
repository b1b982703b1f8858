//! Calls of the cluster's WAFv2 service.

use serde_json::Value;

use crate::client::{Request, json_call};
use crate::handler::Step;
use crate::stack::Status;
use turnpike_catalog::keys;
use turnpike_control::wire::Error;
use turnpike_model::waf::{ROLLBACK, parse_arn};

/// The request of an operation.
pub(super) fn call(action: &str, input: &Value) -> Request {
    json_call("wafv2", &format!("AWSWAF_20190729.{action}"), input)
}

/// Makes a call that only reads.
pub(super) async fn read(step: &Step<'_>, action: &str, input: &Value) -> Result<Value, Error> {
    step.read(call(action, input)).await
}

/// Makes a change, unless the step has already committed it.
pub(super) async fn change(step: &Step<'_>, action: &str, input: &Value) -> Result<(), Error> {
    let mut request = call(action, input);
    if step.context.stack.status == Status::UpdateRollbackInProgress {
        request = request.header(ROLLBACK, "true");
    }
    step.change(request).await
}

/// Returns `true` if the ARN names one of the cluster's resources. This needs no permission,
/// because it only selects the service that then authorizes the call.
pub(super) fn is_in_cluster(step: &Step<'_>, arn: &str) -> bool {
    parse_arn(arn).is_some_and(|(kind, id)| {
        let key = keys::waf_resource(kind.as_str(), id);
        step.context.stacks.store.catalog.read(|documents| documents.exists(&key))
    })
}

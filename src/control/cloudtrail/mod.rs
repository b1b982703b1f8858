//! AWS CloudTrail: the history of events, and trails that deliver them as files.
//!
//! Source: the service model `cloudtrail/2013-11-01`.

mod lookups;
mod trails;

use serde_json::{Map, Value};

use super::access::Conditions;
use super::service::Service;
use super::wire::aws_json::{self, told};
use super::wire::typed::Typed;
use super::wire::{Answer, Call, Error};
use super::{Control, repeated};
use turnpike_iam::Caller;
use turnpike_identity::sigv4;

/// This service.
pub(super) const SERVICE: Service = Service {
    signature: sigv4::Service { name: "cloudtrail", skew_minutes: 5 },
    is_meant: |call| operation(call).is_some(),
    body: super::service::json_body,
    operation: |call| operation(call).map(str::to_owned),
    answer: |control, call, caller| Box::pin(answer(control, call, caller)),
    refuse: |_, error| aws_json::refuse(error, |code| code),
};

/// SDKs name the service with its package or without.
fn operation(call: &Call) -> Option<&str> {
    let prefixes =
        ["CloudTrail_20131101.", "com.amazonaws.cloudtrail.v20131101.CloudTrail_20131101."];
    prefixes.iter().find_map(|prefix| aws_json::operation(call, prefix))
}

async fn answer(control: &Control, call: &Call, caller: &Caller) -> Result<Answer, Error> {
    let members: Map<String, Value> = serde_json::from_slice(&call.body)
        .map_err(|error| Error::serialization(error.to_string()))?;
    let operation = operation(call).unwrap_or_default();
    let target = Target { control, call, caller, operation, input: Typed(members.into()) };
    let output = repeated(async || {
        control.catalog.fresh().await?;
        match operation {
            "LookupEvents" => target.look_up().await,
            "ListPublicKeys" => target.list_public_keys(),
            "CreateTrail" | "UpdateTrail" => target.put_trail().await,
            "DeleteTrail" | "StartLogging" | "StopLogging" | "AddTags" | "RemoveTags" => {
                target.change_trail().await
            }
            "GetTrail" | "GetTrailStatus" | "GetEventSelectors" | "GetInsightSelectors" => {
                target.get_trail()
            }
            "DescribeTrails" | "ListTrails" => target.list_trails(),
            "ListTags" => target.list_tags(),
            other => Err(told(
                "UnsupportedOperationException",
                format!("Turnpike has no operation {other} of CloudTrail."),
            )),
        }
    });
    output.await.map(aws_json::answer)
}

/// A call that has found its operation.
struct Target<'a> {
    control: &'a Control,
    call: &'a Call,
    caller: &'a Caller,
    operation: &'a str,
    input: Typed,
}

impl Target<'_> {
    fn authorize(&self, resource: &str, conditions: &Conditions) -> Result<(), Error> {
        self.control.authorize(
            self.caller,
            &format!("cloudtrail:{}", self.operation),
            resource,
            conditions,
        )
    }
}

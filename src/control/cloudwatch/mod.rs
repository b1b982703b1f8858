//! Amazon CloudWatch: metrics and alarms.
//!
//! Source: the service model `cloudwatch/2010-08-01`.

mod alarm_lists;
mod alarms;
mod metrics;
mod protocol;

use serde_json::{Value, json};

use super::access::Conditions;
use super::bodies::{Expected, Format};
use super::service::Service;
use super::wire::aws_json::told;
use super::wire::typed::Typed;
use super::wire::{Answer, Call, Error, MAX_BODY, Page};
use super::{Control, repeated};
use protocol::Protocol;
use turnpike_iam::Caller;
use turnpike_identity::sigv4;

/// This service.
pub(super) const SERVICE: Service = Service {
    signature: sigv4::Service { name: "monitoring", skew_minutes: 15 },
    is_meant: |call| Protocol::of(call).is_some(),
    body: expected_body,
    operation: |call| Protocol::of(call)?.operation(call),
    answer: |control, call, caller| Box::pin(answer(control, call, caller)),
    refuse: |call, error| Protocol::of(call).unwrap_or(Protocol::Json).refuse(call, error),
};

fn expected_body(head: &Call) -> Expected {
    let format = match Protocol::of(head) {
        Some(Protocol::Query) => Format::CompressedForm,
        Some(Protocol::Cbor) => Format::CompressedCbor,
        Some(Protocol::Json) | None => Format::CompressedJson,
    };
    Expected::new(format, MAX_BODY)
}

/// The members of a call, if it is for this service and can be read.
pub(super) fn members(call: &Call) -> Option<Value> {
    Protocol::of(call)?.input(call).ok()
}

async fn answer(control: &Control, call: &Call, caller: &Caller) -> Result<Answer, Error> {
    let protocol = Protocol::of(call).unwrap_or(Protocol::Json);
    let operation = &protocol.operation(call).unwrap_or_default();
    let target = Target { control, call, caller, operation, input: Typed(protocol.input(call)?) };
    // Metrics need no majority of the cluster.
    let output = match operation.as_str() {
        "ListMetrics" => target.list_metrics().await,
        "GetMetricStatistics" => target.get_statistics().await,
        "GetMetricData" => target.get_data().await,
        "PutMetricData" => target.put_data().await,
        _ => repeated(async || target.of_alarms().await).await,
    };
    Ok(protocol.answer(call, operation, output?))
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
    async fn of_alarms(&self) -> Result<Value, Error> {
        self.control.catalog.fresh().await?;
        let edit = match self.operation {
            "DescribeAlarms" => return self.describe_alarms(),
            "DescribeAlarmsForMetric" => return self.describe_for_metric(),
            "DescribeAlarmHistory" => return self.describe_history(),
            "ListTagsForResource" => return self.list_tags(),
            "PutMetricAlarm" | "PutCompositeAlarm" => self.put_alarm(),
            "DeleteAlarms" => self.delete_alarms(),
            "SetAlarmState" => self.set_state(),
            "EnableAlarmActions" => self.switch_actions(true),
            "DisableAlarmActions" => self.switch_actions(false),
            "TagResource" | "UntagResource" => self.change_tags(),
            other => Err(told(
                "InvalidAction",
                format!("Turnpike has no operation {other} of CloudWatch."),
            )),
        };
        self.control.catalog.commit(edit?).await?;
        Ok(json!({}))
    }

    fn authorize(&self, resource: &str, conditions: &Conditions) -> Result<(), Error> {
        self.control.authorize(
            self.caller,
            &format!("cloudwatch:{}", self.operation),
            resource,
            conditions,
        )
    }

    /// The page of this size that `NextToken` asks for.
    fn page(&self, size: usize) -> Result<Page, Error> {
        Page::behind(self.input.get::<String>("NextToken")?.as_deref(), size)
            .ok_or_else(invalid_token)
    }

    /// Whether `ScanBy` wants the oldest first.
    fn is_ascending(&self) -> bool {
        self.input.0["ScanBy"] == "TimestampAscending"
    }
}

fn invalid_token() -> Error {
    told("InvalidNextToken", "The value of NextToken is not valid.")
}

impl From<turnpike_cloudwatch::Error> for Error {
    fn from(error: turnpike_cloudwatch::Error) -> Self {
        match error {
            turnpike_cloudwatch::Error::Invalid(why) => Self::validation(why),
            turnpike_cloudwatch::Error::Unavailable(why) => Self::unavailable(why.to_owned()),
            turnpike_cloudwatch::Error::Catalog(error) => error.into(),
        }
    }
}

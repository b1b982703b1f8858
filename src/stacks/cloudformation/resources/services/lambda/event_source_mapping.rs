//! `AWS::Lambda::EventSourceMapping`.

use serde_json::{Value, json};

use super::{require_functions, tag_calls, tagging};
use crate::Stacks;
use crate::client::{Request, segment};
use crate::handler::{Declared, Handler, Step};
use crate::resources::services::calls::{Part, update};
use crate::resources::services::properties::{merged, or_defaults, pick, refuse, shown};
use crate::resources::tags;
use crate::template::text;
use turnpike_control::wire::{Error, tag_list};

const PATH: &str = "/2015-03-31/event-source-mappings";
const UNSUPPORTED: &str = "AmazonManagedKafkaEventSourceConfig DocumentDBEventSourceConfig \
    KmsKeyArn LoggingConfig ProvisionedPollerConfig Queues SelfManagedEventSource \
    SelfManagedKafkaEventSourceConfig SourceAccessConfigurations Topics";
/// The properties that the operations take and return under the same names, and can update.
const SETTINGS: &str = "BatchSize BisectBatchOnFunctionError DestinationConfig FilterCriteria \
    FunctionResponseTypes MaximumBatchingWindowInSeconds MaximumRecordAgeInSeconds \
    MaximumRetryAttempts MetricsConfig ParallelizationFactor ScalingConfig TumblingWindowInSeconds";

pub(crate) struct EventSourceMapping;

impl Handler for EventSourceMapping {
    const NAME: &str = "AWS::Lambda::EventSourceMapping";
    const PROPERTIES: &str = "AmazonManagedKafkaEventSourceConfig:json BatchSize:int \
        BisectBatchOnFunctionError:bool DestinationConfig:{OnFailure:{Destination}} \
        DocumentDBEventSourceConfig:json Enabled:bool EventSourceArn^ \
        FilterCriteria:{Filters:[{Pattern}]} FunctionName! FunctionResponseTypes:[text] KmsKeyArn \
        LoggingConfig:json MaximumBatchingWindowInSeconds:int MaximumRecordAgeInSeconds:int \
        MaximumRetryAttempts:int MetricsConfig:{Metrics:[text]} ParallelizationFactor:int \
        ProvisionedPollerConfig:json Queues:[text] ScalingConfig:{MaximumConcurrency:int} \
        SelfManagedEventSource^:json SelfManagedKafkaEventSourceConfig:json \
        SourceAccessConfigurations:json StartingPosition^ StartingPositionTimestamp^:number \
        Tags:tags Topics:[text] TumblingWindowInSeconds:int";
    const ATTRIBUTES: &str = "EventSourceMappingArn Id";

    fn check(stacks: &Stacks, declared: &Declared<'_>) -> Result<(), Error> {
        require_functions(stacks, declared)?;
        refuse(declared, UNSUPPORTED)
    }

    async fn create(step: &Step<'_>) -> Result<(), Error> {
        let properties = &step.properties;
        let mut input =
            pick(properties, "EventSourceArn StartingPosition StartingPositionTimestamp");
        input["Tags"] = json!(tags::of(properties));
        let request = Request::new("POST", PATH).json(&merged(input, &settings(properties)));
        step.made(step.create(request, "eventsources").await?);
        step.set("Id", step.id());
        let found = step.read(about(step, "GET")).await?;
        step.set("EventSourceMappingArn", found["EventSourceMappingArn"].clone());
        Ok(())
    }

    async fn update(step: &Step<'_>, old: &Value) -> Result<(), Error> {
        update(step, old, parts).await
    }

    async fn delete(step: &Step<'_>) -> Result<(), Error> {
        step.change(about(step, "DELETE")).await
    }

    async fn read(step: &Step<'_>) -> Result<Option<Value>, Error> {
        let found = step.read(about(step, "GET")).await?;
        let mut actual = shown(&found, SETTINGS);
        actual["Enabled"] = json!(found["State"] == "Enabled");
        let listing = tagging("GET", text(&step.attribute("EventSourceMappingArn")));
        actual["Tags"] = tag_list(&tags::of(&step.read(listing).await?));
        Ok(Some(actual))
    }
}

fn about(step: &Step<'_>, method: &str) -> Request {
    Request::new(method, format!("{PATH}/{}", segment(&step.id())))
}

/// All settings, with defaults, so that an update resets the properties that were removed.
fn settings(properties: &Value) -> Value {
    let common = json!({
        "Enabled": true,
        "FilterCriteria": {},
        "FunctionResponseTypes": [],
        "MaximumBatchingWindowInSeconds": 0,
        "MetricsConfig": {},
    });
    let own = match properties["StartingPosition"] {
        Value::Null => json!({"BatchSize": 10, "ScalingConfig": {}}),
        _ => json!({
            "BatchSize": 100,
            "BisectBatchOnFunctionError": false,
            "DestinationConfig": {},
            "MaximumRecordAgeInSeconds": -1,
            "MaximumRetryAttempts": -1,
            "ParallelizationFactor": 1,
        }),
    };
    let declared = merged(pick(properties, "FunctionName"), &pick(properties, SETTINGS));
    merged(declared, &or_defaults(properties, &merged(common, &own)))
}

fn parts(step: &Step<'_>, properties: &Value) -> Vec<Part> {
    let mut parts = tag_calls(text(&step.attribute("EventSourceMappingArn")), properties);
    parts.push(Part::always(about(step, "PUT").json(&settings(properties))));
    parts
}

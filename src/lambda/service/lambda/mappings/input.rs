//! Reads and validates the members of CreateEventSourceMapping and UpdateEventSourceMapping.

use crate::lambda::errors::invalid;
use crate::lambda::unsupported::first_set;
use turnpike_control::wire::{Error, Input};
use turnpike_events::mapping::{Settings, Start};
use turnpike_events::pattern::Pattern;
use turnpike_events::source::{Kind, Resource};

/// Maximum number of filters: the highest quota that AWS grants.
const MAX_FILTERS: usize = 10;
/// Maximum length of a pattern, in characters.
const MAX_PATTERN: usize = 4096;
/// Maximum size of a batch of messages without a batching window.
const MAX_IMMEDIATE_BATCH: u32 = 10;
/// Members that are rejected unless they are empty.
const UNSUPPORTED: &str = "AmazonManagedKafkaEventSourceConfig \
    DocumentDBEventSourceConfig KMSKeyArn LoggingConfig ProvisionedPollerConfig Queues \
    SelfManagedEventSource SelfManagedKafkaEventSourceConfig SourceAccessConfigurations Topics \
    TumblingWindowInSeconds";
/// Members that a queue's mapping rejects unless they are empty.
const OF_STREAMS: &str = "BisectBatchOnFunctionError DestinationConfig MaximumRecordAgeInSeconds \
    MaximumRetryAttempts ParallelizationFactor StartingPosition StartingPositionTimestamp";

/// The source's ARN, as given and parsed.
pub(super) fn source(body: &Input) -> Result<(String, Resource), Error> {
    reject_unsupported(body)?;
    let arn = body.text("EventSourceArn")?.ok_or_else(|| invalid("Unrecognized event source."))?;
    let resource = Resource::parse(&arn).filter(|it| it.kind != Kind::Topic).ok_or_else(|| {
        invalid(
            "Unrecognized event source. EventSourceArn must be the ARN of an SQS queue, a Kinesis \
             data stream or a DynamoDB stream.",
        )
    })?;
    Ok((arn, resource))
}

/// `now` is in milliseconds since 1970.
pub(super) fn start(body: &Input, source: &Resource, now: i64) -> Result<Option<Start>, Error> {
    if source.kind == Kind::Queue {
        return Ok(None);
    }
    let position = body.text("StartingPosition")?;
    let reason = match (position.as_deref(), body.double("StartingPositionTimestamp")?) {
        (None, _) => {
            "1 validation error detected: Value null at 'startingPosition' failed to satisfy \
             constraint: Member must not be null."
        }
        (Some("LATEST"), None) => return Ok(Some(Start::Latest)),
        (Some("TRIM_HORIZON"), None) => return Ok(Some(Start::TrimHorizon)),
        (Some("AT_TIMESTAMP"), _) if source.kind == Kind::DynamoDb => {
            let arn = body.text("EventSourceArn")?.unwrap_or_default();
            return Err(invalid(format!("Unsupported starting position for arn type: {arn}")));
        }
        (Some("AT_TIMESTAMP"), Some(time)) if (0.0..=now as f64 / 1000.0).contains(&time) => {
            return Ok(Some(Start::At(time)));
        }
        (Some("AT_TIMESTAMP"), _) => {
            "AT_TIMESTAMP requires a StartingPositionTimestamp in the past."
        }
        _ => "StartingPositionTimestamp requires the StartingPosition AT_TIMESTAMP.",
    };
    Err(invalid(reason))
}

/// AWS's defaults.
pub(super) fn defaults(source: &Resource) -> Settings {
    let batch_size = if source.kind == Kind::Queue { 10 } else { 100 };
    Settings { enabled: true, batch_size, parallelization: 1, ..Settings::default() }
}

/// Applies the members of a request to settings.
pub(super) fn settings(body: &Input, source: &Resource, old: Settings) -> Result<Settings, Error> {
    reject_unsupported(body)?;
    let foreign = if source.kind == Kind::Queue { OF_STREAMS } else { "ScalingConfig" };
    if let Some(name) = first_set(body, foreign) {
        return Err(not_for_source(&name));
    }
    let mut new = old;
    read_numbers(body, &mut new)?;
    new.enabled = body.boolean("Enabled")?.unwrap_or(new.enabled);
    new.bisects = body.boolean("BisectBatchOnFunctionError")?.unwrap_or(new.bisects);
    if let Some(types) = body.texts("FunctionResponseTypes")? {
        new.reports_failures = !types.is_empty();
    }
    if let Some(config) = body.object("MetricsConfig")? {
        let metrics = config.texts("Metrics")?.unwrap_or_default();
        if let Some(metric) = metrics.iter().find(|metric| *metric != "EventCount") {
            return Err(invalid(format!(
                "The metric {metric} requires a Kafka source. Use EventCount."
            )));
        }
        new.publishes_counts = !metrics.is_empty();
    }
    if let Some(criteria) = body.object("FilterCriteria")? {
        new.filters = filters(&criteria)?;
    }
    if let Some(config) = body.object("DestinationConfig")? {
        new.on_failure = destination(&config)?;
    }
    let is_large = source.kind == Kind::Queue && new.batch_size > MAX_IMMEDIATE_BATCH;
    if source.is_fifo() && (is_large || new.window > 0) {
        Err(invalid("FIFO queues allow a BatchSize of at most 10, and no batching window."))
    } else if is_large && new.window == 0 {
        Err(invalid(
            "Maximum batch window in seconds must be greater than 0 if maximum batch size is \
             greater than 10",
        ))
    } else {
        Ok(new)
    }
}

fn read_numbers(body: &Input, new: &mut Settings) -> Result<(), Error> {
    // The inner `None` stands for -1, which means that there is no limit.
    let read = |from: &Input, name: &str| {
        Ok::<_, Error>(from.integer(name)?.map(|number| u32::try_from(number).ok()))
    };
    new.batch_size = read(body, "BatchSize")?.flatten().unwrap_or(new.batch_size);
    new.window = read(body, "MaximumBatchingWindowInSeconds")?.flatten().unwrap_or(new.window);
    let factor = read(body, "ParallelizationFactor")?;
    new.parallelization = factor.flatten().unwrap_or(new.parallelization);
    new.max_retries = read(body, "MaximumRetryAttempts")?.unwrap_or(new.max_retries);
    new.max_age = read(body, "MaximumRecordAgeInSeconds")?.unwrap_or(new.max_age);
    if let Some(scaling) = body.object("ScalingConfig")? {
        new.max_concurrency = read(&scaling, "MaximumConcurrency")?.flatten();
    }
    match new.max_age {
        Some(..60) => Err(invalid("MaximumRecordAgeInSeconds must be -1, or from 60 to 604800.")),
        _ => Ok(()),
    }
}

fn filters(criteria: &Input) -> Result<Vec<String>, Error> {
    let filters = criteria.objects("Filters")?;
    if filters.len() > MAX_FILTERS {
        return Err(invalid(format!("FilterCriteria may have at most {MAX_FILTERS} filters.")));
    }
    let pattern = |filter: &Input| {
        let text = filter.text("Pattern")?.unwrap_or_default();
        let checked = match text.chars().count() {
            ..=MAX_PATTERN => Pattern::parse(&text).map(drop),
            _ => Err(format!("expected at most {MAX_PATTERN} characters")),
        };
        checked
            .map_err(|reason| invalid(format!("Invalid filter pattern definition: {reason}.")))?;
        Ok(text)
    };
    filters.iter().map(pattern).collect()
}

fn destination(config: &Input) -> Result<Option<String>, Error> {
    let arn = config.object("OnFailure")?.unwrap_or_default().non_empty("Destination")?;
    let is_supported = |it: Resource| matches!(it.kind, Kind::Queue | Kind::Topic) && !it.is_fifo();
    if arn.as_deref().is_some_and(|arn| !Resource::parse(arn).is_some_and(is_supported)) {
        return Err(invalid(
            "DestinationConfig.OnFailure.Destination must be the ARN of a standard SQS queue or \
             SNS topic. Turnpike does not support S3 destinations.",
        ));
    }
    Ok(arn)
}

fn not_for_source(name: &str) -> Error {
    invalid(format!("Unsupported {name} parameter for given event source mapping type."))
}

fn reject_unsupported(body: &Input) -> Result<(), Error> {
    if first_set(body, "DestinationConfig/OnSuccess").is_some() {
        return Err(not_for_source("DestinationConfig"));
    }
    first_set(body, UNSUPPORTED).map_or(Ok(()), |name| {
        Err(invalid(format!(
            "Turnpike does not support {name} in event source mappings. Remove it."
        )))
    })
}

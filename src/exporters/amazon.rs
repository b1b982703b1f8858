//! Sends to Amazon's own CloudWatch Logs, Firehose and X-Ray, with the node's credentials.

use std::sync::Arc;

use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;
use http::{Method, StatusCode};
use serde_json::{Value, json};

use crate::delivery::{Exporter, Failure, TIMEOUT};
use crate::xray;
use turnpike_aws::client::{As, Aws, Input, Place, is_name_byte, retry_after};
use turnpike_aws::protocol::ServiceError;
use turnpike_http::client::http1::{Call, Client};
use turnpike_http::{Body, Known};
use turnpike_model::logs::DAY;
use turnpike_observe::log_event::{LogEvent, by_destination};
use turnpike_observe::spans::Sampled;

/// Maximum length of a response, in bytes.
const MAX_ANSWER: u64 = 1 << 20;
/// Maximum number of records in a call of Firehose.
const MAX_RECORDS: usize = 500;
/// Maximum number of segments in a call of X-Ray.
const MAX_SEGMENTS: usize = 50;
/// What AWS wants the names of delivery streams for access logs to begin with. So whoever may
/// change a stage can't write to other streams by the node's rights.
const STREAM_PREFIX: &str = "amazon-apigateway-";

/// A client of one service.
pub(crate) struct Service {
    pub(crate) aws: Aws,
    pub(crate) client: Client,
    pub(crate) place: Place,
}

impl Service {
    /// Calls an operation in the JSON protocol.
    async fn call(
        &self,
        place: &Place,
        operation: &'static str,
        input: Value,
    ) -> Result<Value, Failure> {
        self.send(place, self.aws.call(place, &Input::Json(operation, input), TIMEOUT)?).await
    }

    /// The text of a refusal has the error's type.
    async fn send(&self, place: &Place, mut call: Call) -> Result<Value, Failure> {
        self.aws.sign(&mut call, &place.service, &place.region, As::Node).await?;
        let answer = self.client.send(call).await?;
        let body = answer.body.whole(MAX_ANSWER).await?;
        if answer.status.is_success() {
            return Ok(serde_json::from_slice(&body).unwrap_or_default());
        }
        let (status, kind) = (answer.status.as_u16(), answer.headers.last_text(Known::ErrorType));
        let kind = ServiceError::parse(status, kind, &body).code;
        let why = format!("status {status} {kind}");
        let is_busy = answer.status == StatusCode::TOO_MANY_REQUESTS
            || ["Throttl", "OperationAborted"].iter().any(|word| kind.contains(word));
        if answer.status.is_server_error() || is_busy {
            return Err(Failure::Transient(
                why,
                retry_after(|name| answer.headers.last_text(name)),
            ));
        }
        Err(Failure::Permanent(why))
    }
}

fn is_refused(result: &Result<Value, Failure>, kind: &str) -> bool {
    matches!(result, Err(Failure::Permanent(why)) if why.contains(kind))
}

/// CloudWatch Logs, where groups and streams get the names that they have here.
pub(crate) struct CloudWatch {
    pub(crate) service: Service,
    pub(crate) node: u64,
}

impl Exporter<LogEvent> for CloudWatch {
    /// A call takes events of one stream, in order, that span less than a day.
    fn split(&self, mut batch: Vec<LogEvent>) -> Vec<Vec<LogEvent>> {
        batch.retain(|event| event.destination.firehose.is_none() && !event.message.is_empty());
        batch.sort_by_key(|event| event.timestamp);
        let days = batch.chunk_by(|a, b| a.timestamp / DAY == b.timestamp / DAY);
        days.flat_map(|day| by_destination(day.to_vec())).collect()
    }

    async fn send(&self, events: &[LogEvent]) -> Result<usize, Failure> {
        let call = |operation, input| self.service.call(&self.service.place, operation, input);
        let to = &events[0].destination;
        let stream = json!({"logGroupName": to.group, "logStreamName": to.stream_on(self.node)});
        let mut input = stream.clone();
        input["logEvents"] = events
            .iter()
            .map(|it| json!({"timestamp": it.timestamp, "message": it.message}))
            .collect();
        let put = call("PutLogEvents", input).await;
        if !is_refused(&put, "ResourceNotFound") {
            return Ok(rejected(&put?["rejectedLogEventsInfo"], events.len()));
        }
        // The stream first: the node may lack the right to create a group that is there.
        let mut created = call("CreateLogStream", stream.clone()).await;
        if is_refused(&created, "ResourceNotFound") {
            created = call("CreateLogGroup", json!({"logGroupName": to.group})).await;
            if created.is_ok() {
                created = call("CreateLogStream", stream).await;
            }
        }
        if !is_refused(&created, "ResourceAlreadyExists") {
            created?;
        }
        Err(Failure::Transient("the log stream did not exist yet".to_owned(), None))
    }
}

fn rejected(info: &Value, sent: usize) -> usize {
    let index = |name: &str| info[name].as_u64().map(|index| sent.min(index as usize));
    let old = index("tooOldLogEventEndIndex").max(index("expiredLogEventEndIndex"));
    old.unwrap_or(0) + sent - index("tooNewLogEventStartIndex").unwrap_or(sent)
}

/// Firehose, for the access logs of stages that name a delivery stream.
pub(crate) struct Firehose(pub(crate) Service);

impl Exporter<LogEvent> for Firehose {
    fn split(&self, mut batch: Vec<LogEvent>) -> Vec<Vec<LogEvent>> {
        batch.retain(|event| event.destination.firehose.is_some());
        by_destination(batch)
            .iter()
            .flat_map(|list| list.chunks(MAX_RECORDS))
            .map(<[_]>::to_vec)
            .collect()
    }

    async fn send(&self, events: &[LogEvent]) -> Result<usize, Failure> {
        let (region, name) = events[0].destination.firehose.clone().unwrap_or_default();
        // The region becomes a part of the host that is called.
        let is_region =
            !region.is_empty() && region.bytes().all(|byte| is_name_byte(byte) && byte != b'.');
        if !is_region || !name.starts_with(STREAM_PREFIX) {
            return Err(Failure::Permanent(format!(
                "the stream's ARN must include a region and a name that matches {STREAM_PREFIX}*"
            )));
        }
        let records =
            events.iter().map(|it| json!({"Data": BASE64.encode(format!("{}\n", it.message))}));
        let input = json!({"DeliveryStreamName": name, "Records": records.collect::<Value>()});
        let place = Place { region, service: self.0.place.service.clone() };
        let answer = self.0.call(&place, "PutRecordBatch", input).await?;
        Ok(answer["FailedPutCount"].as_u64().unwrap_or(0) as usize)
    }
}

/// X-Ray's `PutTraceSegments`.
pub(crate) struct XRay(pub(crate) Service);

impl Exporter<Arc<Sampled>> for XRay {
    fn split(&self, batch: Vec<Arc<Sampled>>) -> Vec<Vec<Arc<Sampled>>> {
        batch.chunks(MAX_SEGMENTS).map(<[_]>::to_vec).collect()
    }

    async fn send(&self, requests: &[Arc<Sampled>]) -> Result<usize, Failure> {
        let documents: Vec<_> = requests.iter().map(|it| xray::segment(it).to_string()).collect();
        let body = Body::Whole(json!({"TraceSegmentDocuments": documents}).to_string().into());
        let path = Input::Get("TraceSegments".to_owned(), Vec::new());
        let mut call =
            Call { method: Method::POST, body, ..self.0.aws.call(&self.0.place, &path, TIMEOUT)? };
        call.headers.append_text(Known::ContentType, "application/json");
        let answer = self.0.send(&self.0.place, call).await?;
        Ok(answer["UnprocessedTraceSegments"].as_array().map_or(0, Vec::len))
    }
}

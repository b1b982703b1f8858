//! The operations of Kinesis data streams and DynamoDB streams, behind one interface.

use std::rc::Rc;
use std::time::Duration;

use serde_json::{Value, json};

use crate::remote::{Failure, Remote, Reservation, string, take_list};
use crate::source::{Kind, Resource};

/// Maximum number of shards of a stream, open and closed.
pub(crate) const MAX_SHARDS: usize = 4000;
/// Maximum number of pages of a listing.
const MAX_PAGES: usize = 200;
/// Pause between the pages of a listing: DynamoDB allows 10 calls per second.
const PAGE_PAUSE: Duration = Duration::from_millis(150);
/// Number of records that a read requests, at least: DynamoDB's limit.
pub(crate) const PAGE: usize = 1000;
/// The time for which every stream keeps its records, at least.
pub(crate) const MIN_RETENTION: Duration = Duration::from_secs(24 * 3600);

/// A stream.
pub(crate) struct Stream {
    remote: Remote,
    pub(crate) resource: Resource,
}

/// A shard in a listing.
#[derive(Clone, Debug)]
pub(crate) struct Shard {
    pub(crate) id: String,
    /// The shards whose records precede this shard's.
    pub(crate) parents: Vec<String>,
    /// Whether the shard takes no further records.
    pub(crate) is_closed: bool,
}

/// A position in a shard.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Position {
    Oldest,
    Latest,
    /// A time in seconds since 1970. Only Kinesis supports it.
    At(f64),
    /// The record with this sequence number.
    Record(String),
    /// The record after this sequence number.
    After(String),
}

/// The result of one read.
pub(crate) struct Page {
    pub(crate) records: Vec<Value>,
    /// The iterator for the next read; `None` at the end of a closed shard.
    pub(crate) next: Option<String>,
    /// The distance from the end of the shard in milliseconds. Only Kinesis reports it.
    pub(crate) behind: Option<u64>,
    pub(crate) memory: Rc<Reservation>,
}

impl Stream {
    pub(crate) fn new(remote: Remote, resource: Resource) -> Self {
        Self { remote, resource }
    }

    pub(crate) fn is_kinesis(&self) -> bool {
        self.resource.kind == Kind::Kinesis
    }

    /// Whether the endpoint is an emulator's.
    pub(crate) fn is_emulated(&self) -> bool {
        let endpoint = self.remote.aws().endpoint(self.service(), &self.resource.region);
        endpoint.is_ok_and(|endpoint| endpoint.is_emulator())
    }

    fn service(&self) -> &'static str {
        if self.is_kinesis() { "kinesis" } else { "streams.dynamodb" }
    }

    /// The members that name the stream. Some emulators know a Kinesis stream only by its name.
    fn named(&self) -> Value {
        let Resource { arn, name, .. } = &self.resource;
        match self.is_kinesis() {
            true => json!({"StreamARN": arn, "StreamName": name}),
            false => json!({"StreamArn": arn}),
        }
    }

    async fn call(&self, action: &'static str, input: Value) -> Result<Value, Failure> {
        self.remote.call(self.service(), &self.resource.region, action, input).await
    }

    /// Lists all shards that still have records.
    pub(crate) async fn shards(&self) -> Result<Vec<Shard>, Failure> {
        let (mut shards, mut token) = (Vec::new(), None);
        for _ in 0..MAX_PAGES {
            let (page, next) = self.shards_after(token).await?;
            shards.extend(page.iter().filter_map(shard));
            if shards.len() > MAX_SHARDS {
                break;
            } else if next.is_none() {
                return Ok(shards);
            }
            token = next;
            tokio::time::sleep(PAGE_PAUSE).await;
        }
        let reason = format!("the stream has more than {MAX_SHARDS} shards, which is the limit");
        Err(Failure::new("Listing the shards", reason))
    }

    async fn shards_after(
        &self,
        token: Option<String>,
    ) -> Result<(Vec<Value>, Option<String>), Failure> {
        let mut input = self.named();
        if self.is_kinesis() {
            // Kinesis rejects a token together with the stream's name.
            if let Some(token) = token {
                input = json!({"StreamARN": self.resource.arn, "NextToken": token});
            }
            let mut page = self.call("ListShards", input).await?;
            return Ok((take_list(&mut page, "Shards"), string(&page, "NextToken")));
        }
        if let Some(token) = token {
            input["ExclusiveStartShardId"] = json!(token);
        }
        let mut response = self.call("DescribeStream", input).await?;
        let mut page = response.get_mut("StreamDescription").map(Value::take).unwrap_or_default();
        Ok((take_list(&mut page, "Shards"), string(&page, "LastEvaluatedShardId")))
    }

    /// Gets an iterator, which is valid for a few minutes.
    pub(crate) async fn iterator(
        &self,
        shard: &str,
        position: &Position,
    ) -> Result<Option<String>, Failure> {
        let mut input = self.named();
        let kind = match position {
            Position::Oldest => "TRIM_HORIZON",
            Position::Latest => "LATEST",
            Position::At(time) => {
                input["Timestamp"] = json!(time);
                "AT_TIMESTAMP"
            }
            Position::Record(number) | Position::After(number) => {
                let start = if self.is_kinesis() { "Starting" } else { "" };
                input[format!("{start}SequenceNumber")] = json!(number);
                match position {
                    Position::Record(_) => "AT_SEQUENCE_NUMBER",
                    _ => "AFTER_SEQUENCE_NUMBER",
                }
            }
        };
        (input["ShardId"], input["ShardIteratorType"]) = (json!(shard), json!(kind));
        Ok(string(&self.call("GetShardIterator", input).await?, "ShardIterator"))
    }

    /// Reads records. It requests more than a small batch needs, because a shard allows only a few
    /// reads per second.
    pub(crate) async fn read(&self, iterator: &str, wanted: usize) -> Result<Page, Failure> {
        let mut input = json!({"ShardIterator": iterator, "Limit": PAGE});
        if self.is_kinesis() {
            input["StreamARN"] = json!(self.resource.arn);
            input["Limit"] = json!(wanted.clamp(PAGE, 10_000));
        }
        let (mut page, memory) =
            self.remote.read(self.service(), &self.resource.region, "GetRecords", input).await?;
        // A response without the list must not be taken for the end of the shard.
        if !page["Records"].is_array() {
            return Err(Failure::new("GetRecords", "the response has no Records"));
        }
        let (next, behind) =
            (string(&page, "NextShardIterator"), page["MillisBehindLatest"].as_u64());
        Ok(Page { records: take_list(&mut page, "Records"), next, behind, memory })
    }

    /// The creation time of a Kinesis stream, if it can be determined. A stream that is created
    /// again has the same ARN and the same shard IDs.
    pub(crate) async fn created(&self) -> Option<String> {
        if !self.is_kinesis() {
            return None;
        }
        let summary = self.call("DescribeStreamSummary", self.named()).await.ok()?;
        let time = &summary["StreamDescriptionSummary"]["StreamCreationTimestamp"];
        time.as_f64().map(|seconds| seconds.to_string())
    }

    /// The time for which the stream keeps records, if it can be determined.
    pub(crate) async fn retention(&self) -> Option<Duration> {
        if !self.is_kinesis() {
            return Some(MIN_RETENTION);
        }
        let summary = self.call("DescribeStreamSummary", self.named()).await.ok()?;
        let hours = summary["StreamDescriptionSummary"]["RetentionPeriodHours"].as_u64()?;
        Some(Duration::from_secs(hours.saturating_mul(3600)))
    }
}

fn shard(listed: &Value) -> Option<Shard> {
    let parents = ["ParentShardId", "AdjacentParentShardId"].map(|name| string(listed, name));
    Some(Shard {
        id: string(listed, "ShardId")?,
        parents: parents.into_iter().flatten().collect(),
        is_closed: string(&listed["SequenceNumberRange"], "EndingSequenceNumber").is_some(),
    })
}

//! The ARNs of the queues, streams and topics that events come from or go to.

use turnpike_model::arn;

/// Maximum length of an ARN, in bytes.
const MAX_ARN: usize = 1024;

/// The type of a resource.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// An SQS queue.
    Queue,
    /// A Kinesis data stream.
    Kinesis,
    /// The stream of a DynamoDB table.
    DynamoDb,
    /// An SNS topic.
    Topic,
}

/// A resource of an outside service.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Resource {
    /// The type.
    pub kind: Kind,
    /// The ARN. For a consumer of a Kinesis stream, the ARN of the stream.
    pub arn: String,
    /// The region.
    pub region: String,
    /// The account's ID.
    pub account: String,
    /// The name of the queue, stream, table or topic.
    pub name: String,
}

impl Resource {
    /// Parses an ARN. Its parts go into host names, URLs and policy checks, so they may have only
    /// the characters that AWS allows.
    pub fn parse(text: &str) -> Option<Self> {
        let parts: Vec<&str> = text.splitn(6, ':').collect();
        let ["arn", partition, service, region, account, path] = parts[..] else { return None };
        let is_made_of = |part: &str, others: &str| {
            !part.is_empty()
                && part.chars().all(|it| it.is_ascii_alphanumeric() || others.contains(it))
        };
        let segments: Vec<&str> = path.split('/').collect();
        let (kind, name, own) = match (service, &segments[..]) {
            ("sqs", [name]) => (Kind::Queue, name, 1),
            ("sns", [name]) => (Kind::Topic, name, 1),
            ("kinesis", ["stream", name] | ["stream", name, "consumer", _]) => {
                (Kind::Kinesis, name, 2)
            }
            ("dynamodb", ["table", name, "stream", _]) => (Kind::DynamoDb, name, 4),
            _ => return None,
        };
        let is_valid = text.len() <= MAX_ARN
            && arn::is_partition_of(partition, region)
            && is_made_of(region, "-")
            && arn::is_account(account)
            && is_made_of(name, "-_.")
            && segments.iter().all(|segment| is_made_of(segment, "-_.:+"));
        is_valid.then(|| Self {
            kind,
            arn: format!("{}:{}", parts[..5].join(":"), segments[..own].join("/")),
            region: region.to_owned(),
            account: account.to_owned(),
            name: (*name).to_owned(),
        })
    }

    /// Whether it is a first-in, first-out queue or topic.
    pub fn is_fifo(&self) -> bool {
        matches!(self.kind, Kind::Queue | Kind::Topic) && self.name.ends_with(".fifo")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_well_formed_arns_of_known_services_are_parsed() {
        for (service, region, path, expected) in [
            ("sqs", "us-east-1", "orders.fifo", Some((Kind::Queue, "orders.fifo"))),
            ("sns", "us-east-1", "alerts", Some((Kind::Topic, "alerts"))),
            ("kinesis", "us-east-1", "stream/a", Some((Kind::Kinesis, "stream/a"))),
            ("kinesis", "us-east-1", "stream/a/consumer/b:1", Some((Kind::Kinesis, "stream/a"))),
            (
                "dynamodb",
                "us-east-1",
                "table/t/stream/2026-01-01T00:00:00.000",
                Some((Kind::DynamoDb, "table/t/stream/2026-01-01T00:00:00.000")),
            ),
            ("dynamodb", "us-east-1", "table/t", None),
            ("sqs", "us-east-1", "a/../b", None),
            ("sqs", "us-east-1", "a?b", None),
            ("sqs", "us-east-1", "*", None),
            ("sqs", "example.com/", "a", None),
            ("sqs", "", "a", None),
            ("kafka", "us-east-1", "cluster/a/b", None),
        ] {
            let start = format!("arn:aws:{service}:{region}:123456789012:");
            let found = Resource::parse(&format!("{start}{path}")).map(|it| (it.kind, it.arn));
            assert_eq!(
                found,
                expected.map(|(kind, end)| (kind, format!("{start}{end}"))),
                "{path}"
            );
        }
    }
}

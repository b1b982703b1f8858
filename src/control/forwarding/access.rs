//! The permissions of forwarded calls. The node has no models of these services, so it may not know a
//! call's action or resource. The caller must then be allowed all of them, without an exception.

use std::cell::RefCell;

use crate::exchange::Exchange;
use crate::routes;
use crate::upload_form::{Form, boundary};
use turnpike_assets::s3::{self, Address};
use turnpike_aws::protocol::xml;
use turnpike_control::wire::{Call, Error};
use turnpike_control::{Audited, access};
use turnpike_iam::Caller;
use turnpike_identity::policy::{AccessRequest, Decision};
use turnpike_model::arn;
use turnpike_model::json::{members, scalar};

/// The action of a call whose operation is not known.
const ANY: &str = "*";
/// Service, members that name resources, start of a resource in its ARN, and actions. An emulator
/// ignores these members in other operations, so they must not count there.
const RESOURCES: [(&str, &str, &str, &str); 9] = [
    ("dynamodb", "TableName", "table/", "CreateTable DeleteTable DescribeTable UpdateTable"),
    ("dynamodb", "TableName", "table/", "DeleteItem GetItem PutItem Query Scan UpdateItem"),
    ("dynamodb", "RequestItems", "table/", "BatchGetItem BatchWriteItem"),
    ("kinesis", "StreamName StreamARN", "stream/", "PutRecord PutRecords"),
    ("sns", "TopicArn TargetArn", "", "DeleteTopic GetTopicAttributes Publish Subscribe"),
    ("sqs", "QueueName", "", "CreateQueue GetQueueUrl"),
    ("sqs", "QueueUrl", "", "DeleteQueue GetQueueAttributes PurgeQueue SetQueueAttributes"),
    ("sqs", "QueueUrl", "", "ChangeMessageVisibility DeleteMessage ReceiveMessage SendMessage"),
    ("states", "stateMachineArn", "stateMachine:", "StartExecution StartSyncExecution"),
];
/// The actions of S3 that the cluster's own table lacks: the query, and the action after its verb
/// and `Bucket` or `Object`.
const OF_S3: [(&str, &str); 4] = [
    ("acl", "Acl"),
    ("notification", "Notification"),
    ("tagging", "Tagging"),
    ("website", "Website"),
];
/// The starts of actions that only read, and the parts of those that carry data. Neither is recorded.
const READS: [&str; 6] = ["AdminGet", "AdminList", "BatchGet", "Describe", "Get", "List"];
const DATA: [&str; 11] = [
    "crypt",
    "DataKey",
    "Email",
    "Item",
    "Message",
    "Multipart",
    "Object",
    "Publish",
    "Query",
    "Record",
    "Scan",
];

/// An action on a resource, which is `None` if it is not known.
pub(crate) struct Need {
    action: String,
    /// The part of its ARN after the account.
    resource: Option<String>,
    is_read: bool,
}

/// Rejects a caller who is denied a call whatever its body is.
pub(crate) fn check_head(caller: &Caller, signing: &str, head: &Call) -> Result<(), Error> {
    let action = match action(signing, head) {
        // A form names its operation in the body, and only these have large ones.
        unknown if unknown == ANY && signing == "sns" => "Publish".to_owned(),
        unknown if unknown == ANY && signing == "sqs" => "SendMessage".to_owned(),
        action => action,
    };
    access::Need::on_some_resource(format!("{}:{action}", prefix(signing))).check(caller)
}

fn prefix(signing: &str) -> &str {
    match signing {
        "eventbridge" => "events",
        "monitoring" => "cloudwatch",
        "tagging" => "tag",
        same => same,
    }
}

fn action(signing: &str, call: &Call) -> String {
    let name = if signing == "s3" { s3_action(call) } else { routes::operation(call) };
    match (signing, name.as_deref().unwrap_or(ANY)) {
        ("sns" | "sqs", name) => name.trim_end_matches("Batch"),
        // These need the actions of their parts.
        ("dynamodb", name) if name.contains("Transact") || name.contains("Execute") => ANY,
        (_, name) => name,
    }
    .to_owned()
}

fn s3_action(call: &Call) -> Option<String> {
    if boundary(call).is_some() {
        return Some("PutObject".to_owned());
    } else if let Ok(route) = s3::SERVICE.protocol.route(s3::SERVICE.operations, call) {
        let action = route.operation.action;
        let is_of_version =
            matches!(action, "GetObject" | "DeleteObject") && call.parameter("versionId").is_some();
        return Some([action, if is_of_version { "Version" } else { "" }].concat());
    }
    let is_object = !Address::parse(&call.path, None).ok()?.key.is_empty();
    let names = call.query.split('&').filter_map(|pair| pair.split('=').next());
    let names = names.filter(|it| !["max-parts", "part-number-marker", "x-id"].contains(it));
    match (&*call.method, &Vec::from_iter(names)[..]) {
        ("GET", ["uploadId"])
            if is_object && call.parameter("uploadId").is_some_and(|it| !it.is_empty()) =>
        {
            return Some("ListMultipartUploadParts".to_owned());
        }
        ("GET" | "HEAD", ["partNumber"]) if is_object => return Some("GetObject".to_owned()),
        _ => {}
    }
    let (_, noun) = OF_S3.iter().find(|(query, _)| *query == call.query.trim_end_matches('='))?;
    let verb =
        ["Get", "Put", "Delete"].into_iter().find(|it| it.eq_ignore_ascii_case(&call.method))?;
    let action = [verb, if is_object { "Object" } else { "Bucket" }, noun].concat();
    // An emulator would take an operation that S3 lacks for a plain GET, PUT or DELETE.
    let exists = !is_object || matches!(*noun, "Acl" | "Tagging");
    (exists && (verb != "Delete" || matches!(*noun, "Tagging" | "Website"))).then_some(action)
}

/// Everything that a call needs. The first has the operation's own action, and there always is one.
pub(crate) fn needs(exchange: &Exchange<'_>) -> Result<Vec<Need>, Error> {
    let (signing, call) = (exchange.service.signing.as_str(), &exchange.call);
    let action = action(signing, call);
    let named =
        if signing == "s3" { objects(call, &action)? } else { resources(exchange, &action) };
    let named = if named.is_empty() { vec![None] } else { named };
    let is_read = matches!(&*call.method, "GET" | "HEAD") && action == ANY;
    let mut all: Vec<_> =
        named.into_iter().map(|it| Need { is_read, ..Need::new(signing, &action, it) }).collect();
    for (_, source) in call.headers.iter().filter(|(name, _)| name == "x-amz-copy-source") {
        let Address { bucket, key, .. } =
            Address::parse(source.split(['?', '#']).next().unwrap_or_default(), None)?;
        // An emulator may also accept a URL or an ARN, and drop parts of a URL.
        let resource = (!bucket.contains(':') && !source.contains([';', '\t']))
            .then(|| format!("{bucket}/{key}"));
        all.push(Need::new(
            "s3",
            if source.contains('?') { "GetObjectVersion" } else { "GetObject" },
            resource,
        ));
    }
    Ok(all)
}

fn objects(call: &Call, action: &str) -> Result<Vec<Option<String>>, Error> {
    let Address { bucket, key, .. } = Address::parse(&call.path, None)?;
    let object = |key: Option<&str>| key.map(|key| format!("{bucket}/{key}"));
    Ok(match boundary(call) {
        Some(boundary) => {
            vec![Form::parse(&call.body, boundary).and_then(|it| object(it.field("key")))]
        }
        None if bucket.is_empty() => vec![Some(ANY.to_owned())],
        None if !key.is_empty() => vec![object(Some(&key))],
        None if action.starts_with("DeleteObject") => {
            let list = xml::read(&call.body).unwrap_or_default();
            list.all("Object")
                .map(|it| object(it.text_of("Key").filter(|key| key.trim() == *key)))
                .collect()
        }
        // An unknown operation on a bucket may concern its objects.
        None if action == ANY => vec![Some(bucket.clone()), object(Some(ANY))],
        None => vec![Some(bucket.clone())],
    })
}

fn resources(exchange: &Exchange<'_>, action: &str) -> Vec<Option<String>> {
    let Exchange { service, call, .. } = exchange;
    let row = RESOURCES
        .iter()
        .find(|row| row.0 == service.signing && row.3.split(' ').any(|it| it == action));
    let Some((_, names, start, _)) = row else { return Vec::new() };
    let input = call.header("x-amz-target").map(|_| exchange.input()).unwrap_or_default();
    // The emulator may read a body that the node cannot, find a region in the query, or prefer a number.
    let has_number =
        !input["PhoneNumber"].is_null() || !routes::parameters(call, "PhoneNumber").is_empty();
    if has_number || !call.query.is_empty() || (input.is_null() && call.body.contains(&b'{')) {
        return Vec::new();
    }
    let given = names.split(' ').flat_map(|name| {
        let keys = members(&input[name]).map(|(key, _)| key.clone());
        keys.chain(scalar(&input[name])).chain(routes::parameters(call, name))
    });
    let resource = |given: String| match given.splitn(6, ':').collect::<Vec<_>>()[..] {
        ["arn", _, _, region, _, resource] => (region == service.region
            && !resource.strip_prefix(start)?.contains([':', '/']))
        .then(|| resource.to_owned()),
        _ => given.rsplit('/').next().map(|name| format!("{start}{name}")),
    };
    given.map(resource).collect()
}

impl Need {
    pub(crate) fn new(signing: &str, action: &str, resource: Option<String>) -> Self {
        Self { action: format!("{}:{action}", prefix(signing)), resource, is_read: false }
    }

    /// The action without its prefix.
    pub(crate) fn action(&self) -> &str {
        self.action.split_once(':').unwrap_or_default().1
    }

    /// The record of a call that changes configuration.
    pub(crate) fn audited(&self, signing: &str) -> Option<Audited> {
        let action = self.action();
        let is_read = self.is_read || READS.iter().any(|start| action.starts_with(start));
        let is_data = DATA.iter().any(|part| action.contains(part)) || self.action == "dynamodb:*";
        let name = if action == ANY { "Unknown" } else { action };
        (!is_read && !is_data).then(|| Audited::forwarded(signing, name, self.resource.clone()))
    }

    /// The ARNs by which policies can name the resource: with the cluster's account, or the emulator's.
    async fn arns(&self, exchange: &Exchange<'_>, prefix: &str) -> Vec<String> {
        let Exchange { control, service, .. } = exchange;
        let (region, partition) = (&service.region, arn::partition(&control.settings.region));
        match &self.resource {
            None => vec![ANY.to_owned()],
            Some(resource) if prefix == "s3" => vec![format!("arn:{partition}:s3:::{resource}")],
            Some(resource) => {
                let outside = control.aws.outside_account(&service.name, region).await;
                let accounts = [&control.settings.account].into_iter().chain(&outside);
                accounts
                    .map(|it| format!("arn:{partition}:{prefix}:{region}:{it}:{resource}"))
                    .collect()
            }
        }
    }

    pub(crate) async fn check(&self, exchange: &Exchange<'_>) -> Result<(), Error> {
        let (Exchange { caller, call, .. }, action) = (exchange, &self.action);
        let prefix = action.split(':').next().unwrap_or_default();
        let (arns, unknown) = (self.arns(exchange, prefix).await, RefCell::new(None));
        let context = |key: &str| match key.split_once(':').unwrap_or_default() {
            ("s3", name) if name.starts_with("x-amz-") => {
                Vec::from_iter(call.header(name).map(str::to_owned))
            }
            ("s3", name @ ("prefix" | "delimiter" | "max-keys")) => {
                call.parameters(name).into_iter().take(1).collect()
            }
            (of, name) => {
                if of == prefix
                    || ["resourcetag/", "requesttag/", "tagkeys"]
                        .iter()
                        .any(|it| name.starts_with(it))
                {
                    unknown.replace(Some(format!("the condition key {key}")));
                }
                Vec::new()
            }
        };
        let rulings = arns.iter().map(|resource| {
            let request = AccessRequest { action, resource, also_in: None, context: &context };
            if self.resource.is_some() {
                caller.decide_as_owner(&request)
            } else {
                caller.decide_unnamed(&request)
            }
        });
        let ruling = rulings
            .max_by_key(|it| (it.decision == Decision::ExplicitDeny, it.is_allowed()))
            .ok_or_else(Error::internal)?;
        if !ruling.is_allowed() {
            return Err(Error::access_denied(access::denial(caller, action, &arns[0], &ruling)));
        }
        // An emulator may take an unknown name for any service, as moto takes `queue` for SQS.
        let is_limited =
            match exchange.control.aws.service_of(Some(&exchange.service.signing), None) {
                Some(_) => {
                    self.action() == ANY && caller.has_limited_actions(&format!("{prefix}:"))
                }
                None => caller.has_limited_actions(""),
            };
        let Some(unknown) = unknown.take().or(is_limited.then(|| "the exact action".to_owned()))
        else {
            return Ok(());
        };
        Err(Error::access_denied(format!(
            "User: {} is not authorized to perform: {action} because its policies depend on \
             {unknown}, which Turnpike does not know for this forwarded call",
            caller.principal.arn
        )))
    }
}

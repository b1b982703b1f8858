//! CloudWatch Logs: log groups, their streams and their events.
//!
//! Source: the service model `logs/2014-03-28`.

mod events;
mod groups;
mod input;
mod put;
mod streams;

use std::time::Duration;

use super::service::Service;
use super::wire::aws_json::{self, operation, told};
use super::wire::{Answer, Call, Error, Input, Members};
use super::{Control, repeated, tag_conditions};
use input::About;
use turnpike_catalog::{Edit, Stored, keys};
use turnpike_iam::Caller;
use turnpike_identity::sigv4;
use turnpike_model::arn;
use turnpike_model::logs::LogGroup;
use turnpike_model::rest::Strings;

/// This service.
pub(super) const SERVICE: Service = Service {
    signature: sigv4::Service { name: "logs", skew_minutes: 5 },
    is_meant: |call| operation(call, TARGET).is_some(),
    body: super::service::json_body,
    operation: |call| operation(call, TARGET).map(str::to_owned),
    answer: |control, call, caller| Box::pin(answer(control, call, caller)),
    refuse: |_, error| aws_json::refuse(error, renamed),
};
/// What the names of operations follow in `X-Amz-Target`.
const TARGET: &str = "Logs_20140328.";
/// Time after which calls about events go by the groups that this node knows.
const CATCH_UP: Duration = Duration::from_secs(3);

async fn answer(control: &Control, call: &Call, caller: &Caller) -> Result<Answer, Error> {
    let operation = operation(call, TARGET).unwrap_or_default();
    let body = &Input::read(&call.body)?;
    let (region, account) = (&control.settings.region, &control.settings.account);
    let arns = format!("arn:{}:logs:{region}:{account}:log-group:", arn::partition(region));
    let target = Target { control, body, about: About::read(operation, body, &arns)?, arns };
    let members = repeated(async || {
        if operation.ends_with("LogEvents") {
            // Events are needed most when the cluster has no majority.
            let within = CATCH_UP + control.catalog.allowance();
            let _ = tokio::time::timeout(within, control.catalog.fresh()).await;
        } else {
            control.catalog.fresh().await?;
        }
        target.authorize(caller, operation)?;
        target.perform(operation, call).await
    });
    members.await.map(aws_json::answer)
}

fn renamed(code: &'static str) -> &'static str {
    match code {
        "BadRequestException" | "ValidationException" => "InvalidParameterException",
        "NotFoundException" => "ResourceNotFoundException",
        "ConflictException" => "OperationAbortedException",
        other => other,
    }
}

fn exists_already(kind: &str) -> Error {
    told("ResourceAlreadyExistsException", format!("The specified log {kind} already exists"))
}

/// A call that has found its operation.
struct Target<'a> {
    control: &'a Control,
    body: &'a Input,
    about: About,
    /// What the ARNs of all groups begin with.
    arns: String,
}

impl Target<'_> {
    async fn perform(&self, operation: &str, call: &Call) -> Result<Members, Error> {
        match operation {
            "CreateLogGroup" => self.create_group().await,
            "DeleteLogGroup" => self.delete_group().await,
            "DescribeLogGroups" => self.describe_groups().await,
            "PutRetentionPolicy" => self.set_retention(Some(self.retention()?)).await,
            "DeleteRetentionPolicy" => self.set_retention(None).await,
            "TagResource" | "TagLogGroup" | "UntagResource" | "UntagLogGroup" => {
                self.change_tags().await
            }
            "ListTagsForResource" | "ListTagsLogGroup" => self.list_tags(),
            "CreateLogStream" => self.create_stream().await,
            "DeleteLogStream" => self.delete_stream().await,
            "DescribeLogStreams" => self.describe_streams().await,
            "PutLogEvents" => self.put_events(&call.body).await,
            "GetLogEvents" => self.get_events().await,
            "FilterLogEvents" => self.filter_events().await,
            other => Err(input::unknown_operation(other)),
        }
    }

    /// Refuses a caller whose policies don't allow an operation.
    fn authorize(&self, caller: &Caller, operation: &str) -> Result<(), Error> {
        let About { group, stream, added_tags, removed_tags } = &self.about;
        let present = self.group().map_or_else(|_| Strings::new(), |found| found.value.tags);
        let conditions = tag_conditions::of(&present, added_tags, removed_tags);
        let allow = |operation: &str| {
            let resource = match operation.ends_with("Resource") {
                true => format!("{}{group}", self.arns),
                false => self.stream_arn(stream),
            };
            self.control.authorize(caller, &format!("logs:{operation}"), &resource, &conditions)
        };
        allow(operation)?;
        if operation == "CreateLogGroup" && !added_tags.is_empty() {
            allow("TagLogGroup").or_else(|_| allow("TagResource"))?;
        }
        Ok(())
    }

    fn stream_arn(&self, stream: &str) -> String {
        format!("{}{}:log-stream:{stream}", self.arns, self.about.group)
    }

    /// The group that the call names.
    fn group(&self) -> Result<Stored<LogGroup>, Error> {
        let found = self.control.catalog.read(|it| it.get(&keys::log_group(&self.about.group)))?;
        found.ok_or_else(|| input::missing("group"))
    }

    async fn commit(&self, edit: Edit) -> Result<Members, Error> {
        self.control.catalog.commit(edit).await?;
        Ok(Members::new())
    }
}

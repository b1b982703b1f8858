//! The resource and the tags that a call names.

use super::deliveries::{Naming, Subject};
use super::input::{exclusive, group_name, missing};
use turnpike_control::tags::TagChange;
use turnpike_control::wire::{Error, Input};
use turnpike_model::logs::{LogGroup, MAX_NAME};

/// What a call is about. Permissions and operations both go by this, and it has only what the
/// operation takes: so no further member makes a call look like another one.
#[derive(Default)]
pub(super) struct About {
    /// The group's name; empty for the list of groups and for the account's policies.
    pub(super) group: String,
    /// The stream's name; empty unless the operation is about one.
    pub(super) stream: String,
    /// The source, destination or delivery, if the call is not about a group.
    pub(super) delivery: Option<Subject>,
    pub(super) tags: TagChange,
}

impl About {
    /// Reads a call. `arns` is what the ARNs of all groups begin with.
    pub(super) fn read(operation: &str, body: &Input, arns: &str) -> Result<Self, Error> {
        let mut about = Self::default();
        let is_about_policy = matches!(
            operation,
            "PutResourcePolicy" | "DeleteResourcePolicy" | "DescribeResourcePolicies"
        );
        let is_about_tags =
            matches!(operation, "TagResource" | "UntagResource" | "ListTagsForResource");
        match operation {
            "DescribeLogGroups" | "ListLogGroups" => return Ok(about),
            _ if is_about_policy && !body.has("resourceArn") => return Ok(about),
            "CreateLogGroup"
            | "TagResource"
            | "TagLogGroup"
            | "PutDeliverySource"
            | "PutDeliveryDestination"
            | "CreateDelivery" => about.tags.added = body.strings("tags")?.unwrap_or_default(),
            "UntagResource" => about.tags.removed = body.texts("tagKeys")?.unwrap_or_default(),
            "UntagLogGroup" => about.tags.removed = body.texts("tags")?.unwrap_or_default(),
            "CreateLogStream" | "DeleteLogStream" | "PutLogEvents" | "GetLogEvents" => {
                about.stream = body.required("logStreamName", "logStreamName is required.")?;
                // The model counts characters.
                if about.stream.len() > MAX_NAME {
                    let message = format!("logStreamName must not exceed {MAX_NAME} bytes.");
                    return Err(Error::bad_request(message));
                }
            }
            _ => {}
        }
        if let Some(naming) = Naming::of(operation) {
            about.delivery = Some(naming.subject(body)?);
        } else if is_about_tags {
            let arn = body.text("resourceArn")?.unwrap_or_default();
            let resource = arn.strip_prefix(arns.trim_end_matches("log-group:"));
            about.delivery = resource.and_then(Subject::of_resource);
        }
        if about.delivery.is_some() {
            return Ok(about);
        }
        let has_arn = is_about_policy || is_about_tags;
        let other = if has_arn { "resourceArn" } else { "logGroupIdentifier" };
        exclusive(body, "logGroupName", other)?;
        let identified =
            body.text(other)?.map(|it| group_name(&it, arns).ok_or_else(|| missing("group")));
        let given = identified.transpose()?.or(body.text("logGroupName")?);
        let given = given.ok_or_else(|| Error::bad_request("logGroupName is required."))?;
        about.group =
            Some(given).filter(|it| LogGroup::is_name(it)).ok_or_else(|| missing("group"))?;
        Ok(about)
    }
}

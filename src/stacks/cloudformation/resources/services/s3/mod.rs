//! S3's types. Those of deploy tools are made in the cluster, all others outside it.

pub(super) mod bucket;
pub(super) mod bucket_policy;
pub(super) mod notifications;
mod settings;

use base64::prelude::{BASE64_STANDARD, Engine};
use serde_json::Value;

use super::calls::{Operation, Service};
use crate::Stacks;
use crate::client::{Request, segment, signed_for};
use crate::handler::{Declared, Step};
use turnpike_aws::protocol::xml::{Lists, S3_NAMESPACE, write};
use turnpike_control::wire::Error;

const S3: Service = Service { name: "s3", actions: "s3", setting: "AWS_ENDPOINT_URL_S3" };

/// The logical IDs in the templates of the CDK, the SAM CLI and the Serverless Framework.
const OF_DEPLOY_TOOLS: [&str; 6] = [
    "StagingBucket",
    "StagingBucketPolicy",
    "SamCliSourceBucket",
    "SamCliSourceBucketBucketPolicy",
    "ServerlessDeploymentBucket",
    "ServerlessDeploymentBucketPolicy",
];

fn require_place(stacks: &Stacks, declared: &Declared<'_>) -> Result<(), Error> {
    if OF_DEPLOY_TOOLS.contains(&declared.name) { Ok(()) } else { S3.check(stacks, declared) }
}

/// The calls about a bucket.
struct Address {
    path: String,
    arn: String,
    is_in_cluster: bool,
}

impl Address {
    fn new(step: &Step<'_>, bucket: &str) -> Self {
        Self {
            path: format!("/{}", segment(bucket)),
            arn: format!("arn:{}:s3:::{bucket}", step.context.stacks.control.iam.partition()),
            is_in_cluster: OF_DEPLOY_TOOLS.contains(&step.name.as_str()),
        }
    }

    /// `query` names a setting, and `action` is what the caller must be allowed.
    fn call(&self, method: &str, query: &str, action: &str, body: &str) -> Operation {
        let mut request = Request::new(method, &self.path).body(body.to_owned());
        query.clone_into(&mut request.query);
        if !body.is_empty() {
            request = request.header("content-md5", &BASE64_STANDARD.encode(md5::compute(body).0));
        }
        self.operation(request, action)
    }

    /// Sets a canned access control list, such as `public-read`.
    fn put_acl(&self, name: &str) -> Operation {
        let mut request = Request::new("PUT", &self.path).header("x-amz-acl", name);
        "acl".clone_into(&mut request.query);
        self.operation(request, "PutBucketAcl")
    }

    fn operation(&self, request: Request, action: &str) -> Operation {
        match self.is_in_cluster {
            true => signed_for("s3", request).into(),
            false => Operation::outside(&S3, request, action, self.arn.clone()),
        }
    }
}

fn xml(root: &str, content: &Value) -> String {
    write(root, Some(S3_NAMESPACE), content, Lists::Flattened)
}

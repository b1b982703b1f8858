//! Amazon ECR's answer that there are no repositories, without which `serverless remove` stops.

use serde_json::json;

use super::service::Service;
use super::wire::aws_json::{self, told};
use super::wire::{Answer, Call, Error, Input};
use turnpike_identity::sigv4;

/// This service. It has nothing to reveal, so a signature is all that it asks for.
pub(super) const SERVICE: Service = Service {
    signature: sigv4::Service { name: "ecr", skew_minutes: 5 },
    is_meant: |call| operation(call).is_some(),
    body: super::service::json_body,
    operation: |call| operation(call).map(str::to_owned),
    answer: |_, call, _| Box::pin(std::future::ready(answer(call))),
    refuse: |_, error| aws_json::refuse(error, |code| code),
};

const NO_IMAGES: &str =
    "Turnpike has no repositories: functions are not run from container images.";

fn operation(call: &Call) -> Option<&str> {
    aws_json::operation(call, "AmazonEC2ContainerRegistry_V20150921.")
}

fn answer(call: &Call) -> Result<Answer, Error> {
    if operation(call) != Some("DescribeRepositories") {
        return Err(Error::unknown_operation(NO_IMAGES));
    }
    match Input::read(&call.body)?.has("repositoryNames") {
        true => Err(told("RepositoryNotFoundException", NO_IMAGES)),
        false => Ok(aws_json::answer(json!({"repositories": []}))),
    }
}

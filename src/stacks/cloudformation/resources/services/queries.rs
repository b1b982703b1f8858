//! Calls that a stack itself makes to services outside the cluster, in the query protocol.

use futures_util::future::LocalBoxFuture;
use serde_json::Value;

use super::calls::Service;
use super::sns;
use crate::Stacks;
use turnpike_aws::protocol::query;
use turnpike_control::wire::Error;

const EC2: Service = Service { name: "ec2", actions: "ec2", setting: "AWS_ENDPOINT_URL_EC2" };
/// The services, each with the version of its API.
const SERVICES: [(&Service, &str); 2] = [(&EC2, "2016-11-15"), (&sns::SNS, sns::VERSION)];

fn find(name: &str) -> Option<(&'static Service, &'static str)> {
    SERVICES.into_iter().find(|(service, _)| service.name == name)
}

/// Returns the reason if the node has no endpoint for a service.
pub(crate) fn check_outside(stacks: &Stacks, name: &str) -> Result<(), String> {
    find(name).ok_or_else(|| format!("{name} is unknown"))?.0.endpoint(stacks).map(drop)
}

/// Calls a service in a region with the node's credentials. The caller must authorize the call.
pub(crate) fn ask_outside<'a>(
    stacks: &'a Stacks,
    (name, region): (&'a str, &'a str),
    action: &'a str,
    input: Value,
) -> LocalBoxFuture<'a, Result<Value, Error>> {
    Box::pin(async move {
        let (service, version) = find(name).ok_or_else(Error::internal)?;
        let endpoint = service.endpoint_in(stacks, region).map_err(Error::validation)?;
        service.call(stacks, &endpoint, &query::request(action, version, &input)).await
    })
}

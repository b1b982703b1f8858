//! `AWS::WAFv2::LoggingConfiguration`, which is skipped unless its web ACL is outside the cluster.

use serde_json::Value;

use super::super::placement::Local;
use super::super::skipped::skip;
use super::calls::is_in_cluster;
use crate::handler::{Handler, Step};
use turnpike_control::wire::Error;

pub(crate) struct Logging;

impl Local for Logging {
    const ANY_PROPERTIES: &str = "ResourceArn^ *";

    fn fits_outside(step: &Step<'_>) -> Result<bool, Error> {
        Ok(!is_in_cluster(step, step.text("ResourceArn")))
    }
}

impl Handler for Logging {
    const NAME: &str = "AWS::WAFv2::LoggingConfiguration";
    const PROPERTIES: &str = "*";
    const ATTRIBUTES: &str = "*";

    async fn create(step: &Step<'_>) -> Result<(), Error> {
        skip(step)
    }

    async fn update(step: &Step<'_>, _: &Value) -> Result<(), Error> {
        skip(step)
    }

    async fn delete(_: &Step<'_>) -> Result<(), Error> {
        Ok(())
    }
}

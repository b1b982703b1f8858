//! `AWS::CDK::Metadata`: the CDK's note of its version, which makes nothing at AWS either.

use crate::handler::{Handler, Step};
use crate::stack::last_part;
use turnpike_control::wire::Error;

pub(super) struct Metadata;

impl Handler for Metadata {
    const NAME: &str = "AWS::CDK::Metadata";
    const PROPERTIES: &str = "*";

    async fn create(step: &Step<'_>) -> Result<(), Error> {
        step.made(last_part(&step.context.stack.arn));
        Ok(())
    }

    async fn delete(_: &Step<'_>) -> Result<(), Error> {
        Ok(())
    }
}

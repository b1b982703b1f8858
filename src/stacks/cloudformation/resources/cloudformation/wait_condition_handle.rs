//! `AWS::CloudFormation::WaitConditionHandle`: the URL that signals are put to.

use crate::handler::{Handler, Step};
use crate::signals::Mailbox;
use turnpike_control::wire::Error;

pub(super) struct WaitConditionHandle;

impl Handler for WaitConditionHandle {
    const NAME: &str = "AWS::CloudFormation::WaitConditionHandle";
    const PROPERTIES: &str = "";

    async fn create(step: &Step<'_>) -> Result<(), Error> {
        let mailbox =
            Mailbox::new(step.context.stacks, step.context.stack.id(), &step.token("mailbox"));
        step.context.commit(mailbox.open()?).await?;
        step.made(mailbox.url);
        Ok(())
    }

    async fn delete(step: &Step<'_>) -> Result<(), Error> {
        step.context.commit(Mailbox::at(step.context.stacks, &step.id()).close()).await
    }
}

//! CloudFormation's protocol. Stacks are made by calls of the other services, so their operations are
//! in a crate above this one.

use futures_util::future::LocalBoxFuture;

use super::Control;
use super::bodies::{Expected, Format};
use super::service::{Answering, Service};
use super::wire::query::{Form, Output, Protocol};
use super::wire::{Call, MAX_BODY};
use turnpike_iam::Caller;
use turnpike_identity::sigv4;

const PROTOCOL: Protocol = Protocol {
    namespace: "http://cloudformation.amazonaws.com/doc/2010-05-15/",
    version: "2010-05-15",
};

pub(super) const SERVICE: Service = Service {
    signature: sigv4::Service { name: "cloudformation", skew_minutes: 15 },
    is_meant,
    body: |_| Expected::new(Format::FormWithTemplate, MAX_BODY),
    operation: |call| Form::read(call).get("Action").map(str::to_owned),
    answer,
    refuse: |call, error| PROTOCOL.refuse(call, error),
};

/// The operations of CloudFormation.
pub trait StackOperations: Send + Sync {
    /// Authorizes and carries out the operation that a call's form names; `None` if there is none of
    /// that name.
    fn perform<'a>(
        &'a self,
        call: &'a Call,
        form: &'a Form,
        caller: &'a Caller,
    ) -> LocalBoxFuture<'a, Option<Output>>;
}

/// Only its signature says whom a form is for.
pub(super) fn is_meant(call: &Call) -> bool {
    call.path == "/"
        && call
            .header("authorization")
            .is_some_and(|text| text.contains("/cloudformation/aws4_request"))
}

fn answer<'a>(control: &'a Control, call: &'a Call, caller: &'a Caller) -> Answering<'a> {
    Box::pin(async move {
        let form = Form::read(call);
        let action = form.text("Action");
        let unknown = || PROTOCOL.unknown_action(action, form.get("Version"));
        let stacks = control.stacks.as_ref().ok_or_else(unknown)?;
        let output = crate::repeated(async || {
            stacks.perform(call, &form, caller).await.ok_or_else(unknown)?
        });
        Ok(PROTOCOL.answer(call, action, output.await?))
    })
}

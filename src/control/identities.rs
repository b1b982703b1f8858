//! IAM and STS share a path: their operations are told apart by their names.

use super::bodies::{Expected, Format};
use super::sts::web_identity;
use super::wire::query::{Form, Protocol};
use super::wire::{Answer, Call, Error};
use super::{Control, iam, service_of, sts};
use turnpike_iam::Caller;
use turnpike_identity::sigv4::{ReceivedSignature, Refusal, Service};

/// Maximum size of a call's body, in bytes: a policy may have 131,072 characters, each of which may
/// need six bytes in a form.
const MAX_BODY: usize = 1024 * 1024;

/// Maximum size of the body of a call without a signature, in bytes: a token and a session's
/// policies.
pub(super) const MAX_UNSIGNED_BODY: usize = 64 * 1024;

/// Whether a call is for IAM or STS: its path is empty, and no other service claims it.
pub(super) fn is_meant(call: &Call) -> bool {
    call.path.trim_matches('/').is_empty() && service_of(call).is_none()
}

/// What the body of such a call must be like.
pub(super) fn expected_body(call: &Call) -> Option<Expected> {
    is_meant(call).then(|| Expected::new(Format::Form, MAX_BODY))
}

/// Whether a call has no signature and may need none, which only its body tells.
pub(super) fn may_have_token(head: &Call) -> bool {
    let headers = head.header_pairs();
    let length = head.header("content-length").and_then(|length| length.parse::<usize>().ok());
    is_meant(head)
        && length.is_none_or(|length| length <= MAX_UNSIGNED_BODY)
        && ReceivedSignature::parse(&head.signed(&headers)) == Err(Refusal::Missing)
}

/// Answers a call whose caller has a token instead of a signature; `None` for all other calls.
/// `identified` is told the provider and the subject of a valid token.
pub(super) async fn answer_by_token(
    control: &Control,
    call: &Call,
    identified: fn(&str, &str),
) -> Result<Option<Answer>, Error> {
    let form = is_meant(call).then(|| Form::read(call));
    let Some(form) = form.filter(|form| form.text("Action") == web_identity::OPERATION) else {
        return Ok(None);
    };
    let result =
        web_identity::assume_role(control, &form, &control.circumstances(call), identified).await?;
    Ok(Some(sts::PROTOCOL.answer(call, web_identity::OPERATION, result)))
}

/// An operation of one of the two services.
enum Operation {
    Iam(iam::Operation),
    Sts(sts::Operation),
}

fn find(form: &Form) -> Option<Operation> {
    let action = form.text("Action");
    let of_sts = || sts::Operation::find(action).map(Operation::Sts);
    iam::Operation::find(action).map(Operation::Iam).or_else(of_sts)
}

/// The service that a call must be signed for. Before there is a body, or if nobody has the
/// operation, that is the one that it `claims`.
pub(super) fn service(call: &Call, claimed: &str) -> Service {
    match find(&Form::read(call)) {
        Some(Operation::Iam(_)) => Service::IAM,
        Some(Operation::Sts(_)) => Service::STS,
        None if claimed == Service::IAM.name => Service::IAM,
        None => Service::STS,
    }
}

/// The service and the operation that a call names.
pub(super) fn operation(call: &Call) -> (&'static str, Option<String>) {
    let form = Form::read(call);
    let service =
        if protocol(&form).version == iam::PROTOCOL.version { Service::IAM } else { Service::STS };
    (service.name, form.get("Action").map(str::to_owned))
}

fn protocol(form: &Form) -> Protocol {
    let is_iam = match find(form) {
        Some(Operation::Iam(_)) => true,
        Some(Operation::Sts(_)) => false,
        None => form.get("Version") == Some(iam::PROTOCOL.version),
    };
    if is_iam { iam::PROTOCOL } else { sts::PROTOCOL }
}

/// Answers a call for IAM or STS.
pub(super) async fn answer(
    control: &Control,
    call: &Call,
    caller: &Caller,
) -> Result<Answer, Error> {
    let form = Form::read(call);
    let action = form.text("Action");
    let (protocol, result) = match find(&form) {
        Some(Operation::Iam(operation)) => {
            (iam::PROTOCOL, iam::perform(control, caller, operation, &form).await?)
        }
        Some(Operation::Sts(operation)) => {
            (sts::PROTOCOL, sts::perform(control, caller, operation, &form).await?)
        }
        None => return Err(protocol(&form).unknown_action(action, form.get("Version"))),
    };
    Ok(protocol.answer(call, action, result))
}

/// The answer to a call that fails.
pub(super) fn refuse(call: &Call, error: &Error) -> Answer {
    protocol(&Form::read(call)).refuse(call, error)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_operation_says_which_service_is_meant() {
        for (body, claimed, expected) in [
            ("Action=CreateUser", "sts", Service::IAM),
            ("Action=AssumeRole", "iam", Service::STS),
            ("", "iam", Service::IAM),
            ("", "sts", Service::STS),
            ("Action=Sleep", "lambda", Service::STS),
        ] {
            let call = Call {
                source_ip: None,
                method: "POST".to_owned(),
                path: "/".to_owned(),
                query: String::new(),
                headers: Vec::new(),
                body: body.into(),
                secure: false,
            };
            assert_eq!(service(&call, claimed), expected, "{body}");
        }
    }
}

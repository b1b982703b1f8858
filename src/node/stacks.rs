//! CloudFormation's place in a node.

use actix_web::web::Payload;
use actix_web::{HttpRequest, HttpResponse};

use turnpike_cloudformation::{MAX_SIGNAL, Stacks};
use turnpike_control::bodies::{Expected, Format};
use turnpike_control::wire::{Answer, Error};
use turnpike_control::{Control, listener};

/// Takes the response of a custom resource, or a signal for a wait condition.
pub(super) async fn signal(
    request: &HttpRequest,
    payload: Payload,
    control: &Control,
    stacks: &Stacks,
) -> HttpResponse {
    let taking = async {
        let expected = Expected::new(Format::Json, MAX_SIGNAL);
        let body = control.bodies.read(payload, &listener::head(request), expected).await?;
        stacks.signal(request.uri().path(), &body).await
    };
    listener::respond(
        taking.await.map_or_else(|error: Error| error.answer(), |()| Answer::empty(200)),
    )
}

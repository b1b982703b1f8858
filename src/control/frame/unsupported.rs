//! The response to a call for an AWS service that Turnpike does not have.

use crate::wire::aws_json::{self, told};
use crate::wire::query::Protocol;
use crate::wire::{Answer, Call, Error};

/// Services without forms whose clients read errors as XML.
const REST_XML: [&str; 2] = ["cloudfront", "route53"];
const XML: Protocol = Protocol { namespace: "", version: "" };
/// Maximum length of a service's name in a message, in characters.
const MAX_NAME: usize = 64;

/// Rejects a call that is signed for a service that is not served.
pub(crate) fn check(call: &Call, is_served: impl Fn(&str) -> bool) -> Result<(), Error> {
    // A signature for deployed APIs is reported as one with the wrong scope, as at AWS.
    let Some(name) = call.scope().filter(|name| name != "execute-api" && !is_served(name)) else {
        return Ok(());
    };
    Err(told(
        "UnsupportedOperation",
        format!(
            "The service {name:.MAX_NAME$} is not supported here: this endpoint is Turnpike, which \
             implements only API Gateway and the services that it depends on. Send this call to \
             AWS, and configure the endpoint per service instead of globally. To forward it to an \
             emulator, start the node with --aws-endpoint."
        ),
    ))
}

/// Encodes an error in the protocol that the client most likely reads.
pub(crate) fn reject(call: &Call, error: &Error) -> Answer {
    let is_form = call.header("content-type").is_some_and(|kind| kind.contains("form-urlencoded"));
    match is_form || call.scope().is_some_and(|name| REST_XML.contains(&name.as_str())) {
        true => XML.refuse(call, error),
        false => aws_json::refuse(error, |code| code),
    }
}

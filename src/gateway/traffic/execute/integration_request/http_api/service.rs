//! The call of an integration with a subtype, such as `SQS-SendMessage`.

use std::time::Duration;

use http::StatusCode;

use crate::execute::Backends;
use crate::execute::state::{Context, Routed, ServiceCall};
use crate::execute::transform::body_search;
use crate::execute::transform::http_mapping::{self, Message};
use crate::integration::subtype_input;
use crate::message::Refusal;
use turnpike_aws::client::{Place, is_name_byte};
use turnpike_http::Body;
use turnpike_mapping::http_parameters::Piece;
use turnpike_model::http::Subtype;

/// The parameter that says where the service is called.
const REGION: &str = "Region";

/// Makes the call, without signing it.
pub(in crate::execute) async fn called(
    routed: &mut Routed,
    (subtype, parameters): (Subtype, &[(String, Vec<Piece>)]),
    timeout: Duration,
    backends: &Backends,
    context: &Context,
) -> Result<ServiceCall, Refusal> {
    let body =
        Body::Whole(backends.request_body(routed.request.take_body(), &routed.request).await?);
    let message =
        Message { context, path: &routed.path, headers: &context.head().headers, body: &body };
    let (mut values, mut region) = (Vec::new(), context.region().to_owned());
    let used = || parameters.iter().filter(|(name, _)| subtype.has(name));
    let evaluate =
        || used().map(|(_, pieces)| message.value(pieces)).collect::<Result<Vec<_>, _>>();
    let evaluated = match body_search::is_long(&body) {
        true => {
            body_search::with_paths(&body, http_mapping::paths(parameters), context, evaluate)
                .await?
        }
        false => evaluate()?,
    };
    for ((name, pieces), value) in used().zip(evaluated) {
        let is_constant = || pieces.iter().all(|piece| matches!(piece, Piece::Text(_)));
        match name.as_str() {
            _ if value.is_empty() => {}
            REGION if is_constant() && value.iter().copied().all(is_name_byte) => {
                region = String::from_utf8_lossy(&value).into_owned();
            }
            REGION => {
                return Err(Refusal::configuration(
                    "Region must be a region name, or a stage variable that contains one",
                ));
            }
            name => values.push((name, value)),
        }
    }
    let (service, input) = subtype_input(subtype, &values).map_err(|name| {
        Refusal::bad_request(StatusCode::BAD_REQUEST, "Bad Request").because(format!(
            "the parameter {name} of {subtype} has no valid value in this request"
        ))
    })?;
    let place = Place { region, service: service.to_owned() };
    let mut call = backends.aws.call(&place, &input, timeout).map_err(Refusal::configuration)?;
    drop((body, values, input));
    if let Body::Whole(made) = call.body {
        call.body = Body::Whole(backends.memory.hold(context.head(), made).await?);
    }
    Ok(ServiceCall { call, place, function: None })
}

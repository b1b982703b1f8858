//! Makes the responses of a service's routes with `respond` or `redirect`.

use crate::execute::state::Context;
use crate::stage::OwnResponse;
use turnpike_http::{Body, FieldValue, Headers, Known, Name, Reply};

/// The response of a request's route, unless the route has a backend.
#[inline(never)]
pub(in crate::execute) fn own_response(context: &Context) -> Option<Reply> {
    let mut headers = Headers::default();
    let (status, body) = match context.method()?.own_response()? {
        OwnResponse::Fixed(status, text) => {
            if !text.is_empty() {
                headers
                    .append(Known::ContentType, FieldValue::trusted("text/plain; charset=utf-8"));
            }
            (*status, Body::Whole(text.clone()))
        }
        OwnResponse::Redirect { status, origin, path, fragment } => {
            let public = context.kind.public()?;
            let (path, own) = path.render(&public.path);
            let queries = [own.as_str(), context.head().uri.query().unwrap_or_default()];
            let query = Vec::from_iter(queries.into_iter().filter(|it| !it.is_empty())).join("&");
            // The caller may have chosen the request's host, so a path gets none.
            let start = if origin.is_empty() { &public.prefix } else { origin };
            let location =
                [start.as_str(), &path, if query.is_empty() { "" } else { "?" }, &query, fragment]
                    .concat();
            headers.append_text(Name::parsed(b"Location"), &location);
            (*status, Body::Empty)
        }
    };
    Some(Reply { status, headers, body })
}

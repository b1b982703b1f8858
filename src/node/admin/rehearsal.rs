//! The routes of a rehearsal, in which calls change only a fork of the catalog.
//!
//! A call is signed for its usual path, and sent below the rehearsal's path. A node that does not
//! know the rehearsal therefore never takes the call for a real one.

use actix_web::http::ConnectionType;
use actix_web::web::{Data, Payload};
use actix_web::{HttpRequest, HttpResponse};
use serde_json::json;

use super::guard::Context;
use crate::shared::Shared;
use turnpike_control::bodies::Expected;
use turnpike_control::listener;
use turnpike_control::wire::{Answer, Call, Error};
use turnpike_model::migration::{REHEARSAL_ELSEWHERE, REHEARSAL_ENDED};

/// The admin routes that a migration uses. They change only documents.
const ROUTES: [&str; 3] = ["documents", "migrations", "truststores"];

/// Starts a rehearsal on this node.
pub(super) async fn begin(context: &Context) -> Result<Answer, Error> {
    let Shared { control, rehearsals, .. } = context.shared.get_ref();
    control.catalog.fresh().await?;
    Ok(Answer::json(201, json!({"id": rehearsals.begin(&control.catalog)})))
}

/// Serves `/_turnpike/rehearsals/{id}/calls/{path}`.
pub(super) async fn serve(
    request: HttpRequest,
    mut payload: Payload,
    shared: Data<Shared>,
) -> HttpResponse {
    let Shared { control, cluster, rehearsals, .. } = shared.get_ref();
    let mut parts = request.uri().path().splitn(6, '/');
    let id = parts.nth(3).unwrap_or_default();
    let path = format!("/{}", parts.nth(1).unwrap_or_default());
    let mut call = Call { path, ..listener::head(&request) };
    if let Err(error) = control.admit(&call) {
        return listener::respond(error.answer());
    }
    if !id.starts_with(&format!("{}-", cluster.id())) {
        // A load balancer may lead the client's next connection to the right node.
        let mut response = listener::respond(Answer::empty(REHEARSAL_ELSEWHERE));
        response.head_mut().set_connection_type(ConnectionType::Close);
        return response;
    }
    let fork = match rehearsals.fork(id) {
        Ok(fork) => fork,
        Err(error) => {
            return listener::respond(Answer { status: REHEARSAL_ENDED, ..error.answer() });
        }
    };
    let route = call.path.strip_prefix(listener::OWN_PATHS).and_then(|it| it.split('/').next());
    if !route.is_some_and(|route| ROUTES.contains(&route)) {
        return listener::respond(control.rehearse(&fork, call, payload).await);
    }
    // The other methods begin and end real rehearsals.
    if route == Some("migrations") && !matches!(&*call.method, "GET" | "PUT") {
        let message = "A dry run cannot begin or end another dry run.";
        return listener::respond(Error::bad_request(message).answer());
    }
    let authorize = |caller| control.authorize_own(&caller, "ImportResources", "/migrations");
    match control.read_body(&call, &mut payload, Expected::JSON, &authorize).await {
        Ok(body) => call.body = body,
        Err(error) => return listener::respond(error.answer()),
    }
    super::call_on(&request, call, Some(fork)).await
}

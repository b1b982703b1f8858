//! The node's own endpoints, as actix-web applications that are built from one table (`routes`).

mod routes;

mod api_summary;
mod layers;
mod logs;
mod members;
mod rehearsal;
mod rollouts;
mod templates;
mod traces;

mod deployments;
mod guard;

use std::rc::Rc;

use actix_http::Request;
use actix_service::{IntoServiceFactory, Service, ServiceFactory};
use actix_web::dev::{AppConfig, Extensions, ServiceRequest};
use actix_web::http::Uri;
use actix_web::web::{self, Data, Payload};
use actix_web::{App, HttpMessage, HttpRequest, HttpResponse};

use super::shared::Shared;
use routes::{ROUTES, Route};
use turnpike_catalog::Catalog;
use turnpike_control::listener::{self, Https};
use turnpike_control::wire::{Call, Error};
use turnpike_http::server::Application;

pub(super) use routes::Place;

/// An application with the routes of one place. `other` serves all remaining requests.
pub(super) async fn application(
    place: Place,
    shared: Shared,
    other: actix_web::Route,
) -> Result<Application, ()> {
    let mut app = App::new().app_data(Data::new(shared)).default_service(other);
    for route in ROUTES {
        app = match *route {
            Route::Public(at, path, handler) if at == place => app.route(path, web::to(handler)),
            Route::Signed(method, path, permission, handler) if place == Place::Control => {
                let serve = move |request: HttpRequest, payload: Payload, shared: Data<Shared>| {
                    guard::serve((path, permission, handler), request, payload, shared)
                };
                app.route(path, method.route().to(serve))
            }
            Route::Public(..) | Route::Signed(..) => app,
        };
    }
    let app = app.wrap_fn(|request, routes| routes.call(prepared(request)));
    let app = app.into_factory().new_service(AppConfig::default()).await?;
    Ok(Rc::new(move |request| {
        let answering = app.call(request);
        Box::pin(async move { answering.await.map_or_else(Into::into, Into::into) })
    }))
}

/// Prepares a request for routing. Its URI stays as it was signed.
fn prepared(mut request: ServiceRequest) -> ServiceRequest {
    if request.extensions().contains::<Https>() {
        let mut data = Extensions::new();
        data.insert(Https);
        request.add_data_container(Rc::new(data));
    }
    let shared = request.app_data::<Data<Shared>>();
    if shared.is_some_and(|it| turnpike_forwarding::is_for_object(request.request(), &it.control)) {
        // No route has this path, so the request goes to the services.
        request.match_info_mut().get_mut().update(&Uri::from_static("/"));
        return request;
    }
    // Empty segments are ignored, as in the paths of API Gateway's operations.
    let path = request.uri().path();
    if [listener::OWN_PATHS, "/docs/"].iter().any(|prefix| path.starts_with(prefix)) {
        let segments: Vec<_> = path.split('/').filter(|segment| !segment.is_empty()).collect();
        if let (2.., Ok(uri)) = (segments.len(), format!("/{}", segments.join("/")).parse()) {
            request.match_info_mut().get_mut().update(&uri);
        }
    }
    request
}

/// Routes a call that this process makes while it serves `request` on a control thread.
pub(super) async fn call(request: &HttpRequest, call: Call) -> HttpResponse {
    call_on(request, call, None).await
}

/// Like [`call`], on a fork of the catalog if there is one.
async fn call_on(request: &HttpRequest, call: Call, fork: Option<Catalog>) -> HttpResponse {
    let application = request.extensions().get::<Application>().cloned();
    let (Some(application), Ok(method), Ok(uri)) =
        (application, call.method.parse(), call.path.parse())
    else {
        return listener::respond(Error::bad_request("The path is not valid.").answer());
    };
    let mut inner = Request::new();
    (inner.head_mut().method, inner.head_mut().uri) = (method, uri);
    inner.extensions_mut().insert(call);
    if let Some(fork) = fork {
        inner.extensions_mut().insert(fork);
    }
    application(inner).await.into()
}

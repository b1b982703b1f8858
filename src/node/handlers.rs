//! What each kind of listener answers.

use std::rc::Rc;

use actix_service::{IntoServiceFactory, Service, ServiceFactory};
use actix_web::dev::AppConfig;
use actix_web::web::{self, Payload};
use actix_web::{App, HttpRequest, HttpResponse};

use super::shared::Shared;
use super::{acme, admin, console};
use turnpike_control::listener as control;
use turnpike_http::server::Application;
use turnpike_observe::recorder::Format;
use turnpike_traffic::execute::address;
use turnpike_traffic::ingress::{Apis, Destination, Listener};
use turnpike_traffic::websocket::Upgrader;

/// What a listener is for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Role {
    /// APIs.
    Gateway,
    /// Both planes: what names an API goes to it, everything else to the control plane.
    Edge,
    /// The control plane, and the node's own endpoints.
    Admin,
    /// Prometheus.
    Metrics,
}

impl Role {
    /// Whether callers of APIs come to it.
    pub(super) fn serves_apis(self) -> bool {
        matches!(self, Self::Gateway | Self::Edge)
    }

    /// What one worker thread serves on this port. Its connections to backends are its own.
    pub(super) async fn listener(
        self,
        shared: &Shared,
        port: u16,
        is_secure: bool,
    ) -> Result<Listener, ()> {
        let application = self.application(Rc::new(shared.clone()), is_secure).await?;
        Ok(Listener {
            apis: self.serves_apis().then(|| self.apis(shared.clone(), port)),
            application,
        })
    }

    fn apis(self, shared: Shared, port: u16) -> Apis {
        let execute = Rc::new(shared.execute());
        // Ids of connections have room for numbers of nodes up to this; nobody gives larger ones.
        let node = u32::try_from(shared.cluster.id()).unwrap_or(u32::MAX);
        let (registry, limiter) = (shared.registry.clone(), shared.connection_limiter.clone());
        let upgrader =
            Upgrader::new(Rc::clone(&execute), registry, limiter, shared.connections, node);
        let management = shared.management.clone();
        let destination = Box::new(move |host: &str, path: &str| {
            if self == Self::Edge && !names_api(host, path, &shared) {
                return Destination::Application;
            }
            if console::has_cookies(path) {
                return Destination::ApisWithoutCookies(turnpike_console::COOKIES);
            }
            let proof = acme::answer(host, path, &shared.control.catalog);
            proof.map_or(Destination::Apis, |proof| Destination::File(proof.into()))
        });
        Apis { destination, execute, upgrader, management, port }
    }

    async fn application(self, shared: Rc<Shared>, is_secure: bool) -> Result<Application, ()> {
        let app =
            App::new().default_service(web::to(move |request: HttpRequest, payload: Payload| {
                let shared = Rc::clone(&shared);
                async move {
                    match self {
                        Self::Admin if console::is_meant(&request) => {
                            console::answer(&request, payload, shared).await
                        }
                        Self::Edge if console::is_meant(&request) => {
                            console::refer(&request, &shared)
                        }
                        Self::Admin | Self::Edge => operate(&request, payload, &shared).await,
                        Self::Metrics => prometheus(&request, &shared),
                        Self::Gateway => HttpResponse::NotFound().finish(),
                    }
                }
            }));
        let app = if is_secure { app.app_data(control::Https) } else { app };
        let app = app.into_factory().new_service(AppConfig::default()).await?;
        Ok(Rc::new(move |request| {
            let answering = app.call(request);
            Box::pin(async move { answering.await.map_or_else(Into::into, Into::into) })
        }))
    }
}

fn names_api(host: &str, path: &str, shared: &Shared) -> bool {
    let names = shared.directory.names();
    address::find(host, path).is_some()
        || names.find(host).is_some()
        || names.api_of(host).is_some()
}

async fn operate(request: &HttpRequest, payload: Payload, shared: &Shared) -> HttpResponse {
    match admin::handle(request, payload, shared).await {
        Ok(response) => response,
        Err(payload) => {
            console::confine(request, control::handle(request, payload, &shared.control).await)
        }
    }
}

fn prometheus(request: &HttpRequest, shared: &Shared) -> HttpResponse {
    if request.uri().path() != "/metrics" {
        return HttpResponse::NotFound().body("metrics are at /metrics\n");
    }
    let accept = request.headers().get("accept").and_then(|value| value.to_str().ok());
    let is_asked = accept.is_some_and(|types| types.contains("application/openmetrics-text"));
    // Prometheus asks by default, and without traces the format has nothing more to tell.
    let (format, kind) = match is_asked && shared.monitor.tracer.is_some() {
        true => (Format::OpenMetrics, "application/openmetrics-text; version=1.0.0; charset=utf-8"),
        false => (Format::Prometheus, "text/plain; version=0.0.4; charset=utf-8"),
    };
    HttpResponse::Ok().content_type(kind).body(shared.figures.page(format))
}

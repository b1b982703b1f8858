//! The customer's side of a portal: sign-in, plans, keys and usage.
//!
//! This file has the tables of paths, and the checks that precede every page of an account. Only a
//! `POST` changes an account, except that the return from a provider can create one.

mod chart;
mod keys;
mod passwords;
mod plans;
mod provider;
mod sign_in;
mod usage;
mod view;

use http::{Method, StatusCode};
use maud::html;

use crate::failure::{Failure, Result};
use crate::layout;
use crate::response::Response;
use crate::session::{self, Reader, SignInMethod};
use crate::visit::Visit;
use turnpike_mapping::query::encoded;

pub(crate) use provider::Providers;

/// Serves a path below `/sign-in`.
pub(crate) async fn serve_sign_in(
    visit: &Visit<'_>,
    providers: &Providers,
    path: &[&str],
) -> Response {
    let result = match sign_in::method(visit) {
        Ok(_)
            if visit.reader.is_some() && visit.request.method == Method::GET && path.is_empty() =>
        {
            Ok(Response::redirect(sign_in::next(&visit.request.parameters())))
        }
        Ok(SignInMethod::Password) => with_password(visit, path).await,
        Ok(method) => with_provider(visit, providers, &method, path).await,
        Err(failure) => Err(failure),
    };
    if let Err(Failure { cause: Some(cause), .. }) = &result {
        provider::report(visit, Some(cause.clone())).await;
    }
    result.unwrap_or_else(|failure| {
        let invitation = provider::open_invitation(visit).filter(|_| !failure.is_conflict());
        failure.page(
            visit,
            "Sign-in failed",
            (invitation.as_deref().unwrap_or("/sign-in"), "Sign in"),
        )
    })
}

async fn with_password(visit: &Visit<'_>, path: &[&str]) -> Result {
    match (visit.request.method.as_str(), path) {
        ("GET", []) => Ok(passwords::sign_in_page(visit, None)),
        ("POST", []) => (passwords::sign_in(visit).await)
            .or_else(|failure| Ok(passwords::sign_in_page(visit, Some(&failure)))),
        ("GET", ["invitation"]) => passwords::invitation_page(visit, None),
        ("POST", ["invitation"]) => {
            (passwords::accept_invitation(visit).await).or_else(|failure| {
                passwords::invitation_page(visit, Some(&failure)).map_err(|_| failure)
            })
        }
        _ => Ok(layout::not_found(visit)),
    }
}

async fn with_provider(
    visit: &Visit<'_>,
    providers: &Providers,
    method: &SignInMethod,
    path: &[&str],
) -> Result {
    match (visit.request.method.as_str(), path) {
        ("GET", []) => Ok(provider::sign_in_page(visit)),
        ("GET", ["invitation"]) => providers.start(visit, method, view::PLANS).await,
        ("GET", ["provider"]) => {
            providers.start(visit, method, sign_in::next(&visit.request.parameters())).await
        }
        ("GET", ["callback"]) => providers.finish(visit, method).await,
        ("POST", [] | ["invitation"]) => {
            Err(Failure::forbidden("This portal uses single sign-on, and accepts no passwords."))
        }
        _ => Ok(layout::not_found(visit)),
    }
}

/// Serves a path below `/account`.
pub(crate) async fn serve(visit: &Visit<'_>, path: &[&str]) -> Response {
    let result = match (visit.request.method.as_str(), path) {
        ("GET", ["plans"]) => plans::list(visit),
        ("GET" | "POST", _) => serve_reader(visit, path).await,
        _ => Ok(layout::not_found(visit)),
    };
    let back = match path {
        _ if visit.reader.is_none() => ("/", "Go to the home page"),
        ["keys", ..] => (view::KEYS, "Go to your keys"),
        ["plans", ..] => (view::PLANS, "Go to the plans"),
        _ => (view::USAGE, "Go to your account"),
    };
    result.unwrap_or_else(|failure| failure.page(visit, "The request failed", back))
}

async fn serve_reader(visit: &Visit<'_>, path: &[&str]) -> Result {
    let (request, site) = (visit.request, visit.site);
    // A node that is cut off from the cluster must not show keys to a session that has ended.
    if session::is_presented(visit.jar()) {
        visit.catalog.fresh().await?;
    }
    let Some(reader) = Reader::find(visit.jar(), &visit.sales, &site.publication) else {
        let next =
            if request.method == Method::GET { request.target() } else { view::USAGE.into() };
        return Ok(Response::redirect(&format!("/sign-in?next={}", encoded(&next))));
    };
    if !reader.is_active() {
        return Ok(Failure::suspended().page(
            visit,
            "Account suspended",
            ("/", "Go to the home page"),
        ));
    }
    if request.method == Method::GET {
        return show(visit, &reader, path).await;
    }
    if !reader.csrf.accepts(request) {
        return Err(Failure::forged());
    }
    if path == ["sign-out"] {
        visit.sales.sign_out(&site.portal, &reader.customer.id).await?;
        return Ok(Response::redirect("/").with_cookie(&session::end(visit.jar())));
    }
    visit.limits.changes.take((&site.portal, &reader.customer.id), visit.clock)?;
    change(visit, &reader, path).await
}

async fn show(visit: &Visit<'_>, reader: &Reader, path: &[&str]) -> Result {
    match path {
        [] => usage::overview(visit, reader).await,
        ["keys"] => keys::list(visit, reader),
        ["keys", key] => keys::show(visit, reader, key),
        ["keys", key, "revoke"] => keys::confirm_revoke(visit, reader, key),
        ["plans", plan, "cancel"] => plans::confirm_cancel(visit, reader, plan),
        ["plans", plan, "checkout"] => plans::checkout(visit, reader, plan),
        ["settings"] => settings(visit, reader, None),
        _ => Ok(layout::not_found(visit)),
    }
}

async fn change(visit: &Visit<'_>, reader: &Reader, path: &[&str]) -> Result {
    match path {
        ["keys"] => keys::create(visit, reader).await,
        ["keys", key] => keys::rename(visit, reader, key).await,
        ["keys", key, "roll"] => keys::roll(visit, reader, key).await,
        ["keys", key, "revoke"] => keys::revoke(visit, reader, key).await,
        ["plans", plan, "subscribe"] => plans::subscribe(visit, reader, plan).await,
        ["plans", plan, "cancel"] => plans::cancel(visit, reader, plan).await,
        ["settings"] => (passwords::change(visit, reader).await)
            .or_else(|failure| Ok(failure.mark(settings(visit, reader, Some(&failure))?))),
        _ => Err(Failure::new(StatusCode::NOT_FOUND, "This form does not exist.")),
    }
}

fn settings(visit: &Visit<'_>, reader: &Reader, failure: Option<&Failure>) -> Result {
    let customer = &reader.customer;
    let name = Some(&customer.email).filter(|it| !it.is_empty()).or(customer.name.as_ref());
    let content = html! {
        @if let Some(failure) = failure { (failure.banner()) }
        p .lead { "You are signed in as " bdi { (name.unwrap_or(&customer.id)) } "." }
        p { "Signing out ends your sessions on all devices. Your API keys continue to work." }
        (view::form(reader, "/account/sign-out", html! { button .secondary { "Sign out" } }))
        @if matches!(sign_in::method(visit)?, SignInMethod::Password) {
            h2 { "Password" }
            (passwords::change_form(reader))
        }
    };
    Ok(view::page(visit, view::SETTINGS, "Settings", content))
}

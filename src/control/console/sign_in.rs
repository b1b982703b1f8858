//! The sign-in page, which is all that somebody without a session sees. It needs no script.

use actix_web::{HttpRequest, HttpResponse};
use maud::{Markup, html};
use serde_json::{Value, json};

use crate::call::Call;
use crate::failure::{Failure, Result};
use crate::host::{Host, Login, Proof};
use crate::text::{Json, encoded};
use crate::{ROOT, layout, session};

/// Maximum length of a cookie that browsers keep, in bytes.
const MAX_COOKIE: usize = 4096;
/// The status with which a new password is asked for.
const NEEDS_NEW_PASSWORD: u16 = 428;

/// Checks what the page's form has sent.
pub(crate) async fn check(host: &dyn Host, form: &Value) -> Result<Login> {
    let text = |name| form.str(name).trim();
    match form.str("with") {
        _ if host.site().is_open => host.sign_in(Proof::Root).await,
        "key" => {
            let token = Some(text("token")).filter(|token| !token.is_empty());
            host.sign_in(Proof::Key(text("key"), text("secret"), token)).await
        }
        _ => by_password(host, text("user"), form.str("password"), form.str("new")).await,
    }
}

async fn by_password(host: &dyn Host, user: &str, password: &str, new: &str) -> Result<Login> {
    let login = host.sign_in(Proof::Password(user, password)).await?;
    if !login.must_change_password {
        return Ok(login);
    }
    if new.is_empty() || new == password {
        return Err(Failure::new(NEEDS_NEW_PASSWORD, "You must set a new password."));
    }
    let call =
        Call::new("iam ChangePassword", json!({"OldPassword": password, "NewPassword": new}));
    let changed = call.read(host.send(Some(&login), call.request()?).await).await;
    changed.map_err(|failure| Failure { status: NEEDS_NEW_PASSWORD, ..failure })?;
    host.sign_in(Proof::Password(user, new)).await
}

/// Gives the browser its session, and sends it to `next` if that is a page of the console.
pub(crate) fn admit(host: &dyn Host, login: &Login, next: &str) -> Result<HttpResponse> {
    let cookie = session::keep(host, session::SESSION, &json!(login), login.expires - host.now());
    if cookie.len() > MAX_COOKIE {
        return Err(Failure::invalid(
            "The session has too many tags or policies to fit in a cookie.",
        ));
    }
    let home = format!("{ROOT}/");
    let is_ours = next.starts_with(&home) && next.bytes().all(|byte| byte.is_ascii_graphic());
    Ok(layout::redirect(if is_ours { next } else { &home }, Some(cookie)))
}

/// The page, with what was `given` before but for its secrets.
pub(crate) fn page(
    host: &dyn Host,
    request: &HttpRequest,
    given: &Value,
    has_open_id: bool,
    failure: Option<&Failure>,
) -> HttpResponse {
    let (next, by_key) = (encoded(given.str("next")), given["with"] == "key");
    let status = failure.map_or(200, |failure| failure.status);
    let ways = [("password", "Password", !by_key), ("key", "Access key", by_key)];
    let body = html! {
        body.entrance { main.card {
            p.brand { (layout::brand()) }
            h1 { "Sign in" }
            @if let Some(failure) = failure { p.note.bad role="alert" { (failure.message) } }
            form.fields method="post" action={ (ROOT) "/sign-in" } {
                @for name in ["next", "with"] {
                    input type="hidden" name=(name) value=(given.str(name));
                }
                @if host.site().is_open {
                    p { "Authentication is disabled. You will sign in as the root user." }
                } @else {
                    nav.tabs aria-label="Sign-in methods" { ul { @for (way, label, is_on) in ways {
                        li { a href={ (ROOT) "/sign-in?with=" (way) "&next=" (next) }
                            aria-current=[is_on.then_some("page")] { (label) } }
                    } } }
                    (fields(given, by_key, status == NEEDS_NEW_PASSWORD))
                }
                button.primary type="submit" { "Sign in" }
                @if has_open_id {
                    a.button href={ (ROOT) "/openid?next=" (next) } { "Sign in with OpenID" }
                }
            }
        } }
    };
    layout::document(request, status, "Sign in", body)
}

fn fields(given: &Value, by_key: bool, needs_new: bool) -> Markup {
    let (name, label) = if by_key { ("key", "Access key ID") } else { ("user", "User name") };
    let secret = |name: &str, label: &str, kind: &str| {
        html! {
            label.field {
                (label)
                input type="password" name=(name) autocomplete=(kind) required[name != "token"];
            }
        }
    };
    html! {
        label.field {
            (label)
            input name=(name) value=(given.str(name)) autocomplete="username" autocapitalize="off"
                required autofocus;
        }
        @if by_key {
            (secret("secret", "Secret access key", "current-password"))
            (secret("token", "Session token (temporary credentials only)", "off"))
        } @else {
            (secret("password", "Password", "current-password"))
            @if needs_new { (secret("new", "New password", "new-password")) }
            small { "No password yet? Sign in with an access key, such as the root credentials." }
        }
    }
}

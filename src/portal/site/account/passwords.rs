//! Invitations and passwords, for portals without a provider.

use http::StatusCode;
use maud::{Markup, html};

use super::{sign_in, view};
use crate::failure::{Failure, Result};
use crate::response::Response;
use crate::session::csrf::CsrfToken;
use crate::session::{Cookie, Reader, SignInMethod};
use crate::visit::Visit;
use turnpike_iam::{HashQueue, PasswordError, limited_address};
use turnpike_sales::Customer;

/// Minimum and maximum length of a password, in characters.
const MIN_LENGTH: usize = 12;
const MAX_LENGTH: usize = 256;
/// Maximum length of an address that a rejected form repeats, in bytes.
const MAX_EMAIL: usize = 254;
/// The CSRF token of a browser that has no session yet.
const FORM: Cookie = Cookie { name: "portal-form", lifetime: 24 * 3600 };
/// The address with which the browser last signed in. Such a browser has its own limit of wrong
/// passwords, so strangers who exhaust the account's limit cannot lock the customer out.
const DEVICE: Cookie = Cookie { name: "portal-device", lifetime: 365 * 86_400 };

static HASHES: HashQueue = HashQueue::new();

/// The sign-in form.
pub(super) fn sign_in_page(visit: &Visit<'_>, failure: Option<&Failure>) -> Response {
    let (parameters, form) = (visit.request.parameters(), visit.request.form());
    let next = sign_in::next(if failure.is_some() { &form } else { &parameters });
    let email = form.last("email").filter(|email| email.len() <= MAX_EMAIL);
    let fields = html! {
        input type="hidden" name="next" value=(next);
        label {
            "Email address"
            input type="email" name="email" value=[email] autocomplete="username"
                required autofocus;
        }
        label {
            "Password"
            input type="password" name="password" autocomplete="current-password" required;
        }
        button { "Sign in" }
        p .muted {
            "If you have no account or forgot your password, ask the API's provider for an \
             invitation link."
        }
    };
    anonymous_form(visit, "Sign in", failure, fields)
}

/// Handles the sign-in form.
pub(super) async fn sign_in(visit: &Visit<'_>) -> Result {
    check_anonymous_form(visit).await?;
    let form = visit.request.form();
    let email = form.last("email").unwrap_or_default().trim().to_lowercase();
    let customer = verify(visit, &email, form.last("password").unwrap_or_default()).await?;
    admit(visit, &customer, sign_in::next(&form))
}

/// The form at an invitation link. Opening it changes nothing, because mail scanners open links.
pub(super) fn invitation_page(visit: &Visit<'_>, failure: Option<&Failure>) -> Result {
    let (parameters, form) = (visit.request.parameters(), visit.request.form());
    let token = form.last("token").or(parameters.last("token")).unwrap_or_default();
    let customer = invited(visit, token)?;
    let fields = html! {
        p .muted { "Choose a password for your account at " (visit.site.publication.name) "." }
        input type="hidden" name="token" value=(token);
        label {
            "Email address"
            input type="email" value=(customer.email) autocomplete="username" readonly;
        }
        (new_password_field("Password", true))
        button { "Save and continue" }
    };
    Ok(anonymous_form(visit, "Accept your invitation", failure, fields))
}

/// Handles the form at an invitation link.
pub(super) async fn accept_invitation(visit: &Visit<'_>) -> Result {
    check_anonymous_form(visit).await?;
    let (portal, form) = (&visit.site.portal, visit.request.form());
    let token = form.last("token").unwrap_or_default();
    invited(visit, token)?;
    let hash = hash(visit, checked(form.last("password"))?).await?;
    let customer = visit.sales.accept_invitation(portal, token, &hash).await?;
    let is_new = visit.sales.subscriptions(portal, &customer.id)?.is_empty();
    admit(visit, &customer, if is_new { view::PLANS } else { view::USAGE })
}

/// The form that changes a password.
pub(super) fn change_form(reader: &Reader) -> Markup {
    let fields = html! {
        .fields {
            input type="email" value=(reader.customer.email) autocomplete="username" hidden;
            label {
                "Current password"
                input type="password" name="current" autocomplete="current-password" required;
            }
            (new_password_field("New password", false))
            button { "Change password" }
        }
    };
    view::form(reader, view::SETTINGS, fields)
}

/// Changes the reader's password, which ends all other sessions.
pub(super) async fn change(visit: &Visit<'_>, reader: &Reader) -> Result {
    if !matches!(sign_in::method(visit)?, SignInMethod::Password) {
        return Err(Failure::forbidden("This portal uses no passwords."));
    }
    sign_in::count(visit)?;
    let (form, Customer { id, email, .. }) = (visit.request.form(), &reader.customer);
    let password = checked(form.last("password"))?;
    verify(visit, email, form.last("current").unwrap_or_default()).await?;
    let hash = hash(visit, password).await?;
    let customer = visit.sales.set_password_hash(&visit.site.portal, id, &hash).await?;
    admit(visit, &customer, &format!("{}?done=password", view::SETTINGS))
}

/// Returns the customer with this address and password. An unknown address costs the same work,
/// counts against the same limits, and gets the same message as a wrong password.
async fn verify(visit: &Visit<'_>, email: &str, password: &str) -> Result<Customer> {
    let (portal, limits) = (&visit.site.portal, visit.limits);
    let address = limited_address(visit.request.client);
    let is_known = visit.jar().get::<String>(&DEVICE).is_some_and(|known| known == email);
    let account = (portal, email, is_known);
    let slot = HASHES.enter(Some(address))?;
    // Attempts count before their result is known, so that concurrent attempts count too.
    limits.guesses_from_address.take((account, address), visit.clock)?;
    limits.guesses.take(account, visit.clock)?;
    let customer = visit.sales.customer_by_email(portal, email)?;
    let hash = customer.as_ref().and_then(|it| it.password_hash.as_deref());
    slot.verify(hash.and_then(|it| serde_json::from_str(it).ok()), password).await?;
    limits.guesses_from_address.refund((account, address));
    limits.guesses.refund(account);
    Ok(customer.ok_or(PasswordError::Wrong)?)
}

async fn hash(visit: &Visit<'_>, password: &str) -> Result<String> {
    let hash = HASHES.enter(Some(visit.request.client))?.hash(password).await?;
    Ok(serde_json::json!(hash).to_string())
}

fn checked(password: Option<&str>) -> Result<&str> {
    password.filter(|it| (MIN_LENGTH..=MAX_LENGTH).contains(&it.chars().count())).ok_or_else(|| {
        let message = format!("The password must have {MIN_LENGTH} to {MAX_LENGTH} characters.");
        Failure::new(StatusCode::BAD_REQUEST, message)
    })
}

fn invited(visit: &Visit<'_>, token: &str) -> Result<Customer> {
    let message = "This invitation has expired or was already used. Sign in with your password, \
                   or ask the API's provider for a new invitation.";
    let customer = visit.sales.invitation(&visit.site.portal, token)?;
    customer.ok_or_else(|| Failure::new(StatusCode::NOT_FOUND, message))
}

fn admit(visit: &Visit<'_>, customer: &Customer, next: &str) -> Result {
    let response = sign_in::admit(visit, customer, &SignInMethod::Password, next)?;
    Ok(response.with_cookie(&visit.jar().set(&DEVICE, &customer.email)))
}

fn new_password_field(label: &str, has_focus: bool) -> Markup {
    html! {
        label {
            (label) span .muted { "At least " (MIN_LENGTH) " characters" }
            input type="password" name="password" autocomplete="new-password" required
                minlength=(MIN_LENGTH) maxlength=(MAX_LENGTH) autofocus[has_focus];
        }
    }
}

/// A page with a form that posts to the page's own path. An existing token is kept, so that forms
/// in other tabs stay valid.
fn anonymous_form(
    visit: &Visit<'_>,
    title: &str,
    failure: Option<&Failure>,
    fields: Markup,
) -> Response {
    let token = visit.jar().get(&FORM).unwrap_or_else(CsrfToken::random);
    let form =
        html! { form .fields method="post" action=(view::own_path(visit)) { (token) (fields) } };
    sign_in::card(visit, title, failure, form).with_cookie(&visit.jar().set(&FORM, &token))
}

/// Checks the CSRF token and the rate limit, and catches up with the cluster.
async fn check_anonymous_form(visit: &Visit<'_>) -> Result<()> {
    if !visit.jar().get::<CsrfToken>(&FORM).is_some_and(|token| token.accepts(visit.request)) {
        return Err(Failure::forged());
    }
    sign_in::count(visit)?;
    Ok(visit.catalog.fresh().await?)
}

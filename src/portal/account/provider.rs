//! Sign-in at an OpenID Connect provider or a Cognito user pool.

use http::StatusCode;
use maud::html;
use quick_cache::sync::Cache;
use serde_json::Value;
use tokio::sync::Semaphore;

use super::sign_in;
use crate::failure::{BUSY, Failure, Result};
use crate::response::Response;
use crate::session::{Cookie, SignInMethod};
use crate::visit::Visit;
use turnpike_aws::client::issuers::open_id::{
    ATTEMPT_SECONDS, Attempt, Endpoints, RelyingParty, SignInError, Tokens,
};
use turnpike_aws::client::issuers::{Issuers, user_pool_issuer};
use turnpike_iam::limited_address;
use turnpike_identity::jwt::Unverified;
use turnpike_sales::Identity;

/// The attempt's secrets, its return address, and the identifier of its provider.
const ATTEMPT: Cookie = Cookie { name: "portal-attempt", lifetime: ATTEMPT_SECONDS };
/// Maximum number of requests on a node that wait for a provider.
const MAX_WAITING: usize = 32;
/// Maximum number of cached discovery documents, and their lifetime in seconds.
const MAX_DISCOVERED: usize = 256;
const DISCOVERY_LIFETIME: i64 = 300;
/// Maximum length of a provider's error on a page, in characters.
const MAX_REASON: usize = 300;

/// The node's client of the portals' providers.
pub(crate) struct Providers {
    issuers: Issuers,
    /// The endpoints of each issuer, with the time of their discovery.
    discovered: Cache<String, (i64, Endpoints)>,
    waiting: Semaphore,
}

/// A portal's registration at its provider.
struct Registration<'a> {
    endpoints: Endpoints,
    client_id: &'a str,
    /// False for Cognito, whose keys are at a fixed address.
    has_metadata: bool,
}

/// The sign-in page. It has a link, because the CSP forbids a form that redirects to another site.
pub(super) fn sign_in_page(visit: &Visit<'_>) -> Response {
    let href = sign_in::provider_href(sign_in::next(&visit.request.parameters()));
    let content = html! {
        .fields {
            p .muted { (visit.site.publication.name) " uses single sign-on." }
            a .button href=(href) { "Continue to sign in" }
        }
    };
    sign_in::card(visit, "Sign in", None, content)
}

impl Providers {
    pub(crate) fn new(issuers: Issuers) -> Self {
        Self {
            issuers,
            discovered: Cache::new(MAX_DISCOVERED),
            waiting: Semaphore::new(MAX_WAITING),
        }
    }

    /// Redirects the browser to the provider.
    pub(super) async fn start(&self, visit: &Visit<'_>, method: &SignInMethod) -> Result {
        sign_in::count(visit)?;
        let _slot = self.waiting.try_acquire().map_err(|_| BUSY)?;
        let registration = self.registration(visit, method).await?;
        let (attempt, parameters) = (Attempt::random(), visit.request.parameters());
        let url = self.party(visit, &registration).authorization_url(&attempt);
        let kept = (attempt, sign_in::next(&parameters), method.identifier());
        Ok(Response::redirect(&url).with_cookie(&visit.jar().set(&ATTEMPT, &kept)))
    }

    /// Signs in the browser that returns from the provider.
    pub(super) async fn finish(&self, visit: &Visit<'_>, method: &SignInMethod) -> Result {
        let (portal, parameters) = (&visit.site.portal, visit.request.parameters());
        let state = parameters.last("state").unwrap_or_default();
        let kept = visit.jar().get::<(Attempt, String, String)>(&ATTEMPT);
        let kept = kept.filter(|it| it.0.has_state(state) && it.2 == method.identifier());
        let (attempt, next, _) = kept.ok_or_else(|| {
            Failure::forbidden("This sign-in has expired or was started in another browser.")
        })?;
        let Some(code) = parameters.last("code") else {
            let response = parameters.iter().collect::<Value>();
            return Err(SignInError::rejected(&response).into());
        };
        sign_in::count(visit)?;
        let identity = self.identify(visit, method, &attempt, code).await?;
        if !visit.sales.knows_identity(portal, &identity)? {
            let address = limited_address(visit.request.client);
            visit.limits.sign_up.take((portal, address), visit.clock)?;
        }
        let customer = visit.sales.sign_in_with_provider(portal, &identity).await?;
        let response = sign_in::admit(visit, &customer, method, &next)?;
        Ok(response.with_cookie(&visit.jar().remove(&ATTEMPT)))
    }

    /// Exchanges a code for the verified identity of the person.
    async fn identify(
        &self,
        visit: &Visit<'_>,
        method: &SignInMethod,
        attempt: &Attempt,
        code: &str,
    ) -> Result<Identity> {
        let _slot = self.waiting.try_acquire().map_err(|_| BUSY)?;
        let registration = self.registration(visit, method).await?;
        let secret = match method {
            SignInMethod::Provider(_) => visit.sales.client_secret(&visit.site.portal)?,
            SignInMethod::UserPool { .. } | SignInMethod::Password => None,
        };
        let party = self.party(visit, &registration);
        let tokens = party.redeem(attempt, code, secret.as_deref(), visit.clock.seconds()).await?;
        let mut claims = self.verified_claims(&registration, &tokens).await?;
        if !claims["email"].is_string() {
            let more = party.user_info(&tokens).await?;
            // The response counts only if it describes the same person (Core 1.0, 5.3.2).
            if more["sub"] == claims["sub"] {
                claims = more;
            }
        }
        let text = |name: &str| claims[name].as_str().map(str::to_owned);
        Ok(Identity {
            issuer: registration.endpoints.issuer().to_owned(),
            subject: text("sub").unwrap_or_default(),
            email: text("email"),
            // Cognito sends a string for federated users and from its UserInfo endpoint.
            email_verified: claims["email_verified"] == true || claims["email_verified"] == "true",
            name: text("name"),
            is_from_user_pool: matches!(method, SignInMethod::UserPool { .. }),
        })
    }

    async fn verified_claims(
        &self,
        Registration { endpoints, has_metadata, .. }: &Registration<'_>,
        tokens: &Tokens,
    ) -> Result<Value> {
        let unsigned = || SignInError::Mismatch("the signature is invalid");
        let token = Unverified::parse(&tokens.id).map_err(|_| unsigned())?;
        let key = token.key_id().ok_or_else(unsigned)?;
        let keys = self.issuers.keys(endpoints.issuer(), *has_metadata, key).await;
        let keys = keys.map_err(|error| SignInError::Unavailable(error.to_string()))?;
        keys.filter(|keys| keys.verifies(&token)).ok_or_else(unsigned)?;
        Ok(Value::Object(token.claims().clone()))
    }

    async fn registration<'a>(
        &self,
        visit: &Visit<'_>,
        method: &'a SignInMethod,
    ) -> Result<Registration<'a>> {
        let (issuer, client_id) = match method {
            SignInMethod::Provider(provider) => (provider.issuer.as_str(), &provider.client_id),
            SignInMethod::UserPool { arn, domain, client_id } => match self.issuers.stand_in(arn) {
                Some(issuer) => (issuer, client_id),
                None => {
                    let invalid = || SignInError::Unavailable(format!("invalid userPoolArn {arn}"));
                    let issuer = user_pool_issuer(arn).ok_or_else(invalid)?;
                    let endpoints = Endpoints::of_user_pool(issuer, domain)?;
                    return Ok(Registration { endpoints, client_id, has_metadata: false });
                }
            },
            SignInMethod::Password => {
                return Err(Failure::new(StatusCode::NOT_FOUND, "This portal has no provider."));
            }
        };
        let endpoints = self.discover(issuer, visit.clock.seconds()).await?;
        Ok(Registration { endpoints, client_id, has_metadata: true })
    }

    async fn discover(&self, issuer: &str, now: i64) -> Result<Endpoints> {
        let cached = self.discovered.get(issuer);
        if let Some((_, endpoints)) = cached.filter(|it| (now - it.0).abs() < DISCOVERY_LIFETIME) {
            return Ok(endpoints);
        }
        let endpoints = Endpoints::discover(self.issuers.destinations(), issuer).await?;
        self.discovered.insert(issuer.to_owned(), (now, endpoints.clone()));
        Ok(endpoints)
    }

    fn party<'a>(&'a self, visit: &Visit<'_>, of: &'a Registration<'_>) -> RelyingParty<'a> {
        RelyingParty {
            endpoints: &of.endpoints,
            destinations: self.issuers.destinations(),
            client_id: of.client_id,
            redirect_uri: format!("{}/sign-in/callback", visit.request.origin),
        }
    }
}

impl From<SignInError> for Failure {
    fn from(error: SignInError) -> Self {
        match error {
            SignInError::Rejected(reason) => Self::forbidden(format!(
                "The sign-in provider rejected the sign-in: {reason:.MAX_REASON$}"
            )),
            SignInError::Mismatch(reason) => {
                Self::forbidden(format!("The sign-in provider's token was rejected: {reason}."))
            }
            SignInError::Unavailable(cause) => {
                // Strangers see the message, so the cause goes to the log.
                tracing::warn!(?cause, "a portal's OpenID provider is unavailable");
                let message = "The sign-in provider is unavailable. Try again in a few minutes.";
                Self::new(StatusCode::BAD_GATEWAY, message)
            }
        }
    }
}

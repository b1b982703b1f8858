//! Customers' sessions. A session is a sealed cookie, so it is valid on every node. It ends when it
//! expires, when the customer's session generation changes, or when the provider changes.

mod cookies;
pub(crate) mod csrf;

use serde::{Deserialize, Serialize};

use csrf::CsrfToken;
use turnpike_model::portal_site::Publication;
use turnpike_sales::{Customer, CustomerStatus, Provider, Sales};

pub(crate) use cookies::{Cookie, Jar};

const SESSION: Cookie = Cookie { name: "portal-session", lifetime: 12 * 3600 };

/// The way in which a portal's customers sign in.
pub(crate) enum SignInMethod {
    /// An invitation link, and then a password.
    Password,
    /// The Cognito user pool of the publication.
    UserPool { arn: String, domain: String, client_id: String },
    /// The OpenID Connect provider of the portal's settings.
    Provider(Provider),
}

impl SignInMethod {
    /// Determines a portal's method. A user pool takes precedence, because it guards all pages.
    pub(crate) fn of(
        sales: &Sales,
        portal: &str,
        publication: &Publication,
    ) -> turnpike_sales::Result<Self> {
        let Some(pool) = &publication.user_pool else {
            return Ok(sales.settings(portal)?.provider.map_or(Self::Password, Self::Provider));
        };
        let [arn, domain, client_id] = ["userPoolArn", "userPoolDomain", "appClientId"]
            .map(|name| pool.get(name).cloned().unwrap_or_default());
        Ok(Self::UserPool { arn, domain, client_id })
    }

    /// A string that changes when the provider or the client changes.
    pub(crate) fn identifier(&self) -> String {
        match self {
            Self::Password => "password".to_owned(),
            Self::UserPool { arn, client_id, .. } => format!("{arn} {client_id}"),
            Self::Provider(provider) => format!("{} {}", provider.issuer, provider.client_id),
        }
    }
}

/// The content of the session cookie.
#[derive(Serialize, Deserialize)]
struct Session {
    customer: String,
    generation: u64,
    method: String,
    provider_generation: u64,
    csrf: CsrfToken,
}

/// A signed-in customer.
pub(crate) struct Reader {
    pub(crate) customer: Customer,
    /// Every form must render this token, and every `POST` must check it.
    pub(crate) csrf: CsrfToken,
}

impl Reader {
    /// Finds the customer of a request's session, even if the customer is suspended.
    pub(crate) fn find(jar: Jar<'_>, sales: &Sales, publication: &Publication) -> Option<Self> {
        let session: Session = jar.get(&SESSION)?;
        let customer = sales.customer(jar.portal, &session.customer).ok()??;
        let method = SignInMethod::of(sales, jar.portal, publication).ok()?;
        let provider_generation = sales.settings(jar.portal).ok()?.provider_generation;
        let current = (customer.session_generation, method.identifier(), provider_generation);
        (current == (session.generation, session.method, session.provider_generation))
            .then_some(Self { customer, csrf: session.csrf })
    }

    /// Returns `true` unless the seller has suspended the customer.
    pub(crate) fn is_active(&self) -> bool {
        self.customer.status != CustomerStatus::Suspended
    }
}

/// Returns the `Set-Cookie` value that starts a session.
pub(crate) fn start(
    jar: Jar<'_>,
    customer: &Customer,
    method: &SignInMethod,
    provider_generation: u64,
) -> String {
    let session = Session {
        customer: customer.id.clone(),
        generation: customer.session_generation,
        method: method.identifier(),
        provider_generation,
        csrf: CsrfToken::random(),
    };
    jar.set(&SESSION, &session)
}

/// Returns the `Set-Cookie` value that deletes the session's cookie.
pub(crate) fn end(jar: Jar<'_>) -> String {
    jar.remove(&SESSION)
}

/// Returns `true` if the request has a session cookie of this portal, even for an ended session.
pub(crate) fn is_presented(jar: Jar<'_>) -> bool {
    jar.get::<Session>(&SESSION).is_some()
}

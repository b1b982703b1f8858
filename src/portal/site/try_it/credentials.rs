//! The credentials of a call: one of the customer's keys, and values that the reader types.

use http::StatusCode;
use maud::{Markup, html};

use crate::call::Requirements;
use crate::failure::{Failure, Result};
use crate::session::Reader;
use crate::visit::Visit;
use turnpike_mapping::query::encoded;
use turnpike_model::key_sources::KeySource;
use turnpike_model::portal::EndpointPage;
use turnpike_model::rest::UsagePlan;
use turnpike_reference::request::Request;
use turnpike_reference::{Credential, Location, Operation};
use turnpike_sales::{CustomerKey, SubscriptionStatus};

const API_KEY: &str = "x-api-key";
const AUTHORIZATION: &str = "Authorization";
/// The form field with the ID of the chosen key.
const OWN_KEY: &str = "key";

/// The credentials that the form asks for.
#[derive(Default)]
pub(super) struct Credentials {
    /// The keys that the customer can choose from, newest first. Their values stay on the server.
    keys: Vec<CustomerKey>,
    /// How the API takes its keys, if the method requires one.
    key_source: Option<KeySource>,
    /// The values that the reader must type.
    typed: Vec<(Location, String)>,
    /// Whether the reader needs a key, and can get one from a plan on offer.
    suggests_plan: bool,
}

impl Credentials {
    /// Combines the gateway's requirements with the documented schemes, which a backend may check.
    pub(super) fn new(
        visit: &Visit<'_>,
        page: &EndpointPage,
        operation: &Operation<'_>,
        required: Requirements,
    ) -> Self {
        let mut all = Self::default();
        if required.api_key {
            all.keys = own_keys(visit, page).unwrap_or_default();
            let offers = visit.sales.offers(&visit.site.portal).unwrap_or_default();
            all.suggests_plan =
                all.keys.is_empty() && offers.iter().any(|it| covers(&it.plan, page));
            let source = *all.key_source.insert(required.key_source.unwrap_or(KeySource::Header));
            all.ask_for(Location::Header, source.header());
        }
        required.headers.iter().for_each(|name| all.ask_for(Location::Header, name));
        required.query.iter().for_each(|name| all.ask_for(Location::Query, name));
        for scheme in operation.security().into_iter().flatten() {
            match scheme.credential {
                Credential::ApiKey => all.ask_for(Location::Header, API_KEY),
                Credential::Token(location, name) => all.ask_for(location, name),
                Credential::ApiKeyIn(_) | Credential::Bearer | Credential::Basic => {
                    all.ask_for(Location::Header, AUTHORIZATION)
                }
                Credential::Signature | Credential::Unspecified => {}
            }
        }
        all
    }

    fn ask_for(&mut self, location: Location, name: &str) {
        if !self.supplies(location, name) {
            self.typed.push((location, name.to_owned()));
        }
    }

    /// Returns `true` if a credential fills this parameter, so that the form needs no other field.
    pub(super) fn supplies(&self, location: Location, name: &str) -> bool {
        (self.source_at(location, name).is_some() && !self.keys.is_empty())
            || self.typed.iter().any(|it| it.0 == location && it.1.eq_ignore_ascii_case(name))
    }

    /// The source of API keys, if this parameter carries the key.
    fn source_at(&self, location: Location, name: &str) -> Option<KeySource> {
        self.key_source
            .filter(|it| location == Location::Header && name.eq_ignore_ascii_case(it.header()))
    }

    /// The form's fields, with the values that were posted.
    pub(super) fn fields(&self, visit: &Visit<'_>, page: &str) -> Markup {
        let form = visit.request.form();
        html! {
            @if self.suggests_plan {
                p .notice {
                    "This endpoint requires an API key. "
                    @if visit.reader.is_none() {
                        a href={ "/sign-in?next=" (encoded(page)) } { "Sign in" } " to use your own, or "
                    } @else { "Enter one, or " }
                    a href="/account/plans" { "choose a plan" } "."
                }
            }
            @if !self.keys.is_empty() {
                label {
                    "API key"
                    select name=(OWN_KEY) {
                        @for key in &self.keys {
                            option value=(key.id) selected[form.last(OWN_KEY) == Some(key.id.as_str())] {
                                (key.name) @if key.expires.is_some() { " (rolled)" }
                            }
                        }
                    }
                }
            }
            @for (location, name) in &self.typed {
                @let field = field(*location, name);
                @let hint = self.source_at(*location, name).map_or("Bearer …", |_| "Your API key");
                label {
                    span { code { (name) } " " span .muted { (location.as_str()) } }
                    input type="password" name=(field) value=[form.last(&field)] autocomplete="off"
                        placeholder=[name.eq_ignore_ascii_case(AUTHORIZATION).then_some(hint)];
                }
            }
        }
    }

    /// Adds the posted credentials to a request.
    pub(super) async fn apply(&self, visit: &Visit<'_>, request: &mut Request) -> Result<()> {
        let form = visit.request.form();
        for (location, name) in &self.typed {
            if let Some(value) = form.last(&field(*location, name)).filter(|it| !it.is_empty()) {
                // A reader may type the key alone, or the whole value of `Authorization`.
                let source =
                    self.source_at(*location, name).filter(|_| !value.trim().contains(' '));
                request.add(
                    *location,
                    name,
                    &source.unwrap_or(KeySource::Header).value(value.trim()),
                )?;
            }
        }
        let Some(chosen) = form.last(OWN_KEY) else { return Ok(()) };
        let missing =
            || Failure::new(StatusCode::NOT_FOUND, "The key is not available. Choose another.");
        let key = self.keys.iter().find(|key| key.id.as_str() == chosen).ok_or_else(missing)?;
        // A node that is cut off from the cluster must not use keys for a session that has ended.
        visit.catalog.fresh().await?;
        let reader = Reader::find(visit.jar(), &visit.sales, &visit.site.publication);
        let customer = reader.ok_or_else(Failure::forged)?.customer;
        let value = visit.sales.key_value(&visit.site.portal, &customer.id, &key.id)?;
        let source = self.key_source.unwrap_or(KeySource::Header);
        Ok(request.add(Location::Header, source.header(), &source.value(&value))?)
    }
}

/// The reader's keys, if a subscription includes the page's stage. Backends receive the key, so it
/// must not go to an API that the customer has not subscribed to.
fn own_keys(visit: &Visit<'_>, page: &EndpointPage) -> Option<Vec<CustomerKey>> {
    let (portal, customer) = (&visit.site.portal, &visit.reader.as_ref()?.customer.id);
    let subscriptions = visit.sales.subscriptions(portal, customer).ok()?;
    let mut active = subscriptions.iter().filter(|it| it.status == SubscriptionStatus::Active);
    active.find(|it| covers(&it.plan, page))?;
    let keys = visit.sales.keys(portal, customer).ok()?;
    Some(keys.into_iter().rev().filter(|key| key.enabled).collect())
}

fn covers(plan: &UsagePlan, page: &EndpointPage) -> bool {
    plan.api_stages.iter().any(|it| it.api == page.api && it.stage == page.stage)
}

fn field(location: Location, name: &str) -> String {
    format!("secret.{}.{name}", location.as_str())
}

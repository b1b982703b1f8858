//! The admin API's routes for the seller of a portal. docs/admin-api.md describes them.

mod customers;
mod settings;
mod show;

use futures_util::future::LocalBoxFuture;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use turnpike_catalog::keys;
use turnpike_control::Control;
use turnpike_control::access::Need;
use turnpike_control::wire::{Answer, Call, Error, Input};
use turnpike_iam::Caller;
use turnpike_model::arn;
use turnpike_model::id::{ApiKeyId, UsagePlanId};
use turnpike_model::rest::Strings;
use turnpike_sales::Sales;

/// Default and maximum number of items on a page.
const DEFAULT_LIMIT: usize = 50;
const MAX_LIMIT: usize = 500;

/// An authorized call to a route below `/_turnpike/portals/{portal}`.
pub struct SellerCall<'a> {
    /// The control plane.
    pub control: &'a Control,
    /// The call.
    pub call: &'a Call,
    /// The caller, whose permission for a usage plan remains to be checked.
    pub caller: &'a Caller,
    /// The portal's ID.
    pub portal: &'a str,
    /// The customer's ID, if the path has one.
    pub customer: &'a str,
    /// The usage plan, if the path has one.
    pub plan: UsagePlanId,
}

/// The operation of a route.
#[derive(Clone, Copy)]
pub enum SellerOperation {
    /// `GET settings`.
    GetSettings,
    /// `PUT settings`.
    ChangeSettings,
    /// `GET offers`.
    ListOffers,
    /// `PUT offers/{plan}`.
    Offer,
    /// `DELETE offers/{plan}`.
    WithdrawOffer,
    /// `POST invitations`.
    Invite,
    /// `GET customers`.
    ListCustomers,
    /// `GET customers/{id}`.
    GetCustomer,
    /// `DELETE customers/{id}`.
    DeleteCustomer,
    /// `POST customers/{id}/suspend`.
    Suspend,
    /// `POST customers/{id}/resume`.
    Resume,
    /// `GET subscriptions`.
    ListPending,
    /// `POST customers/{id}/subscriptions/{plan}/approve`.
    Approve,
    /// `POST customers/{id}/subscriptions/{plan}/reject`.
    Reject,
    /// `POST customers/{id}/subscriptions/{plan}/move`.
    Move,
    /// `DELETE customers/{id}/subscriptions/{plan}`.
    Cancel,
    /// `GET usage`.
    ExportUsage,
}

/// The error of a route, so that `?` accepts the errors of both layers.
struct Failure(Error);

type Outcome<T = Value> = Result<T, Failure>;

impl From<Error> for Failure {
    fn from(error: Error) -> Self {
        Self(error)
    }
}

impl From<turnpike_sales::Error> for Failure {
    fn from(error: turnpike_sales::Error) -> Self {
        Self(sales_error(error))
    }
}

/// An error of a portal's sales as an error of the control plane.
pub fn sales_error(error: turnpike_sales::Error) -> Error {
    use turnpike_sales::Error as Sale;
    match error {
        Sale::Invalid(message) => Error::bad_request(message),
        Sale::Denied(message) => Error::access_denied(message),
        Sale::NotFound(message) => Error::not_found(message),
        Sale::Conflict(message) => Error::conflict(message),
        Sale::Limit(message) => Error::limit_exceeded(message),
        Sale::Unavailable(message) => Error::unavailable(message),
        Sale::Catalog(error) => error.into(),
    }
}

impl<'a> SellerCall<'a> {
    /// Runs an operation.
    pub fn serve(self, operation: SellerOperation) -> LocalBoxFuture<'a, Result<Answer, Error>> {
        Box::pin(async move {
            let Control { catalog, clock, settings, .. } = self.control;
            catalog.fresh().await?;
            if !catalog.read(|documents| documents.exists(&keys::portal(self.portal))) {
                return Err(Error::not_found(format!("Portal {} does not exist.", self.portal)));
            }
            let sales =
                Sales::new(catalog.clone(), clock.clone()).settling_within(settings.settle_within);
            let body = self.run(&sales, operation).await.map_err(|Failure(error)| error)?;
            Ok(Answer::json(200, body))
        })
    }

    async fn run(&self, sales: &Sales, operation: SellerOperation) -> Outcome {
        let Self { portal, customer, plan, .. } = self;
        match operation {
            SellerOperation::GetSettings => return self.settings(sales),
            SellerOperation::ChangeSettings => return self.change_settings(sales).await,
            SellerOperation::ListOffers => return self.list_offers(sales),
            SellerOperation::Offer => return self.offer(sales).await,
            SellerOperation::Invite => return self.invite(sales).await,
            SellerOperation::ListCustomers => return self.list_customers(sales),
            SellerOperation::GetCustomer => return self.get_customer(sales).await,
            SellerOperation::ListPending => return self.list_pending(sales),
            SellerOperation::ExportUsage => return self.export_usage(sales).await,
            SellerOperation::WithdrawOffer => {
                sales.withdraw_offer(portal, plan).await?;
                return Ok(json!({}));
            }
            SellerOperation::DeleteCustomer => {
                sales.delete_customer(portal, customer).await?;
                return Ok(json!({}));
            }
            SellerOperation::Suspend => sales.suspend(portal, customer).await?,
            SellerOperation::Resume => sales.resume(portal, customer).await?,
            SellerOperation::Reject => sales.reject(portal, customer, plan).await?,
            SellerOperation::Cancel => sales.cancel(portal, customer, plan).await?,
            SellerOperation::Move => self.move_subscription(sales).await?,
            SellerOperation::Approve => {
                self.authorize_plan(plan)?;
                sales.approve(portal, customer, plan).await?;
            }
        }
        show::customer(sales, portal, &self.find_customer(sales)?)
    }

    /// Handing out a plan needs the permission that CreateUsagePlanKey needs.
    fn authorize_plan(&self, id: &UsagePlanId) -> Result<(), Error> {
        let plan = self.control.catalog.get(&keys::usage_plan(id))?;
        let tags = plan.map(|plan| plan.value.tags).unwrap_or_default();
        self.authorize("apigateway:POST", &format!("/usageplans/{id}/keys"), &tags)
    }

    /// The holder of an invitation can read, rename and revoke a key that comes with it.
    fn authorize_key(&self, id: &ApiKeyId) -> Result<(), Error> {
        let key = self.control.catalog.get(&keys::api_key(id))?;
        let tags = key.map(|key| key.value.tags).unwrap_or_default();
        let mut actions = ["apigateway:GET", "apigateway:PATCH", "apigateway:DELETE"].into_iter();
        actions.try_for_each(|action| self.authorize(action, &format!("/apikeys/{id}"), &tags))
    }

    fn authorize(&self, action: &'static str, path: &str, tags: &Strings) -> Result<(), Error> {
        let region = &self.control.settings.region;
        let arn = format!("arn:{}:apigateway:{region}::{path}", arn::partition(region));
        Need::new(action, arn).with_tags(tags, &Strings::new(), &[]).check(self.caller)
    }

    fn body<T: DeserializeOwned>(&self) -> Result<T, Error> {
        Input::read(&self.call.body)?.typed().whole()
    }

    /// The parameters `position` and `limit`.
    fn page(&self) -> Result<(Option<String>, usize), Error> {
        let limit = self.call.non_empty("limit").map_or(Some(DEFAULT_LIMIT), |it| it.parse().ok());
        let limit = limit.filter(|limit| (1..=MAX_LIMIT).contains(limit));
        let invalid = || Error::bad_request(format!("limit must be from 1 to {MAX_LIMIT}."));
        Ok((self.call.non_empty("position"), limit.ok_or_else(invalid)?))
    }
}

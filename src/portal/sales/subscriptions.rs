//! Subscriptions, which are the account key's memberships in usage plans, and requests for them.

use futures_util::future::LocalBoxFuture;
use serde_json::json;

use crate::account::Account;
use crate::error::{Error, Result};
use crate::meter::FormerUsage;
use crate::offers::not_offered;
use crate::records::Request;
use crate::sales::{Change, Sales};
use crate::types::{Page, PendingSubscription, Subscription, SubscriptionStatus};
use crate::webhook::EventType;
use turnpike_catalog::{Edit, JoinError, keys};
use turnpike_model::id::UsagePlanId;
use turnpike_model::rest::{ApiKey, UsagePlan};

/// Maximum number of a customer's subscriptions that await approval.
const MAX_REQUESTS: usize = 10;
/// Maximum length of the message in a request, in characters.
pub const MAX_MESSAGE: usize = 500;
/// Time for which a customer sees a rejection, in seconds.
const REJECTION_SHOWN: i64 = 14 * 86_400;

impl Sales {
    /// Lists a customer's active subscriptions, and then the pending ones.
    pub fn subscriptions(&self, portal: &str, customer: &str) -> Result<Vec<Subscription>> {
        let account = self.account(portal, customer)?;
        let active = self.joined_plans(&account)?.into_iter().map(|plan| Subscription {
            since: account.record.plans.get(&plan.id).and_then(|history| history.since),
            status: SubscriptionStatus::Active,
            plan,
        });
        let mut all: Vec<_> = active.collect();
        for request in self.requests(&account)? {
            all.extend(self.open_request(&account, &request)?);
        }
        Ok(all)
    }

    /// Subscribes a customer to an offered plan, or requests the seller's approval. Without approval,
    /// the customer must first cancel any subscription that shares a stage with the plan.
    pub fn subscribe<'a>(
        &'a self,
        portal: &'a str,
        customer: &'a str,
        plan: &'a UsagePlanId,
        message: &'a str,
    ) -> LocalBoxFuture<'a, Result<SubscriptionStatus>> {
        self.change_subscription(portal, customer, plan, move |account, former| {
            account.check_active()?;
            let offer = self.offers(portal)?.into_iter().find(|offer| offer.plan.id == *plan);
            let offer = offer.ok_or_else(|| not_offered(plan))?;
            let (edit, status) = if offer.terms.requires_approval {
                (self.request(account, &offer.plan, message)?, SubscriptionStatus::Pending)
            } else {
                (self.activate(account, plan, &[], former)?, SubscriptionStatus::Active)
            };
            let parameters = json!({"usagePlanId": plan, "status": status});
            Ok(Change::new(edit, status).by(account.action("CreatePortalSubscription", parameters)))
        })
    }

    /// Ends an active subscription, or withdraws a pending one. The recorded usage remains.
    pub async fn cancel(&self, portal: &str, customer: &str, plan: &UsagePlanId) -> Result<()> {
        self.change(|| {
            let mut account = self.account(portal, customer)?;
            let edit = if self.is_member(&account, plan) {
                discard_request(self.leave(&mut account, plan)?, &account, plan)
            } else {
                self.check_requested(&account, plan).map_err(|_| not_subscribed(plan))?;
                self.request_ended(EventType::Withdrawn, &account, plan)?
            };
            let action = account.action("CancelPortalSubscription", json!({"usagePlanId": plan}));
            Ok(Change::new(account.save(edit), ()).by(action))
        })
        .await
    }

    /// Lists the subscriptions of a portal that await approval.
    pub fn pending(
        &self,
        portal: &str,
        position: Option<&str>,
        limit: usize,
    ) -> Result<Page<PendingSubscription>> {
        let page = self.page::<Request>(&keys::portal_requests(portal), position, limit)?;
        let mut items = Vec::new();
        for request in &page.items {
            let Some(account) = self.find_account(portal, &request.customer)? else { continue };
            let Some(subscription) = self.open_request(&account, request)? else { continue };
            let replaces = self.overlapping(&account, &subscription.plan)?;
            items.push(PendingSubscription {
                customer: account.customer(),
                subscription,
                replaces,
                message: request.message.clone(),
            });
        }
        Ok(Page { items, position: page.position })
    }

    /// Activates a pending subscription in place of those that share a stage with it.
    pub fn approve<'a>(
        &'a self,
        portal: &'a str,
        customer: &'a str,
        plan: &'a UsagePlanId,
    ) -> LocalBoxFuture<'a, Result<()>> {
        self.change_subscription(portal, customer, plan, move |account, former| {
            self.check_requested(account, plan)?;
            let replaced = self.overlapping(account, &self.plan(plan)?.value)?;
            Ok(Change::new(self.activate(account, plan, &replaced, former)?, ()))
        })
    }

    /// Removes a pending subscription.
    pub async fn reject(&self, portal: &str, customer: &str, plan: &UsagePlanId) -> Result<()> {
        self.change(|| {
            let mut account = self.account(portal, customer)?;
            self.check_requested(&account, plan)?;
            account.record.rejected = Some((plan.clone(), self.clock.seconds()));
            let edit = self.request_ended(EventType::Rejected, &account, plan)?;
            Ok(Change::new(account.save(edit), ()))
        })
        .await
    }

    /// Returns the plan whose request the seller recently rejected, until the customer tries again.
    pub fn rejection(&self, portal: &str, customer: &str) -> Result<Option<UsagePlan>> {
        let rejected = self.account(portal, customer)?.record.rejected;
        let recent = rejected.filter(|(_, time)| self.clock.seconds() - time < REJECTION_SHOWN);
        recent.map_or(Ok(None), |(plan, _)| self.value(&keys::usage_plan(&plan)))
    }

    /// Moves a subscription to another plan in one commit. Only the seller may call this: the plan
    /// need not be on offer, and no approval is requested.
    pub fn change_plan<'a>(
        &'a self,
        portal: &'a str,
        customer: &'a str,
        from: &'a UsagePlanId,
        to: &'a UsagePlanId,
    ) -> LocalBoxFuture<'a, Result<()>> {
        self.change_subscription(portal, customer, to, move |account, former| {
            if !self.is_member(account, from) {
                return Err(not_subscribed(from));
            }
            Ok(Change::new(self.activate(account, to, std::slice::from_ref(from), former)?, ()))
        })
    }

    /// Runs a change that may activate `plan`, with the usage that the activation must carry over.
    fn change_subscription<'a, T: 'a>(
        &'a self,
        portal: &'a str,
        customer: &'a str,
        plan: &'a UsagePlanId,
        decide: impl Fn(&mut Account, &FormerUsage) -> Result<Change<T>> + 'a,
    ) -> LocalBoxFuture<'a, Result<T>> {
        Box::pin(async move {
            self.catalog.fresh().await?;
            let former = self.former_usage(&self.account(portal, customer)?, plan).await?;
            let changing = self.change(|| {
                let mut account = self.account(portal, customer)?;
                account.record.rejected.take_if(|(rejected, _)| rejected == plan);
                let change = decide(&mut account, &former)?;
                Ok(Change { edit: account.save(change.edit), ..change })
            });
            let result = changing.await?;
            // The change is made, and the leader repeats a correction that has failed.
            if let Err(error) = self.correct_carried(portal, customer, plan).await {
                tracing::warn!(%error, "failed to correct the usage that a plan has taken over");
            }
            Ok(result)
        })
    }

    /// Adds the account key to a plan, and removes it from the `replaced` plans.
    fn activate(
        &self,
        account: &mut Account,
        id: &UsagePlanId,
        replaced: &[UsagePlanId],
        former: &FormerUsage,
    ) -> Result<Edit> {
        let (plan, mut key) = (self.plan(id)?, self.account_key(account));
        let mut edit = discard_request(Edit::new(), account, id);
        for old in replaced {
            edit = edit.leave_plan(old, &mut key);
        }
        let joining =
            self.catalog.read(|documents| documents.join_plan(&plan.value, &mut key, &[]));
        let joining = joining.map_err(|error| self.cannot_join(&plan.value, error))?;
        Ok(edit
            .and(joining)
            .rely_on(&keys::usage_plan(id), &plan)
            .joined_last(id, &key.id)
            .and(self.change_account_key(account, &key)?)
            .and(self.carry_over(account, &plan.value, former)?))
    }

    /// Removes a request, and reports why.
    pub(crate) fn request_ended(
        &self,
        reason: EventType,
        account: &Account,
        id: &UsagePlanId,
    ) -> Result<Edit> {
        let plan = self.value(&keys::usage_plan(id))?;
        let event = plan.map(|plan| self.event(reason, account, Some(&plan), json!({})));
        Ok(discard_request(event.transpose()?.unwrap_or_default(), account, id))
    }

    fn request(&self, account: &Account, plan: &UsagePlan, message: &str) -> Result<Edit> {
        let message = message.split_whitespace().collect::<Vec<_>>().join(" ");
        if message.chars().count() > MAX_MESSAGE || message.contains(char::is_control) {
            return Err(Error::Invalid(format!(
                "The message can have at most {MAX_MESSAGE} printable characters."
            )));
        }
        let message = Some(message).filter(|text| !text.is_empty());
        let (mut edit, mut open) = (Edit::new(), Vec::new());
        for request in self.requests(account)? {
            match self.open_request(account, &request)? {
                Some(_) => open.push(request.plan),
                None => edit = discard_request(edit, account, &request.plan),
            }
        }
        if open.contains(&plan.id) || self.is_member(account, &plan.id) {
            return Err(self.cannot_join(plan, JoinError::AlreadyMember));
        }
        if open.len() >= MAX_REQUESTS {
            return Err(Error::Limit(format!(
                "At most {MAX_REQUESTS} subscriptions can await approval. Cancel one of them first."
            )));
        }
        let (customer, requested) = (account.record.id.clone(), self.clock.seconds());
        let key = keys::customer_request(&account.portal, &customer, &plan.id);
        let event =
            self.event(EventType::Requested, account, Some(plan), json!({"message": message}))?;
        Ok(edit
            .put(&key, &Request { customer, plan: plan.id.clone(), requested, message })
            .and(event))
    }

    pub(crate) fn requests(&self, account: &Account) -> Result<Vec<Request>> {
        let prefix = keys::customer_requests(&account.portal, &account.record.id);
        Ok(self.page(&prefix, None, MAX_REQUESTS)?.items)
    }

    /// Returns `None` if an AWS operation has since deleted the plan or added the account key to it.
    fn open_request(&self, account: &Account, request: &Request) -> Result<Option<Subscription>> {
        let plan = self.value(&keys::usage_plan(&request.plan))?;
        let (status, since) = (SubscriptionStatus::Pending, Some(request.requested));
        let plan = plan.filter(|plan| !self.is_member(account, &plan.id));
        Ok(plan.map(|plan| Subscription { plan, status, since }))
    }

    fn check_requested(&self, account: &Account, plan: &UsagePlanId) -> Result<()> {
        if self.requests(account)?.iter().any(|request| request.plan == *plan) {
            return Ok(());
        }
        Err(Error::NotFound(format!("No subscription to usage plan {plan} awaits approval.")))
    }

    fn overlapping(&self, account: &Account, plan: &UsagePlan) -> Result<Vec<UsagePlanId>> {
        let others = self.joined_plans(account)?.into_iter().filter(|other| other.id != plan.id);
        Ok(others.filter(|other| plan.shared_stage(other).is_some()).map(|it| it.id).collect())
    }

    fn cannot_join(&self, plan: &UsagePlan, error: JoinError) -> Error {
        match error {
            JoinError::SharedStage(other, _) => Error::Conflict(format!(
                "The plans {} and {} include the same API. Cancel the existing subscription first.",
                self.plan(&other).map_or_else(|_| other.to_string(), |found| found.value.name),
                plan.name
            )),
            JoinError::TooManyPlans => Error::Limit(format!(
                "An account can have at most {} subscriptions. Cancel one of them first.",
                ApiKey::MAX_PLANS
            )),
            JoinError::AlreadyMember | JoinError::Linked(_) => {
                Error::Conflict(format!("A subscription to the plan {} already exists.", plan.name))
            }
            JoinError::Catalog(error) => error.into(),
        }
    }
}

fn discard_request(edit: Edit, account: &Account, plan: &UsagePlanId) -> Edit {
    edit.discard(&keys::customer_request::<Request>(&account.portal, &account.record.id, plan))
}

fn not_subscribed(plan: &UsagePlanId) -> Error {
    Error::NotFound(format!("There is no subscription to usage plan {plan}."))
}

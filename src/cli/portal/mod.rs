//! `turnpike portal`: publishes developer portals, and manages their offers and customers.

mod api;
mod customers;
mod offers;
mod settings;
mod site;
mod usage;

use anyhow::ensure;
use clap::{Args, Subcommand};

use super::endpoint::Admin;
use super::output::{self, Outcome};
use super::remote::Remote;
use super::usage::{Days, Output};
use api::Portal;
use customers::{Customer, Subscription};
use turnpike_model::json::items;

/// Publish a developer portal, and manage its plans and customers.
#[derive(Args)]
pub(super) struct Arguments {
    #[command(subcommand)]
    command: Command,
    #[command(flatten)]
    admin: Admin,
    /// Output format. Only `usage` supports CSV.
    #[arg(long, global = true, value_enum, default_value_t = Output::Table)]
    output: Output,
}

#[derive(Subcommand)]
enum Command {
    /// List portals.
    List,
    /// Publish a portal and print its URL. With --api and --stage, run `add-stage` first.
    Publish(site::Publish),
    /// Give a portal a page for each method or route of a stage, without publishing.
    ///
    /// The portal is created if it does not exist. Run the command again after a deployment, to add
    /// the pages of new methods and remove the pages of deleted methods.
    AddStage {
        #[command(flatten)]
        portal: Portal,
        /// API ID, or API name if it is unique.
        api: String,
        /// Stage name.
        stage: String,
        #[command(flatten)]
        address: site::Address,
    },
    /// Print a link that shows a portal's unpublished content for one hour.
    Preview(Portal),
    /// Stop serving a portal's site. The keys of its customers keep working.
    Disable(Portal),
    /// List the usage plans that a portal offers.
    Offers(Portal),
    /// Offer a usage plan, or change the terms of its offer.
    Offer {
        #[command(flatten)]
        offer: offers::Offer,
        #[command(flatten)]
        terms: offers::Terms,
    },
    /// Stop offering a usage plan. Its subscriptions continue.
    Withdraw(offers::Offer),
    /// Print an invitation link. For an existing customer, the link resets the password.
    Invite(customers::Invite),
    /// List customers.
    Customers {
        #[command(flatten)]
        portal: Portal,
        /// Show only customers whose email address starts with this text.
        #[arg(long, value_name = "TEXT")]
        search: Option<String>,
    },
    /// Show a customer's subscriptions, usage and keys.
    Customer(Customer),
    /// List the subscriptions that await approval.
    Pending(Portal),
    /// Approve a pending subscription.
    Approve(Subscription),
    /// Reject a pending subscription.
    Reject(Subscription),
    /// End an active subscription.
    Cancel(Subscription),
    /// Move a customer to another usage plan, which does not have to be on offer.
    ChangePlan(customers::ChangePlan),
    /// Block a customer's keys and sessions.
    Suspend(Customer),
    /// End a customer's suspension.
    Resume(Customer),
    /// Delete a customer with all keys and subscriptions. Exports keep the customer's ID and usage.
    DeleteCustomer(Customer),
    /// Export each subscription that was active in a period, with its requests.
    ///
    /// If the export fails, the command prints no rows.
    Usage {
        #[command(flatten)]
        portal: Portal,
        #[command(flatten)]
        days: Days,
    },
    /// Show a portal's sign-in and webhook settings, or change its account settings.
    Settings(settings::Accounts),
    /// Set or remove the OpenID Connect provider with which customers sign in.
    Provider(settings::Provider),
    /// Set or remove the webhook that reports customers, subscriptions and quotas.
    Webhook(settings::Webhook),
}

impl Arguments {
    pub(super) async fn run(&self) -> anyhow::Result<()> {
        let is_csv = self.output == Output::Csv;
        let is_usage = matches!(self.command, Command::Usage { .. });
        ensure!(
            is_usage || !is_csv,
            "only `portal usage` supports CSV; use --output table or json"
        );
        let (json, text) = self.command.run(&self.admin.remote()?, is_csv).await?;
        for warning in items(&json["warnings"]).iter().filter_map(|it| it["message"].as_str()) {
            output::mention(format!("warning: {warning}"));
        }
        match self.output {
            Output::Table => output::say(text),
            Output::Csv => output::document(&text),
            Output::Json => output::json(&json)?,
        }
        Ok(())
    }
}

impl Command {
    async fn run(&self, remote: &Remote, is_csv: bool) -> Outcome {
        match self {
            Self::List => site::list(remote).await,
            Self::Publish(publish) => publish.run(remote).await,
            Self::AddStage { portal, api, stage, address } => {
                site::add(remote, portal, api, stage, address).await
            }
            Self::Preview(portal) => site::preview(remote, portal).await,
            Self::Disable(portal) => site::disable(remote, portal).await,
            Self::Offers(portal) => offers::list(remote, portal).await,
            Self::Offer { offer, terms } => offer.put(remote, terms).await,
            Self::Withdraw(offer) => offer.withdraw(remote).await,
            Self::Invite(invite) => invite.run(remote).await,
            Self::Customers { portal, search } => {
                customers::list(remote, portal, search.as_deref()).await
            }
            Self::Customer(customer) => customer.show(remote).await,
            Self::Pending(portal) => customers::pending(remote, portal).await,
            Self::Approve(it) => it.change(remote, "pending", ("POST", "/approve")).await,
            Self::Reject(it) => it.change(remote, "pending", ("POST", "/reject")).await,
            Self::Cancel(it) => it.change(remote, "active", ("DELETE", "")).await,
            Self::ChangePlan(change) => change.run(remote).await,
            Self::Suspend(customer) => customer.change(remote, "suspend").await,
            Self::Resume(customer) => customer.change(remote, "resume").await,
            Self::DeleteCustomer(customer) => customer.delete(remote).await,
            Self::Usage { portal, days } => usage::export(remote, portal, days, is_csv).await,
            Self::Settings(accounts) => accounts.run(remote).await,
            Self::Provider(provider) => provider.run(remote).await,
            Self::Webhook(webhook) => webhook.run(remote).await,
        }
    }
}

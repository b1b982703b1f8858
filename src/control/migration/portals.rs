//! The portals of another cluster, with their products, published sites and customers.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::Result;
use futures_util::{StreamExt, TryStreamExt, stream};

use crate::certificates::{Certificates, SERVER};
use crate::documents::{self, Documents, json};
use crate::item::Item;
use crate::report::Level;
use crate::run::Run;
use crate::usage::Subscriptions;
use turnpike_model::json::{items, members, text};

const PORTAL: &str = "portal";
const PRODUCT: &str = "portal product";
const CUSTOMER: &str = "portal customer";
/// The number of customers that are written at a time.
const CONCURRENCY: usize = 32;

/// The documents of both sides' portals.
#[derive(Default)]
pub(crate) struct Portals {
    source: Documents,
    target: Documents,
    /// The IDs of the source's portals that the cluster has.
    pub(crate) moved: BTreeSet<String>,
}

impl Portals {
    /// Copies the products and the portals, but not yet the customers, who need their keys.
    pub(crate) async fn copy(run: &Run<'_>) -> Result<Self> {
        let prefixes = ["portal", "sales/", "apikeylinks/"];
        let mut source = documents::read(run.source, &prefixes).await?;
        let target = documents::read(run.target, &prefixes).await?;
        replace_certificates(run, &mut source).await?;
        let mut moved = BTreeSet::new();
        for (kind, prefix) in [(PRODUCT, "portalproducts"), (PORTAL, "portals")] {
            let [sources, targets] = [&source, &target].map(|side| of_kind(side, kind));
            run.report_deleted(kind, |id| !sources.contains_key(id) && targets.contains_key(id));
            for (id, wanted) in &sources {
                let main = json(wanted, &format!("{prefix}/{id}"));
                // A deleted portal leaves documents until its webhook has got the last event.
                let Some(name) = main["name"].as_str() else { continue };
                let item = Item::about(kind, id, name);
                if is_claimed(wanted, &target, id) {
                    let message = "Another portal in the cluster has this portal's domain name.";
                    item.report(
                        Level::Error,
                        message,
                        "Disable that portal, or add --leave-portals.",
                    );
                    run.count(kind, |counts| &mut counts.failed);
                } else if documents::sync(run, (kind, id, name), wanted, targets.get(id)).await?
                    && kind == PORTAL
                {
                    moved.insert(id.clone());
                    let message = "Customers must sign in again. Both clusters now send events to the \
                                   portal's webhook, and the source keeps its undelivered ones.";
                    item.report(
                        Level::Note,
                        message,
                        "Point the portal's name at the cluster in one step. Bill earlier months at the source.",
                    );
                }
                run.add_findings(&item);
            }
        }
        Ok(Self { source, target, moved })
    }

    /// Whether this run or an earlier one has moved a portal.
    pub(crate) fn has_copies(run: &Run<'_>) -> bool {
        !run.records.ids(PORTAL).is_empty()
    }

    /// The plans of the moved customers, including the deleted ones.
    pub(crate) fn subscriptions(&self) -> Subscriptions {
        let mut all = Subscriptions::new();
        for key in self.source.keys() {
            if let ["sales", "portals", portal, "customers" | "former", _] =
                key.split('/').collect::<Vec<_>>()[..]
                && self.moved.contains(portal)
            {
                let document = json(&self.source, key);
                let record = document.get("record").unwrap_or(&document);
                for (plan, history) in members(&record["plans"]) {
                    let end = items(&history["ended"]).last().and_then(|it| it["end"].as_i64());
                    let ended = end.map(|end| (text(&record["account_key"]).to_owned(), end));
                    all.entry(plan.clone()).or_default().extend(ended);
                }
            }
        }
        all
    }

    /// Copies the customers of the moved portals, and deletes those that the source has deleted.
    pub(crate) async fn copy_customers(&self, run: &Run<'_>) -> Result<()> {
        let [sources, targets] = [&self.source, &self.target].map(|side| of_kind(side, CUSTOMER));
        let has_moved = |id: &str| self.moved.contains(id.split('/').next().unwrap_or_default());
        let mut deleted = run.records.ids(CUSTOMER);
        deleted.retain(|id| has_moved(id) && !sources.contains_key(id));
        for (id, present) in deleted.iter().filter_map(|id| targets.get_key_value(id)) {
            if !run.options.dry_run {
                documents::write(run, &Documents::new(), present).await?;
                run.records.set(run.target, &format!("{CUSTOMER}/{id}"), None).await?;
            }
            run.count(CUSTOMER, |counts| &mut counts.deleted);
        }
        let copy = async |(id, wanted): (&String, &Documents)| {
            let mut holders =
                wanted.keys().filter_map(|key| owner(&self.target, key)).map(|(_, id)| id);
            let is_leaving = |other: &String| {
                deleted.contains(other) || sources.get(other).is_some_and(is_former)
            };
            if holders.all(|holder| holder == *id || is_leaving(&holder)) {
                return documents::sync(run, (CUSTOMER, id, ""), wanted, targets.get(id))
                    .await
                    .map(drop);
            }
            let item = Item::about(CUSTOMER, id, "");
            let message =
                "Another customer in the cluster has this customer's address, identity or key.";
            item.report(Level::Error, message, "Delete one of the two, and run the command again.");
            run.count(CUSTOMER, |counts| &mut counts.failed);
            run.add_findings(&item);
            Ok(())
        };
        // Deleted customers come first, because a new customer can have the same address.
        let (former, current): (Vec<_>, Vec<_>) =
            sources.iter().filter(|(id, _)| has_moved(id)).partition(|(_, it)| is_former(it));
        for customers in [former, current] {
            stream::iter(customers)
                .map(&copy)
                .buffer_unordered(CONCURRENCY)
                .try_collect::<()>()
                .await?;
        }
        Ok(())
    }
}

fn is_former(customer: &Documents) -> bool {
    customer.keys().any(|key| key.contains("/former/"))
}

/// Whether another portal of the cluster has the domain name of a portal.
fn is_claimed(portal: &Documents, target: &Documents, id: &str) -> bool {
    let mut claims = portal.keys().filter(|key| key.starts_with("portaldomains/"));
    claims.any(|key| json(target, key)["portal"].as_str().is_some_and(|owner| owner != id))
}

fn of_kind(all: &Documents, wanted: &str) -> BTreeMap<String, Documents> {
    documents::grouped(all, |key| {
        owner(all, key).filter(|(kind, _)| *kind == wanted).map(|(_, id)| id)
    })
}

/// The kind and the ID of the resource that a document belongs to.
fn owner(all: &Documents, key: &str) -> Option<(&'static str, String)> {
    let member = |pointer: &str| Some(json(all, key).pointer(pointer)?.as_str()?.to_owned());
    let customer = |portal: &str, id: &str| Some((CUSTOMER, format!("{portal}/{id}")));
    match key.split('/').collect::<Vec<_>>()[..] {
        ["portalproducts", id, ..] => Some((PRODUCT, id.to_owned())),
        ["portals" | "portalsites", id, ..]
        | ["sales", "portals", id]
        | ["sales", "secrets", id, _] => Some((PORTAL, id.to_owned())),
        ["portaldomains", _] => Some((PORTAL, member("/portal")?)),
        ["sales", "portals", portal, "customers", id] => customer(portal, id),
        ["sales", "portals", portal, "former", _] => customer(portal, &member("/record/id")?),
        ["sales", "portals", portal, _, _] => customer(portal, &member("/customer")?),
        ["sales", "accounts", _] => customer(&member("/portal")?, &member("/customer")?),
        ["apikeylinks", _] => owner(all, &format!("sales/accounts/{}", member("/account")?)),
        ["sales", "expiries", _] => owner(all, &format!("apikeylinks/{}", member("")?)),
        _ => None,
    }
}

/// Gives the portals that have a domain name the cluster's certificate for that name.
async fn replace_certificates(run: &Run<'_>, source: &mut Documents) -> Result<()> {
    let claims: Vec<_> =
        source.keys().filter(|key| key.starts_with("portaldomains/")).cloned().collect();
    for key in claims {
        let claim = json(source, &key);
        let name = key.rsplit('/').next().unwrap_or_default();
        let item = Item::about(PORTAL, text(&claim["portal"]), name);
        let Some(certificates) = run.read(&item, Certificates::read(run.target).await)? else {
            continue;
        };
        let Some(own) = certificates.best(name, SERVER) else {
            let message = "The cluster has no certificate for the portal's domain name.";
            let advice = "Import it with `aws acm import-certificate`, and run the command again.";
            item.report(Level::Warning, message, advice);
            run.add_findings(&item);
            continue;
        };
        run.renames.add(text(&claim["certificate_arn"]), own);
        for key in [format!("portals/{}", item.id), key] {
            source.entry(key).and_modify(|bytes| documents::rename(run, bytes));
        }
    }
    Ok(())
}

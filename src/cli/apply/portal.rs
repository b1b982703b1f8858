//! Shows an API in a portal, with the calls of `turnpike portal`.
//!
//! A stack cannot do this. A portal holds customers and may show several APIs, so no stack may own it,
//! and its pages must wait for the end of a rollout, which outlasts a stack's update.

use std::collections::BTreeSet;

use anyhow::{Context, ensure};
use serde_json::{Value, json};

use crate::items::choose;
use crate::remote::{Remote, encoded};
use turnpike_api_file::{Observed, Portal, SettingDifference, Timing};
use turnpike_console::selling::new_portal;
use turnpike_import::all;
use turnpike_model::json::{items, members, text};
use turnpike_model::portal_site::STAGE_TAG;

/// The product's tag that says which deployment and domain name its published pages show.
const EDITION_TAG: &str = "published-by-apply";

/// A stage that a portal shows.
pub(super) struct ShownStage<'a> {
    pub(super) api: &'a str,
    pub(super) stage: &'a str,
    /// The deployment and the domain name.
    pub(super) edition: String,
    /// The name and the ID of each of the API's plans.
    pub(super) plans: Vec<(&'a str, &'a str)>,
}

/// A portal in the cluster.
struct Site {
    id: String,
    portal: Value,
    /// The stage's product, or null.
    product: Value,
    offers: Vec<Value>,
}

impl Site {
    async fn find(
        remote: &Remote,
        name: &str,
        shown: &ShownStage<'_>,
    ) -> anyhow::Result<Option<Self>> {
        let portals = all(remote, "/v2/portals?", "items").await?;
        let pointers = ["/portalId", "/portalContent/displayName"];
        let Some(id) = choose("portal", &portals, pointers, name)? else { return Ok(None) };
        let portal = remote.get(&format!("/v2/portals/{id}")).await?;
        let products = all(remote, "/v2/portalproducts?", "items").await?;
        let product = products.into_iter().find(|it| {
            items(&portal["includedPortalProductArns"]).contains(&it["portalProductArn"])
                && it["tags"][STAGE_TAG] == format!("{}/{}", shown.api, shown.stage)
        });
        let offers = remote.get(&format!("/_turnpike/portals/{id}/offers")).await?;
        let offers = items(&offers["offers"]).to_vec();
        Ok(Some(Self { id, portal, product: product.unwrap_or_default(), offers }))
    }

    /// The terms on which a plan is offered.
    fn offer(&self, plan: &str) -> Option<Value> {
        let found = self.offers.iter().find(|it| it["planId"] == plan)?;
        let [price, url] = ["price", "checkoutUrl"].map(|it| text(&found[it]));
        Some(
            json!({"price": price, "requiresApproval": found["requiresApproval"], "checkoutUrl": url}),
        )
    }

    fn is_published(&self) -> bool {
        self.portal["publishStatus"] == "PUBLISHED"
    }

    fn shows(&self, shown: &ShownStage<'_>) -> bool {
        self.is_published() && self.product["tags"][EDITION_TAG] == shown.edition
    }

    fn offer_path(&self, plan: &str) -> String {
        format!("/_turnpike/portals/{}/offers/{plan}", self.id)
    }

    /// Takes a snapshot of the portal, and returns its URL.
    async fn publish(&self, remote: &Remote) -> anyhow::Result<String> {
        remote.call("POST", &format!("/v2/portals/{}/publish", self.id), Some(json!({}))).await?;
        let portal = remote.get(&format!("/v2/portals/{}", self.id)).await?;
        ensure!(
            portal["publishStatus"] == "PUBLISHED",
            "{}",
            text(&portal["statusException"]["message"])
        );
        Ok(text(&portal["portalUrl"]).to_owned())
    }
}

impl<'a> ShownStage<'a> {
    /// The stage as it is now.
    pub(super) fn of(observed: &'a Observed) -> Self {
        Self {
            api: observed.api().unwrap_or_default(),
            stage: observed.applied_stage(),
            edition: Self::edition(observed.base.as_deref().unwrap_or_default(), observed.domain()),
            plans: observed.plans().collect(),
        }
    }

    pub(super) fn edition(deployment: &str, domain: Option<&str>) -> String {
        format!("{deployment} {}", domain.unwrap_or_default()).trim_end().to_owned()
    }
}

fn wanted_offer(portal: &Portal, plan: &str) -> Option<Value> {
    portal.offers().find(|(name, _)| *name == plan).map(|(_, offer)| offer.to_json())
}

/// Compares the portals with the file's.
pub(super) async fn differences(
    remote: &Remote,
    wanted: Option<&Portal>,
    observed: &Observed,
    former: &BTreeSet<(String, String)>,
) -> anyhow::Result<Vec<SettingDifference>> {
    let removal = |(name, stage): &(String, String)| SettingDifference {
        applies: Timing::AfterDeployment,
        ..SettingDifference::new("portal", Some(format!("{name}, with the stage {stage}")), None)
    };
    let mut found: Vec<_> = former.iter().map(removal).collect();
    let Some(wanted) = wanted else { return Ok(found) };
    let shown = ShownStage::of(observed);
    let site = Site::find(remote, wanted.name(), &shown).await?;
    let is_included = site.as_ref().is_some_and(|it| it.is_published() && !it.product.is_null());
    if !is_included || observed.portal() != Some(wanted.name()) {
        found.push(SettingDifference::new("portal", None, Some(wanted.name().to_owned())));
    } else if observed.canary.is_none() && site.as_ref().is_some_and(|it| !it.shows(&shown)) {
        let [before, after] =
            ["pages of an earlier deployment", "current pages"].map(|it| Some(it.to_owned()));
        found.push(SettingDifference::new("portal", before, after));
    }
    let new = wanted.offers().map(|(name, _)| (name, ""));
    let new: Vec<_> = new.filter(|(name, _)| shown.plans.iter().all(|it| it.0 != *name)).collect();
    for (plan, id) in shown.plans.iter().chain(&new) {
        let sides = [site.as_ref().and_then(|it| it.offer(id)), wanted_offer(wanted, plan)];
        if sides[0] != sides[1] {
            let [before, after] = sides.map(|terms| terms.as_ref().map(describe));
            found.push(SettingDifference::new(format!("portal.offers.{plan}"), before, after));
        }
    }
    found.iter_mut().for_each(|it| it.applies = Timing::AfterDeployment);
    Ok(found)
}

fn describe(terms: &Value) -> String {
    let set = members(terms).filter_map(|(name, value)| match value.as_str() {
        Some(text) => Some(text).filter(|it| !it.is_empty()).map(str::to_owned),
        None => (*value == true && name == "requiresApproval").then(|| "needs approval".to_owned()),
    });
    ["offered".to_owned()].into_iter().chain(set).collect::<Vec<_>>().join(", ")
}

/// Makes a portal show a stage and offer its plans. Returns the portal's URL.
pub(super) async fn show(
    remote: &Remote,
    wanted: &Portal,
    shown: &ShownStage<'_>,
) -> anyhow::Result<String> {
    let name = wanted.name();
    let find = async || Site::find(remote, name, shown).await;
    if find().await?.is_none() {
        remote.call("POST", "/v2/portals", Some(new_portal(name))).await?;
    }
    let mut site = find().await?.context("the portal has been deleted")?;
    let mut url = text(&site.portal["portalUrl"]).to_owned();
    if !site.shows(shown) {
        let stage =
            format!("/_turnpike/portals/{}/stages/{}/{}", site.id, shown.api, encoded(shown.stage));
        remote.call("PUT", &stage, None).await?;
        url = site.publish(remote).await?;
        site = find().await?.context("the portal has been deleted")?;
        let tags = format!("/v2/tags/{}", encoded(text(&site.product["portalProductArn"])));
        remote.call("POST", &tags, Some(json!({"tags": {EDITION_TAG: shown.edition}}))).await?;
    }
    for (plan, id) in &shown.plans {
        match wanted_offer(wanted, plan) {
            terms if terms == site.offer(id) => continue,
            None => remote.call("DELETE", &site.offer_path(id), None).await?,
            terms => remote.call("PUT", &site.offer_path(id), terms).await?,
        };
    }
    Ok(url)
}

/// Takes the API out of portals, given their names and the stages that they show. They keep their
/// customers.
pub(super) async fn withdraw(
    remote: &Remote,
    observed: &Observed,
    portals: &BTreeSet<(String, String)>,
) -> anyhow::Result<()> {
    for (name, stage) in portals {
        let left = leave(remote, name, &ShownStage { stage, ..ShownStage::of(observed) }).await;
        left.with_context(|| format!("can't take the API out of the portal {name}"))?;
    }
    Ok(())
}

async fn leave(remote: &Remote, name: &str, shown: &ShownStage<'_>) -> anyhow::Result<()> {
    let Some(site) = Site::find(remote, name, shown).await? else { return Ok(()) };
    for (_, id) in shown.plans.iter().filter(|(_, id)| site.offer(id).is_some()) {
        remote.call("DELETE", &site.offer_path(id), None).await?;
    }
    let Some(product) = site.product["portalProductId"].as_str() else { return Ok(()) };
    let mut others = items(&site.portal["includedPortalProductArns"]).to_vec();
    others.retain(|arn| *arn != site.product["portalProductArn"]);
    let body = json!({"includedPortalProductArns": others});
    remote.call("PATCH", &format!("/v2/portals/{}", site.id), Some(body)).await?;
    if site.is_published() {
        site.publish(remote).await?;
    }
    remote.call("DELETE", &format!("/v2/portalproducts/{product}"), None).await.map(drop)
}

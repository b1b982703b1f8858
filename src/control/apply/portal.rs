//! Shows a service in a portal. A portal holds customers and may show several services, so no
//! operation deletes it.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Value, json};

use crate::staged::Staged;
use turnpike_api_file::{Portal, SettingValues};
use turnpike_apigateway::apigatewayv2::add_portal_stage;
use turnpike_apigateway::sales::sales_error;
use turnpike_catalog::keys;
use turnpike_control::wire::{Call, Error};
use turnpike_model::id::{StageName, UsagePlanId};
use turnpike_model::json::{items, text, without_nulls};
use turnpike_model::portal::new_portal;
use turnpike_model::portal_site::STAGE_TAG;
use turnpike_model::service::ServiceRecord;
use turnpike_sales::{Sales, Terms};

/// The IDs of plans, by their names in a file.
type PlanIds = BTreeMap<String, UsagePlanId>;

fn sales(staged: &Staged<'_>) -> Sales {
    Sales::new(staged.control.catalog.clone(), staged.control.clock.clone())
}

/// A portal and its offers of some plans, in a file's terms.
pub(crate) fn settings(
    staged: &Staged<'_>,
    portal: Option<&str>,
    plans: &PlanIds,
) -> Result<SettingValues, Error> {
    let found = portal.map(|id| staged.value(&keys::portal(id))).transpose()?;
    let Some(portal) = found.flatten() else { return Ok(SettingValues::new()) };
    let mut all = SettingValues::from([("portal.name".to_owned(), json!(portal.name))]);
    if plans.is_empty() {
        return Ok(all);
    }
    for offer in sales(staged).offers(&portal.id).map_err(sales_error)? {
        let Terms { requires_approval, price, checkout_url } = offer.terms;
        let approval = (requires_approval && checkout_url.is_none()).then_some(true);
        let terms =
            without_nulls(json!({"price": price, "approval": approval, "checkout": checkout_url}));
        let name = plans.iter().find(|(_, id)| **id == offer.plan.id);
        all.extend(name.map(|(name, _)| (format!("portal.offers.{name}"), terms)));
    }
    Ok(all)
}

/// Chooses the file's portal, or else the one that is `offering` a shared plan, and sets the service's own
/// offers. The pages follow when the deployment is live.
pub(crate) async fn write(
    staged: &Staged<'_>,
    wanted: Option<&Portal>,
    offering: Option<&str>,
    record: &mut ServiceRecord,
) -> Result<(), Error> {
    let id = match wanted {
        Some(wanted) => Some(find_or_create(staged, wanted.name()).await?),
        None => offering.map(str::to_owned),
    };
    if let Some(former) = std::mem::replace(&mut record.portal, id.clone()) {
        if id.as_ref() != Some(&former) {
            set_offers(staged, &former, None, &record.plans).await?;
        }
        if id.as_ref() != Some(&former) || record.former_stage.is_some() {
            record
                .former_portals
                .insert((former, record.former_stage.as_ref().unwrap_or(&record.stage).clone()));
            record.edition.clear();
        }
    }
    let Some(id) = id else { return Ok(()) };
    record.former_portals.remove(&(id.clone(), record.stage.clone()));
    if !record.edition.is_empty() && product(staged, &id, record, &record.stage)?.is_none() {
        record.edition.clear();
    }
    set_offers(staged, &id, wanted, &record.plans).await
}

/// The ID of the portal with a name.
pub(crate) async fn find_or_create(staged: &Staged<'_>, name: &str) -> Result<String, Error> {
    let mut portals = staged.control.catalog.values(&keys::portals())?;
    portals.retain(|it| it.name == name || it.id == name);
    match &portals[..] {
        [] => {
            // Two applies must not both create it.
            staged.rely_on_all(&keys::portals()).await?;
            Ok(text(&staged.call("POST", "/v2/portals", new_portal(name)).await?["portalId"])
                .to_owned())
        }
        [only] => Ok(only.id.clone()),
        _ => Err(Error::conflict(format!("Several portals are named {name}. Rename all but one."))),
    }
}

/// Offers some plans on the `wanted` terms, or withdraws their offers.
pub(crate) async fn set_offers(
    staged: &Staged<'_>,
    portal: &str,
    wanted: Option<&Portal>,
    plans: &PlanIds,
) -> Result<(), Error> {
    if plans.is_empty() || staged.get(&keys::portal(portal))?.is_none() {
        return Ok(());
    }
    let sales = sales(staged);
    let offers = sales.offers(portal).map_err(sales_error)?;
    for (name, id) in plans {
        let offer = wanted.into_iter().flat_map(Portal::offers).find(|it| it.0 == name);
        let terms = offer.map(|it| it.1.terms());
        let changed = match terms {
            terms
                if terms.as_ref()
                    == offers.iter().find(|it| it.plan.id == *id).map(|it| &it.terms) =>
            {
                continue;
            }
            None => Box::pin(sales.withdraw_offer(portal, id)).await,
            // An empty text removes a term, whereas `None` would keep it.
            Some(Terms { requires_approval, price, checkout_url }) => {
                let [price, checkout_url] =
                    [price, checkout_url].map(|it| Some(it.unwrap_or_default()));
                Box::pin(sales.offer(portal, id, &Terms { requires_approval, price, checkout_url }))
                    .await
                    .map(drop)
            }
        };
        changed.map_err(sales_error)?;
    }
    Ok(())
}

/// The ID of the product by which a portal shows a stage of the service.
fn product(
    staged: &Staged<'_>,
    portal: &str,
    record: &ServiceRecord,
    stage: &StageName,
) -> Result<Option<String>, Error> {
    let mark = format!("{}/{stage}", record.api);
    let Some(portal) = staged.value(&keys::portal(portal))? else { return Ok(None) };
    for id in portal.products {
        let found = staged.control.catalog.read(|it| it.pick(&keys::portal_product(&id)));
        if let Some(found) = found.filter(|it| it.mentions(&mark))
            && found.read()?.tags.get(STAGE_TAG) == Some(&mark)
        {
            return Ok(Some(id));
        }
    }
    Ok(None)
}

/// Takes the service out of the portals that it has left, and adds them to those that have `changed`.
pub(crate) async fn leave_former(
    staged: &Staged<'_>,
    record: &mut ServiceRecord,
    changed: &mut BTreeSet<String>,
) -> Result<(), Error> {
    for (portal, stage) in std::mem::take(&mut record.former_portals) {
        let Some(product) = product(staged, &portal, record, &stage)? else { continue };
        let path = format!("/v2/portals/{portal}");
        let found = staged.call("GET", &path, Value::Null).await?;
        let mut others = items(&found["includedPortalProductArns"]).to_vec();
        others.retain(|arn| text(arn).rsplit('/').next() != Some(&product));
        staged.call("PATCH", &path, json!({"includedPortalProductArns": others})).await?;
        staged.call("DELETE", &format!("/v2/portalproducts/{product}"), Value::Null).await?;
        changed.extend((found["publishStatus"] != "DISABLED").then_some(portal));
    }
    Ok(())
}

/// Gives the portal pages for the stage's deployment, and adds it to those that have `changed`.
pub(crate) async fn show(
    staged: &Staged<'_>,
    portal: &str,
    record: &ServiceRecord,
    changed: &mut BTreeSet<String>,
) -> Result<(), Error> {
    let before = staged.require(&keys::portal(portal))?;
    let stage = (record.api.clone(), record.stage.clone());
    add_portal_stage(&staged.control, &Call::default(), portal, stage).await?;
    // Only its operator reopens a portal that was disabled.
    changed.extend((before.is_published || before.products.is_empty()).then(|| portal.to_owned()));
    Ok(())
}

/// Publishes the portals that have changed.
pub(crate) async fn publish(staged: &Staged<'_>, changed: BTreeSet<String>) -> Result<(), Error> {
    for portal in changed {
        staged.call("POST", &format!("/v2/portals/{portal}/publish"), json!({})).await?;
        let found = staged.call("GET", &format!("/v2/portals/{portal}"), Value::Null).await?;
        if found["publishStatus"] != "PUBLISHED" {
            return Err(Error::bad_request(text(&found["statusException"]["message"])));
        }
    }
    Ok(())
}

/// The URL of a portal, if it is published.
pub(crate) async fn url(staged: &Staged<'_>, portal: &str) -> Option<String> {
    let found = staged.call("GET", &format!("/v2/portals/{portal}"), Value::Null).await.ok()?;
    Some(text(&found["portalUrl"]).to_owned()).filter(|_| found["publishStatus"] != "DISABLED")
}

//! Shows a service in a portal. A portal holds customers and may show several services, so no
//! operation deletes it.

use serde_json::{Value, json};

use crate::staged::Staged;
use turnpike_api_file::{Portal, SettingValues};
use turnpike_apigateway::apigatewayv2::add_portal_stage;
use turnpike_apigateway::sales::sales_error;
use turnpike_catalog::keys;
use turnpike_control::wire::{Call, Error};
use turnpike_model::id::StageName;
use turnpike_model::json::{items, text, without_nulls};
use turnpike_model::portal::new_portal;
use turnpike_model::portal_site::STAGE_TAG;
use turnpike_model::service::ServiceRecord;
use turnpike_sales::{Sales, Terms};

fn sales(staged: &Staged<'_>) -> Sales {
    Sales::new(staged.control.catalog.clone(), staged.control.clock.clone())
}

/// The portal and the offers in the file's terms.
pub(crate) fn settings(
    staged: &Staged<'_>,
    record: &ServiceRecord,
) -> Result<SettingValues, Error> {
    let found = record.portal.as_ref().map(|id| staged.value(&keys::portal(id))).transpose()?;
    let Some(portal) = found.flatten() else { return Ok(SettingValues::new()) };
    let mut all = SettingValues::from([("portal.name".to_owned(), json!(portal.name))]);
    for offer in sales(staged).offers(&portal.id).map_err(sales_error)? {
        let Terms { requires_approval, price, checkout_url } = offer.terms;
        let approval = (requires_approval && checkout_url.is_none()).then_some(true);
        let terms =
            without_nulls(json!({"price": price, "approval": approval, "checkout": checkout_url}));
        let name = record.plans.iter().find(|(_, id)| **id == offer.plan.id);
        all.extend(name.map(|(name, _)| (format!("portal.offers.{name}"), terms)));
    }
    Ok(all)
}

/// Chooses the portal and sets its offers. Its pages follow when the deployment is live.
pub(crate) async fn write(
    staged: &Staged<'_>,
    wanted: Option<&Portal>,
    record: &mut ServiceRecord,
) -> Result<(), Error> {
    let id = match wanted {
        Some(wanted) => Some(find_or_create(staged, wanted.name()).await?),
        None => None,
    };
    if let Some(former) = std::mem::replace(&mut record.portal, id.clone()) {
        if id.as_ref() != Some(&former) {
            set_offers(staged, &former, None, record).await?;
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
    if product(staged, &id, record, &record.stage)?.is_none() {
        record.edition.clear();
    }
    set_offers(staged, &id, wanted, record).await
}

async fn find_or_create(staged: &Staged<'_>, name: &str) -> Result<String, Error> {
    let mut portals = staged.control.catalog.values(&keys::portals())?;
    portals.retain(|it| it.name == name || it.id == name);
    match &portals[..] {
        [] => {
            // Two applies must not both create it.
            staged
                .edit(
                    staged
                        .control
                        .catalog
                        .read(|it| turnpike_catalog::Edit::new().unchanged(it, &keys::portals())),
                )
                .await?;
            Ok(text(&staged.call("POST", "/v2/portals", new_portal(name)).await?["portalId"])
                .to_owned())
        }
        [only] => Ok(only.id.clone()),
        _ => Err(Error::conflict(format!("Several portals are named {name}. Rename all but one."))),
    }
}

async fn set_offers(
    staged: &Staged<'_>,
    portal: &str,
    wanted: Option<&Portal>,
    record: &ServiceRecord,
) -> Result<(), Error> {
    if staged.get(&keys::portal(portal))?.is_none() {
        return Ok(());
    }
    let sales = sales(staged);
    let offers = sales.offers(portal).map_err(sales_error)?;
    for (name, id) in &record.plans {
        let offer = wanted.into_iter().flat_map(Portal::offers).find(|it| it.0 == name);
        let terms = offer.map(|(_, offer)| {
            let (price, checkout, requires_approval) = offer.terms();
            Terms {
                requires_approval,
                price: price.map(Into::into),
                checkout_url: checkout.map(Into::into),
            }
        });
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
    for id in staged.value(&keys::portal(portal))?.into_iter().flat_map(|it| it.products) {
        if staged
            .value(&keys::portal_product(&id))?
            .is_some_and(|it| it.tags.get(STAGE_TAG) == Some(&mark))
        {
            return Ok(Some(id));
        }
    }
    Ok(None)
}

/// Takes the service out of the portals that it has left.
pub(crate) async fn leave_former(
    staged: &Staged<'_>,
    record: &mut ServiceRecord,
) -> Result<(), Error> {
    for (portal, stage) in std::mem::take(&mut record.former_portals) {
        let Some(product) = product(staged, &portal, record, &stage)? else { continue };
        let path = format!("/v2/portals/{portal}");
        let found = staged.call("GET", &path, Value::Null).await?;
        let mut others = items(&found["includedPortalProductArns"]).to_vec();
        others.retain(|arn| text(arn).rsplit('/').next() != Some(&product));
        staged.call("PATCH", &path, json!({"includedPortalProductArns": others})).await?;
        staged.call("DELETE", &format!("/v2/portalproducts/{product}"), Value::Null).await?;
        // The service's own portal is published once, with the new stage.
        if found["publishStatus"] != "DISABLED" && record.portal.as_ref() != Some(&portal) {
            publish(staged, &portal).await?;
        }
    }
    Ok(())
}

/// Gives the portal pages for the stage's deployment, and publishes it.
pub(crate) async fn show(
    staged: &Staged<'_>,
    portal: &str,
    record: &ServiceRecord,
) -> Result<(), Error> {
    let before = staged.require(&keys::portal(portal))?;
    add_portal_stage(
        &staged.control,
        &Call::default(),
        portal,
        (record.api.clone(), record.stage.clone()),
    )
    .await?;
    // Only its operator reopens a portal that was disabled.
    if before.is_published || before.products.is_empty() {
        publish(staged, portal).await
    } else {
        Ok(())
    }
}

async fn publish(staged: &Staged<'_>, portal: &str) -> Result<(), Error> {
    staged.call("POST", &format!("/v2/portals/{portal}/publish"), json!({})).await?;
    let found = staged.call("GET", &format!("/v2/portals/{portal}"), Value::Null).await?;
    match found["publishStatus"] == "PUBLISHED" {
        true => Ok(()),
        false => Err(Error::bad_request(text(&found["statusException"]["message"]))),
    }
}

/// The URL of the service's portal, if it is published.
pub(crate) async fn url(staged: &Staged<'_>, record: &ServiceRecord) -> Option<String> {
    let found = staged
        .call("GET", &format!("/v2/portals/{}", record.portal.as_ref()?), Value::Null)
        .await
        .ok()?;
    Some(text(&found["portalUrl"]).to_owned())
        .filter(|_| !record.edition.is_empty() && found["publishStatus"] != "DISABLED")
}

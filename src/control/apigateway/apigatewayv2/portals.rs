//! Portals: CreatePortal, ListPortals, GetPortal, UpdatePortal, DeletePortal, PublishPortal,
//! DisablePortal, PreviewPortal.

use serde_json::json;

use super::changes::Changes;
use super::portal_parts::{
    MAX_DESCRIPTION, MAX_NAME, Shape, ids_of, object, text, texts, unless_none,
};
use super::portal_status::Sites;
use super::{Target, date, find_named, room_in};
use crate::apigateway::tagging;
use crate::counts::check_count;
use crate::own_tags;
use crate::publication;
use turnpike_catalog::{Edit, Stored, keys};
use turnpike_control::Context;
use turnpike_control::wire::{Answer, Error, Input, Members};
use turnpike_model::arn;
use turnpike_model::id::lowercase_alphanumeric;
use turnpike_model::portal::{ID_LENGTH, Portal};
use turnpike_model::portal_site::Slot;
use turnpike_model::rest::Strings;
use turnpike_model::tags::TagHolder;

/// Maximum number of portals: AWS's quota, as the next.
const MAX_PORTALS: usize = 15;
/// Maximum number of products of a portal.
pub(super) const MAX_PRODUCTS: usize = 200;
const MAX_LOGO_URI: usize = 1092;
const COLORS: &Shape = &[
    ("accentColor", 1..=16),
    ("backgroundColor", 1..=16),
    ("errorValidationColor", 1..=16),
    ("headerColor", 1..=16),
    ("navigationColor", 1..=16),
    ("textColor", 1..=16),
];
const USER_POOL: &Shape =
    &[("appClientId", 1..=256), ("userPoolArn", 20..=2048), ("userPoolDomain", 20..=2048)];
const DOMAIN: &Shape = &[("certificateArn", 10..=2048), ("domainName", 3..=256)];
/// The hosted zone of CloudFront, which serves portals at AWS.
const HOSTED_ZONE: &str = "Z2FDTNDATAQYW2";

impl Target<'_> {
    /// The portal is disabled until it is published. Its products must exist.
    pub(super) async fn create_portal(&self) -> Result<Answer, Error> {
        for name in ["authorization", "endpointConfiguration", "portalContent"] {
            object(self.body, name)?;
        }
        let mut portal = Portal {
            id: lowercase_alphanumeric(ID_LENGTH),
            tags: tagging::read(self.body)?,
            ..Portal::default()
        };
        own_tags::admit_new(self.control, TagHolder::Portal, &portal.tags)?;
        let edit = self.apply_to_portal(&mut portal)?;
        self.read(|documents| {
            room_in("An account", documents, &keys::portals(), "portals", MAX_PORTALS)
        })?;
        let edit = edit.and(turnpike_sales::Sales::new_shop(&portal.id));
        self.commit(edit.create(&keys::portal(&portal.id), &portal)).await?;
        Ok(Answer::json(201, self.portal_members(&portal)?))
    }

    /// Pages are in the order of ids.
    pub(super) fn list_portals(&self) -> Result<Answer, Error> {
        let found = self.list(&keys::portals())?;
        let found = found.into_iter().map(|portal| Ok((self.portal_members(&portal)?, portal.id)));
        self.page(found.collect::<Result<_, Error>>()?, |(_, id)| id.as_str(), |(it, _)| it.clone())
    }

    /// Nothing about a portal is ever in progress.
    pub(super) fn get_portal(&self, id: &str) -> Result<Answer, Error> {
        Ok(Answer::json(200, self.portal_members(&self.find_portal(id)?.value)?))
    }

    /// Each member that the request has is replaced whole.
    pub(super) async fn update_portal(&self, id: &str) -> Result<Answer, Error> {
        let found = self.find_portal(id)?;
        let mut changed = found.value.clone();
        let edit = self.apply_to_portal(&mut changed)?;
        self.commit(edit.update(&keys::portal(id), &found, &changed)).await?;
        Ok(Answer::json(200, self.portal_members(&changed)?))
    }

    /// Fails while the portal is published. Its preview and its customers go; its products stay.
    pub(super) async fn delete_portal(&self, id: &str) -> Result<Answer, Error> {
        let found = self.find_portal(id)?;
        if found.value.is_published {
            return Err(Error::bad_request(
                "A published portal must be disabled before it is deleted",
            ));
        }
        let edit = self.withdraw(id, Slot::Live)?.and(self.withdraw(id, Slot::Preview)?);
        self.commit(edit.delete(&keys::portal(id), &found)).await?;
        Ok(Answer::empty(204))
    }

    /// Returns when all live nodes serve the new snapshot. The preview ends.
    pub(super) async fn publish_portal(
        &self,
        context: &Context,
        id: &str,
    ) -> Result<Answer, Error> {
        let found = self.find_portal(id)?;
        let mut changed = Portal {
            is_published: true,
            published: Some(self.control.clock.seconds()),
            published_description: None,
            wants_preview: false,
            ..found.value.clone()
        };
        Changes(self.body).text(
            "description",
            &mut changed.published_description,
            MAX_DESCRIPTION,
        )?;
        let edit = Box::pin(publication::publish(context, &changed, Slot::Live)).await?;
        let edit = edit.and(self.withdraw(id, Slot::Preview)?);
        self.publish(edit.update(&keys::portal(id), &found, &changed)).await?;
        Ok(Answer::json(202, Members::new()))
    }

    /// Returns when no live node serves the site. A portal that is not published is a conflict.
    pub(super) async fn disable_portal(&self, id: &str) -> Result<Answer, Error> {
        let found = self.find_portal(id)?;
        if !found.value.is_published {
            return Err(Error::conflict(format!("The portal {id} is not published")));
        }
        let changed = Portal { is_published: false, ..found.value.clone() };
        self.publish(self.withdraw(id, Slot::Live)?.update(&keys::portal(id), &found, &changed))
            .await?;
        Ok(Answer::empty(204))
    }

    /// Replaces the previous preview and its URL.
    pub(super) async fn preview_portal(
        &self,
        context: &Context,
        id: &str,
    ) -> Result<Answer, Error> {
        let found = self.find_portal(id)?;
        let changed = Portal { wants_preview: true, ..found.value.clone() };
        let edit = Box::pin(publication::publish(context, &changed, Slot::Preview)).await?;
        self.publish(edit.update(&keys::portal(id), &found, &changed)).await?;
        Ok(Answer::json(202, Members::new()))
    }

    fn find_portal(&self, id: &str) -> Result<Stored<Portal>, Error> {
        self.read(|documents| find_named(documents, &keys::portal(id), "Portal", id))
    }

    fn withdraw(&self, id: &str, slot: Slot) -> Result<Edit, Error> {
        publication::withdraw(&self.control.catalog, id, slot)
    }

    /// Does to a portal what the body says; the edit relies on the products that it names.
    fn apply_to_portal(&self, portal: &mut Portal) -> Result<Edit, Error> {
        apply(portal, self.body)?;
        portal.modified = self.control.clock.seconds();
        let mut edit = Edit::new();
        if let Some(arns) = self.body.texts("includedPortalProductArns")? {
            check_count("A portal", arns.len(), MAX_PRODUCTS, "products")?;
            portal.products = self.read(|documents| {
                ids_of(documents, &arns, &self.product_arn(""), keys::portal_product, &mut edit)
            })?;
        }
        Ok(edit)
    }

    fn portal_members(&self, portal: &Portal) -> Result<Members, Error> {
        let sites = Sites::read(self.control, portal)?;
        let address = self.control.settings.portal_address(&portal.id, Slot::Live, None);
        let authorization = match &portal.user_pool {
            Some(pool) => json!({"cognitoConfig": pool}),
            None => json!({"none": {}}),
        };
        let domain = portal.domain.iter().flatten();
        let endpoint = domain
            .fold(Members::new(), |all, (name, text)| all.set(name, text.as_str()))
            .set("portalDefaultDomainName", address.host.split(':').next().unwrap_or_default())
            .set("portalDomainHostedZoneId", HOSTED_ZONE);
        let theme = Members::new()
            .set("customColors", json!(portal.colors))
            .some("logoLastUploaded", sites.logo_uploaded().map(date));
        let content = Members::new()
            .some("description", portal.description.clone())
            .set("displayName", portal.name.as_str())
            .set("theme", theme);
        let products: Vec<_> = portal.products.iter().map(|id| self.product_arn(id)).collect();
        Ok(Members::new()
            .set("authorization", authorization)
            .set("endpointConfiguration", endpoint)
            .set("includedPortalProductArns", products)
            .set("lastModified", date(portal.modified))
            .some("lastPublished", portal.published.map(date))
            .some("lastPublishedDescription", portal.published_description.clone())
            .set("portalArn", self.arn_at(&format!("portals/{}", portal.id)))
            .set("portalContent", content)
            .set("portalId", portal.id.as_str())
            .set("portalUrl", sites.url())
            .some("warnings", sites.warnings())
            .some("preview", sites.preview())
            .set("publishStatus", sites.publish_status())
            .some("rumAppMonitorName", portal.monitor.clone())
            .some("statusException", sites.exception())
            .set("tags", json!(portal.tags)))
    }
}

fn apply(portal: &mut Portal, body: &Input) -> Result<(), Error> {
    if let Some(choice) = body.object("authorization")? {
        portal.user_pool = unless_none(&choice, "cognitoConfig")?
            .map(|pool| texts(&pool, USER_POOL))
            .transpose()?;
        check_arn(portal.user_pool.as_ref(), "userPoolArn", "cognito-idp")?;
    }
    if let Some(choice) = body.object("endpointConfiguration")? {
        portal.domain =
            unless_none(&choice, "acmManaged")?.map(|domain| texts(&domain, DOMAIN)).transpose()?;
        check_arn(portal.domain.as_ref(), "certificateArn", "acm")?;
    }
    if let Some(content) = body.object("portalContent")? {
        portal.name = text(&content, "displayName", &(3..=MAX_NAME))?;
        portal.colors = texts(&object(&object(&content, "theme")?, "customColors")?, COLORS)?;
        portal.description = None;
        Changes(&content).text("description", &mut portal.description, MAX_DESCRIPTION)?;
    }
    Changes(body).text("logoUri", &mut portal.logo_uri, MAX_LOGO_URI)?;
    Changes(body).text("rumAppMonitorName", &mut portal.monitor, MAX_NAME)
}

fn check_arn(members: Option<&Strings>, name: &str, service: &str) -> Result<(), Error> {
    match members.and_then(|members| members.get(name)) {
        Some(text) if arn::service(text) != Some(service) => {
            Err(Error::bad_request(format!("Invalid {name} specified: {text:.200}")))
        }
        _ => Ok(()),
    }
}

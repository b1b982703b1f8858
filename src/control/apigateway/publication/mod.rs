//! Takes the snapshot of a portal that nodes serve as its site.
//!
//! Publishing never fails the call because of the portal's content. A part that cannot be published
//! is left out, and the site's state records the reason.

mod address;
mod domain;
mod logo;
mod products;
mod review;

pub(crate) use address::Addresses;
use review::Findings;
use turnpike_catalog::{Catalog, Document, Edit, keys};
use turnpike_control::wire::Error;
use turnpike_control::{Context, Control};
use turnpike_model::id::lowercase_alphanumeric;
use turnpike_model::portal::{ID_LENGTH, Portal};
use turnpike_model::portal_site::{Publication, Release, SiteState, Slot, parse_color};

/// Maximum size of a publication's pages and API descriptions as JSON, in bytes.
const MAX_CONTENT: usize = 32 << 20;
/// Maximum size of a compressed publication, in bytes. It must fit in one transaction.
const MAX_STORED: usize = 15 << 20;
/// Maximum number of problems that a site's state records.
const MAX_PROBLEMS: usize = 10;
/// Maximum length of a recorded problem, in characters.
const MAX_PROBLEM: usize = 600;

/// The reason why an attempt has no result.
enum Failure {
    /// The portal cannot be published. GetPortal reports the message.
    Portal(String),
    /// The call fails.
    Call(Error),
}

impl From<turnpike_catalog::Error> for Failure {
    fn from(error: turnpike_catalog::Error) -> Self {
        Self::Call(error.into())
    }
}

/// Prepares the edit that replaces a site with a new snapshot. If the portal cannot be published,
/// the edit only records the reason. The caller must add a condition on the portal's revision.
pub(crate) async fn publish(context: &Context, portal: &Portal, slot: Slot) -> Result<Edit, Error> {
    let catalog = &context.control.catalog;
    let mut findings = Findings::default();
    let previous = state(catalog, &portal.id, slot)?.and_then(|state| state.release);
    let (edit, mut state) = match attempt(context, portal, slot, &mut findings).await {
        Ok((edit, release)) => {
            let name =
                previous.and_then(|it| it.domain).filter(|it| Some(it) != release.domain.as_ref());
            let Findings { problems, warnings } = findings;
            let state = SiteState { release: Some(release), has_failed: false, problems, warnings };
            (edit.and(domain::release(name.as_deref())), state)
        }
        Err(Failure::Portal(reason)) => (
            Edit::new(),
            SiteState {
                release: previous,
                has_failed: true,
                problems: vec![reason],
                warnings: Vec::new(),
            },
        ),
        Err(Failure::Call(error)) => return Err(error),
    };
    shorten(&mut state.problems);
    shorten(&mut state.warnings);
    Ok(edit.put(&keys::portal_site(&portal.id, slot), &state))
}

/// Prepares the edit that removes a site and frees its domain name.
pub(crate) fn withdraw(catalog: &Catalog, portal: &str, slot: Slot) -> Result<Edit, Error> {
    let name = state(catalog, portal, slot)?.and_then(|state| state.release?.domain);
    Ok(domain::release(name.as_deref())
        .discard(&keys::portal_site(portal, slot))
        .discard(&keys::portal_publication(portal, slot)))
}

/// Reads the state of a site.
pub(crate) fn state(
    catalog: &Catalog,
    portal: &str,
    slot: Slot,
) -> Result<Option<SiteState>, Error> {
    let found = catalog.get(&keys::portal_site(portal, slot))?;
    Ok(found.map(|found| found.value))
}

/// The address of a portal's site. Without a release, it is the address that publishing will use.
pub(crate) fn url(control: &Control, portal: &Portal, release: Option<&Release>) -> String {
    let wanted = || Some(portal.domain.as_ref()?.get("domainName")?.to_ascii_lowercase());
    let domain = release.map_or_else(wanted, |release| release.domain.clone());
    control.settings.portal_address(&portal.id, Slot::Live, domain.as_deref()).to_string()
}

async fn attempt(
    context: &Context,
    portal: &Portal,
    slot: Slot,
    findings: &mut Findings,
) -> Result<(Edit, Release), Failure> {
    let (domain, edit) = match portal.domain.as_ref().filter(|_| slot == Slot::Live) {
        Some(wanted) => {
            let (name, edit) = domain::claim(context, &portal.id, wanted, &mut findings.problems)?;
            (Some(name), edit)
        }
        None => (None, Edit::new()),
    };
    let (products, size) =
        products::collect(context, &portal.products, MAX_CONTENT, findings).await?;
    let problems = &mut findings.problems;
    let mut publication = Publication {
        name: portal.name.clone(),
        description: portal.description.clone(),
        colors: portal.colors.clone(),
        user_pool: portal.user_pool.clone(),
        logo: None,
        products,
    };
    for (name, _) in publication.colors.extract_if(.., |_, color| parse_color(color).is_none()) {
        problems.push(format!("The {name} is not used: expected a color such as #1a2b3c."));
    }
    if let Some(uri) = portal.logo_uri.as_deref().filter(|uri| !uri.is_empty()) {
        match logo::read(context, uri).await {
            Ok(logo) => publication.logo = Some(logo),
            Err(reason) => problems.push(format!("The logo is left out: {reason}")),
        }
    }
    let fits = || publication.encode().is_ok_and(|stored| stored.len() <= MAX_STORED);
    if size > MAX_CONTENT || (size > MAX_STORED / 2 && !fits()) {
        return Err(Failure::Portal(format!(
            "The content exceeds {} MiB, or {} MiB after compression. Move some products to \
             another portal.",
            MAX_CONTENT >> 20,
            MAX_STORED >> 20
        )));
    }
    let (id, created) = (lowercase_alphanumeric(ID_LENGTH), context.control.clock.seconds());
    let release = Release { id, created, domain, has_logo: publication.logo.is_some() };
    Ok((edit.put(&keys::portal_publication(&portal.id, slot), &publication), release))
}

fn shorten(problems: &mut Vec<String>) {
    let more = problems.len().saturating_sub(MAX_PROBLEMS);
    problems.truncate(MAX_PROBLEMS);
    for problem in problems.iter_mut() {
        *problem = format!("{problem:.MAX_PROBLEM$}");
    }
    if more > 0 {
        problems.push(format!("Further problems: {more}."));
    }
}

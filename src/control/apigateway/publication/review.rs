//! Sets the addresses of a product's stages, and looks for mistakes that its readers would meet.

use std::net::IpAddr;

use super::address::Addresses;
use turnpike_catalog::Error;
use turnpike_control::Control;
use turnpike_model::portal_site::{PublishedProduct, StageAddress};
use turnpike_reference::unresolved_targets;

/// The messages about a publication, for the seller.
#[derive(Default)]
pub(super) struct Findings {
    /// Parts that are missing or do not work.
    pub(super) problems: Vec<String>,
    /// Likely mistakes.
    pub(super) warnings: Vec<String>,
}

impl Findings {
    /// Sets the address of each stage. `choice` is the value of the product's tag.
    pub(super) fn locate(
        &mut self,
        control: &Control,
        product: &mut PublishedProduct,
        choice: Option<&str>,
    ) -> Result<(), Error> {
        for stage in &mut product.stages {
            let addresses =
                control.catalog.read(|all| Addresses::read(all, &stage.api, &stage.stage))?;
            stage.address = addresses.choose(choice.unwrap_or("auto")).unwrap_or_else(|problem| {
                self.problems.push(problem);
                addresses.best()
            });
            let url = control.settings.published_url(stage);
            stage.document["servers"][0]["url"] = url.as_str().into();
            let pages = product.sections.iter().flat_map(|it| &it.endpoints).map(|it| &it.page);
            let mut own = pages.filter(|page| page.api == stage.api && page.stage == stage.stage);
            if own.all(|page| page.overrides.contains_key("endpoint")) {
                continue;
            }
            let shown = format!("The pages of {} show the address {url}", product.name);
            let names = addresses.names();
            if stage.address == StageAddress::Default && addresses.is_default_disabled {
                self.problems.push(format!(
                    "{shown}, which the API has disabled. Map a domain name to the stage, or choose \
                     an address with --address, and publish again."
                ));
            } else if is_loopback(&url) {
                self.warnings.push(format!(
                    "{shown}, which only this machine can reach. Map a domain name to the stage and \
                     publish again, or start the nodes with --public-url."
                ));
            } else if names.len() > 1 && choice.is_none() {
                self.warnings.push(format!(
                    "{shown}. The stage has the mappings {}; choose one with --address.",
                    names.join(", ")
                ));
            }
        }
        Ok(())
    }

    /// Warns of images and links that worked only on the site for which a page was written.
    pub(super) fn check_pages(&mut self, product: &PublishedProduct) {
        for page in product.overview.iter().chain(&product.pages) {
            let targets = unresolved_targets(&page.body);
            if !targets.is_empty() {
                self.warnings.push(format!(
                    "The page {} has images or relative links that the site cannot show: {:.200}. Embed \
                     images as data: URLs, and link to URLs or to paths of the site.",
                    page.title,
                    targets.join(", ")
                ));
            }
        }
    }
}

fn is_loopback(url: &str) -> bool {
    let Ok(url) = url.parse::<http::Uri>() else { return false };
    let host = url.host().unwrap_or_default().trim_matches(['[', ']']);
    host.rsplit('.').next() == Some("localhost")
        || host.parse::<IpAddr>().is_ok_and(|it| it.is_loopback() || it.is_unspecified())
}

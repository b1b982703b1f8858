//! The state of a portal's two sites, as GetPortal reports it.

use serde_json::{Value, json};

use crate::publication;
use turnpike_control::Control;
use turnpike_control::wire::{Error, Members};
use turnpike_model::portal::Portal;
use turnpike_model::portal_site::{PREVIEW_TOKEN, SiteState, Slot};

/// Maximum length of the message of a `statusException`, in characters.
const MAX_MESSAGE: usize = 2048;

/// The sites of a portal.
pub(super) struct Sites<'a> {
    control: &'a Control,
    portal: &'a Portal,
    live: Option<SiteState>,
    preview: Option<SiteState>,
}

impl<'a> Sites<'a> {
    pub(super) fn read(control: &'a Control, portal: &'a Portal) -> Result<Self, Error> {
        let state = |slot| publication::state(&control.catalog, &portal.id, slot);
        let live = state(Slot::Live)?.filter(|_| portal.is_published);
        Ok(Self { control, portal, live, preview: state(Slot::Preview)? })
    }

    /// The value of `publishStatus`.
    pub(super) fn publish_status(&self) -> &'static str {
        match &self.live {
            Some(state) if state.has_failed => "PUBLISH_FAILED",
            _ if self.portal.is_published => "PUBLISHED",
            _ => "DISABLED",
        }
    }

    /// The value of `statusException`.
    pub(super) fn exception(&self) -> Option<Value> {
        match &self.live {
            Some(state) => problems(state),
            None => self.portal.is_published.then(|| without_snapshot("PublishPortal")),
        }
    }

    /// The value of `warnings`, which AWS does not have.
    pub(super) fn warnings(&self) -> Option<Value> {
        warnings(self.live.as_ref()?)
    }

    /// The value of `portalUrl`: the address at which the site is served, or will be.
    pub(super) fn url(&self) -> String {
        let release = self.live.as_ref().and_then(|state| state.release.as_ref());
        publication::url(self.control, self.portal, release)
    }

    /// The time at which the served logo was copied.
    pub(super) fn logo_uploaded(&self) -> Option<i64> {
        self.live.as_ref()?.release.as_ref().filter(|it| it.has_logo).map(|it| it.created)
    }

    /// The value of `preview`, unless the preview has expired.
    pub(super) fn preview(&self) -> Option<Members> {
        let failed = Members::new().set("previewStatus", "PREVIEW_FAILED");
        let Some(state) = &self.preview else {
            let exception = without_snapshot("PreviewPortal");
            return self.portal.wants_preview.then(|| failed.set("statusException", exception));
        };
        let members = match state.release.as_ref().filter(|_| !state.has_failed) {
            Some(release) if release.has_expired(self.control.clock.seconds()) => return None,
            Some(release) => {
                let address =
                    self.control.settings.portal_address(&self.portal.id, Slot::Preview, None);
                let token = self.control.catalog.fingerprint(release.token_source().as_bytes());
                let url = format!("{address}/?{PREVIEW_TOKEN}={token}");
                Members::new().set("previewStatus", "PREVIEW_READY").set("previewUrl", url)
            }
            None => failed,
        };
        Some(members.some("statusException", problems(state)).some("warnings", warnings(state)))
    }
}

fn warnings(state: &SiteState) -> Option<Value> {
    let all = state.warnings.iter().map(|message| json!({"message": message}));
    (!state.warnings.is_empty()).then(|| all.collect())
}

fn problems(state: &SiteState) -> Option<Value> {
    let name = if state.has_failed { "PublishFailedException" } else { "IncompleteSiteException" };
    (!state.problems.is_empty()).then(|| exception(name, &state.problems.join(" ")))
}

fn without_snapshot(operation: &str) -> Value {
    let message =
        format!("The portal has no snapshot, so no site is served. Call {operation} again.");
    exception("MissingSnapshotException", &message)
}

fn exception(name: &str, message: &str) -> Value {
    json!({"exception": name, "message": format!("{message:.MAX_MESSAGE$}")})
}

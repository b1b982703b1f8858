//! Reads everything that a stage's description is made of, as of one commit.

use serde_json::Value;

use crate::definition::documentation::MAX_PARTS;
use crate::openapi::annotations::part_fingerprint;
use turnpike_catalog::{Documents, EncodedDocument, keys};
use turnpike_control::Control;
use turnpike_control::wire::Error;
use turnpike_model::annotations::Annotations;
use turnpike_model::http::{self, Protocol};
use turnpike_model::id::{ApiId, StageName};
use turnpike_model::rest::{
    self, DocumentationPart, DocumentationVersion, Location, USAGE_IDENTIFIER_TAG, Verb,
};

/// The input of a description.
pub(super) struct Source {
    /// The deployment. The routes of an HTTP API are its methods; a WebSocket API has none.
    pub(super) view: rest::Snapshot,
    /// The deployment of an HTTP API or a WebSocket API.
    pub(super) v2: Option<http::Snapshot>,
    /// The deployment's annotations.
    pub(super) annotations: Annotations,
    /// The documentation parts that apply, with their properties. Later ones replace earlier ones.
    pub(super) parts: Vec<(Location, Value)>,
    /// The paths of imported `ANY` methods, deployed or not.
    pub(super) any_paths: Vec<String>,
    /// Whether the stage identifies callers by their tokens instead of API keys.
    pub(super) has_token_holders: bool,
}

/// The encoded documents of a stage, which are decoded outside the catalog's lock.
pub(super) struct Picked {
    snapshot: Snapshot,
    annotations: Option<EncodedDocument<Annotations>>,
    /// The annotations of a REST API as it is now.
    latest: Option<EncodedDocument<Annotations>>,
    version: Option<EncodedDocument<DocumentationVersion>>,
    has_token_holders: bool,
}

enum Snapshot {
    Rest(EncodedDocument<rest::Snapshot>),
    V2(EncodedDocument<http::Snapshot>),
}

impl Source {
    /// Reads the deployment that AWS's clients see on the stage.
    pub(super) fn read(control: &Control, api: &ApiId, stage: &StageName) -> Result<Self, Error> {
        let (picked, current) = control.catalog.read(|documents| {
            let picked = Picked::of(control, documents, api, stage)?;
            let limit = if picked.version.is_some() { 0 } else { MAX_PARTS };
            Ok::<_, Error>((picked, documents.piece(&keys::documentation_parts(api), None, limit)))
        })?;
        let (view, v2) = picked.deployment()?;
        let decode = |found: &Option<EncodedDocument<Annotations>>| {
            found.as_ref().map(EncodedDocument::read).transpose().map(Option::unwrap_or_default)
        };
        let (mut annotations, latest) = (decode(&picked.annotations)?, decode(&picked.latest)?);
        let located = |part: DocumentationPart| (part.location, part.properties);
        let mut parts = std::mem::take(&mut annotations.listed_parts);
        if let Some(version) = &picked.version {
            parts = version.read()?.parts.into_iter().map(located).collect();
        }
        for part in &current {
            let (location, properties) = located(part.read()?);
            // The texts of an import take effect with its deployment, through the annotations.
            if !latest.imported_parts.contains(&part_fingerprint(&location, &properties)) {
                parts.push((location, properties));
            }
        }
        let parts = parts.into_iter().map(|(location, properties)| {
            (location, serde_json::from_str(&properties).unwrap_or_default())
        });
        let any = latest.operations.into_iter().filter(|operation| operation.verb == Verb::Any);
        Ok(Self {
            view,
            v2,
            annotations,
            parts: parts.collect(),
            any_paths: any.map(|operation| operation.path).collect(),
            has_token_holders: picked.has_token_holders,
        })
    }

    /// The deployment, if the API is a WebSocket API.
    pub(super) fn websocket(&self) -> Option<&http::Snapshot> {
        self.v2.as_ref().filter(|snapshot| snapshot.api.protocol == Protocol::WebSocket)
    }
}

impl Picked {
    /// Finds a stage of an API of any type.
    pub(super) fn of(
        control: &Control,
        documents: &Documents<'_>,
        api: &ApiId,
        name: &StageName,
    ) -> Result<Self, Error> {
        let no_stage = || Error::not_found("Invalid stage identifier specified");
        let undeployed = || Error::bad_request(format!("Stage {name} has no deployment"));
        if documents.exists(&keys::api(api)) {
            let stage = documents.get(&keys::api_stage(api, name))?.ok_or_else(no_stage)?.value;
            let id = stage.served().shown().deployment.ok_or_else(undeployed)?;
            let snapshot = documents.pick(&keys::api_snapshot(api, &id)).ok_or_else(undeployed)?;
            return Ok(Self {
                snapshot: Snapshot::V2(snapshot),
                annotations: documents.pick(&keys::api_deployed_annotations(api, &id)),
                latest: None,
                version: None,
                has_token_holders: stage.tags.contains_key(USAGE_IDENTIFIER_TAG),
            });
        }
        if !documents.exists(&keys::rest_api(api)) {
            let account = &control.settings.account;
            let message = format!("Invalid API identifier specified {account}:{api}");
            return Err(Error::not_found(message));
        }
        let stage = documents.get(&keys::stage(api, name))?.ok_or_else(no_stage)?.value;
        let id = stage.served().shown().deployment.ok_or_else(undeployed)?;
        let snapshot = documents.pick(&keys::snapshot(api, &id)).ok_or_else(undeployed)?;
        let version = stage.documentation_version.as_ref();
        Ok(Self {
            snapshot: Snapshot::Rest(snapshot),
            annotations: documents.pick(&keys::deployed_annotations(api, &id)),
            latest: documents.pick(&keys::annotations(api)),
            version: version.and_then(|it| documents.pick(&keys::documentation_version(api, it))),
            has_token_holders: stage.tags.contains_key(USAGE_IDENTIFIER_TAG),
        })
    }

    /// Decodes the deployment, as [`Source::view`] and [`Source::v2`].
    pub(super) fn deployment(&self) -> Result<(rest::Snapshot, Option<http::Snapshot>), Error> {
        Ok(match &self.snapshot {
            Snapshot::Rest(snapshot) => (snapshot.read()?, None),
            Snapshot::V2(snapshot) => {
                let snapshot = snapshot.read()?;
                let view = match snapshot.api.protocol {
                    Protocol::Http => snapshot.rest_view(),
                    Protocol::WebSocket => snapshot.rest_view_of(Vec::new()),
                };
                (view, Some(snapshot))
            }
        })
    }
}

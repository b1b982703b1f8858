//! APIs and stages of both versions, told apart by looking: what usage plans, API keys and domain
//! names point at may be of either.

use turnpike_catalog::{Documents, Edit, EncodedDocument, keys};
use turnpike_control::wire::Error;
use turnpike_model::http::{self, Api, FEATURES_TAG, Protocol, RestFeature};
use turnpike_model::id::{ApiId, StageName};
use turnpike_model::rest::Stage;

/// A stage in bytes, to be read when the documents are no longer locked.
pub(crate) enum AnyStage {
    /// Of a REST API.
    Rest(EncodedDocument<Stage>),
    /// Of an API of V2.
    Second(EncodedDocument<http::Stage>),
}

impl AnyStage {
    /// The certificate that it shows to backends.
    pub(crate) fn client_certificate_id(&self) -> Result<Option<String>, turnpike_catalog::Error> {
        Ok(match self {
            Self::Rest(stage) => stage.read()?.client_certificate_id,
            Self::Second(stage) => stage.read()?.client_certificate_id,
        })
    }
}

/// All stages of all APIs.
pub(crate) fn stages(documents: &Documents<'_>) -> Vec<(ApiId, StageName, AnyStage)> {
    let named = documents.all_stage_keys().into_iter();
    let stages = named.filter_map(|(api, name)| {
        let rest = documents.pick(&keys::stage(&api, &name)).map(AnyStage::Rest);
        let stage =
            rest.or_else(|| documents.pick(&keys::api_stage(&api, &name)).map(AnyStage::Second))?;
        Some((api, name, stage))
    });
    stages.collect()
}

/// A stage of an API of whichever version goes on existing until the commit; nothing, if there is
/// none.
pub(crate) fn require_stage(
    documents: &Documents<'_>,
    api: &ApiId,
    stage: &StageName,
    edit: Edit,
) -> Option<Edit> {
    let (first, second) = (keys::stage(api, stage), keys::api_stage(api, stage));
    match () {
        () if documents.exists(&first) => Some(edit.require(&first)),
        () if documents.exists(&second) => Some(edit.require(&second)),
        () => None,
    }
}

/// The protocol of an API of V2; nothing for a REST API, or if there is no such API.
pub(crate) fn protocol(documents: &Documents<'_>, api: &ApiId) -> Result<Option<Protocol>, Error> {
    Ok(documents.get(&keys::api(api))?.map(|found| found.value.protocol))
}

/// Refuses `what` in an HTTP API whose tag doesn't ask for the feature.
pub(crate) fn require_feature(api: &Api, feature: RestFeature, what: &str) -> Result<(), Error> {
    match api.protocol != Protocol::Http || feature.is_on(&api.tags) {
        true => Ok(()),
        false => Err(Error::bad_request(format!(
            "{what} is not supported for HTTP protocol Apis, unless the API's tag {FEATURES_TAG} \
             includes {feature}."
        ))),
    }
}

//! APIs and stages of both versions, told apart by looking: what usage plans, API keys and domain
//! names point at may be of either.

use turnpike_catalog::{Documents, Edit, keys};
use turnpike_control::wire::Error;
use turnpike_model::http::{Api, FEATURES_TAG, Protocol, RestFeature};
use turnpike_model::id::{ApiId, StageName};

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
        // The stage of a function URL has no API.
        () if documents.exists(&second) && documents.exists(&keys::api(api)) => {
            Some(edit.require(&second))
        }
        () => None,
    }
}

/// The protocol of an API of V2; nothing for a REST API, or if there is no such API.
pub(crate) fn protocol(documents: &Documents<'_>, api: &ApiId) -> Result<Option<Protocol>, Error> {
    Ok(documents.get(&keys::api(api))?.map(|found| found.value.protocol))
}

/// Refuses `what` in an HTTP API whose tag doesn't ask for the feature.
pub(crate) fn require_feature(api: &Api, feature: RestFeature, what: &str) -> Result<(), Error> {
    match api.protocol != Protocol::Http || api.file.is_some() || feature.is_on(&api.tags) {
        true => Ok(()),
        false => Err(Error::bad_request(format!(
            "{what} is not supported for HTTP protocol Apis, unless the API's tag {FEATURES_TAG} \
             includes {feature}."
        ))),
    }
}

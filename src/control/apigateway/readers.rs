//! Decides who may see a comparison or a summary of a whole API.

use turnpike_catalog::keys;
use turnpike_control::Control;
use turnpike_control::access::Need;
use turnpike_control::wire::Error;
use turnpike_iam::Caller;
use turnpike_model::arn;
use turnpike_model::id::ApiId;
use turnpike_model::rest::Strings;

/// The lists that a caller must be allowed to read, because a comparison reveals their contents.
const REST_LISTS: &str = "resources models authorizers requestvalidators gatewayresponses stages";
const V2_LISTS: &str = "routes routes/*/routeresponses integrations \
                        integrations/*/integrationresponses models authorizers stages";

/// Whether a caller may read the whole API. An API that does not exist has nothing to hide.
pub(crate) fn may_read(control: &Control, caller: &Caller, api: &ApiId) -> bool {
    authorize(control, caller, api).err().is_none_or(|error| error.parts().0 == 404)
}

/// Rejects a caller who may not read the whole API. Returns the revision of the API's document.
pub fn authorize(control: &Control, caller: &Caller, api: &ApiId) -> Result<u64, Error> {
    let (collection, lists, revision, name, tags) = control.catalog.read(|documents| {
        if let Some(it) = documents.get(&keys::rest_api(api))? {
            return Ok(("restapis", REST_LISTS, it.revision, it.value.name, it.value.tags));
        }
        let it = documents.get(&keys::api(api))?.ok_or_else(|| not_found(api))?;
        Ok::<_, Error>(("apis", V2_LISTS, it.revision, it.value.name, it.value.tags))
    })?;
    let region = &control.settings.region;
    let arn = format!("arn:{}:apigateway:{region}::/{collection}/{api}", arn::partition(region));
    let need = |arn: &str| Need::new("apigateway:GET", arn).with_tags(&tags, &Strings::new(), &[]);
    need(&arn).with_key("apigateway:resource/apiname", [name]).check(caller)?;
    for list in lists.split_whitespace() {
        need(&format!("{arn}/{list}")).check(caller)?;
    }
    Ok(revision)
}

/// The error for an API that does not exist.
pub fn not_found(api: &ApiId) -> Error {
    Error::not_found(format!("Invalid API identifier specified {api}"))
}

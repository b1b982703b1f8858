//! IDs and creation times that a caller chooses, so that a migration can keep those of its source.

use crate::gateway_call::GatewayCall;
use turnpike_catalog::{Key, keys};
use turnpike_control::Context;
use turnpike_control::access::Need;
use turnpike_control::wire::Error;
use turnpike_model::id::{ApiId, ResourceId};
use turnpike_model::migration::REPORTED_HEADER;

/// The query parameters for the ID, the ID of a REST API's root resource, and the creation time.
const ID: &str = "turnpike-id";
const ROOT_ID: &str = "turnpike-root-id";
const CREATED: &str = "turnpike-created";
/// Maximum length of an ID. An API's ID must fit into a label of a host name.
const MAX_LENGTH: usize = 40;

/// The additional permission of a call that has one of the parameters. Policies name resources by
/// ID, so a chosen ID could inherit the permissions that were meant for a deleted resource.
pub(crate) fn need(context: &Context) -> Option<Need> {
    let is_import =
        [ID, ROOT_ID, CREATED].iter().any(|name| context.call.parameter(name).is_some());
    let is_import = is_import || context.call.header(REPORTED_HEADER).is_some();
    is_import.then(|| context.control.own_need("ImportResources", "/migrations"))
}

impl<const VERSION: u8> GatewayCall<'_, VERSION> {
    /// The ID of a new resource: the chosen one, or else `random`. A chosen ID must be free.
    pub(crate) fn new_id<I, T>(
        &self,
        random: I,
        parse: fn(String) -> I,
        key: impl Fn(&I) -> Key<T>,
    ) -> Result<I, Error> {
        let Some(text) = self.chosen_id()? else { return Ok(random) };
        let id = parse(text.clone());
        match self.control.catalog.read(|documents| documents.exists(&key(&id))) {
            true => Err(Error::conflict(format!("The ID {text} is already in use."))),
            false => Ok(id),
        }
    }

    /// The chosen ID, for a resource that is not stored under its ID.
    pub(crate) fn chosen_id(&self) -> Result<Option<String>, Error> {
        self.chosen(ID)
    }

    /// The ID of a new API. Both versions share their IDs.
    pub(crate) fn new_api_id(&self) -> Result<ApiId, Error> {
        self.new_id(ApiId::random(), ApiId::new, keys::api)?;
        self.new_id(ApiId::random(), ApiId::new, keys::rest_api)
    }

    /// The ID of a new REST API's root resource.
    pub(crate) fn new_root_id(&self) -> Result<ResourceId, Error> {
        Ok(self.chosen(ROOT_ID)?.map_or_else(ResourceId::random_root, ResourceId::new))
    }

    /// The creation time of a new resource, in seconds since 1970.
    pub(crate) fn creation_time(&self) -> Result<i64, Error> {
        let Some(text) = self.call.parameter(CREATED) else {
            return Ok(self.control.clock.seconds());
        };
        let invalid =
            |_| Error::bad_request(format!("{CREATED} must be a number of seconds since 1970."));
        text.parse::<u32>().map(i64::from).map_err(invalid)
    }

    fn chosen(&self, name: &str) -> Result<Option<String>, Error> {
        let is_valid = |id: &str| {
            (1..=MAX_LENGTH).contains(&id.len())
                && id.bytes().all(|byte| byte.is_ascii_lowercase() || byte.is_ascii_digit())
        };
        match self.call.parameter(name) {
            Some(id) if !is_valid(&id) => Err(Error::bad_request(format!(
                "{name} must have 1 to {MAX_LENGTH} lowercase letters or digits."
            ))),
            id => Ok(id),
        }
    }
}

//! The settings in an API's tags that take effect without a deployment.

use std::time::Duration;

use turnpike_catalog::{Catalog, Error, keys};
use turnpike_model::connection::stream_lifetime;
use turnpike_model::id::ApiId;
use turnpike_model::readings::PathReading;
use turnpike_model::rest::Strings;

/// The settings in an API's current tags. A change compiles the API's stages again.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub(crate) struct ApiTags {
    /// How the API's backends read paths.
    pub(crate) paths: PathReading,
    /// The maximum duration of a stream, unless the stage has its own.
    pub(crate) stream_lifetime: Option<Duration>,
}

impl ApiTags {
    /// Reads the tags of an API of either version. A function URL has no API, and gets the defaults.
    pub(super) fn read(catalog: &Catalog, api: &ApiId) -> Result<Self, Error> {
        let tags = match catalog.get(&keys::rest_api(api))? {
            Some(found) => Some(found.value.tags),
            None => catalog.get(&keys::api(api))?.map(|found| found.value.tags),
        };
        Ok(Self::of(&tags.unwrap_or_default()))
    }

    fn of(tags: &Strings) -> Self {
        Self { paths: PathReading::of_tags(tags), stream_lifetime: stream_lifetime(tags) }
    }
}

//! Lets `turnpike import` keep what its document does not speak of (docs/openapi.md#update-an-api).
//!
//! Every import records what its document has [`Declared`]. The next one compares three things: that
//! record, the API as it is, and the new document. Both types of API are compared as an [`Outline`].
//! AWS's operations write the record, but never keep anything.

mod declared;
mod inheritance;
mod keep;
mod outline;
mod preview;

pub(crate) use declared::Declared;
pub(crate) use keep::Keeper;
pub(crate) use outline::{AUTHORIZER, DOCUMENTATION, MODEL, Outline, RESPONSE, VALIDATOR, to_json};
pub(crate) use preview::Preview;

use crate::own_tags;
use turnpike_control::Control;
use turnpike_control::tag_limits::MAX_VALUE;
use turnpike_control::wire::{Call, Error};
use turnpike_model::rest::Strings;
use turnpike_model::tags::{CORS_TAG, TagHolder};

/// The parameter that names a [`Keeping`].
const KEEP: &str = "turnpike-keep";

/// What an import keeps of the things that no document has declared.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum Keeping {
    /// Nothing, as at AWS.
    Nothing,
    /// Everything.
    All,
}

/// The parameters that only `turnpike import` adds to AWS's import operations.
#[derive(Clone, Debug)]
pub(crate) struct CommandParameters {
    pub(crate) keeping: Keeping,
    /// The origins whose pages may call the API, separated by spaces. They are not recorded, so an
    /// import without them keeps them.
    pub(crate) cors: Option<String>,
    /// Whether the call is a dry run, whose response has a [`Preview`].
    pub(crate) is_previewed: bool,
}

impl CommandParameters {
    /// Whether `turnpike import` has made a call.
    pub(crate) fn are_in(call: &Call) -> bool {
        call.parameter(KEEP).is_some()
    }

    /// Returns `None` for a call of AWS's tools.
    pub(crate) fn read(
        control: &Control,
        call: &Call,
        holder: TagHolder,
        is_previewed: bool,
    ) -> Result<Option<Self>, Error> {
        let keeping = match call.parameter(KEEP).as_deref() {
            None => return Ok(None),
            Some("nothing") => Keeping::Nothing,
            Some("all") => Keeping::All,
            Some(_) => {
                return Err(Error::bad_request("Invalid turnpike-keep: expected nothing or all"));
            }
        };
        let cors = call.non_empty("turnpike-cors");
        if let Some(origins) = cors.clone().filter(|_| holder == TagHolder::RestApi) {
            if origins.len() > MAX_VALUE {
                return Err(Error::bad_request(format!(
                    "The origins of a REST API can have {MAX_VALUE} characters in total. Name fewer \
                     origins, or use an HTTP API"
                )));
            }
            let tags = Strings::from([(CORS_TAG.to_owned(), origins)]);
            own_tags::admit_new(control, holder, &tags)?;
        }
        Ok(Some(Self { keeping, cors, is_previewed }))
    }
}

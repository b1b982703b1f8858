//! Converts the errors of the layers below into those that callers get.

use crate::wire::Error;
use turnpike_functions::InvokeError;
use turnpike_mapping::http_parameters::Invalid;

impl From<turnpike_catalog::Error> for Error {
    fn from(error: turnpike_catalog::Error) -> Self {
        match &error {
            turnpike_catalog::Error::Conflict { .. } => Self::Overtaken,
            turnpike_catalog::Error::Unavailable(_) => Self::unavailable(
                "The cluster cannot commit changes right now. Nothing was changed. Run `turnpike \
                 cluster status` to check that a majority of voters is reachable."
                    .to_owned(),
            ),
            turnpike_catalog::Error::NoSpace(why) => {
                tracing::error!(%why, "a change was rejected");
                Self::unavailable(format!("Nothing was changed: {why}."))
            }
            turnpike_catalog::Error::Full { .. } => {
                Self::limit_exceeded(format!("Nothing was changed: {error}."))
            }
            turnpike_catalog::Error::Unknown(_) => Self::unavailable(
                "The cluster did not confirm the change in time: it may or may not have been made."
                    .to_owned(),
            ),
            turnpike_catalog::Error::Restoring(_) => Self::unavailable(
                "The cluster rejects changes because a backup restore is in progress or was \
                 interrupted. Run `turnpike cluster status` for details."
                    .to_owned(),
            ),
            turnpike_catalog::Error::Denied(why) => Self::access_denied(why.clone()),
            turnpike_catalog::Error::Invalid(why) => Self::bad_request(why.clone()),
            turnpike_catalog::Error::TooLarge(_) => Self::bad_request(
                "The request is too large: its changes exceed the size of one commit. Split it into \
                 smaller requests.",
            ),
            turnpike_catalog::Error::Corrupt { .. } => {
                let cause = std::error::Error::source(&error).map(ToString::to_string);
                tracing::error!(%error, cause, "failed to read the catalog");
                Self::internal()
            }
        }
    }
}

impl From<turnpike_cloudwatch::Error> for Error {
    fn from(error: turnpike_cloudwatch::Error) -> Self {
        match error {
            turnpike_cloudwatch::Error::Invalid(why) => Self::validation(why),
            turnpike_cloudwatch::Error::Unavailable(why) => Self::unavailable(why.to_owned()),
            turnpike_cloudwatch::Error::Catalog(error) => error.into(),
        }
    }
}

impl From<Invalid> for Error {
    fn from(invalid: Invalid) -> Self {
        Self::bad_request(format!(
            "Invalid mapping expression specified: Validation Result: warnings : [], errors : [{invalid}]"
        ))
    }
}

impl From<InvokeError> for Error {
    fn from(error: InvokeError) -> Self {
        Self::Told { status: error.status, code: error.code, message: error.message }
    }
}

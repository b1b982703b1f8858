//! The errors of services outside the cluster: their codes, and which of them may pass.

use std::collections::BTreeSet;
use std::sync::{Mutex, PoisonError};

use turnpike_aws::protocol::ServiceError;
use turnpike_control::wire::{Error, ErrorKind};

/// The status of a call that may have had its effect. The engine takes 503 for the cluster's error.
const UNCLEAR: u16 = 502;
/// The status of a throttled call, which has had no effect.
const THROTTLED: u16 = 429;
/// The codes that AWS's SDKs treat as throttling, in addition to those that contain `Throttl`, and
/// S3's code for a conflicting operation on a bucket.
const THROTTLING: &str = "BandwidthLimitExceeded LimitExceededException OperationAborted \
    PriorRequestNotComplete ProvisionedThroughputExceededException RequestLimitExceeded SlowDown \
    TooManyRequestsException TransactionInProgressException";
/// The code of a call that got no response.
const NO_RESPONSE: &str = "NetworkFailure";
/// The code of a response that says, or suggests, that the endpoint does not know the operation.
pub(crate) const NOT_IMPLEMENTED: &str = "NotImplemented";
/// Maximum number of distinct codes that a node keeps.
const MAX_CODES: usize = 1024;
/// Maximum length of such a code, in bytes.
const MAX_CODE: usize = 100;

/// Returns `true` if an error has one of these codes, which are separated by blanks.
pub(crate) fn has_code(error: &Error, codes: &str) -> bool {
    is_among(error.parts().1, codes)
}

fn is_among(code: &str, codes: &str) -> bool {
    codes.split_whitespace().any(|it| it == code)
}

/// Returns `true` if the call may have had its effect, although it failed.
pub(crate) fn is_unclear(error: &Error) -> bool {
    error.parts().0 == UNCLEAR
}

/// Returns `true` if the service has throttled the call.
pub(crate) fn is_throttled(error: &Error) -> bool {
    error.parts().0 == THROTTLED
}

/// The error of a call that got no complete response.
pub(super) fn no_response(service: &str, why: &dyn std::error::Error) -> Error {
    let message = format!("The {service} endpoint did not respond: {why}");
    Error::told(UNCLEAR, NO_RESPONSE, message)
}

/// Converts a service's error response.
pub(super) fn reported(service: &str, error: &ServiceError) -> Error {
    let ServiceError { status, code, message } = error;
    let message = match (code.as_str(), message.as_str()) {
        ("", "") => "The endpoint reported no reason. It may not implement this operation.",
        _ => message,
    };
    let message =
        format!("{message} (Service: {service}, Status Code: {status}, Error Code: {code})");
    // Older protocols have codes such as `AWS.SimpleQueueService.QueueDeletedRecently`.
    let code = match code.rsplit('.').next().unwrap_or_default() {
        _ if *status == 501 => NOT_IMPLEMENTED,
        "" if matches!(status, 400 | 404 | 405 | 500) => NOT_IMPLEMENTED,
        "InvalidAction" | "UnknownOperationException" => NOT_IMPLEMENTED,
        code => interned(code),
    };
    let has = |parts: &str| parts.split(' ').any(|part| code.contains(part));
    let told = |status| Error::Told { status, code, message: message.clone() };
    match code {
        // These are not about the resource, which may well exist.
        "RequestTokenNotFoundException" | "TypeNotFoundException" => {
            Error::Classified(ErrorKind::Other, told(400).into())
        }
        _ if has("NotFound NoSuch NonExistent DoesNotExist") => {
            Error::Classified(ErrorKind::NotFound, told(404).into())
        }
        _ if *status == THROTTLED || has("Throttl") || is_among(code, THROTTLING) => {
            told(THROTTLED)
        }
        _ if (*status >= 500 && *status != 501) || has("RequestTimeout Unavailable") => {
            told(UNCLEAR)
        }
        _ => told(400),
    }
}

/// Names the action, and what to do, in the error of an endpoint that lacks that action.
pub(super) fn with_remedy(action: &str, error: Error) -> Error {
    let (status, code @ NOT_IMPLEMENTED, message) = error.parts() else { return error };
    let message = format!(
        "{action} failed: {message}. Check the endpoint's log. If an emulator lacks this \
         operation, upgrade the emulator, remove the property that needs the operation, or delete \
         the stack and create it again instead of updating it."
    );
    Error::Told { status, code, message }
}

/// An [`Error`] has a static code, so each code that a service sends is allocated once.
fn interned(code: &str) -> &'static str {
    static CODES: Mutex<BTreeSet<&'static str>> = Mutex::new(BTreeSet::new());
    let mut codes = CODES.lock().unwrap_or_else(PoisonError::into_inner);
    if !codes.contains(code) && codes.len() < MAX_CODES && code.len() <= MAX_CODE {
        codes.insert(code.to_owned().leak());
    }
    codes.get(code).copied().unwrap_or("GeneralServiceException")
}

//! A function's settings for asynchronous invocations.

use serde::{Deserialize, Serialize};

/// Default and maximum number of retries after function errors: AWS's limit.
pub const MAX_RETRIES: u32 = 2;
/// Default and maximum age of a queued event, in seconds: AWS's limit.
pub const MAX_AGE_SECONDS: u32 = 6 * 3600;

/// The settings of a function, version or alias.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct EventInvokeConfig {
    /// The version or alias that the settings apply to.
    pub qualifier: String,
    /// Time of the last change, in milliseconds since 1970.
    pub modified: u64,
    /// Maximum number of retries after function errors.
    pub retries: Option<u32>,
    /// Maximum age of an event, in seconds.
    pub max_age: Option<u32>,
    /// The ARN that receives the records of successful invocations.
    pub on_success: Option<String>,
    /// The ARN that receives the records of events that failed permanently.
    pub on_failure: Option<String>,
}

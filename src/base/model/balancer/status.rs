//! One node's view of a target's health.

use serde::{Deserialize, Serialize};

use crate::rest::spelled;

spelled! {
    /// The state of a target.
    TargetState {
        /// The health checks succeed.
        Healthy = "healthy",
        /// The health checks have not decided yet.
        Initial = "initial",
        /// The health checks fail.
        Unhealthy = "unhealthy",
        /// The target is deregistered, and its requests in flight may finish.
        Draining = "draining",
        /// The target is not registered, or no listener forwards to its group.
        Unused = "unused",
    }
}

spelled! {
    /// The reason why a target is not healthy.
    TargetReason {
        /// The state is `initial`.
        InitialHealthChecking = "Elb.InitialHealthChecking",
        /// A check got a status that the matcher does not contain.
        ResponseCodeMismatch = "Target.ResponseCodeMismatch",
        /// A check timed out.
        Timeout = "Target.Timeout",
        /// A check got no connection or no valid response.
        FailedHealthChecks = "Target.FailedHealthChecks",
        /// The target is not registered.
        NotRegistered = "Target.NotRegistered",
        /// No listener forwards to the target's group.
        NotInUse = "Target.NotInUse",
        /// The state is `draining`.
        DeregistrationInProgress = "Target.DeregistrationInProgress",
    }
}

/// One node's view of a target. A target that is a host name may have one for each address.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct TargetStatus {
    /// The ARN of the target group.
    pub group_arn: String,
    /// The target's ID, as it was registered.
    pub id: String,
    /// The target's port.
    pub port: u16,
    /// The state according to registration and active health checks.
    pub state: TargetState,
    /// The reason for any state other than `healthy`.
    pub reason: Option<TargetReason>,
    /// Details of the reason, for people.
    pub description: Option<String>,
    /// Whether the target is ejected after consecutive failed requests.
    pub ejected: bool,
    /// Whether its latest attempts have failed by its own fault, even if it is not ejected.
    #[serde(default)]
    pub failing: bool,
    /// The number of requests in flight.
    pub in_flight: u64,
}

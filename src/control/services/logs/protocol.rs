//! The service's protocol. The operations on deliveries use other error codes than the older ones.

use serde_json::Value;

use super::deliveries::Naming;
use super::input::unknown_operation;
use turnpike_control::protocols::Json;
use turnpike_control::wire::{Answer, Call, Error, aws_json};
use turnpike_control::{Operation, Parsed, Protocol, Route};

const GROUPS: Json = Json::new(operation, unknown_operation, |code| match code {
    "BadRequestException" | "ValidationException" => "InvalidParameterException",
    "NotFoundException" => "ResourceNotFoundException",
    "ConflictException" => "OperationAbortedException",
    other => other,
});
const DELIVERIES: Json = Json::new(operation, unknown_operation, |code| match code {
    "BadRequestException" | "TooManyTagsException" => "ValidationException",
    "NotFoundException" => "ResourceNotFoundException",
    "LimitExceededException" => "ServiceQuotaExceededException",
    other => other,
});

/// AWS's JSON protocol, with the error codes of the call's operation.
pub(super) struct Logs;

impl Protocol for Logs {
    fn route(&self, operations: &'static [Operation], call: &Call) -> Result<Route, Error> {
        GROUPS.route(operations, call)
    }

    fn parse(&self, operation: &Operation, call: &Call) -> Result<Parsed, Error> {
        GROUPS.parse(operation, call)
    }

    fn respond(&self, operation: &Operation, call: &Call, members: Value) -> Answer {
        GROUPS.respond(operation, call, members)
    }

    fn reject(&self, call: &Call, error: &Error) -> Answer {
        let protocol =
            if operation(call).and_then(Naming::of).is_some() { DELIVERIES } else { GROUPS };
        protocol.reject(call, error)
    }
}

/// The operation that a call names, if the call is for this service.
pub(super) fn operation(call: &Call) -> Option<&str> {
    aws_json::operation(call, "Logs_20140328.")
}

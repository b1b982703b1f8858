//! The operations of AWS services that an HTTP API calls without a template.
//!
//! Source: "Integration subtype reference" in the developer guide.

use crate::rest::spelled;

spelled!(
    /// An `integrationSubtype`.
    Subtype {
        /// Sends one event to a bus.
        PutEvents = "EventBridge-PutEvents",
        /// Sends a message to a queue.
        SendMessage = "SQS-SendMessage",
        /// Receives messages of a queue.
        ReceiveMessage = "SQS-ReceiveMessage",
        /// Deletes a message of a queue.
        DeleteMessage = "SQS-DeleteMessage",
        /// Deletes all messages of a queue.
        PurgeQueue = "SQS-PurgeQueue",
        /// Reads a configuration.
        GetConfiguration = "AppConfig-GetConfiguration",
        /// Writes a record to a stream.
        PutRecord = "Kinesis-PutRecord",
        /// Starts a state machine.
        StartExecution = "StepFunctions-StartExecution",
        /// Runs a state machine to its end.
        StartSyncExecution = "StepFunctions-StartSyncExecution",
        /// Stops a state machine.
        StopExecution = "StepFunctions-StopExecution",
    }
);

impl Subtype {
    /// The request parameters that an integration must have.
    pub fn required(self) -> &'static [&'static str] {
        match self {
            Self::PutEvents => &["Detail", "DetailType", "Source"],
            Self::SendMessage => &["QueueUrl", "MessageBody"],
            Self::ReceiveMessage | Self::PurgeQueue => &["QueueUrl"],
            Self::DeleteMessage => &["ReceiptHandle", "QueueUrl"],
            Self::GetConfiguration => &["Application", "Environment", "Configuration", "ClientId"],
            Self::PutRecord => &["StreamName", "Data", "PartitionKey"],
            Self::StartExecution | Self::StartSyncExecution => &["StateMachineArn"],
            Self::StopExecution => &["ExecutionArn"],
        }
    }

    /// Whether an integration may have this request parameter.
    pub fn has(self, parameter: &str) -> bool {
        let optional: &[&str] = match self {
            Self::PutEvents => &["Time", "EventBusName", "Resources", "TraceHeader"],
            Self::SendMessage => &[
                "DelaySeconds",
                "MessageAttributes",
                "MessageDeduplicationId",
                "MessageGroupId",
                "MessageSystemAttributes",
            ],
            Self::ReceiveMessage => &[
                "AttributeNames",
                "MaxNumberOfMessages",
                "MessageAttributeNames",
                "ReceiveRequestAttemptId",
                "VisibilityTimeout",
                "WaitTimeSeconds",
            ],
            Self::DeleteMessage | Self::PurgeQueue => &[],
            Self::GetConfiguration => &["ClientConfigurationVersion"],
            Self::PutRecord => &["SequenceNumberForOrdering", "ExplicitHashKey"],
            Self::StartExecution => &["Name", "Input"],
            Self::StartSyncExecution => &["Name", "Input", "TraceHeader"],
            Self::StopExecution => &["Cause", "Error"],
        };
        parameter == "Region"
            || self.required().contains(&parameter)
            || optional.contains(&parameter)
    }
}

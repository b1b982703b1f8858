//! A call of an operation, from which follow both its request and its command for the AWS CLI.
//!
//! An operation is described by one line, such as `apigateway GetModel GET
//! /restapis/{restApiId}/models/{modelName}`. Its words are:
//!
//! - the service, as the AWS CLI calls it, and the operation's name;
//! - for services with paths, the verb and the path with its query, in which `{member}` stands for
//!   a member of the input;
//! - `{member}` alone for one that the page's address has, `header:value` for a header field, and
//!   `@member` for the one that is the whole body;
//! - `-member` for one that the command omits;
//! - behind ` | `, the beginning of the command, unless that is `aws SERVICE OPERATION`; the whole
//!   command if it ends with `;`.

mod command;
mod wire;

use serde_json::Value;

pub use wire::read_json;
pub(crate) use wire::{accepted, whole};

/// An operation with its input.
#[derive(Clone)]
pub(crate) struct Call {
    /// The line that describes the operation.
    pub(crate) operation: String,
    /// An object, with members as they are spelled on the wire.
    pub(crate) input: Value,
    /// A member that is made of the answers to earlier calls, and its template.
    pub(crate) from_earlier: Option<(&'static str, &'static str)>,
}

impl Call {
    /// A call that depends on no other.
    pub(crate) fn new(operation: &str, input: Value) -> Self {
        Self { operation: operation.to_owned(), input, from_earlier: None }
    }

    /// The same with a member whose template names members of earlier answers.
    pub(crate) fn after(mut self, member: &'static str, template: &'static str) -> Self {
        self.input[member] = template.into();
        Self { from_earlier: Some((member, template)), ..self }
    }

    /// The service, as the AWS CLI calls it.
    pub(crate) fn service(&self) -> &str {
        self.word(0)
    }

    /// The operation's name.
    pub(crate) fn name(&self) -> &str {
        self.word(1)
    }

    /// Whether the input is a list of patch operations.
    pub(crate) fn is_patch(&self) -> bool {
        (self.service(), self.word(2)) == ("apigateway", "PATCH")
    }

    fn words(&self) -> impl Iterator<Item = &str> {
        self.operation.split_whitespace().take_while(|word| *word != "|")
    }

    fn word(&self, number: usize) -> &str {
        self.words().nth(number).unwrap_or_default()
    }

    /// The member that is the whole body.
    fn payload(&self) -> Option<&str> {
        self.words().find_map(|word| word.strip_prefix('@'))
    }
}

//! Keys of CloudFormation's stacks. Their types are in the crate `turnpike-cloudformation`, which
//! builds on this one.

use super::{Prefix, Sealed, keys, part};

keys! {
    /// All stacks, deleted ones too, by their UUIDs.
    stacks<T>() -> Prefix<T> = "stacks/";
    /// The UUIDs of the stacks that exist, by name.
    stack_names<T>() -> Prefix<T> = "stacknames/";
    /// The claims on the stacks that have an operation under way, by UUID.
    stack_work<T>() -> Prefix<T> = "stackwork/";
    /// All macros, by name.
    stack_macros<T>() -> Prefix<T> = "stackmacros/";
    /// All exported values, by name.
    stack_exports<T>() -> Prefix<T> = "stackexports/";
    /// The stacks that import a value, by UUID.
    stack_imports<T>(export: &str) -> Prefix<T> = "stackexports/{export}/imports/";
}

/// The documents of one kind that belong to a stack, such as its `events`.
pub fn stack_parts<T>(stack: &str, kind: &'static str) -> Prefix<T> {
    Prefix::new(format!("stacks/{}/{kind}/", part(stack)))
}

/// The same for documents that may have secrets, such as its `resources`.
pub fn stack_secrets(stack: &str, kind: &'static str) -> Prefix<Sealed> {
    Prefix::new(format!("stacks/{}/sealed/{kind}/", part(stack)))
}

//! Resources that a stack skips with a warning, and the placeholders that other resources get.

pub(super) mod default_group;

use std::marker::PhantomData;

use serde_json::Value;

use crate::Stacks;
use crate::handler::{Declared, Handler, Step};
use crate::template::{members, scalar};
use turnpike_control::wire::Error;
use turnpike_identity::sigv4::hex_sha256;

/// The types, in the notation that the file describes.
const TYPES: &str = include_str!("types.txt");
/// The note that a resource was skipped. No property has such a name.
const SKIPPED: &str = "#Skipped";
/// Length of the hexadecimal part of an ID, as in EC2.
const HEX_DIGITS: usize = 17;

/// A type that may be skipped.
pub(crate) struct Skippable {
    consequence: &'static str,
    /// The pattern of `Ref`.
    reference: &'static str,
    /// The rest of its line.
    words: Vec<&'static str>,
}

impl Skippable {
    /// Returns the row of a type.
    pub(crate) fn of_type(kind: &str) -> Option<Self> {
        let (kind, mut consequence) = (kind.strip_prefix("AWS::")?, "");
        TYPES.lines().find_map(|line| {
            consequence = line.strip_prefix("= ").unwrap_or(consequence);
            let mut words = line.split(' ');
            words.next().filter(|name| *name == kind)?;
            Some(Self { consequence, reference: words.next()?, words: words.collect() })
        })
    }

    /// Returns the row of a resource, unless one of its properties forbids skipping it.
    pub(crate) fn of(declared: &Declared<'_>) -> Option<Self> {
        // Only API Gateway's endpoints concern the cluster's callers. The name may still be an
        // expression, such as `Fn::Join`.
        let service = declared.properties["ServiceName"].to_string();
        let is_outbound = service.contains("amazonaws") && !service.contains("execute-api");
        if declared.kind == "AWS::EC2::VPCEndpoint" && is_outbound {
            let consequence = "functions use the node's network, and no endpoint policy applies";
            return Self::of_type(declared.kind).map(|row| Self { consequence, ..row });
        }
        Self::of_type(declared.kind).filter(|row| {
            let mut forbidden = row.words.iter().filter_map(|word| word.strip_prefix('!'));
            forbidden.all(|path| {
                let value = declared.properties.pointer(&format!("/{path}"));
                value.is_none_or(|value| value.is_null() || value == "")
            })
        })
    }

    /// The warning for a resource of this type.
    pub(crate) fn warning(&self, kind: &str) -> String {
        format!("Turnpike skips this {kind}: {}.", self.consequence)
    }

    /// Creates or updates the step's resource as a placeholder. Its values never change by chance.
    pub(crate) fn skip(&self, step: &Step<'_>) {
        step.clear();
        step.made(filled(step, self.reference));
        for (name, pattern) in self.words.iter().filter_map(|word| word.split_once('=')) {
            let list = pattern.strip_prefix('[').and_then(|rest| rest.strip_suffix(']'));
            let value: Value = match list {
                Some(items) => items.split_terminator(',').map(|it| filled(step, it)).collect(),
                None => filled(step, pattern).into(),
            };
            step.set(name, value);
        }
        // Many attributes repeat a property, such as a subnet's `AvailabilityZone`.
        members(&step.properties).for_each(|(name, value)| step.set(name, value.clone()));
        step.set(SKIPPED, true);
        step.warn(self.warning(&step.kind));
    }
}

/// Returns `true` if the step's resource is a placeholder. It stays one until it is replaced.
pub(crate) fn is_skipped(step: &Step<'_>) -> bool {
    step.attribute(SKIPPED) == true
}

/// Skips the step's resource, whose type must have a row.
pub(crate) fn skip(step: &Step<'_>) -> Result<(), Error> {
    Skippable::of_type(&step.kind).map(|row| row.skip(step)).ok_or_else(Error::internal)
}

/// The handler of a type whose creation may [`skip`] a resource. `H` never gets a placeholder.
pub(crate) struct OrSkipped<H>(PhantomData<H>);

impl<H: Handler> Handler for OrSkipped<H> {
    const NAME: &str = H::NAME;
    const PROPERTIES: &str = H::PROPERTIES;
    const ATTRIBUTES: &str = H::ATTRIBUTES;

    fn check(stacks: &Stacks, declared: &Declared<'_>) -> Result<(), Error> {
        H::check(stacks, declared)
    }

    fn warnings(stacks: &Stacks, declared: &Declared<'_>) -> Vec<String> {
        H::warnings(stacks, declared)
    }

    async fn create(step: &Step<'_>) -> Result<(), Error> {
        H::create(step).await
    }

    async fn update(step: &Step<'_>, old: &Value) -> Result<(), Error> {
        if is_skipped(step) { skip(step) } else { H::update(step, old).await }
    }

    async fn delete(step: &Step<'_>) -> Result<(), Error> {
        if is_skipped(step) { Ok(()) } else { H::delete(step).await }
    }

    async fn read(step: &Step<'_>) -> Result<Option<Value>, Error> {
        if is_skipped(step) { Ok(None) } else { H::read(step).await }
    }
}

/// Replaces the placeholders of a pattern.
fn filled(step: &Step<'_>, pattern: &str) -> String {
    if let Some((service, rest)) = pattern.strip_prefix("arn:").and_then(|it| it.split_once(':')) {
        let arn = step.arn(service, &filled(step, rest));
        let is_global = ["cloudfront", "iam"].contains(&service);
        return if is_global { arn.replacen(step.region(), "", 1) } else { arn };
    }
    let Some((before, (name, after))) =
        pattern.split_once('{').and_then(|(before, rest)| Some((before, rest.split_once('}')?)))
    else {
        return pattern.to_owned();
    };
    let stack = &step.context.stack;
    let value = match name {
        "ref" => step.id(),
        "hex" => {
            let hash = hex_sha256(format!("{} {}", stack.arn, step.name).as_bytes());
            format!("{hash:.HEX_DIGITS$}")
        }
        // Physical IDs are shown, so they must not repeat a secret.
        _ => scalar(&step.properties[name])
            .filter(|value| !value.is_empty() && !step.secrets().of(name).any())
            .unwrap_or_else(|| format!("{}-{}", stack.name, step.name)),
    };
    format!("{before}{value}{}", filled(step, after))
}

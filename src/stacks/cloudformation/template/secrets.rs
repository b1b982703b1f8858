//! Which parts of an evaluated value were computed from secrets.
//!
//! Evaluation records the origin of each value, and output is masked by that record. Searching for
//! a secret's text would miss it once it is escaped, encoded, split or changed.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::listed;
use turnpike_control::wire::Error;

/// What is shown in place of a secret.
pub(crate) const MASK: &str = "****";

/// The secret parts of a value. A list is secret as a whole, because services reorder lists.
#[derive(Clone, PartialEq, Serialize, Deserialize)]
#[serde(untagged)]
pub(crate) enum Secrets {
    /// Whether the whole value is secret.
    Whole(bool),
    /// The members of an object that contain secrets.
    Members(BTreeMap<String, Self>),
}

impl Default for Secrets {
    fn default() -> Self {
        Self::NONE
    }
}

impl Secrets {
    pub(crate) const NONE: Self = Self::Whole(false);

    /// Whether any part is secret.
    pub(crate) fn any(&self) -> bool {
        match self {
            Self::Whole(is_secret) => *is_secret,
            Self::Members(members) => !members.is_empty(),
        }
    }

    /// The secrets of one member.
    pub(crate) fn of(&self, name: &str) -> &Self {
        static NONE: Secrets = Secrets::NONE;
        match self {
            Self::Whole(_) => self,
            Self::Members(members) => members.get(name).unwrap_or(&NONE),
        }
    }

    /// The parts that are secret in either.
    pub(crate) fn and(self, other: &Self) -> Self {
        match (self, other) {
            (Self::Members(mut all), Self::Members(others)) => {
                for (name, other) in others {
                    let own = all.remove(name).unwrap_or(Self::NONE);
                    all.insert(name.clone(), own.and(other));
                }
                Self::Members(all)
            }
            (own @ Self::Whole(true), _) | (own, Self::Whole(false)) => own,
            _ => other.clone(),
        }
    }

    /// Copies a value with `mask` in place of its secret parts.
    pub(crate) fn replace(&self, value: &Value, mask: &str) -> Value {
        match value {
            _ if value.is_null() || !self.any() => value.clone(),
            Value::Object(all) if matches!(self, Self::Members(_)) => {
                all.iter().map(|(name, it)| (name, self.of(name).replace(it, mask))).collect()
            }
            _ => mask.into(),
        }
    }

    /// Withholds the message of an error from `action`, if that was given these secrets: a service
    /// may quote its input in any form. The error keeps its code.
    pub(crate) fn withhold<T>(&self, action: &str, result: Result<T, Error>) -> Result<T, Error> {
        result.map_err(|error| {
            if !self.any() || error == Error::Overtaken {
                return error;
            }
            let (status, code, _) = error.parts();
            let place = match self {
                Self::Members(members) => format!(" in {}", listed(members.keys())),
                Self::Whole(_) => String::new(),
            };
            let message = format!(
                "{action} failed with {code}: {MASK}. The message is hidden because it may quote a secret{place}."
            );
            Error::Told { status, code, message }
        })
    }
}

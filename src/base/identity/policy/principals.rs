//! The principals of statements: whom a policy of a resource names, and how
//! (docs/internals/aws/authorization.md#principals).

use std::collections::BTreeMap;

use serde_json::{Map, Value};

use super::{Error, mismatch, texts};
use crate::principal::{Kind, Principal};

/// Who asks for access to a resource.
#[derive(Clone, Copy, Debug)]
pub enum Asker<'a> {
    /// Somebody without credentials.
    Anonymous,
    /// A service, by its name: `lambda.amazonaws.com`.
    Service(&'a str),
    /// Who has a token of this identity provider, by its ARN or name.
    Federated(&'a str),
    /// A user or a session.
    Caller {
        /// Who it is.
        principal: &'a Principal,
        /// Whether it has a permissions boundary.
        has_boundary: bool,
    },
}

/// How a statement names who asks. The later ones grant more.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Naming {
    /// As one of many, whose own policies decide.
    Account,
    /// By the role: what limits the session counts.
    Role,
    /// By itself, or as everybody.
    Itself,
}

/// The principals that a statement applies to: those named, or all but those named.
#[derive(Debug, PartialEq)]
pub(super) struct Principals {
    names: Vec<Name>,
    except: bool,
}

#[derive(Debug, PartialEq)]
enum Name {
    /// Everybody, whom a role trusts like an account: their own policies decide.
    Everybody(Naming),
    /// An account, by its ID.
    Account(String),
    /// A user, role or session, by its ARN or unique ID.
    Identity(String),
    Service(String),
    Federated(String),
    /// A kind of principal that never asks.
    Nobody,
}

impl Principals {
    /// Parses the principals of a statement. `everybody` is how `*` names who asks.
    pub(super) fn parse(statement: &Map<String, Value>, everybody: Naming) -> Result<Self, Error> {
        let (element, except) = match (statement.get("Principal"), statement.get("NotPrincipal")) {
            (Some(element), None) => (element, false),
            (None, Some(element)) => (element, true),
            (None, None) => return Err(Error::new("Principal is missing")),
            (Some(_), Some(_)) => {
                return Err(Error::new("Principal and NotPrincipal cannot be used together"));
            }
        };
        let names = match element {
            Value::String(star) if star == "*" => vec![Name::Everybody(everybody)],
            Value::Object(kinds) if !kinds.is_empty() => {
                let mut names = Vec::new();
                for (kind, listed) in kinds {
                    for name in texts(&format!("Principal.{kind}"), listed)? {
                        names.push(Name::new(kind, name, everybody)?);
                    }
                }
                names
            }
            other => {
                return Err(Error::new(mismatch(
                    "Principal",
                    "\"*\" or a non-empty object",
                    other,
                )));
            }
        };
        Ok(Self { names, except })
    }

    /// Replaces ARNs by the unique IDs of who had them.
    pub(super) fn bind(&mut self, ids: &BTreeMap<String, String>) {
        for name in &mut self.names {
            if let Name::Identity(arn) = name
                && let Some(id) = ids.get(arn)
            {
                id.clone_into(arn);
            }
        }
    }

    /// How a statement that `allows` something, or denies it, applies to who asks, if it does.
    pub(super) fn apply_to(&self, asker: Asker<'_>, allows: bool) -> Option<Naming> {
        match (self.except, allows) {
            (false, _) => self.names.iter().filter_map(|name| name.names(asker)).max(),
            (true, true) => {
                let is_named = self.names.iter().any(|name| name.names(asker).is_some());
                (!is_named).then_some(Naming::Itself)
            }
            (true, false) => (!self.spares(asker)).then_some(Naming::Itself),
        }
    }

    /// Whether a denial to all but these does not concern who asks. AWS compares the account first
    /// and then who it is, so both must be named; who has a boundary is never spared.
    fn spares(&self, asker: Asker<'_>) -> bool {
        let found = |least: Naming, most: Naming| {
            let mut found = self.names.iter().filter_map(|name| name.names(asker));
            found.any(|naming| (least..=most).contains(&naming))
        };
        if self.names.iter().any(|name| matches!(name, Name::Everybody(_))) {
            return true;
        }
        match asker {
            Asker::Caller { has_boundary: true, .. } => false,
            Asker::Caller { principal, .. } if principal.kind != Kind::Root => {
                found(Naming::Account, Naming::Account) && found(Naming::Role, Naming::Itself)
            }
            _ => found(Naming::Account, Naming::Itself),
        }
    }
}

impl Name {
    fn new(kind: &str, name: String, everybody: Naming) -> Result<Self, Error> {
        Ok(match kind {
            "AWS" if name == "*" => Self::Everybody(everybody),
            "AWS" => match account(&name) {
                Some(account) => Self::Account(account.to_owned()),
                None => Self::Identity(name),
            },
            "Service" => Self::Service(name),
            "Federated" => Self::Federated(name),
            "CanonicalUser" => Self::Nobody,
            _ => return Err(Error::new(format!("unknown principal type \"{kind:.40}\""))),
        })
    }

    /// How this names who asks, if it does.
    fn names(&self, asker: Asker<'_>) -> Option<Naming> {
        match (self, asker) {
            (Self::Everybody(naming), _) => Some(*naming),
            (Self::Service(name), Asker::Service(service)) => {
                (name == service).then_some(Naming::Itself)
            }
            (Self::Federated(name), Asker::Federated(provider)) => {
                (name == provider).then_some(Naming::Itself)
            }
            (Self::Account(id), Asker::Caller { principal, .. }) => {
                let naming =
                    if principal.kind == Kind::Root { Naming::Itself } else { Naming::Account };
                (*id == principal.account).then_some(naming)
            }
            (Self::Identity(name), Asker::Caller { principal, .. }) => identity(name, principal),
            _ => None,
        }
    }
}

/// The account that a principal is: an ID, or the ARN of a root user.
fn account(name: &str) -> Option<&str> {
    let id = match name.strip_suffix(":root") {
        Some(arn) => arn.strip_prefix("arn:")?.split_once(":iam::")?.1,
        None => name,
    };
    (!id.is_empty() && id.bytes().all(|byte| byte.is_ascii_digit())).then_some(id)
}

/// How the ARN or unique ID of a user, role or session names a caller.
fn identity(name: &str, principal: &Principal) -> Option<Naming> {
    let is_role = principal.kind == Kind::AssumedRole
        && (name == principal.source_arn
            || principal.id.split_once(':').is_some_and(|(role, _)| role == name));
    match is_role {
        true => Some(Naming::Role),
        false => (name == principal.arn || name == principal.id).then_some(Naming::Itself),
    }
}

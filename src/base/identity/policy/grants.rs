//! All policies that decide what a caller may do, and their decision together
//! (docs/internals/aws/authorization.md#iam-policies).

use std::sync::Arc;

use super::principals::{Asker, Naming};
use super::resource::Said;
use super::statement::{Asked, Statement, StatementId};
use super::{AccessRequest, Decision, Policy, ResourcePolicy};
use crate::principal::{Kind, Principal};

/// The actions of letting the node use a role or a topic, which may be of an account at AWS. No
/// policy of theirs is known here, so the caller's own policies decide alone.
const DELEGATED: [&str; 2] = ["iam:PassRole", "sns:Publish"];

/// A policy with the name by which explanations show it.
#[derive(Clone, Debug)]
pub struct Named {
    /// The name of an inline policy, or the ARN of a managed one.
    pub name: Arc<str>,
    /// The policy.
    pub policy: Arc<Policy>,
}

/// The policies of a caller.
#[derive(Clone, Debug, Default)]
pub struct Grants {
    /// Those of the user or role, and of the user's groups: one of them must allow a request.
    pub identity: Vec<Named>,
    /// The permissions boundary, which must allow it as well.
    pub boundary: Option<Named>,
    /// Those that the session was given, one of which must allow it as well.
    pub session: Option<Vec<Named>>,
}

/// The result of evaluating all policies.
#[derive(Clone, Debug, PartialEq)]
pub struct Ruling {
    /// The decision.
    pub decision: Decision,
    /// The policies that have decided.
    pub layer: Layer,
    /// The name of the policy that has decided, if one has. Those of resources have no name.
    pub policy: Option<Arc<str>>,
    /// The statement that has decided, if one has.
    pub statement: Option<StatementId>,
}

/// A statement that was a reason for a decision.
#[derive(Clone, Debug, PartialEq)]
pub struct Match {
    /// Where its policy belongs.
    pub layer: Layer,
    /// The name of its policy. Those of resources have none.
    pub policy: Option<Arc<str>>,
    /// Which statement it is.
    pub statement: StatementId,
}

/// What the caller's own policies say, if none of them denies the request.
#[derive(Default)]
struct Own<'a> {
    allowed: Option<(&'a Named, &'a Statement)>,
    /// The first policies that should allow the request and don't.
    silent: Option<Layer>,
    /// The same, without those of the identity.
    limit: Option<Layer>,
}

/// Where a policy belongs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Layer {
    /// To the user, group or role.
    Identity,
    /// To the resource.
    Resource,
    /// The permissions boundary.
    Boundary,
    /// To the session.
    Session,
}

impl Ruling {
    fn of(
        decision: Decision,
        layer: Layer,
        policy: Option<&Named>,
        statement: Option<&Statement>,
    ) -> Self {
        let policy = policy.map(|named| Arc::clone(&named.name));
        Self { decision, layer, policy, statement: statement.map(|it| it.id.clone()) }
    }

    /// Whether the request is allowed.
    pub fn is_allowed(&self) -> bool {
        self.decision == Decision::Allowed
    }

    /// What follows AWS's `… is not authorized to perform … on resource …`.
    pub fn reason(&self, action: &str) -> String {
        let layer = match self.layer {
            Layer::Identity => "identity-based policy",
            Layer::Resource => "resource-based policy",
            Layer::Boundary => "permissions boundary",
            Layer::Session => "session policy",
        };
        match self.decision {
            Decision::ExplicitDeny => {
                let article = if self.layer == Layer::Identity { "an" } else { "a" };
                format!(" with an explicit deny in {article} {layer}")
            }
            Decision::Allowed | Decision::ImplicitDeny => {
                format!(" because no {layer} allows the {action} action")
            }
        }
    }
}

impl Grants {
    /// Evaluates a request of this caller, with the policy of the resource if that has one. A
    /// resource of another account needs one.
    pub fn decide(
        &self,
        principal: &Principal,
        request: &AccessRequest<'_>,
        resource: Option<&ResourcePolicy>,
    ) -> Ruling {
        let asked = Asked::new(request);
        let own = match self.own(principal, &asked) {
            Ok(own) => own,
            Err(denial) => return denial,
        };
        let said = resource.map_or(Said::Nothing, |it| it.find(self.asker(principal), &asked));
        let is_trust = resource.is_some_and(ResourcePolicy::is_trust);
        // What limits a caller limits which roles it assumes, however their policies name it.
        let most = if is_trust { Naming::Role } else { Naming::Itself };
        let granted = match said {
            Said::Denied(statement) => {
                return Ruling::of(Decision::ExplicitDeny, Layer::Resource, None, Some(statement));
            }
            Said::Allowed(naming, statement) => Some((naming.min(most), statement)),
            Said::Nothing => None,
        };
        let is_foreign = asked.arn.account().is_some_and(|account| account != principal.account)
            && !DELEGATED.iter().any(|action| request.action.eq_ignore_ascii_case(action));
        if granted.is_none() && (is_foreign || is_trust) {
            return Ruling::of(Decision::ImplicitDeny, Layer::Resource, None, None);
        }
        let Some(silent) = own.silent else {
            let (policy, statement) = own.allowed.unzip();
            return Ruling::of(Decision::Allowed, Layer::Identity, policy, statement);
        };
        let by_resource =
            |statement| Ruling::of(Decision::Allowed, Layer::Resource, None, Some(statement));
        match (granted, own.limit) {
            (Some((Naming::Itself, statement)), _) if !is_foreign => by_resource(statement),
            (Some((Naming::Role, statement)), None) if !is_foreign => by_resource(statement),
            (Some((Naming::Role, _)), Some(limit)) if !is_foreign => {
                Ruling::of(Decision::ImplicitDeny, limit, None, None)
            }
            _ => Ruling::of(Decision::ImplicitDeny, silent, None, None),
        }
    }

    /// Returns `true` if each layer has a statement that allows an action on some resource.
    pub fn may_allow(&self, action: &str) -> bool {
        self.layers().into_iter().filter_map(|(_, policies)| policies).all(|policies| {
            policies
                .iter()
                .flat_map(|named| &named.policy.statements)
                .any(|it| it.may_allow(action))
        })
    }

    /// Whether any statement may deny an action that starts with `prefix`, or except one.
    pub fn limits_actions(&self, prefix: &str) -> bool {
        let policies = self.layers().into_iter().filter_map(|(_, policies)| policies).flatten();
        policies.flat_map(|named| &named.policy.statements).any(|it| it.limits_actions(prefix))
    }

    /// The ruling of the first statement that denies a request on some resource, or allows it on all
    /// but some. A resource that isn't known yet may be that one.
    pub fn exception(&self, request: &AccessRequest<'_>) -> Option<Ruling> {
        let asked = Asked::new(request);
        self.layers().into_iter().find_map(|(layer, policies)| {
            policies.into_iter().flatten().find_map(|named| {
                let mut statements = named.policy.statements.iter();
                let found = statements.find(|statement| statement.makes_exceptions(&asked))?;
                Some(Ruling::of(Decision::ExplicitDeny, layer, Some(named), Some(found)))
            })
        })
    }

    /// A decision, and the statements that are the reason for it, in all policies: those that deny the
    /// request, or those that allow it. There is none if the request is denied for want of one.
    pub fn explain(
        &self,
        principal: &Principal,
        request: &AccessRequest<'_>,
        resource: Option<&ResourcePolicy>,
    ) -> (Decision, Vec<Match>) {
        let decision = self.decide(principal, request, resource).decision;
        if decision == Decision::ImplicitDeny {
            return (decision, Vec::new());
        }
        let asked = Asked::new(request);
        let mut found = Vec::new();
        for (layer, policies) in self.layers() {
            for named in policies.into_iter().flatten() {
                let statements = named.policy.statements.iter();
                found.extend(statements.map(|statement| (layer, Some(&named.name), statement)));
            }
        }
        let asker = self.asker(principal);
        let of_resource = resource.into_iter().flat_map(ResourcePolicy::statements);
        let of_resource = of_resource
            .filter(|(statement, whom)| whom.apply_to(asker, statement.allows).is_some());
        found.extend(of_resource.map(|(statement, _)| (Layer::Resource, None, statement)));
        let allows = decision == Decision::Allowed;
        found.retain(|(.., statement)| statement.allows == allows && statement.applies_to(&asked));
        let found = found.into_iter().map(|(layer, policy, statement)| Match {
            layer,
            policy: policy.cloned(),
            statement: statement.id.clone(),
        });
        (decision, found.collect())
    }

    fn asker<'a>(&self, principal: &'a Principal) -> Asker<'a> {
        Asker::Caller { principal, has_boundary: self.boundary.is_some() }
    }

    /// The caller's policies. Each layer that there is must allow a request.
    fn layers(&self) -> [(Layer, Option<&[Named]>); 3] {
        [
            (Layer::Identity, Some(self.identity.as_slice())),
            (Layer::Boundary, self.boundary.as_ref().map(std::slice::from_ref)),
            (Layer::Session, self.session.as_deref()),
        ]
    }

    /// Evaluates the caller's own policies. An explicit denial is the result of all.
    fn own(&self, principal: &Principal, asked: &Asked<'_>) -> Result<Own<'_>, Ruling> {
        let mut own = Own::default();
        for (layer, policies) in self.layers() {
            let Some(policies) = policies else { continue };
            // The root user may do everything without a policy.
            let mut allows = layer == Layer::Identity && principal.kind == Kind::Root;
            for named in policies {
                let (decision, statement) = named.policy.find(asked);
                match decision {
                    Decision::ExplicitDeny => {
                        return Err(Ruling::of(decision, layer, Some(named), statement));
                    }
                    Decision::Allowed => {
                        allows = true;
                        own.allowed = own.allowed.or(statement.map(|it| (named, it)));
                    }
                    Decision::ImplicitDeny => {}
                }
            }
            if !allows {
                own.silent = own.silent.or(Some(layer));
                if layer != Layer::Identity {
                    own.limit = own.limit.or(Some(layer));
                }
            }
        }
        Ok(own)
    }
}

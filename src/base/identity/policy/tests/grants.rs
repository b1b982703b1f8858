//! The decision of all policies together, and of trust policies.

use std::sync::Arc;

use serde_json::{Value, json};

use crate::policy::{
    AccessRequest, Asker, Decision, Grants, Layer, Match, Named, Policy, ResourcePolicy,
    StatementId,
};
use crate::principal::{Kind, Principal};

const HERE: &str = "123456789012";
const USER: &str = "arn:aws:iam::123456789012:user/ann";
const ROLE: &str = "arn:aws:iam::123456789012:role/team/clerk";
const SESSION: &str = "arn:aws:sts::123456789012:assumed-role/clerk/monday";
const ACCOUNT: &str = "arn:aws:iam::123456789012:root";
const RESOURCE: &str = "arn:aws:execute-api:us-east-1:123456789012:abc/prod/GET/pets";
const ELSEWHERE: &str = "arn:aws:execute-api:us-east-1:210987654321:abc/prod/GET/pets";

fn root() -> Principal {
    Principal::root("aws", HERE)
}

fn user() -> Principal {
    let arn = USER.to_owned();
    let kind = Kind::User("ann".to_owned());
    Principal { kind, source_arn: arn.clone(), arn, id: "AIDA1".to_owned(), ..root() }
}

fn session() -> Principal {
    let (arn, source_arn) = (SESSION.to_owned(), ROLE.to_owned());
    Principal { kind: Kind::AssumedRole, arn, source_arn, id: "AROA1:monday".to_owned(), ..root() }
}

fn named(name: &str, statement: &str) -> Named {
    let statements = match statement {
        "allow" => json!([{"Sid": "A", "Effect": "Allow", "Action": "*", "Resource": "*"}]),
        "deny" => json!([
            {"Effect": "Allow", "Action": "*", "Resource": "*"},
            {"Effect": "Deny", "Action": "*", "Resource": "*"},
        ]),
        _ => json!([]),
    };
    let policy = Policy::parse(&json!({"Statement": statements})).expect("a policy");
    Named { name: name.into(), policy: Arc::new(policy) }
}

/// Policies of the identity, of the boundary and of the session: `allow`, `deny`, `-` for one that
/// is silent, or nothing.
fn grants(identity: &str, boundary: &str, session: &str) -> Grants {
    let some = |name: &str, word: &str| (!word.is_empty()).then(|| named(name, word));
    Grants {
        identity: some("identity", identity).into_iter().collect(),
        boundary: some("boundary", boundary),
        session: some("session", session).map(|named| vec![named]),
    }
}

fn granting(effect: &str, principal: &Value) -> ResourcePolicy {
    let mut statement = json!({"Effect": effect, "Action": "*", "Resource": "*"});
    match principal.get("NotPrincipal") {
        Some(others) => statement["NotPrincipal"] = others.clone(),
        None => statement["Principal"] = principal.clone(),
    }
    ResourcePolicy::parse(&json!({"Statement": statement})).expect("a policy")
}

fn request(resource: &str) -> AccessRequest<'_> {
    AccessRequest {
        action: "execute-api:Invoke",
        resource,
        also_in: None,
        context: &|_| Vec::new(),
    }
}

fn word(decision: Decision) -> &'static str {
    match decision {
        Decision::Allowed => "allow",
        Decision::ExplicitDeny => "deny",
        Decision::ImplicitDeny => "-",
    }
}

/// The tables of API Gateway's guide: the caller's policies, the resource's, and both decisions.
#[test]
fn accounts_decide_together() {
    for (identity, resource, same_account, across_accounts) in [
        ("allow", "Allow", "allow", "allow"),
        ("allow", "", "allow", "-"),
        ("allow", "Deny", "deny", "deny"),
        ("-", "Allow", "allow", "-"),
        ("-", "", "-", "-"),
        ("-", "Deny", "deny", "deny"),
        ("deny", "Allow", "deny", "deny"),
        ("deny", "", "deny", "deny"),
        ("deny", "Deny", "deny", "deny"),
    ] {
        let grants = grants(identity, "", "");
        let policy = (!resource.is_empty()).then(|| granting(resource, &json!({"AWS": USER})));
        for (arn, expected) in [(RESOURCE, same_account), (ELSEWHERE, across_accounts)] {
            let ruling = grants.decide(&user(), &request(arn), policy.as_ref());
            assert_eq!(word(ruling.decision), expected, "{identity} {resource} {arn}");
        }
    }
    let to_pass = AccessRequest {
        action: "iam:PassRole",
        resource: "arn:aws:iam::210987654321:role/gateway",
        also_in: None,
        context: &|_| Vec::new(),
    };
    assert!(grants("allow", "", "").decide(&user(), &to_pass, None).is_allowed());
}

/// All combinations of what each policy says: `allow`, `deny`, `-` for nothing, or no such policy.
#[test]
fn every_combination_follows_the_rules() {
    let words = ["", "-", "allow", "deny"];
    let (by_name, by_role, by_account) =
        (json!({"AWS": [USER, SESSION]}), json!({"AWS": ROLE}), json!({"AWS": HERE}));
    let resources = [
        ("", None),
        ("deny", Some(granting("Deny", &by_account))),
        ("name", Some(granting("Allow", &by_name))),
        ("role", Some(granting("Allow", &by_role))),
        ("account", Some(granting("Allow", &by_account))),
    ];
    for (identity, boundary, of_session) in words.iter().flat_map(|identity| {
        let pairs = words.iter().flat_map(|one| words.iter().map(move |other| (one, other)));
        pairs.map(move |(boundary, session)| (*identity, *boundary, *session))
    }) {
        let grants = grants(identity, boundary, of_session);
        let limits = [boundary, of_session];
        for (resource, policy) in &resources {
            for (caller, is_role) in [(user(), false), (session(), true)] {
                let is_named = match *resource {
                    "name" | "account" => true,
                    "role" => is_role,
                    _ => false,
                };
                let within_limits = !limits.contains(&"-");
                let own = identity == "allow" && within_limits;
                let granted =
                    is_named && (*resource == "name" || *resource == "role" && within_limits);
                let is_denied =
                    identity == "deny" || limits.contains(&"deny") || *resource == "deny";
                for (arn, is_allowed) in [(RESOURCE, own || granted), (ELSEWHERE, own && is_named)]
                {
                    let expected = match is_denied {
                        true => "deny",
                        false if is_allowed => "allow",
                        false => "-",
                    };
                    let ruling = grants.decide(&caller, &request(arn), policy.as_ref());
                    let case = format!("{identity} {limits:?} {resource} {} {arn}", caller.arn);
                    assert_eq!(word(ruling.decision), expected, "{case}");
                }
            }
        }
    }
}

#[test]
fn grants_of_resources_depend_on_whom_they_name() {
    let (only, account, role) =
        (json!({"AWS": SESSION}), json!({"AWS": HERE}), json!({"AWS": ROLE}));
    let everybody = json!("*");
    for (principal, caller, own, expected, layer) in [
        (&everybody, user(), ["-", "-", ""], "allow", Layer::Resource),
        (&json!({"AWS": USER}), user(), ["-", "-", ""], "allow", Layer::Resource),
        (&json!({"AWS": USER}), user(), ["-", "deny", ""], "deny", Layer::Boundary),
        (&account, user(), ["-", "", ""], "-", Layer::Identity),
        (&account, user(), ["allow", "", ""], "allow", Layer::Identity),
        (&only, session(), ["-", "-", "-"], "allow", Layer::Resource),
        (&role, session(), ["-", "", ""], "allow", Layer::Resource),
        (&role, session(), ["-", "allow", "allow"], "allow", Layer::Resource),
        (&role, session(), ["-", "-", ""], "-", Layer::Boundary),
        (&role, session(), ["-", "allow", "-"], "-", Layer::Session),
        (&json!({"AWS": [ROLE, SESSION]}), session(), ["-", "", "-"], "allow", Layer::Resource),
        (&account, session(), ["-", "", ""], "-", Layer::Identity),
        (&json!({"AWS": "AROA1"}), session(), ["-", "", "-"], "-", Layer::Session),
        (&json!({"AWS": USER}), session(), ["-", "", ""], "-", Layer::Identity),
        (&json!({"Service": "lambda.amazonaws.com"}), user(), ["-", "", ""], "-", Layer::Identity),
        (&json!({"AWS": "AIDA1"}), root(), ["", "", ""], "allow", Layer::Identity),
    ] {
        let [identity, boundary, of_session] = own;
        let grants = grants(identity, boundary, of_session);
        let policy = granting("Allow", principal);
        let ruling = grants.decide(&caller, &request(RESOURCE), Some(&policy));
        let found = (word(ruling.decision), ruling.layer);
        assert_eq!(found, (expected, layer), "{principal} {} {own:?}", caller.arn);
    }
}

#[test]
fn denials_concern_whom_they_name() {
    let federated = Principal {
        kind: Kind::FederatedUser,
        arn: "arn:aws:sts::123456789012:federated-user/bob".to_owned(),
        ..user()
    };
    for (principal, of_user, of_session, of_root) in [
        (json!("*"), true, true, true),
        (json!({"AWS": HERE}), true, true, true),
        (json!({"AWS": ACCOUNT}), true, true, true),
        (json!({"AWS": "arn:aws:iam::210987654321:root"}), false, false, false),
        (json!({"AWS": USER}), true, false, false),
        (json!({"AWS": ROLE}), false, true, false),
        (json!({"AWS": SESSION}), false, true, false),
        (json!({"NotPrincipal": {"AWS": USER}}), true, true, true),
        (json!({"NotPrincipal": {"AWS": ACCOUNT}}), true, true, false),
        (json!({"NotPrincipal": {"AWS": [USER, ACCOUNT]}}), false, true, false),
        (json!({"NotPrincipal": {"AWS": [ROLE, ACCOUNT]}}), true, false, false),
        (json!({"NotPrincipal": {"AWS": [SESSION, HERE]}}), true, false, false),
        (json!({"NotPrincipal": "*"}), false, false, false),
    ] {
        let policy = granting("Deny", &principal);
        let grants = grants("allow", "", "");
        for (caller, expected) in [(user(), of_user), (session(), of_session), (root(), of_root)] {
            let ruling = grants.decide(&caller, &request(RESOURCE), Some(&policy));
            assert_eq!(!ruling.is_allowed(), expected, "{principal} {}", caller.arn);
        }
    }
    let spared = granting("Deny", &json!({"NotPrincipal": {"AWS": [USER, ACCOUNT]}}));
    let limited = grants("allow", "allow", "");
    assert!(!limited.decide(&user(), &request(RESOURCE), Some(&spared)).is_allowed());
    let bob = granting("Allow", &json!({"AWS": federated.arn}));
    assert!(grants("", "", "").decide(&federated, &request(RESOURCE), Some(&bob)).is_allowed());
}

#[test]
fn roles_must_trust_who_assumes_them() {
    for (principal, identity, by_user, by_session) in [
        (json!({"AWS": USER}), "-", "allow", "-"),
        (json!({"AWS": USER}), "allow", "allow", "-"),
        (json!({"AWS": USER}), "deny", "deny", "deny"),
        (json!({"AWS": ROLE}), "-", "-", "allow"),
        (json!({"AWS": HERE}), "-", "-", "-"),
        (json!({"AWS": ACCOUNT}), "allow", "allow", "allow"),
        (json!("*"), "-", "-", "-"),
        (json!({"AWS": "*"}), "allow", "allow", "allow"),
        (json!({"Service": "lambda.amazonaws.com"}), "allow", "-", "-"),
    ] {
        let statement = json!({
            "Effect": "Allow",
            "Principal": principal,
            "Action": ["sts:AssumeRole", "sts:TagSession"],
        });
        let trust = ResourcePolicy::of_role(&json!({"Statement": statement})).expect("a policy");
        let grants = grants(identity, "", "");
        for (caller, expected) in [(user(), by_user), (session(), by_session)] {
            for (action, expected) in [
                ("sts:AssumeRole", expected),
                ("sts:TagSession", expected),
                ("sts:SetSourceIdentity", if identity == "deny" { "deny" } else { "-" }),
            ] {
                let request = AccessRequest {
                    action,
                    resource: ROLE,
                    also_in: None,
                    context: &|_| Vec::new(),
                };
                let ruling = grants.decide(&caller, &request, Some(&trust));
                let case = format!("{principal} {identity} {} {action}", caller.arn);
                assert_eq!(word(ruling.decision), expected, "{case}");
            }
        }
    }
}

/// At AWS some are not limited so (docs/internals/aws/identities.md#trust-policies).
#[test]
fn limits_of_callers_limit_which_roles_they_assume() {
    for (boundary, of_session, expected) in [
        ("", "", "allow"),
        ("allow", "allow", "allow"),
        ("-", "", "-"),
        ("", "-", "-"),
        ("deny", "", "deny"),
    ] {
        for (principal, caller) in [(USER, user()), (SESSION, session()), (ROLE, session())] {
            let statement = json!({
                "Effect": "Allow", "Principal": {"AWS": principal}, "Action": "sts:AssumeRole",
            });
            let trust = ResourcePolicy::of_role(&json!({"Statement": statement}));
            let request = AccessRequest { action: "sts:AssumeRole", ..request(ROLE) };
            let grants = grants("-", boundary, of_session);
            let ruling = grants.decide(&caller, &request, Some(&trust.expect("a policy")));
            assert_eq!(word(ruling.decision), expected, "{principal} {boundary} {of_session}");
        }
    }
}

#[test]
fn a_resource_without_a_name_yet_may_be_any_exception() {
    let role = |name: &str| format!("arn:aws:iam::{HERE}:role/{name}");
    let deny = |element: &str, name: &str| json!({"Effect": "Deny", "Action": "iam:PassRole", element: role(name)});
    let by_others = json!({"Effect": "Deny", "Action": "iam:PassRole", "Resource": "*", "Condition": {
        "StringEquals": {"iam:PassedToService": "ec2.amazonaws.com"},
    }});
    for (statement, is_exception) in [
        (json!({"Effect": "Allow", "Action": "iam:*", "Resource": role("*")}), false),
        (json!({"Effect": "Allow", "Action": "iam:*", "NotResource": role("admin")}), true),
        (json!({"Effect": "Deny", "Action": "iam:GetRole", "Resource": "*"}), false),
        (deny("Resource", "admin"), true),
        (deny("NotResource", "writer"), true),
        (by_others, false),
    ] {
        let policy = Policy::parse(&json!({"Statement": [statement]})).expect("a policy");
        let named = Named { name: "own".into(), policy: Arc::new(policy) };
        let resource = role("${stageVariables.role}");
        let request = AccessRequest {
            action: "iam:PassRole",
            resource: &resource,
            also_in: None,
            context: &|_| Vec::new(),
        };
        let grants = Grants { identity: vec![named], ..Grants::default() };
        assert_eq!(grants.exception(&request).is_some(), is_exception, "{statement}");
    }
}

#[test]
fn roles_trust_services_and_identity_providers_by_name() {
    let provider = "arn:aws:iam::123456789012:oidc-provider/issuer.example";
    let (lambda, issuer) = (Asker::Service("lambda.amazonaws.com"), Asker::Federated(provider));
    for (principal, asker, expected) in [
        (json!({"Service": "lambda.amazonaws.com"}), lambda, "allow"),
        (json!({"Service": ["apigateway.amazonaws.com", "lambda.amazonaws.com"]}), lambda, "allow"),
        (json!({"Service": "apigateway.amazonaws.com"}), lambda, "-"),
        (json!({"Federated": "lambda.amazonaws.com"}), lambda, "-"),
        (json!({"Federated": provider}), issuer, "allow"),
        (json!({"Federated": "accounts.google.com"}), issuer, "-"),
        (json!({"AWS": "*"}), issuer, "-"),
        (json!("*"), lambda, "-"),
        (json!("*"), Asker::Anonymous, "-"),
    ] {
        let condition = json!({"StringEquals": {"issuer.example:aud": "app"}});
        let action = "sts:AssumeRoleWithWebIdentity";
        let statement = json!({
            "Effect": "Allow", "Principal": principal, "Action": action, "Condition": condition,
        });
        let trust = ResourcePolicy::of_role(&json!({"Statement": [statement]})).expect("a policy");
        for (audience, expected) in [("app", expected), ("other", "-")] {
            let context = |key: &str| match key {
                "issuer.example:aud" => vec![audience.to_owned()],
                _ => Vec::new(),
            };
            let request =
                AccessRequest { action, resource: ROLE, also_in: None, context: &context };
            let found = trust.decide_for(asker, &request);
            assert_eq!(word(found), expected, "{principal} {asker:?} {audience}");
        }
    }
}

#[test]
fn a_name_that_is_given_again_is_not_trusted() {
    let statement =
        json!({"Effect": "Allow", "Principal": {"AWS": [USER, ROLE]}, "Action": "sts:AssumeRole"});
    let document = json!({"Statement": statement});
    for (id_of_user, id_of_role, expected) in
        [("AIDA1", "AROA1", ["allow", "allow"]), ("AIDA2", "AROA2", ["-", "-"])]
    {
        let ids = [(USER, id_of_user), (ROLE, id_of_role)];
        let ids = ids.map(|(arn, id)| (arn.to_owned(), id.to_owned())).into();
        let trust = ResourcePolicy::of_role(&document).expect("a policy").bound_to(&ids);
        let request = AccessRequest { action: "sts:AssumeRole", ..request(ROLE) };
        let found = [user(), session()].map(|caller| {
            word(grants("-", "", "").decide(&caller, &request, Some(&trust)).decision)
        });
        assert_eq!(found, expected, "{id_of_user}");
    }
}

#[test]
fn rulings_say_which_statement_has_decided() {
    let statement = |number, sid: Option<&str>| StatementId { number, sid: sid.map(Arc::from) };
    let from = |layer, policy: Option<&str>, statement| Match {
        layer,
        policy: policy.map(Arc::from),
        statement,
    };
    let everybody = granting("Allow", &json!("*"));
    for (identity, boundary, resource, decided, matches) in [
        (
            "allow",
            "",
            None,
            Some((Some("identity"), statement(1, Some("A")))),
            vec![from(Layer::Identity, Some("identity"), statement(1, Some("A")))],
        ),
        (
            "allow",
            "deny",
            None,
            Some((Some("boundary"), statement(2, None))),
            vec![from(Layer::Boundary, Some("boundary"), statement(2, None))],
        ),
        (
            "-",
            "",
            Some(&everybody),
            Some((None, statement(1, None))),
            vec![from(Layer::Resource, None, statement(1, None))],
        ),
        ("-", "", None, None, Vec::new()),
        ("allow", "-", None, None, Vec::new()),
    ] {
        let grants = grants(identity, boundary, "");
        let request = request(RESOURCE);
        let ruling = grants.decide(&user(), &request, resource);
        let found = ruling.statement.map(|statement| (ruling.policy.as_deref(), statement));
        assert_eq!(found, decided, "{identity} {boundary}");
        assert_eq!(grants.explain(&user(), &request, resource).1, matches, "{identity} {boundary}");
    }
    assert_eq!(statement(1, Some("A")).to_string(), "statement 1 (A)");
}

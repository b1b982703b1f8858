//! Finds the policies and trust stores that 0.3.0 applies differently than 0.2.0.

use std::io;

use serde_json::Value;

use crate::findings::{Findings, Rule, Severity, Subject};
use crate::inventory::Inventory;
use turnpike_catalog::keys;
use turnpike_http::certificates::Certificate;
use turnpike_identity::pem;
use turnpike_model::iam::Policies;
use turnpike_model::json::items;

/// The AWS managed policies that granted less before 0.3.0.
const WIDENED: [&str; 16] = [
    "AWSLambdaDynamoDBExecutionRole",
    "AWSLambdaENIManagementAccess",
    "AWSLambdaKinesisExecutionRole",
    "AWSLambdaSQSQueueExecutionRole",
    "AWSStepFunctionsFullAccess",
    "AWSWAFFullAccess",
    "AWSWAFReadOnlyAccess",
    "AmazonDynamoDBFullAccess",
    "AmazonDynamoDBReadOnlyAccess",
    "AmazonKinesisFullAccess",
    "AmazonKinesisReadOnlyAccess",
    "AmazonSNSFullAccess",
    "AmazonSSMFullAccess",
    "CloudWatchFullAccess",
    "ReadOnlyAccess",
    "TurnpikeReadOnlyAccess",
];

const MANAGED_POLICIES: Rule<'_> = Rule {
    check: "managed-policies",
    severity: Severity::Access,
    message: "These AWS managed policies grant more. The read-only ones now include web ACLs and load balancers.",
    remedy: "Detach the policies whose permissions you do not want to grant.",
};
const CLAIMS: Rule<'_> = Rule {
    check: "trust-policies",
    severity: Severity::Access,
    message: "Trust policies see more claims of a token, so these conditions can now hold.",
    remedy: "Check that each statement allows only the intended callers.",
};
const CONDITIONS: Rule<'_> = Rule {
    check: "condition-keys",
    severity: Severity::Notice,
    message: "More condition keys have values, so a condition that had no effect may now allow or \
              deny calls.",
    remedy: "Test these policies with `aws iam simulate-principal-policy`.",
};
const AUTHORITIES: Rule<'_> = Rule {
    check: "trust-stores",
    severity: Severity::Notice,
    message: "These trust stores have a certificate that is not an authority. Certificates that it \
              issued are rejected.",
    remedy: "If it issued your callers' certificates, replace it, or add theirs to the trust store.",
};
const PRIVATE_DOMAINS: Rule<'_> = Rule {
    check: "private-domain-names",
    severity: Severity::Notice,
    message: "Private domain names are served to their associated networks, where they take \
              precedence over a public domain name.",
    remedy: "Delete the access associations that should have no effect.",
};

pub(crate) fn check(inventory: &Inventory, findings: &mut Findings) -> io::Result<()> {
    for user in inventory.list(&keys::users())? {
        check_policies(&Subject::new("user", user.name), &user.policies, findings);
    }
    for group in inventory.list(&keys::groups())? {
        check_policies(&Subject::new("group", group.name), &group.policies, findings);
    }
    for role in inventory.list(&keys::roles())? {
        let subject = Subject::new("role", role.name);
        check_policies(&subject, &role.policies, findings);
        let claims: Vec<_> =
            condition_keys(&role.trust).into_iter().filter(|it| is_new_claim(it)).collect();
        if !claims.is_empty() {
            findings.add(CLAIMS, subject, claims);
        }
    }
    for policy in inventory.list(&keys::managed_policies())? {
        let current = policy.versions.iter().filter(|it| it.number == policy.default_version);
        let keys: Vec<_> = current.flat_map(|it| condition_keys(&it.document)).collect();
        if !keys.is_empty() {
            findings.add(CONDITIONS, Subject::new("policy", policy.name), keys);
        }
    }
    for domain in inventory.list(&keys::domain_names())? {
        let subject = Subject::new("domain name", &domain.name);
        let store = inventory.get(&keys::domain_trust_store(&domain.label()))?;
        let trusted =
            store.and_then(|it| pem::certificates(it.pem.as_bytes()).ok()).unwrap_or_default();
        if trusted.iter().any(|der| Certificate::parse(der).is_ok_and(|it| it.forbids_issuing())) {
            findings.add(AUTHORITIES, subject.clone(), []);
        }
        if domain.id.is_some() {
            findings.add(PRIVATE_DOMAINS, subject, []);
        }
    }
    Ok(())
}

fn check_policies(holder: &Subject, policies: &Policies, findings: &mut Findings) {
    let of_aws = policies.attached.iter().filter(|arn| arn.contains(":iam::aws:"));
    for name in of_aws.filter_map(|arn| arn.rsplit('/').next()).filter(|it| WIDENED.contains(it)) {
        findings.add(MANAGED_POLICIES, holder.clone(), [name.to_owned()]);
    }
    for (name, document) in &policies.inline {
        for key in condition_keys(document) {
            findings.add(CONDITIONS, holder.clone(), [format!("policy {name}: {key}")]);
        }
    }
}

/// Returns `true` for a key such as `gitlab.com:project_path`. 0.2.0 supplied only three claims.
fn is_new_claim(key: &str) -> bool {
    key.rsplit_once(':').is_some_and(|(issuer, claim)| {
        issuer.contains('.') && !["sub", "aud", "amr"].contains(&claim)
    })
}

fn condition_keys(policy: &str) -> Vec<String> {
    let document: Value = serde_json::from_str(policy).unwrap_or_default();
    let statements = items(&document["Statement"]);
    let conditions = statements.iter().filter_map(|it| it["Condition"].as_object());
    let operands = conditions.flat_map(|it| it.values()).filter_map(Value::as_object);
    operands.flat_map(|it| it.keys().cloned()).collect()
}

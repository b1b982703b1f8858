//! Managed policies of AWS's, which every account has
//! (docs/internals/aws/identities.md#aws-managed-policies).

use std::collections::BTreeMap;
use std::sync::LazyLock;

use serde_json::Value;

use turnpike_identity::sigv4::hex_sha256;
use turnpike_model::iam::{ManagedPolicy, PolicyVersion};

/// A policy that allows nothing.
pub(super) const NOTHING: &str = r#"{"Version":"2012-10-17","Statement":[]}"#;

/// A policy that allows everything, as the root user may do.
pub(super) const EVERYTHING: &str =
    r#"{"Version":"2012-10-17","Statement":{"Effect":"Allow","Action":"*","Resource":"*"}}"#;

/// What is between the partition and the policy's path in an ARN.
const OF_AWS: &str = ":iam::aws:policy/";

/// What is behind `arn:{partition}:iam::aws:policy/`, for policies of this partition alone: policies
/// that deny one compare its ARN.
fn path_of<'a>(partition: &str, arn: &'a str) -> Option<&'a str> {
    arn.strip_prefix("arn:")?.strip_prefix(partition)?.strip_prefix(OF_AWS)
}

/// Documents by what is behind `arn:aws:iam::aws:policy/`.
static POLICIES: LazyLock<BTreeMap<String, String>> = LazyLock::new(|| {
    let read: Result<BTreeMap<String, Value>, _> =
        serde_json::from_str(include_str!("managed.json"));
    let documents = read.unwrap_or_default().into_iter();
    documents.map(|(name, document)| (name, document.to_string())).collect()
});

/// The document of a managed policy of AWS's, by its ARN.
pub(super) fn of_aws(partition: &str, arn: &str) -> Option<&'static str> {
    POLICIES.get(path_of(partition, arn)?).map(String::as_str)
}

/// The ARNs of the policies whose documents are known.
pub fn arns(partition: &str) -> impl Iterator<Item = String> {
    POLICIES.keys().map(move |name| format!("arn:{partition}{OF_AWS}{name}"))
}

/// A managed policy of AWS's, by its ARN. One that is not known allows nothing: configurations that
/// attach it work all the same.
pub fn policy(partition: &str, arn: &str) -> Option<ManagedPolicy> {
    let path = path_of(partition, arn)?;
    let (folder, name) = path.rsplit_once('/').unwrap_or(("", path));
    if name.is_empty() {
        return None;
    }
    let known = POLICIES.get(path);
    let description = known.is_none().then(|| {
        "Turnpike does not include the document of this AWS managed policy, so the policy grants \
         no access."
            .to_owned()
    });
    let document = known.map_or(NOTHING, String::as_str).to_owned();
    // The same on every node, and as long as AWS's.
    let hash = hex_sha256(path.as_bytes());
    let id = hash.bytes().take(17).map(|digit| match digit {
        b'0'..=b'9' => char::from(digit - b'0' + b'G'),
        letter => char::from(letter.to_ascii_uppercase()),
    });
    Some(ManagedPolicy {
        name: name.to_owned(),
        path: if folder.is_empty() { "/".to_owned() } else { format!("/{folder}/") },
        id: format!("ANPA{}", id.collect::<String>()),
        description,
        versions: vec![PolicyVersion { number: 1, created: 0, document }],
        default_version: 1,
        latest_version: 1,
        ..ManagedPolicy::default()
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use turnpike_identity::policy::Policy;

    #[test]
    fn every_policy_can_be_evaluated_and_unknown_ones_allow_nothing() {
        assert!(POLICIES.len() > 10);
        for arn in arns("aws") {
            let found = policy("aws", &arn).expect("a policy");
            let document = found.default_document().expect("a version");
            assert_eq!(of_aws("aws", &arn), Some(document));
            let document = serde_json::from_str(document).expect("JSON");
            assert!(Policy::parse(&document).is_ok(), "{arn}");
        }
        let billing = "arn:aws:iam::aws:policy/job-function/Billing";
        let unknown = policy("aws", billing).expect("a policy");
        assert_eq!((&*unknown.path, &*unknown.name), ("/job-function/", "Billing"));
        assert_eq!(unknown.default_document(), Some(NOTHING));
        assert_eq!(unknown.id.len(), 21);
        for arn in [
            "arn:aws:iam::123456789012:policy/Billing",
            "arn:aws:iam::aws:policy/",
            "arn:aws-cn:iam::aws:policy/AdministratorAccess",
            "arn:x:iam::aws:policy/AdministratorAccess",
            "arn:aws:x:iam::aws:policy/AdministratorAccess",
        ] {
            assert!(policy("aws", arn).is_none() && of_aws("aws", arn).is_none(), "{arn}");
        }
    }
}

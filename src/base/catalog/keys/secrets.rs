//! Keys of what secrets are encrypted with, and which documents have secrets.

use super::invocations::INVOCATIONS;
use super::monitoring::{audit_signer, is_audit_event};
use super::{Key, Prefix, Sealed, deleted_roles, keys, parse_api_key, root_credentials, sign_outs};
use crate::DataKeyId;

/// Prefix of the keys of data keys.
const DATA_KEYS: &str = "encryption/keys/";

/// The beginnings of the keys of all documents that have secrets.
pub(crate) const WITH_SECRETS: [&str; 14] = [
    "acme/accounts/",
    "apikeys/",
    "audit/signer/",
    "certificates/",
    "clientcertificates/",
    "domainnames/",
    "functions/",
    "identity/",
    "invocations/payloads/",
    "parameters/",
    "sales/secrets/",
    "servicecredentials/",
    "stacks/",
    "triggers/",
];

keys! {
    /// The ID of the data key that new secrets are encrypted with.
    current_data_key() -> Key<DataKeyId> = "encryption/current";
    /// A data key, encrypted with the operator's.
    data_key(id: &str) -> Key<Sealed> = "encryption/keys/{id}";
    /// The keys that outlive a rotation of the cluster secret, encrypted with the secret in use.
    inherited_keys() -> Key<Sealed> = "encryption/inherited";
}

/// All data keys.
pub fn data_keys() -> Prefix<Sealed> {
    Prefix::new(DATA_KEYS.to_owned())
}

/// The key of a document that is a secret as a whole; `None` for every other one.
pub(crate) fn sealed(key: &str) -> Option<Key<Sealed>> {
    let parts: Vec<&str> = key.split('/').collect();
    let is_secret = match parts.as_slice() {
        ["certificates" | "clientcertificates" | "domainnames", _, "key"]
        | ["acme", "accounts", _]
        | ["audit", "signer", "key"]
        | ["functions", _, "environment", _]
        | ["invocations", "payloads", _, _]
        | ["servicecredentials" | "triggers", _]
        | ["parameters", _, "versions", _]
        | ["sales", "secrets", _, _]
        | ["stacks", _, "sealed", _, _]
        | ["identity", "accesskeys", _, "secret"] => true,
        _ => key == root_credentials().as_str(),
    };
    is_secret.then(|| Key::new(key.to_owned()))
}

/// Whether the document with this key is a secret or has one.
pub(crate) fn has_secret(key: &str) -> bool {
    sealed(key).is_some() || parse_api_key(key).is_some()
}

/// Whether a document belongs to the cluster itself rather than to its users. Such documents are
/// not restored into another cluster: it has root credentials and keys of its own, and must not
/// repeat the events that were queued when the backup was made. The throttle settings and the state of
/// the migrations exist in every new cluster, so the node copies them separately.
pub fn is_own(key: &str) -> bool {
    key == root_credentials().as_str()
        || key == current_data_key().as_str()
        || key == audit_signer().as_str()
        || key == super::throttling().as_str()
        || key == super::origins::<()>().as_str()
        || key == super::migration_progress::<()>().as_str()
        || key.starts_with(INVOCATIONS)
        || super::is_usage_permission(key)
}

/// Whether a cluster may hold a document before a backup is restored into it. The data keys of the
/// backup come beside its own, so that the secrets of both can be read, and so do its events,
/// the sign-outs of its console, and its records of deleted roles.
pub fn is_kept(key: &str) -> bool {
    is_own(key)
        || key.starts_with(DATA_KEYS)
        || is_audit_event(key)
        || key.starts_with(sign_outs::<()>().as_str())
        || key.starts_with(deleted_roles::<()>().as_str())
}

#[cfg(test)]
mod tests {
    use super::super::*;
    use super::*;
    use turnpike_model::function::FunctionName;
    use turnpike_model::id::ApiKeyId;

    #[test]
    fn documents_with_secrets_are_found_by_their_keys() {
        let function = FunctionName::new("a/key");
        let client = ClientCertificateId::new("c");
        for (key, expected) in [
            (root_credentials().as_str(), true),
            (client_certificate_key(&client).as_str(), true),
            (client_certificate(&client).as_str(), false),
            (certificate_key("c").as_str(), true),
            (certificate("key").as_str(), false),
            (acme_account("https://ca.example/directory").as_str(), true),
            (acme_challenge("accounts").as_str(), false),
            (certificate_request("c").as_str(), false),
            (domain_name_key("key").as_str(), true),
            (domain_name("key").as_str(), false),
            (base_path_mapping("a", "key").as_str(), false),
            (function_environment(&function, "$LATEST").as_str(), true),
            (function_alias(&function, "environment").as_str(), false),
            // Its value is a part of the document.
            (api_key(&ApiKeyId::new("k")).as_str(), false),
            (data_key("d").as_str(), false),
            (access_key_secret("secret").as_str(), true),
            (access_key("secret").as_str(), false),
            (parameter_version("/a/b", 1).as_str(), true),
            (parameter::<()>("a/versions/1").as_str(), false),
            (user("secret").as_str(), false),
            (queued_payloads("1").key("r").as_str(), true),
            (portal_secret("p", "webhook").as_str(), true),
            (triggers().key("t").as_str(), true),
            (service_credentials(&turnpike_model::id::ApiId::new("a")).as_str(), true),
        ] {
            assert_eq!(sealed(key).is_some(), expected, "{key}");
            assert_eq!(has_secret(key), expected || key.starts_with("apikeys/"), "{key}");
            assert!(!expected || WITH_SECRETS.iter().any(|part| key.starts_with(part)), "{key}");
        }
    }

    #[test]
    fn a_backup_brings_its_data_keys_and_a_cluster_keeps_its_own() {
        for (key, own, kept) in [
            (root_credentials().as_str(), true, true),
            (current_data_key().as_str(), true, true),
            (data_key("d").as_str(), false, true),
            (api_keys().as_str(), false, false),
            (queued_events::<()>().as_str(), true, true),
        ] {
            assert_eq!((is_own(key), is_kept(key)), (own, kept), "{key}");
        }
    }
}

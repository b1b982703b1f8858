//! The `userIdentity` of a record.

use serde_json::{Value, json};

use crate::wire::Call;
use turnpike_iam::Caller;
use turnpike_identity::principal::{Kind, Principal};
use turnpike_identity::sigv4::ReceivedSignature;
use turnpike_observe::clock::rfc3339;

/// Length of the ID of an access key.
const KEY_LENGTH: usize = 20;

pub(super) fn of_caller(caller: &Caller) -> Value {
    let Principal { kind, account, arn, source_arn, id, source_identity, issued, .. } =
        &caller.principal;
    let name = match kind {
        Kind::Root => "Root",
        Kind::User(_) => "IAMUser",
        Kind::AssumedRole => "AssumedRole",
        Kind::FederatedUser => "FederatedUser",
    };
    let mut identity = json!({
        "type": name, "principalId": id, "arn": arn, "accountId": account,
        "accessKeyId": caller.access_key_id(),
    });
    if let Kind::User(name) = kind {
        identity["userName"] = json!(name);
    }
    if let Some(issued) = issued {
        identity["sessionContext"]["attributes"] =
            json!({"creationDate": rfc3339(*issued), "mfaAuthenticated": "false"});
    }
    if *kind == Kind::AssumedRole {
        identity["sessionContext"]["sessionIssuer"] = json!({
            "type": "Role", "principalId": id.split(':').next(), "arn": source_arn,
            "accountId": account, "userName": source_arn.rsplit('/').next(),
        });
    }
    if let Some(source) = source_identity {
        identity["sessionContext"]["sourceIdentity"] = json!(source);
    }
    identity
}

/// The access key that a call claims. A text of another length may be a secret in the wrong place.
pub(super) fn of_stranger(call: &Call) -> Value {
    let claim = ReceivedSignature::parse(&call.signed(&call.header_pairs())).ok();
    let key = claim.map(|claim| claim.access_key_id).filter(|key| key.len() == KEY_LENGTH);
    json!({"type": "Unknown", "accessKeyId": key})
}

//! Finds certificates in the cluster. Those of the source cannot move without their private keys.

use anyhow::Result;
use serde_json::{Value, json};

use crate::paging::{joined, pages};
use crate::side::Side;
use turnpike_model::arn::certificate_id;
use turnpike_model::json::{items, text, without_nulls};

/// ListCertificates omits most types of keys unless it is asked for them.
const KEY_TYPES: [&str; 7] = [
    "RSA_1024",
    "RSA_2048",
    "RSA_3072",
    "RSA_4096",
    "EC_prime256v1",
    "EC_secp384r1",
    "EC_secp521r1",
];
/// The extended key usages.
pub(crate) const SERVER: &str = "TLS_WEB_SERVER_AUTHENTICATION";
pub(crate) const CLIENT: &str = "TLS_WEB_CLIENT_AUTHENTICATION";

/// The summaries of a side's certificates.
pub(crate) struct Certificates(Vec<Value>);

impl Certificates {
    pub(crate) async fn read(side: &Side) -> Result<Self> {
        let page = async |token: Option<&str>| {
            let input = json!({"Includes": {"keyTypes": KEY_TYPES}, "NextToken": token});
            side.operation("acm", "CertificateManager.ListCertificates", &without_nulls(input))
                .await
        };
        Ok(Self(joined(pages("NextToken", page).await?, "CertificateSummaryList")))
    }

    /// The summary of the certificate with this ARN.
    pub(crate) fn get(&self, arn: &str) -> Option<&Value> {
        let id = certificate_id(arn)?;
        self.0.iter().find(|it| certificate_id(text(&it["CertificateArn"])) == Some(id))
    }

    /// The ARN of a valid certificate for a name and a usage. An exact name takes precedence over
    /// a wildcard, which only a server can use, and then the latest expiry does.
    pub(crate) fn best(&self, name: &str, usage: &str) -> Option<&str> {
        let parent = name.split_once('.').filter(|_| usage == SERVER);
        let wildcard = parent.map(|(_, parent)| format!("*.{parent}"));
        let has = |it: &Value, name: &str| {
            let mut names =
                items(&it["SubjectAlternativeNameSummaries"]).iter().chain([&it["DomainName"]]);
            names.any(|it| text(it).eq_ignore_ascii_case(name))
        };
        let is_usable = |it: &&Value| {
            let allows = |usage: &str| items(&it["ExtendedKeyUsages"]).iter().any(|it| it == usage);
            it["Status"] == "ISSUED"
                && (allows(usage) || !(allows(SERVER) || allows(CLIENT)))
                && (has(it, name) || wildcard.as_ref().is_some_and(|name| has(it, name)))
        };
        let rank = |it: &&Value| (has(it, name), it["NotAfter"].as_f64().map(f64::to_bits));
        self.0.iter().filter(is_usable).max_by_key(rank).map(|it| text(&it["CertificateArn"]))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_best_certificate_is_valid_exact_and_latest() {
        let all = [
            ("wildcard", "*.a.test", "ISSUED", SERVER, 9),
            ("old", "x.a.test", "ISSUED", SERVER, 1),
            ("new", "x.a.test", "ISSUED", SERVER, 2),
            ("expired", "x.a.test", "EXPIRED", SERVER, 3),
            ("client", "x.a.test", "ISSUED", CLIENT, 4),
        ];
        let all = all.map(|(arn, name, status, usage, end)| {
            json!({"CertificateArn": arn, "DomainName": name, "Status": status,
                   "ExtendedKeyUsages": [usage], "NotAfter": end})
        });
        let all = Certificates(all.into());
        assert_eq!(all.best("x.a.test", SERVER), Some("new"));
        assert_eq!(all.best("x.a.test", CLIENT), Some("client"));
        assert_eq!(all.best("y.a.test", SERVER), Some("wildcard"));
        assert_eq!(all.best("z.y.a.test", SERVER), None);
    }
}

//! What is shown of certificates: DescribeCertificate, ListCertificates.

use serde_json::{Value, json};

use super::details::Details;
use super::shown::{self, Shown};
use super::{Target, errors, uses};
use turnpike_catalog::keys;
use turnpike_control::wire::{Answer, Error, Members, Page};

/// Maximum number of certificates in an answer, and the number where the caller names none.
const MAX_ITEMS: usize = 1000;
/// Maximum number of host names of a certificate in a list.
const MAX_NAMES: usize = 100;
/// The kinds of keys that are listed if the caller names none
/// (docs/internals/aws/certificates.md#lists).
const LISTED_KEYS: [&str; 2] = ["RSA_1024", "RSA_2048"];

/// Which certificates are listed.
struct Filter {
    statuses: Option<Vec<String>>,
    keys: Vec<String>,
    usages: Vec<String>,
    extended_usages: Vec<String>,
}

impl Filter {
    fn admits(&self, shown: &Shown, now: i64) -> bool {
        let status = shown.status(now);
        let has = |wanted: &[String], known: &[&str]| {
            wanted.is_empty() || wanted.iter().any(|wanted| known.contains(&wanted.as_str()))
        };
        let (usages, extended) = usages(shown);
        self.statuses.as_ref().is_none_or(|known| known.iter().any(|known| known == status))
            && self.keys.iter().any(|known| known == shown.key_algorithm())
            && has(&self.usages, &usages)
            && has(&self.extended_usages, &extended)
    }
}

/// What the key and the certificate may be used for.
fn usages(shown: &Shown) -> (Vec<&'static str>, Vec<&'static str>) {
    let Some(details) = &shown.details else { return Default::default() };
    let extended = details.extended_key_usages.iter().map(|(name, _)| *name).collect();
    (details.key_usages.clone(), extended)
}

impl Target<'_> {
    pub(super) fn describe_certificate(&self) -> Result<Answer, Error> {
        let found = self.named()?.value;
        let arn = self.arn(&found.id);
        let (users, request) = self.control.catalog.read(|documents| {
            (uses::candidates(documents, &arn), shown::request(documents, &found.id))
        });
        let users = uses::of(&self.control.settings, users)?.remove(&arn).unwrap_or_default();
        let shown = Shown::new(found, request)?.ok_or_else(Error::internal)?;
        let members = shown
            .members(&arn, self.control.clock.seconds())
            .set("SubjectAlternativeNames", names(&shown))
            // With a hyphen here, and an underscore in lists and filters.
            .set("KeyAlgorithm", shown.key_algorithm().replacen('_', "-", 1))
            .set("InUseBy", users);
        let members = match &shown.details {
            Some(details) => described(details, members),
            None => members,
        };
        Ok(super::json(Members::new().set("Certificate", shown.add_request(members))))
    }

    /// The certificates of a page that pass a filter, and the next one. They are read one at a time:
    /// all of them unpacked would take more memory than the rest of the node.
    fn admitted(&self, filter: &Filter, page: &Page, now: i64) -> Result<Vec<Shown>, Error> {
        let (catalog, all) = (&self.control.catalog, keys::certificates());
        let (mut listed, mut after) = (Vec::new(), page.after().map(str::to_owned));
        while listed.len() <= page.limit()
            && let Some(next) = catalog.read(|it| it.piece(&all, after.as_deref(), 1)).pop()
        {
            let certificate = next.read()?;
            after = Some(certificate.id.clone());
            let request = catalog.read(|documents| shown::request(documents, &certificate.id));
            listed.extend(Shown::new(certificate, request)?.filter(|it| filter.admits(it, now)));
        }
        Ok(listed)
    }

    pub(super) fn list_certificates(&self) -> Result<Answer, Error> {
        let filter = self.filter()?;
        let limit = self.body.integer("MaxItems")?.and_then(|it| usize::try_from(it).ok());
        let limit = limit.unwrap_or(MAX_ITEMS);
        let page = Page::behind(self.body.text("NextToken")?.as_deref(), limit)
            .ok_or_else(|| errors::invalid("Invalid NextToken"))?;
        let users =
            self.control.catalog.read(|documents| uses::candidates(documents, ":certificate/"));
        let users = uses::of(&self.control.settings, users)?;
        let now = self.control.clock.seconds();
        let listed = self.admitted(&filter, &page, now)?;
        let (listed, next) = page.take(listed, |shown| shown.certificate.id.as_str());
        let summary = |shown: &Shown| {
            let arn = self.arn(&shown.certificate.id);
            let (usages, extended) = usages(shown);
            shown
                .members(&arn, now)
                .set("SubjectAlternativeNameSummaries", names(shown))
                .set("HasAdditionalSubjectAlternativeNames", shown.names().len() > MAX_NAMES)
                .set("KeyAlgorithm", shown.key_algorithm())
                .set("KeyUsages", usages)
                .set("ExtendedKeyUsages", extended)
                .set("InUse", users.contains_key(&arn))
                .into()
        };
        let summaries: Vec<Value> = listed.iter().map(summary).collect();
        let members = Members::new().set("CertificateSummaryList", summaries);
        Ok(super::json(members.some("NextToken", next)))
    }

    fn filter(&self) -> Result<Filter, Error> {
        let includes = self.body.object("Includes")?.unwrap_or_default();
        let texts = |name: &str| Ok::<_, Error>(includes.texts(name)?.unwrap_or_default());
        let mut keys = texts("keyTypes")?;
        if keys.is_empty() {
            keys = LISTED_KEYS.map(str::to_owned).to_vec();
        }
        Ok(Filter {
            statuses: self.body.texts("CertificateStatuses")?.filter(|known| !known.is_empty()),
            keys,
            usages: texts("keyUsage")?,
            extended_usages: texts("extendedKeyUsage")?,
        })
    }
}

/// Adds what a certificate says of itself.
fn described(details: &Details, members: Members) -> Members {
    let named = |name: &&str| json!({"Name": name});
    let usages: Vec<Value> = details.key_usages.iter().map(named).collect();
    let extended = details.extended_key_usages.iter().map(|(name, oid)| match *oid {
        "" => json!({"Name": name}),
        oid => json!({"Name": name, "OID": oid}),
    });
    members
        .set("Serial", details.facts.serial.as_str())
        .set("Subject", details.facts.subject.as_str())
        .set("Issuer", details.issuer.as_str())
        .set("SignatureAlgorithm", details.signature_algorithm)
        .set("KeyUsages", usages)
        .set("ExtendedKeyUsages", extended.collect::<Vec<_>>())
}

/// The host names that an answer has room for.
fn names(shown: &Shown) -> Vec<&str> {
    shown.names().iter().take(MAX_NAMES).map(String::as_str).collect()
}

//! Follows the authority's renewal information (ARI, RFC 9773): the window in which it wants each
//! certificate to be renewed. An authority moves the window forward before it revokes.

use futures_util::future::join_all;
use instant_acme::CertificateIdentifier;
use serde::Deserialize;
use time::OffsetDateTime;
use time::format_description::well_known::Rfc3339;

use super::client::Http;
use super::failure::Failure;
use super::schedule::{self, Validity};
use turnpike_catalog::{Catalog, Edit, Stored, keys};
use turnpike_identity::certificate::{Facts, read_chain};
use turnpike_model::certificate::CertificateRequest;
use turnpike_observe::clock::{Clock, rfc3339};

/// Maximum length of an explanation URL that is logged, in bytes.
const MAX_EXPLANATION: usize = 512;

/// The certificate that a request has produced most recently.
pub(super) struct Current {
    pub(super) validity: Validity,
    /// Absent if the certificate has no authority key identifier.
    pub(super) id: Option<CertificateIdentifier<'static>>,
}

impl Current {
    /// `None` if no certificate was issued yet.
    pub(super) fn read(catalog: &Catalog, request: &CertificateRequest) -> Option<Self> {
        let key = keys::certificate(&request.id);
        let certificate = catalog.read(|documents| documents.pick(&key))?.read().ok()?;
        let chain = read_chain(certificate.body.as_bytes()).ok()?;
        let Facts { not_before: from, not_after: until, .. } = Facts::read(chain.first()?)?;
        let id = CertificateIdentifier::try_from(chain.first()?).ok();
        let validity = Validity { from, until, issued: certificate.imported };
        Some(Self { validity, id: id.map(CertificateIdentifier::into_owned) })
    }
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Directory {
    renewal_info: Option<String>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct RenewalInfo {
    suggested_window: Window,
    #[serde(rename = "explanationURL")]
    explanation_url: Option<String>,
}

#[derive(Deserialize)]
struct Window {
    start: String,
    end: String,
}

impl Window {
    /// Start and end in seconds since 1970, unless the window is invalid.
    fn seconds(&self) -> Option<[i64; 2]> {
        let parse = |text| OffsetDateTime::parse(text, &Rfc3339).ok();
        let (start, end) = (parse(&self.start)?, parse(&self.end)?);
        (start < end).then(|| [start, end].map(OffsetDateTime::unix_timestamp))
    }
}

/// One round of checks, which share a request for the directory.
pub(super) struct Checks<'a> {
    pub(super) http: &'a Http,
    pub(super) catalog: &'a Catalog,
    pub(super) clock: &'a Clock,
}

impl Checks<'_> {
    /// Checks certificates, and stores their renewal times and the times of their next checks.
    pub(super) async fn run(
        &self,
        directory: &str,
        requests: &[Stored<CertificateRequest>],
    ) -> Result<(), Failure> {
        let (Directory { renewal_info }, _) = self.http.get(directory).await?;
        let checks = requests.iter().map(|found| self.check(renewal_info.as_deref(), found));
        join_all(checks).await.into_iter().collect()
    }

    async fn check(
        &self,
        endpoint: Option<&str>,
        found: &Stored<CertificateRequest>,
    ) -> Result<(), Failure> {
        let mut request = found.value.clone();
        let Some(Current { validity, id }) = Current::read(self.catalog, &request) else {
            return Err(Failure::told("the stored certificate is missing or unreadable"));
        };
        let mut interval = schedule::CHECK_INTERVAL;
        if let Some((endpoint, id)) = endpoint.zip(id) {
            let url = format!("{}/{id}", endpoint.trim_end_matches('/'));
            interval = self.follow(&url, validity, &mut request).await.unwrap_or_else(|failure| {
                let (names, problem) = (request.names.join(", "), failure.problem);
                tracing::warn!(names, problem, "failed to fetch renewal information");
                self.http.requested_delay().unwrap_or(schedule::CHECK_RETRY)
            });
        }
        if request.renewal.window.is_none() {
            // The stored time may be too late for a short-lived certificate.
            request.due = request.due.min(validity.renewal());
        }
        request.renewal.next_check = self.clock.seconds() + schedule::check_interval(interval);
        let key = keys::certificate_request(&request.id);
        self.catalog.commit(Edit::new().update(&key, found, &request)).await?;
        Ok(())
    }

    /// Plans the renewal within the authority's window. Returns the seconds until the next check.
    async fn follow(
        &self,
        url: &str,
        validity: Validity,
        request: &mut CertificateRequest,
    ) -> Result<i64, Failure> {
        let (info, interval) = self.http.get::<RenewalInfo>(url).await?;
        let window = info.suggested_window.seconds();
        let window = window.ok_or_else(|| Failure::told("the suggested window is invalid"))?;
        // A new random time at every check would favor the start of the window.
        if request.renewal.window.replace(window) != Some(window) {
            request.due = validity.renewal_in(window, request.renewal.early, rand::random());
            let explanation = info.explanation_url.filter(|url| url.len() <= MAX_EXPLANATION);
            let (names, renewal) = (request.names.join(", "), rfc3339(request.due));
            tracing::info!(
                names,
                renewal,
                explanation,
                "planned a renewal as the authority suggests"
            );
        }
        let seconds = interval.map(|it| i64::try_from(it.as_secs()).unwrap_or(i64::MAX));
        Ok(seconds.unwrap_or(schedule::CHECK_INTERVAL))
    }
}

//! Orders what is due, on the node that leads.
//!
//! An attempt is written down before it begins, with the time of the next one. So the node that
//! leads next goes on by itself when this one dies, and nothing that goes wrong here makes the
//! cluster ask an authority again and again.

use std::cell::Cell;
use std::collections::HashSet;
use std::time::Duration;

use futures_util::future::join_all;
use turnpike_cluster::Cluster;

use super::account::Registrar;
use super::client::Http;
use super::failure::Failure;
use super::order::{self, Issued};
use super::renewal_info::{Checks, Current};
use super::schedule::{self, Validity};
use turnpike_catalog::{Catalog, Edit, Error, Stored, keys};
use turnpike_model::certificate::{CertificateRequest, ImportedCertificate, Renewal};
use turnpike_observe::clock::{Clock, rfc3339};
use turnpike_observe::job_failed;

/// Interval between looks at what is due.
const INTERVAL: Duration = Duration::from_secs(1);
/// Maximum number of orders at the same time.
const MAX_AT_WORK: usize = 8;
/// Timeout for one order.
const TIMEOUT: Duration = Duration::from_secs(5 * 60);
/// Maximum number of attempts to store a certificate whose document changes meanwhile.
const MAX_STORING: usize = 10;
/// Seconds without checks of renewal information after a round of them has failed.
const CHECKS_PAUSE: i64 = 60;

type Requests = Vec<Stored<CertificateRequest>>;

/// Gets the cluster's certificates from an authority.
pub(super) struct Issuer {
    pub(super) registrar: Registrar,
    pub(super) cluster: Cluster,
    pub(super) catalog: Catalog,
    pub(super) clock: Clock,
    /// The time before which this node checks no renewal information, in seconds since 1970.
    pub(super) checks_resume: Cell<i64>,
}

impl Issuer {
    /// Runs until the node ends.
    pub(super) async fn run(self) {
        loop {
            self.cluster.leader_tick(INTERVAL).await;
            if let Err(error) = self.round().await {
                // As while a backup is restored, or without a majority.
                job_failed!("certificates", %error, "postponed certificate orders");
            }
        }
    }

    /// Orders what is due, removes the challenges that this has left, and checks renewal
    /// information.
    async fn round(&self) -> Result<(), Error> {
        let (due, to_check) = self.due()?;
        join_all(due.into_iter().map(|request| self.attempt(request))).await;
        let left = self.catalog.read(|all| all.list(&keys::acme_challenges()))?;
        if !left.is_empty() {
            let edit = left.iter().fold(Edit::new(), |edit, challenge| {
                edit.discard(&keys::acme_challenge(&challenge.value.host))
            });
            self.catalog.commit(edit).await?;
        }
        if !to_check.is_empty() && self.clock.seconds() >= self.checks_resume.get() {
            let pause = Box::pin(self.check(&to_check)).await;
            self.checks_resume.set(self.clock.seconds() + pause);
        }
        Ok(())
    }

    /// Checks renewal information, and returns the seconds to wait before further checks.
    async fn check(&self, requests: &[Stored<CertificateRequest>]) -> i64 {
        let (directory, catalog) = (&self.registrar.authority.directory, &self.catalog);
        let Ok(http) = Http::new(directory) else { return CHECKS_PAUSE };
        let checked =
            Checks { http: &http, catalog, clock: &self.clock }.run(directory, requests).await;
        if let Err(Failure { problem, .. }) = &checked {
            job_failed!("certificates", problem, "postponed the checks of renewal information");
        }
        let delay = http.requested_delay().map(schedule::check_interval);
        delay.unwrap_or(if checked.is_ok() { 0 } else { CHECKS_PAUSE })
    }

    /// Requests whose time has come. No two are for the same host name, for which there is one
    /// challenge at a time. The second list has those whose renewal information is due for a check.
    fn due(&self) -> Result<(Requests, Requests), Error> {
        let now = self.clock.seconds();
        let all = self.catalog.pick_all(&keys::certificate_requests());
        let (mut due, mut to_check) = (Vec::new(), Vec::new());
        for request in all {
            let (revision, value) = (request.revision(), request.read()?);
            if value.due <= now && value.end.is_none() {
                due.push(Stored { revision, value });
            } else if value.attempts == 0
                && value.due > value.created
                && value.renewal.next_check <= now
            {
                // The certificate was issued, and its renewal has not started.
                to_check.push(Stored { revision, value });
            }
        }
        to_check.sort_by_key(|request| request.value.renewal.next_check);
        to_check.truncate(MAX_AT_WORK);
        due.sort_by_key(|request| request.value.due);
        let mut hosts = HashSet::new();
        due.retain(|request| {
            let names = &request.value.names;
            let is_alone = names.iter().all(|name| !hosts.contains(name));
            if is_alone {
                hosts.extend(names.iter().cloned());
            }
            is_alone
        });
        due.truncate(MAX_AT_WORK);
        Ok((due, to_check))
    }

    async fn attempt(&self, found: Stored<CertificateRequest>) {
        let mut request = found.value.clone();
        let names = request.names.join(", ");
        request.attempts = request.attempts.saturating_add(1);
        request.due = self.clock.seconds() + schedule::pause(request.attempts);
        let key = keys::certificate_request(&request.id);
        if let Err(error) = self.catalog.commit(Edit::new().update(&key, &found, &request)).await {
            job_failed!("certificates", names, %error, "postponed a certificate order");
            return;
        }
        let ordered = tokio::time::timeout(TIMEOUT, Box::pin(self.obtain(&request))).await;
        let ordered = ordered.unwrap_or_else(|_| {
            Err(Failure::told(format!(
                "the certificate authority did not complete the order within {TIMEOUT:?}"
            )))
        });
        let stored = match ordered {
            Ok(issued) => self.store(&request, &issued).await,
            Err(failure) => self.note(&request, failure).await,
        };
        if let Err(error) = stored {
            tracing::error!(names, %error, "failed to store the result of a certificate order");
        }
    }

    async fn obtain(&self, request: &CertificateRequest) -> Result<Issued, Failure> {
        let authority = &self.registrar.authority;
        let http = Http::new(&authority.directory).map_err(Failure::of)?;
        let ordering = async {
            let account = self.registrar.account(&http).await?;
            let replaces = Current::read(&self.catalog, request).and_then(|current| current.id);
            let profile = authority.profile.as_deref();
            let order = order::create(&account, &http, &request.names, profile, replaces).await?;
            order::complete(order, &self.catalog, request).await
        };
        ordering.await.map_err(|failure| Failure { delay: http.requested_delay(), ..failure })
    }

    /// Has all nodes use a certificate, unless it was deleted meanwhile.
    async fn store(&self, request: &CertificateRequest, issued: &Issued) -> Result<(), Error> {
        let now = self.clock.seconds();
        let Issued { body, chain, key, facts } = issued;
        let (place, at) = (keys::certificate(&request.id), keys::certificate_request(&request.id));
        let due =
            Validity { from: facts.not_before, until: facts.not_after, issued: now }.renewal();
        let is_early =
            Current::read(&self.catalog, request).is_some_and(|it| it.validity.is_early(now));
        let early = if is_early { request.renewal.early.saturating_add(1) } else { 0 };
        let renewal = Renewal { early, ..Renewal::default() };
        let fulfilled = CertificateRequest {
            due,
            attempts: 0,
            problem: None,
            end: None,
            renewal,
            ..request.clone()
        };
        let sealed = self.catalog.seal(key.as_bytes());
        for attempt in 1.. {
            let found = self.catalog.get(&place)?;
            let Some(found) = found else { break };
            let certificate = ImportedCertificate {
                body: body.clone(),
                chain: chain.clone(),
                imported: now,
                ..found.value.clone()
            };
            let edit = Edit::new()
                .update(&place, &found, &certificate)
                .put(&keys::certificate_key(&request.id), &sealed)
                .require(&at)
                .put(&at, &fulfilled);
            match self.catalog.commit(edit).await {
                // As when somebody changes its tags.
                Err(Error::Conflict { .. }) if attempt < MAX_STORING => {}
                Err(error) => return Err(error),
                Ok(_) => {
                    let names = request.names.join(", ");
                    tracing::info!(names, expires = facts.not_after, "a certificate was issued");
                    break;
                }
            }
        }
        Ok(())
    }

    /// Writes down why an attempt has failed, unless another one has begun meanwhile.
    async fn note(&self, request: &CertificateRequest, failure: Failure) -> Result<(), Error> {
        let Failure { mut problem, is_final, is_stranger, delay } = failure;
        if is_stranger {
            self.registrar.forget().await?;
        }
        let (key, place) =
            (keys::certificate_request(&request.id), keys::certificate_key(&request.id));
        let (found, is_issued) =
            self.catalog.read(|documents| (documents.get(&key), documents.exists(&place)));
        let Some(found) = found?.filter(|found| found.value == *request) else { return Ok(()) };
        let now = self.clock.seconds();
        // What was issued once is renewed for as long as it exists.
        let end = if is_issued { None } else { schedule::end(request.created, is_final, now) };
        let names = request.names.join(", ");
        let due = delay.map_or(request.due, |delay| request.due.max(now + delay + 1));
        let next = end.is_none().then_some(due);
        if let Some(next) = next.filter(|_| delay.is_some()) {
            let next = rfc3339(next);
            problem +=
                &format!("; the authority asked for a delay, so the next attempt is at {next}");
        }
        tracing::warn!(names, problem, next, "a certificate was not issued");
        let noted = CertificateRequest { problem: Some(problem), end, due, ..request.clone() };
        self.catalog.commit(Edit::new().update(&key, &found, &noted)).await.map(drop)
    }
}

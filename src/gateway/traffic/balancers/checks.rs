//! Active health checks. Each node checks every target independently, on a new connection.

use std::collections::HashMap;
use std::net::SocketAddr;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use http::Method;
use rustls::ClientConfig;
use tokio::sync::Semaphore;
use tokio::task::JoinHandle;
use tokio::time::{Instant, sleep_until, timeout};

use super::Balancers;
use super::group::{Group, Problem};
use turnpike_http::client::pool::{Endpoint, Health, Target};
use turnpike_http::client::{EndpointTls, Origin, backend};
use turnpike_http::{Body, FieldValue, Headers, Known, grpc};
use turnpike_model::balancer::{HealthCheck, Matcher, TargetReason, TargetTrust};
use turnpike_observe::tasks;

/// Maximum number of checks that run at once.
const MAX_RUNNING: usize = 256;
/// Interval at which changes that the catalog does not announce are looked for: new addresses of
/// host names. A check also notices a shorter interval within this time.
const SCAN: Duration = Duration::from_secs(1);
/// The `User-Agent` of AWS's checks, by which applications keep them out of their logs.
const USER_AGENT: &str = "ELB-HealthChecker/2.0";

/// The response of gRPC's health service whose status is `SERVING`.
const SERVING: &[u8] = &[0, 0, 0, 0, 2, 0x08, 1];

struct Checker {
    client: backend::Client,
    running: Semaphore,
}

/// The task that checks one target. It ends with this.
struct Watch(JoinHandle<()>);

impl Drop for Watch {
    fn drop(&mut self) {
        self.0.abort();
    }
}

impl Balancers {
    /// Checks the targets of all groups that are in use, in the current `LocalSet`. Never returns.
    pub async fn check_health(self, tls: Arc<ClientConfig>) {
        let client = backend::Client::for_integrations(tls, self.0.pools.clone());
        let checker = Rc::new(Checker { client, running: Semaphore::new(MAX_RUNNING) });
        // Each task holds its target, so no other can have that address in memory.
        let mut watches = HashMap::<*const Target, Watch>::new();
        loop {
            let mut former = std::mem::take(&mut watches);
            let groups = self.groups();
            groups.iter().for_each(|group| group.end_drained_streams(self.0.clock.millis()));
            for group in groups.into_iter().filter(|group| group.is_in_use()) {
                let targets = group.pool.targets();
                group
                    .problems
                    .lock()
                    .retain(|known, _| targets.iter().any(|it| it.address == *known));
                for target in targets {
                    let key = Arc::as_ptr(&target);
                    let watch = former.remove(&key).unwrap_or_else(|| {
                        let watching = watch(Rc::clone(&checker), Arc::clone(&group), target);
                        Watch(tasks::spawn_local(watching))
                    });
                    watches.insert(key, watch);
                }
            }
            drop(former);
            let _ = timeout(SCAN, self.0.changed.notified()).await;
        }
    }
}

/// Checks a target at its group's interval. A new one is healthy after its first success.
async fn watch(checker: Rc<Checker>, group: Arc<Group>, target: Arc<Target>) {
    let mut streak = 0;
    loop {
        let (started, document) = (Instant::now(), group.document.load_full());
        let settings = &document.health_check;
        let is_http2 = !group.version.is_default() && settings.protocol.is_http();
        let result = checker.check(&target, settings, is_http2, &group).await;
        let (verdict, needed) = match (&result, target.health()) {
            (Ok(()), Health::Unhealthy) => (Health::Healthy, settings.healthy_threshold),
            (Ok(()), _) => (Health::Healthy, 1),
            (Err(_), _) => (Health::Unhealthy, settings.unhealthy_threshold),
        };
        streak = if verdict == target.health() { 0 } else { streak + 1 };
        if streak >= needed {
            streak = 0;
            let (pool, address) = (&group.pool.name, target.address);
            match &result {
                _ if target.is_standby() => {}
                Ok(()) => tracing::info!(pool, %address, "a target is healthy"),
                Err((_, why)) => {
                    tracing::warn!(pool, %address, why, "a target is unhealthy")
                }
            }
            group.pool.checked(&target, verdict);
        }
        if let Err(problem) = result {
            if target.health() == Health::Unknown {
                group.pool.failed_first_check(&target);
            }
            group.problems.lock().insert(target.address, problem);
        }
        let due = || started + seconds(group.document.load().health_check.interval_seconds);
        while Instant::now() < due() {
            sleep_until(due().min(Instant::now() + SCAN)).await;
        }
    }
}

impl Checker {
    async fn check(
        &self,
        target: &Target,
        settings: &HealthCheck,
        is_http2: bool,
        group: &Group,
    ) -> Result<(), Problem> {
        let (_turn, trust) = (self.running.acquire().await, group.trust());
        let port = settings.port.unwrap_or(target.address.port());
        let is_verified = trust == TargetTrust::Verified;
        // A check that only connects must not call a target healthy whose certificate is rejected.
        let needs_handshake =
            is_verified && !settings.protocol.is_http() && port == target.address.port();
        let secure = settings.protocol.is_secure() || needs_handshake;
        let mut origin = Origin::new(secure, &target.endpoint.host, port);
        if trust == TargetTrust::AsAtAws {
            origin.authority = Endpoint { host: origin.host.clone(), port }.to_string();
        }
        let mut tls = group.tls().filter(|_| secure);
        if secure && is_http2 {
            tls = Some(EndpointTls::for_http2(tls.as_deref()));
        }
        let mut headers = Headers::default();
        headers.append(Known::UserAgent, FieldValue::trusted(USER_AGENT));
        headers.append(Known::Connection, FieldValue::trusted("close"));
        let call = backend::Call {
            origin: Arc::new(origin),
            tls,
            method: Method::GET,
            target: settings.path.clone(),
            headers,
            body: Body::Empty,
            timeout: seconds(settings.timeout_seconds),
        };
        let address = SocketAddr::new(target.address.ip(), port);
        let result = if is_http2 {
            self.probe_http2(address, call, settings).await
        } else {
            let probed = self.client.probe(address, &call, settings.protocol.is_http()).await;
            probed.map(|status| mismatch(&settings.matcher, status?.as_u16()))
        };
        match result {
            Ok(Some(found)) => Err((
                TargetReason::ResponseCodeMismatch,
                format!("Health checks failed with these codes: [{found}]"),
            )),
            Ok(None) => Ok(()),
            Err(backend::Error::Timeout(_)) => {
                Err((TargetReason::Timeout, "Request timed out".to_owned()))
            }
            Err(error) => {
                let description = format!("Health checks failed: {}", error.with_cause());
                Err((TargetReason::FailedHealthChecks, description))
            }
        }
    }

    /// Returns the target's answer if that fails the check.
    async fn probe_http2(
        &self,
        address: SocketAddr,
        mut call: backend::Call,
        settings: &HealthCheck,
    ) -> Result<Option<String>, backend::Error> {
        let Some(codes) = &settings.grpc_codes else {
            let answer = self.client.probe_http2(address, &call, None).await?;
            return Ok(mismatch(&settings.matcher, answer.status.as_u16()));
        };
        call.method = Method::POST;
        call.headers.append_text(Known::ContentType, grpc::CONTENT_TYPE);
        call.body = Body::Whole(Bytes::from_static(&[0; grpc::PREFIX]));
        let state = Rc::default();
        let answer = self.client.probe_http2(address, &call, Some(&state)).await?;
        Ok(match (state.code(), answer.body) {
            (None, _) => Some(format!("HTTP {}", answer.status.as_u16())),
            // The health service reports a failure in the message of a successful call.
            (Some(grpc::Code::OK), Body::Whole(message))
                if call.target == HealthCheck::GRPC_HEALTH_PATH && message != SERVING =>
            {
                Some("NOT_SERVING".to_owned())
            }
            (Some(code), _) => mismatch(&codes.0, code.0.into()),
        })
    }
}

fn mismatch(expected: &Matcher, code: u16) -> Option<String> {
    (!expected.matches(code)).then(|| code.to_string())
}

fn seconds(count: u32) -> Duration {
    Duration::from_secs(count.into())
}

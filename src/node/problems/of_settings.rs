//! The problems of stored settings: certificates that expire, and settings without effect.

use super::problem::{Origin, Problem, ProblemKind, Severity, command};
use crate::client_certificates;
use crate::figures::Figures;
use crate::tls::{self, certificates::Deadlines};
use turnpike_apigateway::mistakes::{FoundMistake, Mistake, MistakeFinder};
use turnpike_model::text::capitalized;
use turnpike_observe::clock::rfc3339;
use turnpike_observe::{job_failed, metrics};

/// Time before its expiry at which a client certificate's renewal is overdue, in seconds.
const CLIENT_NOTICE: i64 = 14 * 24 * 3600;
/// Maximum number of series of each metric.
const MAX_SERIES: usize = 200;

/// Searches the whole catalog, and publishes the result as metrics. It blocks.
pub(super) fn survey(
    figures: &Figures,
    mistakes: &MistakeFinder,
    tls: Option<&tls::Settings>,
) -> Vec<Problem> {
    let now = figures.clock.seconds();
    let of_clients = client_certificates::expiries(&figures.catalog).into_iter();
    let of_clients = of_clients
        .map(|(id, expires)| (id, Deadlines { overdue: expires - CLIENT_NOTICE, expires }));
    let of_files = tls.map(tls::Settings::file_expiries).unwrap_or_default();
    let of_domains = tls.map(tls::Settings::domain_expiries).unwrap_or_default();
    tls::expiry::set(of_files.iter().chain(&of_domains));
    let (mut problems, mut expiring) = (Vec::new(), Vec::new());
    for (kind, label, all) in [
        (ProblemKind::CertificateFile, "listener", of_files),
        (ProblemKind::DomainCertificate, "listener", of_domains),
        (ProblemKind::ClientCertificate, "client", of_clients.collect()),
    ] {
        for (name, deadlines) in all.into_iter().filter(|(_, it)| it.overdue <= now) {
            // Files differ between nodes, so each node reports its own.
            if kind != ProblemKind::CertificateFile {
                problems.push(certificate(kind, &name, deadlines, now));
            }
            expiring.push((vec![label.to_owned(), name], deadlines.expires as f64));
        }
    }
    figures.recorder.set_all(metrics::EXPIRING_CERTIFICATE, expiring.into_iter().take(MAX_SERIES));
    let found = mistakes.find(&figures.catalog).unwrap_or_else(|error| {
        job_failed!("problems", %error, "failed to search for settings without effect");
        Vec::new()
    });
    let all = mistakes.of_node().iter().chain(found.iter().map(|it| &it.mistake));
    let resources = all.take(MAX_SERIES).map(|it| vec![format!("{:.200}", it.resource)]);
    figures.recorder.set_info(metrics::IGNORED_SETTING, resources);
    for FoundMistake { mistake, api, names } in found {
        let origin = Origin { resources: vec![names], earliest: Some(0), audited: None };
        problems.push(Problem { api: api.map(|id| id.to_string()), origin, ..ignored(&mistake) });
    }
    problems.extend(figures.web_acls.unenforced().iter().filter_map(|it| unenforced(it)));
    problems
}

/// The problem of a certificate whose renewal is overdue.
pub(super) fn certificate(
    kind: ProblemKind,
    name: &str,
    deadlines: Deadlines,
    now: i64,
) -> Problem {
    let (subject, next) = match kind {
        ProblemKind::CertificateFile => (
            format!("certificate {name} in --tls-certificates"),
            "Replace the files. The node reloads them.",
        ),
        ProblemKind::DomainCertificate => (
            format!("certificate of {name}"),
            "Apply the service's file with a new certificate, import one under the same ARN, or check \
             why its automatic renewal fails.",
        ),
        _ => (
            format!("client certificate {name}"),
            "Give the stages a new certificate that their backends accept, and delete this one.",
        ),
    };
    let has_expired = deadlines.expires <= now;
    let verb = if has_expired { "expired" } else { "expires" };
    let summary = format!("The {subject} {verb} at {}.", rfc3339(deadlines.expires));
    let resources = vec![vec![name.to_owned()]];
    Problem {
        // No caller may notice that an unused client certificate has expired.
        severity: Severity::critical_if(has_expired && kind != ProblemKind::ClientCertificate),
        since: Some(deadlines.overdue),
        origin: Origin { resources, earliest: Some(deadlines.overdue), audited: None },
        ..Problem::new(kind, subject, summary, next)
    }
}

/// The problem of a setting that probably has no effect.
pub(super) fn ignored(Mistake { resource, problem, remedy }: &Mistake) -> Problem {
    let subject = format!("{resource:.300}: {problem:.600}");
    let summary = format!("{}.", capitalized(&subject));
    let end = if remedy.ends_with('?') { "" } else { "." };
    Problem::new(ProblemKind::IgnoredSetting, subject, summary, &(capitalized(remedy) + end))
}

fn unenforced(labels: &[String]) -> Option<Problem> {
    let [acl, rule, feature] = labels else { return None };
    let subject = format!("rule {rule} of web ACL {acl}");
    let summary = format!("The {subject} is not enforced, because it uses {feature}.");
    let next = "Check what the rule would block, and then update the web ACL or remove the rule.";
    Some(Problem {
        command: command(&["counted", acl]),
        ..Problem::new(ProblemKind::UnenforcedRule, subject, summary, next)
    })
}

//! The `tests` of a file: their requests, and the comparison of what happens with what they expect.

use reqwest::Url;

use crate::file::Environment;
use crate::forms::Several;
use crate::settings::{Test, TestAuth};
use crate::values::status;
use crate::wanted::WantedApi;
use crate::yaml::FileError;
use turnpike_model::service::{TestCall, Verdict, origin_of};

/// The address of a caller unless its test has one. No real caller has it (RFC 2544).
const STRANGER: [u8; 4] = [198, 18, 0, 1];
/// The expectation that the request reaches any backend.
const ANY_BACKEND: &str = "backend";

impl Environment {
    /// The request of each test.
    pub fn test_calls(&self) -> impl ExactSizeIterator<Item = TestCall> {
        Several::of(&self.settings.tests).iter().map(|test| {
            let Test { request, from, auth, scopes, expect: _ } = &**test;
            let ((method, target), has_token) =
                (request.0.clone(), matches!(auth, Some(TestAuth::Jwt | TestAuth::Both)));
            TestCall {
                method,
                target,
                from: from.as_ref().map_or(STRANGER.into(), |it| it.0),
                has_key: matches!(auth, Some(TestAuth::Key | TestAuth::Both)),
                scopes: (has_token || scopes.is_some())
                    .then(|| Several::of(scopes).iter().map(|it| it.0.clone()).collect()),
            }
        })
    }
}

impl WantedApi {
    /// Fails unless the test with an index expects a verdict.
    pub fn judge(&self, index: usize, verdict: &Verdict) -> Result<(), FileError> {
        let test = &Several::of(&self.file.settings.tests)[index];
        let (expected, (method, target)) = (test.expect.0.as_str(), &test.request.0);
        let (is_met, found) = match verdict {
            Verdict::Rejected(code, why) => {
                (status(expected) == Some(*code), format!("gets {code} ({why})"))
            }
            Verdict::Responded(code, None) => {
                (status(expected) == Some(*code), format!("gets {code}"))
            }
            Verdict::Responded(code, Some(location)) => {
                // The path is within the service, and callers get it with their prefix.
                let prefixes = self
                    .file
                    .addresses()
                    .filter(|it| !it.prefix.is_empty() && location.starts_with('/'));
                let prefixes = Vec::from_iter(prefixes.map(|it| format!("/{}", it.prefix)));
                let mut all = Vec::from_iter(prefixes.iter().map(|it| format!("{it}{location}")));
                // A location that has the prefix already would get it twice.
                let mut starts = prefixes.iter().map(|it| format!("{it}/"));
                all.extend(
                    (!starts.any(|it| format!("{location}/").starts_with(&it)))
                        .then(|| location.clone()),
                );
                (
                    status(expected) == Some(*code)
                        || all.iter().any(|it| is_same_url(expected, it)),
                    format!("gets {code} to {}", all[0]),
                )
            }
            Verdict::Forwarded(url) => {
                let path = &url[origin_of(url).len()..];
                let all = Vec::from_iter(
                    self.service.origins_of(url).into_iter().map(|origin| origin + path),
                );
                let is_met = expected == ANY_BACKEND
                    || is_same_url(expected, path)
                    || all.iter().any(|it| is_same_url(expected, it));
                let advice = if status(expected) < Some(400) && status(expected).is_some() {
                    "; no backend is called, so expect its URL, or backend"
                } else {
                    ""
                };
                (is_met, format!("goes to {}{advice}", all[0]))
            }
        };
        let problem = || {
            self.file.error(
                &["tests", &index.to_string()],
                format!("expected {expected}, but {method} {target} {found}"),
            )
        };
        is_met.then_some(()).ok_or_else(problem)
    }
}

/// Compares URLs or paths. A query counts only if the test has one.
fn is_same_url(expected: &str, found: &str) -> bool {
    let found =
        if expected.contains('?') { found } else { found.split('?').next().unwrap_or_default() };
    expected == found || Url::parse(expected).is_ok_and(|it| Url::parse(found) == Ok(it))
}

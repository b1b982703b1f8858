//! Why there is no certificate, and what that means for the next attempt.

use instant_acme::Problem;

use turnpike_model::text::error_chain;

/// What the types of an authority's problems begin with (RFC 8555, 6.7).
const PROBLEMS: &str = "urn:ietf:params:acme:error:";
/// Problems that stay as they are until somebody asks for other names or changes their DNS.
const FINAL: [&str; 3] = ["rejectedIdentifier", "unsupportedIdentifier", "caa"];

/// Why there is no certificate.
#[derive(Debug)]
pub(super) struct Failure {
    /// For the operator.
    pub(super) problem: String,
    /// Whether the authority refuses the names, so that asking again is of no use.
    pub(super) is_final: bool,
    /// Whether the authority doesn't know the cluster's account.
    pub(super) is_stranger: bool,
    /// Seconds for which the authority wants no further attempt.
    pub(super) delay: Option<i64>,
}

impl Failure {
    pub(super) fn of(error: impl std::error::Error + 'static) -> Self {
        Self::told(error_chain(&error))
    }

    pub(super) fn told(problem: impl Into<String>) -> Self {
        Self { problem: problem.into(), is_final: false, is_stranger: false, delay: None }
    }

    /// What the authority says of a host name, or of the whole order.
    pub(super) fn refused(name: Option<&str>, problem: &Problem) -> Self {
        let subproblems = problem.subproblems.iter().filter_map(|one| one.r#type.as_deref());
        let mut kinds = problem.r#type.as_deref().into_iter().chain(subproblems);
        let is = |kind: &str, known: &[&str]| {
            kind.strip_prefix(PROBLEMS).is_some_and(|kind| known.contains(&kind))
        };
        let is_stranger = kinds.clone().any(|kind| is(kind, &["accountDoesNotExist"]));
        let needs_binding = kinds.clone().any(|kind| is(kind, &["externalAccountRequired"]));
        let mut problem = match name {
            Some(name) => format!("{name}: {problem}"),
            None => problem.to_string(),
        };
        if needs_binding {
            problem.push_str("; set --acme-eab-key-id and --acme-eab-key-file");
        }
        Self { problem, is_final: kinds.any(|kind| is(kind, &FINAL)), is_stranger, delay: None }
    }
}

impl From<instant_acme::Error> for Failure {
    fn from(error: instant_acme::Error) -> Self {
        match &error {
            instant_acme::Error::Api(problem) => Self::refused(None, problem),
            _ => Self::of(error),
        }
    }
}

impl From<turnpike_catalog::Error> for Failure {
    fn from(error: turnpike_catalog::Error) -> Self {
        Self::of(error)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn problem(kind: &str) -> Problem {
        let json = serde_json::json!({"type": format!("{PROBLEMS}{kind}"), "detail": "No."});
        serde_json::from_value(json).expect("a problem")
    }

    #[test]
    fn only_what_the_authority_refuses_for_good_is_final() {
        for (kind, is_final, is_stranger) in [
            ("rejectedIdentifier", true, false),
            ("caa", true, false),
            ("connection", false, false),
            ("rateLimited", false, false),
            ("accountDoesNotExist", false, true),
        ] {
            let failure = Failure::refused(Some("a.example"), &problem(kind));
            assert_eq!((failure.is_final, failure.is_stranger), (is_final, is_stranger), "{kind}");
            assert!(failure.problem.starts_with("a.example: "), "{}", failure.problem);
            assert!(failure.problem.contains("No."), "{}", failure.problem);
        }
    }
}

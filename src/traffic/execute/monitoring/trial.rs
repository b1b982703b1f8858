//! Counts a request for the trial of its stage's canary, if one is being measured.

use http::StatusCode;

use super::access_log::{self, Ending};
use crate::execute::state::Outcome;

/// Values of a variable by which a request has not failed. A variable without a value is no failure
/// either.
const NO_FAILURE: [&str; 4] = ["", "-", "0", "false"];

/// Counts a request or an event. Those that are refused before their method is known count as well,
/// and belong to the side that would have served them. `status` is what they count as.
#[inline(always)]
pub(crate) fn record(outcome: &Outcome, ending: &Ending<'_>, status: StatusCode) {
    let context = outcome.context();
    let trial = context.stage().and_then(|stage| stage.trial());
    let Some((trial, side)) = trial.zip(context.side()) else { return };
    let has_failed = |name: &String| {
        let value = access_log::value(outcome, ending, name);
        value.is_some_and(|value| !NO_FAILURE.contains(&&*value))
    };
    let counted = trial
        .failure_fields
        .iter()
        .enumerate()
        .fold(0, |bits, (at, name)| bits | u8::from(has_failed(name)) << at);
    let integration_failed = outcome.has_integration_failed(ending.refusal);
    trial.record(side, status.as_u16(), integration_failed, counted, outcome.elapsed());
    // A retry must not hide a canary whose backends fail.
    for _ in 0..outcome.retried {
        trial.record(side, StatusCode::BAD_GATEWAY.as_u16(), true, 0, outcome.elapsed());
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;
    use std::time::Duration;

    use tokio::time::Instant;

    use super::*;
    use crate::execute::Owner;
    use crate::message::{Refusal, Request};
    use crate::stage::Side;
    use crate::stage::tests::{Stages, canary, head, stage, trial};
    use turnpike_http::Body;
    use turnpike_model::rest::{Canary, Stage, Trial};
    use turnpike_observe::side_figures::SideFigures;

    #[test]
    fn requests_count_for_their_side_with_the_fields_that_say_they_failed() {
        let fields = ["$context.error.responseType", "$context.isCanaryRequest", "status", "none"];
        let trial = Trial { failure_fields: fields.map(str::to_owned).to_vec(), ..trial(1) };
        let canary = Canary { trial: Some(trial), ..canary(5.0) };
        let stage = Arc::new(Stages::new().compile(&Stage { canary: Some(canary), ..stage() }));
        let owner = Arc::new(Owner {
            account: String::new(),
            region: String::new(),
            private_networks: Vec::new(),
            nodes: None,
        });
        for (side, refusal, was_called) in [
            (Side::Base, None, true),
            (Side::Base, Some(Refusal::forbidden("no method was found")), false),
            (Side::Canary, Some(Refusal::timeout()), true),
        ] {
            let request = Request::new(head(1), Body::Empty);
            let mut outcome = Outcome::new(&owner, &request, Instant::now());
            outcome.context_mut().located(&stage, side, None);
            if was_called {
                outcome.integration_latency = Some(Duration::ZERO);
            }
            let status = refusal.as_ref().map_or(StatusCode::OK, |refusal| refusal.status);
            let ending = Ending { status, length: None, refusal: refusal.as_ref() };
            record(&outcome, &ending, status);
        }
        let measured = stage.trial().expect("a trial").read();
        let seen = |figures: SideFigures| {
            let SideFigures { requests, client_errors, server_errors, .. } = figures;
            let [response_type, is_canary, status, none, ..] = figures.counted;
            let errors = [client_errors, server_errors, figures.integration_errors];
            (requests, errors, [response_type, is_canary, status, none])
        };
        assert_eq!(seen(measured.base), (2, [1, 0, 0], [0, 0, 2, 0]));
        assert_eq!(seen(measured.canary), (1, [0, 1, 1], [1, 1, 1, 0]));
    }
}

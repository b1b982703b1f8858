//! Renders a mapping template on request, for `turnpike template` and the console.

use std::ops::ControlFlow;

use serde::Deserialize;
use serde_json::json;

use turnpike_control::wire::{Answer, Error};
use turnpike_mapping::template_test::{self, TestInput};

/// Maximum number of steps listed for a template that is tried out.
const MAX_STEPS: usize = 1000;

/// A template to be tried out, and what it sees.
#[derive(Deserialize)]
struct TemplateRequest {
    template: String,
    /// Whether each step is told.
    #[serde(default)]
    trace: bool,
    #[serde(flatten)]
    sees: serde_json::Map<String, serde_json::Value>,
}

/// Renders a template as a request would. One that fails is no fault of the call: the answer says
/// what is wrong, and where.
pub(super) fn try_template(body: &[u8]) -> Result<Answer, Error> {
    let malformed = |error: serde_json::Error| Error::bad_request(error.to_string());
    let asked: TemplateRequest = serde_json::from_slice(body).map_err(malformed)?;
    let input: TestInput = serde_json::from_value(asked.sees.into()).map_err(malformed)?;
    let variables = input.variables().map_err(|error| Error::bad_request(error.to_string()))?;
    let mut steps = Vec::new();
    let rendered = match asked.trace {
        true => template_test::render(
            &asked.template,
            &variables,
            Some(&mut |step| {
                steps.push(step);
                match steps.len() {
                    ..MAX_STEPS => ControlFlow::Continue(()),
                    _ => ControlFlow::Break(()),
                }
            }),
        ),
        false => template_test::render(&asked.template, &variables, None),
    };
    let mut answer = match rendered {
        Ok(output) => json!({ "output": output }),
        Err(error) => json!({
            "error": { "message": error.message, "line": error.line, "column": error.column },
        }),
    };
    if asked.trace {
        answer["steps"] = json!(steps);
    }
    Ok(Answer::json(200, answer))
}

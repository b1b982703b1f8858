//! Forms whose last call can report warnings, which the user must accept before it is made.

use maud::html;
use serde_json::{Value, json};

use super::submit::run;
use super::{Form, Outcome};
use crate::call::Call;
use crate::failure::Result;
use crate::session::digest;
use crate::text::{Json, fill};
use crate::view;
use crate::visit::Visit;

/// An operation that accepts `dryRun` and responds with `warnings`.
#[derive(Clone, Copy)]
pub(crate) struct Cautious {
    /// The operation's name.
    pub(crate) name: &'static str,
    /// The label of the button that accepts the warnings.
    pub(crate) accept: &'static str,
    /// The template of the page that follows the operation.
    pub(crate) then: &'static str,
    /// The message that reports success.
    pub(crate) success: &'static str,
}

impl Form {
    /// With a dry run before this operation, if it is the last call.
    pub(crate) fn cautious(self, operation: Cautious) -> Self {
        Self { cautious: Some(operation), ..self }
    }

    /// Makes the calls if the last one is cautious, but stops before it if it reports warnings.
    pub(super) async fn run_cautiously(
        &self,
        visit: &Visit,
        calls: &[Call],
        sent: &Value,
    ) -> Result<Option<Outcome>> {
        let Some((last, earlier)) = calls.split_last() else { return Ok(None) };
        let Some(operation) = self.cautious.filter(|it| it.name == last.name()) else {
            return Ok(None);
        };
        // The button's value carries the result of the earlier calls, so they are made only once.
        let mut question = digest(&sent["values"].to_string());
        let accepted = sent.str("accepted").strip_prefix(question.as_str());
        let mut input = last.input.clone();
        if let Some((member, template)) = last.from_earlier {
            let value = match accepted {
                Some(value) => value.to_owned(),
                None => {
                    let (known, _) = run(visit, earlier).await?;
                    fill(template, &mut |name| known.text(name))
                }
            };
            question += &value;
            input[member] = value.into();
        }
        if accepted.is_none() {
            let mut dry = input.clone();
            dry["dryRun"] = json!(true);
            let found = visit.call(&last.operation, dry).await?;
            if !found.list("warnings").is_empty() {
                return Ok(Some(Outcome::Shown(html! {
                    @for warning in found.list("warnings") {
                        p.note.warn { strong { "Warning: " } (view::sentence(&warning["message"])) }
                    }
                    button.primary type="submit" value=(question) { (operation.accept) }
                })));
            }
        }
        visit.call(&last.operation, input.clone()).await?;
        Ok(Some(Outcome::Reported(visit.href_of(operation.then, &input), operation.success)))
    }
}

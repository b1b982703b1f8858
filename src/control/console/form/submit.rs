//! Carries out a form that a browser has sent.
//!
//! It sends JSON: the fields' `values`, those that it has `seen` when the form was opened, the
//! typed `confirmation`, and the digest of the question that the person has `accepted`.

use actix_web::HttpResponse;
use maud::{Markup, html};
use serde_json::{Value, json};

use super::field::is_empty;
use super::{End, Form};
use crate::call::Call;
use crate::failure::{Failure, Result};
use crate::session::digest;
use crate::text::{Json, fill};
use crate::view;
use crate::visit::Visit;

/// What has become of a form.
pub(crate) enum Outcome {
    /// It stays open, with this below it.
    Shown(Markup),
    /// It is done: the next address, and the values that would undo it.
    Done(String, Option<Value>),
    /// It is done: the next address, and a message that replaces the form's own.
    Reported(String, &'static str),
    /// A file with its name.
    File(String, HttpResponse),
}

impl Form {
    /// What is shown beside a form while it is filled in: its `command` and its `trial`.
    pub(crate) async fn preview(&self, visit: &Visit, sent: &Value) -> Value {
        let values = &self.merged(sent, &self.initial());
        let mut preview = json!({"command": self.commands(visit, values)});
        for field in &self.fields {
            if let Some(lookup) = field.lookup {
                preview["choices"][field.name] = lookup(visit, values).await.into();
            }
        }
        if let Some((operation, show)) = self.trial {
            let tried: Result<Markup> = async {
                let call = Call::new(operation, self.input(values)?);
                Ok(show(&call, &visit.call(operation, call.input.clone()).await?))
            }
            .await;
            preview["trial"] = tried.unwrap_or_else(|it| view::problem(&it)).into_string().into();
        }
        preview
    }

    /// Makes the form's calls, unless the person has to be asked first.
    pub(crate) async fn submit(&self, visit: &Visit, sent: &Value) -> Result<Outcome> {
        let now = self.initial();
        if let Some(question) = self.conflict(sent, &now) {
            return Ok(Outcome::Shown(question));
        }
        let values = self.merged(sent, &now);
        self.check(sent, &values)?;
        let calls = self.calls(visit, &values)?;
        if let Some(outcome) = self.run_cautiously(visit, &calls, sent).await? {
            return Ok(outcome);
        }
        let last = calls.last().unwrap_or(&self.call);
        if let Some(question) = self.dry_run(visit, last, sent).await? {
            return Ok(Outcome::Shown(question));
        }
        if let End::Download(name) = &self.end {
            // A media type gives its ending.
            let part = &mut |name: &str| last.input.text(name).replace("application/", "");
            return Ok(Outcome::File(
                fill(name, part).to_lowercase(),
                visit.fetch(last.clone()).await?,
            ));
        }
        if let End::Export(name, format) = self.end {
            // The file has no place for a warning.
            if sent["accepted"] != "incomplete"
                && let Some(note) =
                    view::incomplete(&visit.call(&last.operation, last.input.clone()).await?)
            {
                let button =
                    html! { button.primary type="submit" value="incomplete" { "Export anyway" } };
                return Ok(Outcome::Shown(html! { (note) (button) }));
            }
            let items = visit.all_with(&last.operation, last.input.clone()).await?;
            let file = format(&items).map_err(|error| Failure::new(500, error))?;
            let name = fill(name, &mut |name| last.input.text(name));
            return Ok(Outcome::File(name, HttpResponse::Ok().body(file)));
        }
        let (known, answer) = run(visit, &calls).await?;
        if let Some(receipt) = self.receipt.and_then(|receipt| receipt(visit, &answer)) {
            return Ok(Outcome::Shown(receipt));
        }
        Ok(match &self.end {
            End::Show(show) => Outcome::Shown(show(last, &answer)),
            End::Go(template) => Outcome::Done(visit.href_of(template, &known), None),
            _ => Outcome::Done(visit.with(&[]), self.current.is_some().then_some(now)),
        })
    }

    fn check(&self, sent: &Value, values: &Value) -> Result<()> {
        if let Some(name) =
            self.confirmation.as_ref().filter(|it| *it != sent.str("confirmation").trim())
        {
            return Err(Failure::invalid(format!("Type “{name}” to confirm.")));
        }
        for field in self.fields.iter().filter(|it| it.is_required && it.applies(values)) {
            if is_empty(&field.typed(&values[field.name])?) {
                return Err(Failure::invalid(format!("“{}” is required.", field.label)));
            }
        }
        Ok(())
    }

    /// Shows what somebody else has changed since the form was opened, unless the person knows it.
    fn conflict(&self, sent: &Value, now: &Value) -> Option<Markup> {
        let (seen, question) = (&sent["seen"], digest(&now.to_string()));
        if self.current.is_none() || seen == now || sent["accepted"] == question {
            return None;
        }
        let merged = self.merged(sent, now);
        let changed = self.fields.iter().filter(|it| seen[it.name] != now[it.name]);
        Some(html! {
            p.note.warn {
                strong { "These settings changed while you were editing them." }
                " Your changes have not been saved."
            }
            div.scrolls tabindex="0" { table {
                thead { tr {
                    @for title in ["Setting", "Original value", "Current value", "After saving"] {
                        th { (title) }
                    }
                } }
                tbody { @for field in changed {
                    tr {
                        td { (field.label) }
                        @for all in [seen, now, &merged] { td { (field.shown(&all[field.name])) } }
                    }
                } }
            } }
            button.primary type="submit" value=(question) { "Merge and save" }
        })
    }

    /// The person's changes on top of what is there now.
    fn merged(&self, sent: &Value, now: &Value) -> Value {
        match self.current {
            Some(_) => merge(&sent["seen"], &sent["values"], now),
            None => sent["values"].clone(),
        }
    }

    /// Shows what an import would change, unless the person has accepted just that.
    async fn dry_run(&self, visit: &Visit, call: &Call, sent: &Value) -> Result<Option<Markup>> {
        let Some(show) = self.review else { return Ok(None) };
        let mut request = call.request()?;
        request.message = request.message.query("turnpike-dry-run", &true.into());
        let answer = call.read(visit.host.send(Some(&visit.login), request).await).await;
        let answer =
            answer.map_err(|it| Failure { message: self.with_labels(&it.message), ..it })?;
        let mut changes: Vec<_> = answer.list("changes").iter().map(Value::to_string).collect();
        changes.sort();
        let question = digest(&json!([call.operation, call.input, changes]).to_string());
        let button = html! { button.primary type="submit" value=(question) { (self.title) } };
        Ok((sent["accepted"] != question).then(|| html! { (show(call, &answer)) (button) }))
    }
}

/// Merges two changes of `base`, member by member. Where both have changed one, `ours` counts.
fn merge(base: &Value, ours: &Value, theirs: &Value) -> Value {
    match (ours, theirs) {
        _ if ours == base => theirs.clone(),
        (Value::Object(one), Value::Object(other)) => {
            let names = one.keys().chain(other.keys().filter(|name| !one.contains_key(*name)));
            let all = names.map(|name| (name, merge(&base[name], &ours[name], &theirs[name])));
            all.filter(|(_, value)| !value.is_null()).collect()
        }
        _ => ours.clone(),
    }
}

/// Makes calls until one fails; returns the members of all inputs and answers, and the last answer.
pub(super) async fn run(visit: &Visit, calls: &[Call]) -> Result<(Value, Value)> {
    let (mut known, mut last) = (json!({}), Value::Null);
    for (number, call) in calls.iter().enumerate() {
        let mut input = call.input.clone();
        if let Some((member, template)) = call.from_earlier {
            input[member] = fill(template, &mut |name| known.text(name)).into();
        }
        last = visit.call(&call.operation, input).await.map_err(|mut failure| {
            if number > 0 {
                let done: Vec<_> = calls[..number].iter().map(Call::name).collect();
                failure.message +=
                    &format!("\n{} failed. Completed steps: {}.", call.name(), done.join(", "));
            }
            failure
        })?;
        // The first of a name counts: an integration's `httpMethod` is not its method's.
        for (name, value) in last.entries("").into_iter().chain(call.input.entries("")) {
            if known[name].is_null() {
                known[name] = value.clone();
            }
        }
    }
    Ok((known, last))
}

//! Renders templates without keeping other requests waiting: what may take long runs on another
//! thread.

use std::borrow::Cow;
use std::cell::RefCell;
use std::collections::HashMap;
use std::pin::pin;
use std::rc::Rc;
use std::sync::Arc;

use bytes::Bytes;
use tokio::sync::{mpsc, oneshot};

use super::offload;
use super::state::{Context, Overrides, Saved, secrets};
use super::transform::content::Content;
use super::transform::templates::{Scope, evaluate};
use crate::message::Refusal;
use turnpike_mapping::brief;
use turnpike_mapping::detached::{Detached, MAX_DETACHED};
use turnpike_mapping::document::Document;
use turnpike_mapping::input::{Parameters, Request};
use turnpike_mapping::query;
use turnpike_mapping::template::Template;
use turnpike_mapping::vtl::{Limits, Value};

/// The limits of a rendering on a listener's thread: about a millisecond. One that fails there
/// starts again on another thread, with the real limits.
const SHORT: Limits = Limits { steps: 10_000, ..Template::LIMITS };

/// Why a template has no output.
pub(super) enum Failure {
    /// The cause, for the log.
    Template(String),
    /// It did not get its turn.
    Refused(Refusal),
}

impl Failure {
    /// The refusal of a request whose `request` or `response` was to be transformed.
    pub(super) fn refusal(self, what: &str) -> Refusal {
        match self {
            Self::Template(cause) => {
                Refusal::configuration(format_args!("Unable to transform {what}: {cause}"))
            }
            Self::Refused(refusal) => refusal,
        }
    }
}

/// Renders a template for the body of a request or of the integration's response, which must be
/// text. `document` is the body as JSON, if it was parsed already.
pub(super) async fn render<'t>(
    template: &'t Arc<Template>,
    content: &Content,
    document: Option<Rc<Document>>,
    context: &Rc<Context>,
    overrides: &mut Option<Overrides>,
) -> Result<Cow<'t, str>, Failure> {
    if !content.is_text {
        let cause = "the body is binary, but the template requires text";
        return Err(Failure::Template(cause.to_owned()));
    }
    match &**template {
        Template::Literal(text) => return Ok(Cow::Borrowed(text)),
        Template::Broken(error) => return Err(Failure::Template(error.to_string())),
        Template::Velocity(_) => {}
    }
    let mut job = Job { template, body: &content.bytes, document };
    if context.secrets.is_some() {
        return Box::pin(job.run_masking(context, overrides)).await.map(Cow::Owned);
    }
    job.run(context, overrides).await.map(Cow::Owned)
}

/// A Velocity template with its body.
struct Job<'a> {
    template: &'a Arc<Template>,
    body: &'a Bytes,
    document: Option<Rc<Document>>,
}

impl Job<'_> {
    async fn run(
        &mut self,
        context: &Rc<Context>,
        overrides: &mut Option<Overrides>,
    ) -> Result<String, Failure> {
        let save =
            |it: &Option<Overrides>| it.as_ref().map_or(Some(Saved::default()), Overrides::save);
        let mut before = None;
        if let Template::Velocity(template) = &**self.template
            && !offload::is_long(self.body)
        {
            // An attempt that is given up must leave no trace.
            before = template.may_change_values().then(|| save(overrides));
            let input = (self.body, self.document.as_ref());
            let attempt = || evaluate(template, input, context, overrides, &SHORT);
            if let Some(Ok(output)) = brief::attempt(attempt) {
                return Ok(output);
            }
        }
        let before = before.unwrap_or_else(|| save(overrides));
        // Nothing has charged it, and the wait may be long.
        self.document = None;
        let (output, after) = Box::pin(self.run_elsewhere(context, before)).await?;
        overrides.get_or_insert_default().restore(after);
        output
    }

    /// Also notes what the template makes of secrets. It can encode or split them, and its output
    /// for masked secrets shows where.
    async fn run_masking(
        &mut self,
        context: &Rc<Context>,
        overrides: &mut Option<Overrides>,
    ) -> Result<String, Failure> {
        let earlier = overrides.as_ref().map(Overrides::values);
        let rendered = self.run(context, overrides).await?;
        let Some(known) = &context.secrets else { return Ok(rendered) };
        let mut others = None;
        let control = self.run(&Rc::new(secrets::masked(context)), &mut others).await;
        known.add_derived(&rendered, &control.unwrap_or_default());
        let others = others.unwrap_or_default().values();
        let is_new = |it: &(String, String)| !earlier.iter().flatten().any(|old| old == it);
        for (name, value) in overrides.iter().flat_map(Overrides::values).filter(is_new) {
            let control = others.iter().find(|(other, _)| *other == name);
            let control = control.map_or("", |(_, value)| value);
            known.add_derived(&value, control);
            known.add_derived(&query::encoded(&value), &query::encoded(control));
        }
        Ok(rendered)
    }

    /// Renders on another thread, and answers its questions about `$context` meanwhile. Returns the
    /// output and the new overrides.
    async fn run_elsewhere(
        &self,
        context: &Rc<Context>,
        before: Option<Saved>,
    ) -> Result<(Result<String, Failure>, Saved), Failure> {
        let too_large =
            || Failure::Template(format!("the overrides have more than {MAX_DETACHED} values"));
        let before = before.ok_or_else(too_large)?;
        let (questions, mut asked) = mpsc::channel::<Question>(1);
        let remote = Remote {
            parameters: Parameters::clone(&Rc::clone(context).parameters()),
            variables: Detached::new(&context.stage_variables()),
            names: context.names(),
            questions,
            answers: RefCell::default(),
        };
        let (template, body) = (Arc::clone(self.template), self.body.clone());
        let work = move || {
            let Template::Velocity(template) = &*template else { return None };
            let (written, scope) = (Overrides::default(), Rc::new(remote));
            written.restore(before);
            let overrides = &mut Some(written.clone());
            let output = evaluate(template, (&body, None), &scope, overrides, &Template::LIMITS);
            Some((output.map_err(|error| error.to_string()), written.save()?))
        };
        let mut running = pin!(offload::parse(context, self.body.len(), work));
        loop {
            tokio::select! {
                ended = &mut running => {
                    let (output, after) = ended.map_err(Failure::Refused)?.ok_or_else(too_large)?;
                    return Ok((output.map_err(Failure::Template), after));
                }
                Some((name, answer)) = asked.recv() => {
                    let _ = answer.send(Detached::new(&context.member(&name)));
                }
            }
        }
    }
}

/// The name of a member of `$context`, and where its value is expected.
type Question = (String, oneshot::Sender<Option<Detached>>);

/// A request as another thread sees it. A [`Context`] can't leave its thread.
struct Remote {
    parameters: Parameters,
    variables: Option<Detached>,
    names: Vec<&'static str>,
    questions: mpsc::Sender<Question>,
    /// There is at most one for each step of the template.
    answers: RefCell<HashMap<String, Option<Detached>>>,
}

impl Scope for Rc<Remote> {
    fn request(&self) -> Rc<dyn Request> {
        Rc::new(self.parameters.clone())
    }

    fn stage_variables(&self) -> Value {
        self.variables.as_ref().map_or(Value::Null, Detached::value)
    }

    fn names(&self) -> Vec<&'static str> {
        self.names.clone()
    }

    fn member(&self, name: &str) -> Value {
        let ask = || {
            let (answer, answered) = oneshot::channel();
            self.questions.blocking_send((name.to_owned(), answer)).ok()?;
            answered.blocking_recv().ok()?
        };
        let mut answers = self.answers.borrow_mut();
        let answer = answers.entry(name.to_owned()).or_insert_with(ask);
        answer.as_ref().map_or(Value::Null, Detached::value)
    }
}

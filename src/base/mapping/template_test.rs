//! Test renderings of templates, with input described in JSON and a trace of the steps.

use std::ops::ControlFlow;
use std::rc::Rc;

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use serde_json::{Map as Members, Value as Json};

use super::input::{Input, Parameters};
use super::template::Template as Compiled;
use super::util::Util;
use super::vtl::{Error, Map, Style, Template, Traced, Value, What};
use turnpike_model::work::Meter;

/// The input of a test rendering.
#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default, deny_unknown_fields)]
pub struct TestInput {
    /// The body that `$input` reads.
    pub body: String,
    /// `$context`.
    pub context: Members<String, Json>,
    /// The result of `$input.params()`: `path`, `querystring` and `header`, each with names and
    /// values.
    pub parameters: Members<String, Json>,
    /// `$stageVariables`.
    pub stage_variables: Members<String, Json>,
    /// Additional variables by name.
    pub variables: Members<String, Json>,
}

/// A step of the rendering.
#[derive(Debug, PartialEq, Eq, Serialize)]
pub struct Step {
    /// Line number, starting at 1.
    pub line: usize,
    /// Column in characters, starting at 1.
    pub column: usize,
    /// `shows`, `sets`, `asks` or `takes`.
    pub what: &'static str,
    /// The value, cut off after 1 KiB.
    pub value: String,
}

/// The parameters are invalid.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum Malformed {
    /// A member other than `path`, `querystring` and `header`.
    #[error("there are no parameters of {0}; there may be some of path, querystring and header")]
    Place(String),
    /// A member that is no object.
    #[error("the parameters of {0} are no object")]
    NoObject(String),
}

impl TestInput {
    /// The template's variables, by name.
    pub fn variables(&self) -> Result<Vec<(&str, Value)>, Malformed> {
        let body = Bytes::from(self.body.clone());
        let object = |members: &Members<String, Json>| plain(&Json::Object(members.clone()));
        let mut variables = vec![
            ("input", Input::value(body, None, Rc::new(self.parameters()?))),
            ("util", Util::value()),
            ("context", object(&self.context)),
            ("stageVariables", object(&self.stage_variables)),
        ];
        variables.extend(self.variables.iter().map(|(name, value)| (name.as_str(), plain(value))));
        Ok(variables)
    }

    fn parameters(&self) -> Result<Parameters, Malformed> {
        let mut parameters = Parameters::default();
        for (place, values) in &self.parameters {
            let pairs = match place.as_str() {
                "path" => &mut parameters.path,
                "querystring" => &mut parameters.querystring,
                "header" => &mut parameters.header,
                other => return Err(Malformed::Place(other.to_owned())),
            };
            for (name, value) in
                values.as_object().ok_or_else(|| Malformed::NoObject(place.clone()))?
            {
                let value = value.as_str().map_or_else(|| value.to_string(), str::to_owned);
                pairs.push((name.clone(), value));
            }
        }
        Ok(parameters)
    }
}

/// Renders a template as a request would, passing each step to `on_step` if it is set, until that
/// returns `Break` or the work budget is exhausted.
pub fn render(
    source: &str,
    variables: &[(&str, Value)],
    mut on_step: Option<&mut dyn FnMut(Step) -> ControlFlow<()>>,
) -> Result<String, Error> {
    let template = Template::parse(source)?;
    match &mut on_step {
        None => template.render(variables, &Compiled::LIMITS),
        Some(on_step) => Meter::default().run(|| {
            template
                .render_traced(variables, &Compiled::LIMITS, &mut |step| on_step(Step::from(step)))
        }),
    }
}

impl From<Traced<'_>> for Step {
    fn from(traced: Traced<'_>) -> Self {
        let what = match traced.what {
            What::Shown => "shows",
            What::Set => "sets",
            What::Condition => "asks",
            What::Item => "takes",
        };
        Self { line: traced.line, column: traced.column, what, value: traced.value.to_owned() }
    }
}

/// Converts a value; its lists and maps render as Java's do.
fn plain(json: &Json) -> Value {
    match json {
        Json::Array(items) => Value::list(items.iter().map(plain).collect(), Style::Java),
        Json::Object(members) => {
            let entries = members.iter().map(|(name, value)| (name.as_str().into(), plain(value)));
            Value::Map(Map::new(entries, Style::Java))
        }
        Json::Null | Json::Bool(_) | Json::Number(_) | Json::String(_) => Value::from(json),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_template_sees_what_is_described() {
        let trial: TestInput = serde_json::from_str(
            r#"{"body": "{\"a\": 1}", "context": {"stage": "s"}, "parameters": {"path": {"id": 7}},
                "stageVariables": {"v": "w"}, "variables": {"x": [1]}}"#,
        )
        .expect("a trial");
        let variables = trial.variables().expect("variables");
        let template =
            "$input.path('$.a') $context.stage $input.params('id') $stageVariables.v $x[0]";
        assert_eq!(render(template, &variables, None).as_deref(), Ok("1 s 7 w 1"));
        let mut steps = Vec::new();
        let mut two = |step| {
            steps.push(step);
            if steps.len() < 2 { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
        };
        let rendered = render("#set($a = 2)$a$a", &variables, Some(&mut two));
        assert_eq!(rendered.as_deref(), Ok("22"));
        let step = |column, what| Step { line: 1, column, what, value: "2".to_owned() };
        assert_eq!(steps, [step(6, "sets"), step(13, "shows")]);
    }

    #[test]
    fn parameters_that_are_none_are_refused() {
        for (parameters, expected) in [
            (r#"{"cookie": {}}"#, Malformed::Place("cookie".to_owned())),
            (r#"{"path": []}"#, Malformed::NoObject("path".to_owned())),
        ] {
            let trial = TestInput {
                parameters: serde_json::from_str(parameters).expect("JSON"),
                ..TestInput::default()
            };
            assert_eq!(trial.variables().err(), Some(expected));
        }
    }
}

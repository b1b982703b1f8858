//! `turnpike template`: mapping templates, tried out without a node.

use std::io::Read;
use std::ops::ControlFlow;
use std::path::{Path, PathBuf};

use anyhow::{Context, anyhow};
use clap::{Args, Subcommand};
use serde::de::IgnoredAny;
use serde_json::{Map as Members, Value as Json};

use super::output;
use turnpike_control::text_file;
use turnpike_mapping::template_test::{self, Step, TestInput};
use turnpike_mapping::vtl::Error;

/// Maximum number of characters shown before an error in a long line of a template, and behind it.
const SHOWN: usize = 60;

/// Test a mapping template.
#[derive(Args)]
pub(super) struct Arguments {
    #[command(subcommand)]
    command: Sub,
}

#[derive(Subcommand)]
enum Sub {
    /// Render a template as an integration would and print the result, without a running node.
    Eval(Eval),
}

#[derive(Args)]
struct Eval {
    /// Template file, or `-` for standard input.
    template: PathBuf,
    /// File that contains the body for `$input`.
    #[arg(long, value_name = "FILE")]
    input: Option<PathBuf>,
    /// JSON file that contains `$context`.
    #[arg(long, value_name = "FILE")]
    context: Option<PathBuf>,
    /// JSON file that contains the result of `$input.params()`: the objects path, querystring and
    /// header, each mapping names to values.
    #[arg(long, value_name = "FILE")]
    parameters: Option<PathBuf>,
    /// Value of `$stageVariables`, such as {"name": "value"}.
    #[arg(long, value_name = "JSON")]
    stage_variables: Option<String>,
    /// JSON file that maps the names of additional variables to their values.
    #[arg(long, value_name = "FILE")]
    variables: Option<PathBuf>,
    /// Print each evaluation step and its value to standard error, before the output.
    #[arg(long)]
    trace: bool,
}

pub(super) fn run(arguments: &Arguments) -> anyhow::Result<()> {
    let Sub::Eval(arguments) = &arguments.command;
    let source = read(&arguments.template)?;
    let input = test_input(arguments)?;
    let variables = input.variables().context("--parameters")?;
    let mut trace = |step: Step| {
        show(&step);
        ControlFlow::Continue(())
    };
    let on_step = if arguments.trace { Some(&mut trace as _) } else { None };
    let rendered = template_test::render(&source, &variables, on_step);
    output::document(&rendered.map_err(|error| anyhow!(pointed_at(&source, &error)))?);
    Ok(())
}

/// One step of a rendering, for people.
fn show(step: &Step) {
    let place = format!("{}:{}", step.line, step.column);
    output::mention(format!("{place:<8} {:<6} {}", step.what, step.value.escape_debug()));
}

/// What the template sees.
fn test_input(arguments: &Eval) -> anyhow::Result<TestInput> {
    let object =
        |file: &Option<PathBuf>| file.as_deref().map_or_else(|| Ok(Members::new()), object_of);
    Ok(TestInput {
        body: arguments.input.as_deref().map(body).transpose()?.unwrap_or_default(),
        context: object(&arguments.context)?,
        parameters: object(&arguments.parameters)?,
        stage_variables: match &arguments.stage_variables {
            Some(text) => members(text).context("--stage-variables")?,
            None => Members::new(),
        },
        variables: object(&arguments.variables)?,
    })
}

fn object_of(file: &Path) -> anyhow::Result<Members<String, Json>> {
    members(&read(file)?).with_context(|| file.display().to_string())
}

fn members(text: &str) -> anyhow::Result<Members<String, Json>> {
    serde_json::from_str(text).context("expected a JSON object")
}

/// The body of a request. What a template can't read of it is told, as the output alone would not
/// show it.
fn body(file: &Path) -> anyhow::Result<String> {
    let bytes = bytes(file)?;
    let name = file.display();
    let text = match text_file::decode(&bytes) {
        Ok(text) => text.into_owned(),
        Err(why) => {
            output::mention(format!("{name} was only partly decoded: {why}"));
            return Ok(String::from_utf8_lossy(&bytes).into_owned());
        }
    };
    let is_meant_as_json = text.trim_start().starts_with(['{', '['])
        || file.extension().is_some_and(|ending| ending.eq_ignore_ascii_case("json"));
    if is_meant_as_json && let Err(error) = serde_json::from_str::<IgnoredAny>(&text) {
        output::mention(format!("{name} is not valid JSON, so it has no fields: {error}"));
    }
    Ok(text)
}

fn read(file: &Path) -> anyhow::Result<String> {
    let bytes = bytes(file)?;
    let text = text_file::decode(&bytes);
    Ok(text.with_context(|| format!("can't read {}", file.display()))?.into_owned())
}

fn bytes(file: &Path) -> anyhow::Result<Vec<u8>> {
    if file.as_os_str() == "-" {
        let mut bytes = Vec::new();
        std::io::stdin().read_to_end(&mut bytes).context("can't read standard input")?;
        return Ok(bytes);
    }
    std::fs::read(file).with_context(|| format!("can't read {}", file.display()))
}

/// An error, with the line of the template that it is in and a caret below the place.
fn pointed_at(source: &str, error: &Error) -> String {
    let line = source.split('\n').nth(error.line - 1).unwrap_or_default().trim_end_matches('\r');
    let start = error.column.saturating_sub(SHOWN + 1);
    let shown: String =
        line.chars().skip(start).take(2 * SHOWN).map(|c| if c == '\t' { ' ' } else { c }).collect();
    let caret = format!("{:>1$}", '^', error.column - start);
    format!("{error}\n{shown}\n{caret}")
}

#[cfg(test)]
mod tests {
    use super::*;
    use turnpike_mapping::vtl::Template;

    #[test]
    fn errors_point_at_their_place() {
        let long = format!("{}#if($x{}", "a".repeat(200), "b".repeat(200));
        for (source, expected) in [
            (
                "a\n\t#set($x = )\nb",
                "expected a value (line 2, column 12)\n #set($x = )\n           ^".to_owned(),
            ),
            ("é#end", {
                let message = "this directive has no matching opening directive (line 1, column 6)";
                format!("{message}\né#end\n     ^")
            }),
            (long.as_str(), {
                let shown = "b".repeat(60);
                format!("expected `)` (line 1, column 407)\n{shown}\n{:>61}", '^')
            }),
        ] {
            let error = Template::parse(source).expect_err("no template");
            assert_eq!(pointed_at(source, &error), expected);
        }
    }
}

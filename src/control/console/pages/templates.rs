//! The debugger of mapping templates.

use super::prelude::*;

const EVALUATE: &str = "turnpike TestTemplate POST /_turnpike/templates/eval";
/// Number of characters that are shown on each side of an error.
const AROUND: usize = 24;

/// The heading of the sample inputs that few templates read.
const MORE: &str = "Sample parameters, variables and context";

const SAMPLE: &str = r##"#set($pets = $input.path('$.pets'))
{
  "count": $pets.size(),
  "names": [#foreach($pet in $pets)"$pet.name"#if($foreach.hasNext), #end#end]
}"##;

/// The debugger alone, for a template that belongs to no method.
pub(super) async fn show(visit: &Visit) -> Result<Page<'_>> {
    let mut page = Page::new(visit, "Template debugger");
    let command = "turnpike template eval template.vtl --input body.json --trace;";
    let form = debugger(&format!("{EVALUATE} | {command}")).reading().show(|_, _| html! {});
    page.inline("Test a mapping template", form);
    Ok(page)
}

/// A form with the field `template`, which is rendered while it is typed.
pub(super) fn debugger(operation: &str) -> Form {
    Form::new("template", "Render", operation)
        .with(json!({"trace": true, "template": ""}))
        .fields(vec![
            Document.of("template", "Template").written_in("vtl").preset(SAMPLE),
            Code.of("body", "Sample body")
                .preset(r#"{"pets": [{"name": "Rex"}, {"name": "Tom"}]}"#),
            Pairs.of("parameters/path", "Sample path parameters").folded(MORE),
            Pairs.of("parameters/querystring", "Sample query").folded(MORE),
            Pairs.of("parameters/header", "Sample headers").folded(MORE),
            Pairs.of("stageVariables", "Sample stage variables").folded(MORE),
            Object.of("context", "Sample $context").hint("A JSON object.").folded(MORE),
        ])
        .trial(EVALUATE, rendered)
}

fn rendered(call: &Call, answer: &Value) -> Markup {
    let (error, steps) = (&answer["error"], answer.list("steps"));
    html! {
        h3 { "Output" }
        @if error.is_null() { (view::block(answer.str("output"))) } @else {
            p.note.bad { (place(error)) " " (text::clipped(error.str("message"), 1000)) }
            pre.caret tabindex="0" { (caret(call.input.str("template"), error)) }
        }
        @if !steps.is_empty() {
            h3 { "Steps" }
            ol.steps.traced aria-live="off" { @for step in steps {
                li { (place(step)) " " (step.str("what")) " " code { (short(step.str("value"))) } }
            } }
        }
    }
}

/// A button that puts the cursor where something has happened.
fn place(at: &Value) -> Markup {
    let (line, column) = (at.text("line"), at.text("column"));
    html! {
        button.small type="button" data-line=(line) data-column=(column) {
            "Line " (line) ":" (column)
        }
    }
}

/// The line of an error, with a caret below its column.
fn caret(template: &str, error: &Value) -> String {
    let [line, column] =
        ["line", "column"].map(|name| (error.number(name) as usize).saturating_sub(1));
    let chars = template.lines().nth(line).unwrap_or_default().chars();
    let shown: String = chars.skip(column.saturating_sub(AROUND)).take(2 * AROUND).collect();
    format!("{}\n{}^", shown.replace('\t', " "), " ".repeat(column.min(AROUND)))
}

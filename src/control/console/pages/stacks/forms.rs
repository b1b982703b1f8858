//! The forms that create, update and delete stacks.

use super::{is_in_progress, operation, tabs};
use crate::pages::prelude::*;

/// The value that the control plane shows for a `NoEcho` parameter.
const MASK: &str = "****";
const EVENTS: &str = "/stacks/{StackName}/events";
const SAMPLE: &str = "Parameters:
  Backend:
    Type: String
    Default: http://127.0.0.1:8080
Resources:
  Api:
    Type: AWS::ApiGatewayV2::Api
    Properties:
      Name: !Ref AWS::StackName
      ProtocolType: HTTP
      Target: !Ref Backend
";

/// The actions that only some statuses allow: the statuses, the title and the operation.
const RECOVERIES: [(&str, &str, &str); 3] = [
    ("UPDATE_IN_PROGRESS", "Cancel update", "CancelUpdateStack"),
    ("UPDATE_ROLLBACK_FAILED", "Continue rollback", "ContinueUpdateRollback"),
    ("CREATE_FAILED|UPDATE_FAILED", "Roll back", "RollbackStack"),
];

/// The form that creates a stack.
pub(super) fn creation() -> Form {
    let form = Form::new("create", "Create stack", "cloudformation CreateStack")
        .fields(vec![Line.of("StackName", "Stack name").required()]);
    let keep = Flag.of("DisableRollback", "Keep created resources if the stack fails");
    with_template(form, SAMPLE, &Value::Null)
        .fields(vec![keep])
        .reporting("Stack creation started.")
        .then(EVENTS)
}

/// Adds the fields of a new version of a stack. The template is read only while the form is open.
pub(super) async fn revision(visit: &Visit, form: Form, stack: &Value) -> Form {
    let template = match visit.query("do") == form.id {
        true => tabs::original_template(visit).await.unwrap_or_default(),
        false => String::new(),
    };
    with_template(form, &template, stack)
}

fn with_template(form: Form, template: &str, stack: &Value) -> Form {
    let pair = |it: &Value| (it.text("ParameterKey"), it.text("ParameterValue"));
    let current: Value = stack.list("Parameters").iter().map(pair).collect();
    let hint = match stack {
        Value::Null => "Omitted parameters get their defaults.",
        _ => "Omitted parameters get their defaults. Leave **** to keep a secret value.",
    };
    let fields = vec![
        Document
            .of("TemplateBody", "Template")
            .required()
            .written_in("yaml")
            .hint("CloudFormation or SAM, in YAML or JSON.")
            .preset(template),
        Pairs.of("Parameters", "Parameters").hint(hint).preset(current.clone()),
        Flag.of("Capabilities", "Allow IAM resources and transforms")
            .hint("The template can then create or change users, roles and policies.")
            .preset(stack["Capabilities"].is_array()),
    ];
    form.fields(fields).trial("cloudformation ValidateTemplate", summary).plan(move |mut call| {
        let parameter = |(name, value): (&String, &Value)| match is_kept(&current[name], value) {
            true => json!({"ParameterKey": name, "UsePreviousValue": true}),
            false => json!({"ParameterKey": name, "ParameterValue": value}),
        };
        let given = take(&mut call.input, "Parameters");
        if !given.is_null() {
            call.input["Parameters"] = given.entries("").into_iter().map(parameter).collect();
        }
        if take(&mut call.input, "Capabilities") == true {
            call.input["Capabilities"] = json!(["CAPABILITY_NAMED_IAM", "CAPABILITY_AUTO_EXPAND"]);
        }
        Ok(vec![call])
    })
}

/// Whether the user left a value unchanged that the form cannot send back exactly. Secrets are
/// masked, and browsers convert line endings.
fn is_kept(current: &Value, given: &Value) -> bool {
    let current = current.str("");
    let shown = current.replace("\r\n", "\n").replace('\r', "\n");
    (current == MASK || shown != current) && given.str("") == shown
}

/// The parameters and capabilities that a valid template needs.
fn summary(_: &Call, template: &Value) -> Markup {
    let parameters = template.list("Parameters");
    html! {
        p.note.good { "The template's syntax is valid." }
        @if template["Capabilities"].is_array() {
            p.note.warn { "This template requires “Allow IAM resources and transforms”." }
        }
        @if !parameters.is_empty() {
            h2 { "Parameters of this template" }
            ul.entries { @for it in parameters { li {
                strong { (short(it.str("ParameterKey"))) } " "
                @match it["DefaultValue"].as_str() {
                    None => "is required",
                    Some(_) if it["NoEcho"] == true => "has a secret default",
                    Some(default) => { "defaults to “" (text::clipped(default, view::SHORT)) "”" }
                }
                small { (view::sentence(&it["Description"])) }
            } } }
        }
    }
}

/// Adds the actions that the stack's status allows.
pub(super) async fn add_actions(page: &mut Page<'_>, stack: &Value) {
    let (name, status) = (stack.str("StackName"), stack.str("StackStatus"));
    if status == "DELETE_COMPLETE" {
        return;
    }
    for (statuses, title, action) in RECOVERIES {
        if statuses.split('|').any(|it| it == status) {
            let form = Form::new(action, title, &operation(action)).confirm(name);
            let form = form.about("Returns the stack to its last stable state.");
            page.action(form.reporting("Rollback started.").then(EVENTS));
        }
    }
    // After the deletion, only the stack's ID leads to its events.
    let delete = Form::delete("stack", name, &operation("DeleteStack"))
        .about("Deletes the stack and its resources, except those with a DeletionPolicy of Retain.")
        .with(json!({"StackName": stack["StackId"]}));
    page.action(delete.reporting("Stack deletion started.").then(EVENTS));
    if !is_in_progress(stack) && status != "ROLLBACK_COMPLETE" {
        let update = Form::new("update", "Update stack", &operation("UpdateStack"))
            .about("Applies the changes immediately. To preview them, create a change set.");
        let update = revision(page.visit, update, stack).await;
        page.primary(update.reporting("Stack update started.").then(EVENTS));
    }
}

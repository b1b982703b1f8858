//! `AWS::Lambda::Permission`: a statement of a function's policy.

use serde_json::{Value, json};

use super::{call, require_functions};
use crate::Stacks;
use crate::client::Request;
use crate::handler::{Declared, Handler, Step};
use crate::resources::services::properties::{item_with, merged};
use crate::template::text;
use turnpike_control::wire::Error;

/// Services that invoke functions at AWS, and for which stacks create no bridge.
const UNBRIDGED: &str = "appsync bedrock cognito-idp config iot lex lexv2 logs secretsmanager ses";

pub(crate) struct Permission;

impl Handler for Permission {
    const NAME: &str = "AWS::Lambda::Permission";
    const PROPERTIES: &str = "Action!^ EventSourceToken^ FunctionName!^ FunctionUrlAuthType^ \
        InvokedViaFunctionUrl^:bool Principal!^ PrincipalOrgID^ SourceAccount^ SourceArn^";
    const ATTRIBUTES: &str = "Id";

    fn check(stacks: &Stacks, declared: &Declared<'_>) -> Result<(), Error> {
        require_functions(stacks, declared)
    }

    fn warnings(stacks: &Stacks, declared: &Declared<'_>) -> Vec<String> {
        let service = text(&declared.properties["Principal"]).split('.').next().unwrap_or_default();
        let found = UNBRIDGED.split_whitespace().find(|known| *known == service);
        // A user pool warns about the triggers that do not run.
        let found = found.filter(|it| *it != "cognito-idp" || !stacks.control.settings.forwards);
        let warning = |it| {
            format!("The service {it} runs outside the cluster and cannot invoke this function.")
        };
        found.map(warning).into_iter().collect()
    }

    async fn create(step: &Step<'_>) -> Result<(), Error> {
        let id = step.generated_name(100);
        let input = merged(json!({"StatementId": id}), &step.properties);
        change(step, call("POST", step.text("FunctionName"), "/policy").json(&input)).await?;
        step.set("Id", id.as_str());
        step.made(id);
        Ok(())
    }

    async fn delete(step: &Step<'_>) -> Result<(), Error> {
        change(step, call("DELETE", step.text("FunctionName"), &format!("/policy/{}", step.id())))
            .await
    }

    async fn read(step: &Step<'_>) -> Result<Option<Value>, Error> {
        let found = step.read(call("GET", step.text("FunctionName"), "/policy")).await?;
        let policy: Value = serde_json::from_str(text(&found["Policy"])).unwrap_or_default();
        let statement = item_with(&policy["Statement"], "Sid", &step.id())?;
        Ok(Some(json!({
            "Action": statement["Action"],
            "SourceAccount": statement["Condition"]["StringEquals"]["AWS:SourceAccount"],
            "SourceArn": statement["Condition"]["ArnLike"]["AWS:SourceArn"],
        })))
    }
}

/// A function's statements are one document, and templates have one for each of its routes.
async fn change(step: &Step<'_>, request: Request) -> Result<(), Error> {
    let _turn = step.context.stacks.turns.take(step.text("FunctionName")).await;
    step.change(request).await
}

//! `AWS::CloudFormation::Macro`: a name under which templates can call a function as a transform.

use serde_json::Value;

use crate::Stacks;
use crate::handler::{Declared, Handler, Step};
use crate::macros::Macro;
use turnpike_catalog::{Edit, keys};
use turnpike_control::wire::Error;

pub(super) struct TemplateMacro;

impl Handler for TemplateMacro {
    const NAME: &str = "AWS::CloudFormation::Macro";
    const PROPERTIES: &str = "Description FunctionName! LogGroupName LogRoleARN Name!^";
    const ATTRIBUTES: &str = "Id";

    fn warnings(_: &Stacks, declared: &Declared<'_>) -> Vec<String> {
        let warning =
            "Turnpike ignores LogGroupName: the call that uses a macro returns its errors.";
        declared.properties.get("LogGroupName").map(|_| warning.to_owned()).into_iter().collect()
    }

    async fn create(step: &Step<'_>) -> Result<(), Error> {
        let name = step.text("Name");
        Macro::check_name(name)?;
        let (key, new) = (keys::stack_macros().key(name), declared(step));
        match step.context.stacks.store.get::<Macro>(&key)? {
            None => step.context.commit(Edit::new().create(&key, &new)).await?,
            Some(found) if found.value.step == new.step => {}
            Some(_) => return Err(Error::conflict(format!("The macro {name} already exists."))),
        }
        step.made(name);
        step.set("Id", name);
        Ok(())
    }

    async fn update(step: &Step<'_>, _: &Value) -> Result<(), Error> {
        let key = keys::stack_macros().key(&step.id());
        step.context.commit(Edit::new().put(&key, &declared(step))).await
    }

    async fn delete(step: &Step<'_>) -> Result<(), Error> {
        let key = keys::stack_macros::<Macro>().key(&step.id());
        step.context.commit(Edit::new().discard(&key)).await
    }
}

fn declared(step: &Step<'_>) -> Macro {
    Macro { function: step.text("FunctionName").to_owned(), step: step.token("macro") }
}

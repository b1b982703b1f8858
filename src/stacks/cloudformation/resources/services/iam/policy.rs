//! `AWS::IAM::Policy`: an inline policy of several users, groups and roles.

use serde_json::{Value, json};

use super::holder::Holder;
use crate::Stacks;
use crate::handler::{Declared, Handler, Step};
use crate::resources::services::calls::{Part, converge};
use crate::resources::services::properties::{exists_already, refusal};
use crate::stack::Status;
use turnpike_control::wire::Error;

pub(crate) struct Policy;

impl Handler for Policy {
    const NAME: &str = "AWS::IAM::Policy";
    const PROPERTIES: &str = "Groups:[text] PolicyDocument!:json PolicyName! Roles:[text] \
        Users:[text]";
    const ATTRIBUTES: &str = "Id";

    fn check(_: &Stacks, declared: &Declared<'_>) -> Result<(), Error> {
        match Holder::named_in(declared.properties).is_empty() {
            true => {
                Err(refusal(declared, "at least one of [Groups,Roles,Users] must be non-empty"))
            }
            false => Ok(()),
        }
    }

    async fn create(step: &Step<'_>) -> Result<(), Error> {
        let id = step.generated_name(32);
        step.set("Id", id.as_str());
        create(step, id).await
    }

    async fn update(step: &Step<'_>, old: &Value) -> Result<(), Error> {
        let new = &step.properties;
        let mut before = Vec::new();
        if step.context.stack.status == Status::UpdateRollbackInProgress {
            // The update may have failed because somebody else's policy has that name.
            for holder in Holder::named_in(old) {
                if has(new, &holder, old)
                    || document_at_first(step, &holder, old).await? == old["PolicyDocument"]
                {
                    before.push(holder.inline(old));
                }
            }
        } else {
            refuse_taken(step, old).await?;
            before = parts(step, old);
        }
        converge(step, before, parts(step, new)).await
    }

    async fn delete(step: &Step<'_>) -> Result<(), Error> {
        converge(step, parts(step, &step.properties), Vec::new()).await
    }

    async fn read(step: &Step<'_>) -> Result<Option<Value>, Error> {
        let mut document = step.properties["PolicyDocument"].clone();
        for holder in Holder::named_in(&step.properties) {
            let found = holder.read_inline(step, &step.properties).await?;
            if found != step.properties["PolicyDocument"] {
                document = found;
            }
        }
        Ok(Some(json!({"PolicyDocument": document})))
    }
}

/// Puts the policy wherever its properties say, unless there is one of that name.
pub(super) async fn create(step: &Step<'_>, id: String) -> Result<(), Error> {
    refuse_taken(step, &Value::Null).await?;
    for part in parts(step, &step.properties) {
        converge(step, Vec::new(), vec![part]).await?;
        step.made(&id);
    }
    Ok(())
}

fn parts(_: &Step<'_>, properties: &Value) -> Vec<Part> {
    Holder::named_in(properties).iter().map(|holder| holder.inline(properties)).collect()
}

/// Whether these properties give a holder a policy with the name that `policy` has.
fn has(properties: &Value, holder: &Holder, policy: &Value) -> bool {
    properties["PolicyName"] == policy["PolicyName"]
        && Holder::named_in(properties).contains(holder)
}

/// An update takes over an equal policy: a failed attempt may have left it.
async fn refuse_taken(step: &Step<'_>, old: &Value) -> Result<(), Error> {
    let new = &step.properties;
    for holder in Holder::named_in(new).iter().filter(|holder| !has(old, holder, new)) {
        let found = document_at_first(step, holder, new).await?;
        if !found.is_null() && (old.is_null() || found != new["PolicyDocument"]) {
            let name = format!("{}|{}", step.text("PolicyName"), holder.name);
            return Err(exists_already(step, &name));
        }
    }
    Ok(())
}

/// Null if there was none when the step began, or if the names are invalid.
async fn document_at_first(
    step: &Step<'_>,
    holder: &Holder,
    policy: &Value,
) -> Result<Value, Error> {
    let find = async || match holder.read_inline(step, policy).await {
        Err(Error::Told { status: 400 | 404, .. }) => Ok(Value::Null),
        found => found,
    };
    step.remember(&format!("{holder:?}"), find).await
}

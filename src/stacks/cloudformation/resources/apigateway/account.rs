//! `AWS::ApiGateway::Account`: a setting that all stacks share. Only a rollback takes it back.

use serde_json::Value;

use super::entity::{Entity, Kind, Update, is_undone};
use crate::client::Request;
use crate::handler::Step;
use turnpike_control::wire::Error;

/// Maximum length of its generated ID.
const MAX_ID: usize = 64;

pub(super) struct Account;

impl Entity for Account {
    const KIND: &Kind = &Kind {
        name: "AWS::ApiGateway::Account",
        properties: "CloudWatchRoleArn",
        attributes: "Id",
        path: "/account",
        renamed: &[("CloudWatchRoleArn", "cloudwatchRoleArn")],
        update: Update::Replace("cloudwatchRoleArn"),
        ..Kind::USUAL
    };

    async fn make(step: &Step<'_>) -> Result<(), Error> {
        step.set("Before", step.remember("before", async || Self::get(step).await).await?);
        Self::change(step, &Value::Null).await?;
        Self::KIND.made(step, &step.generated_name(MAX_ID)).await
    }

    async fn change(step: &Step<'_>, old: &Value) -> Result<(), Error> {
        let kind = Self::KIND;
        kind.apply(step, kind.path, &kind.members(old), &kind.members(&step.properties)).await
    }

    async fn remove(step: &Step<'_>) -> Result<(), Error> {
        if !is_undone(step) {
            return Ok(());
        }
        let now = Self::get(step).await?;
        if now["cloudwatchRoleArn"] != step.properties["CloudWatchRoleArn"] {
            return Ok(());
        }
        Self::KIND.apply(step, Self::KIND.path, &now, &step.attribute("Before")).await
    }

    async fn get(step: &Step<'_>) -> Result<Value, Error> {
        step.read(Request::new("GET", Self::KIND.path)).await
    }
}

//! `AWS::ApiGateway::GatewayResponse`. As at AWS, its creation overwrites the response of its type.

use serde_json::Value;

use super::entity::{Entity, Kind, Update, is_undone};
use crate::handler::Step;
use turnpike_control::wire::{Error, if_found};

pub(super) struct GatewayResponse;

impl Entity for GatewayResponse {
    const KIND: &Kind = &Kind {
        name: "AWS::ApiGateway::GatewayResponse",
        properties: "ResponseParameters:<text> ResponseTemplates:<text> ResponseType!^ RestApiId!^
            StatusCode",
        attributes: "Id",
        path: "/restapis/{RestApiId}/gatewayresponses",
        id: "{RestApiId}:{Key}",
        update: Update::Put,
        ..Kind::USUAL
    };
    const OVERWRITES: bool = true;

    async fn make(step: &Step<'_>) -> Result<(), Error> {
        let kind = step.text("ResponseType");
        step.set("Key", kind);
        let find = async || Ok(if_found(Self::get(step).await)?.unwrap_or_default());
        step.set("Before", step.remember("before", find).await?);
        Self::KIND.update(step, &Value::Null).await?;
        Self::KIND.made(step, kind).await
    }

    async fn remove(step: &Step<'_>) -> Result<(), Error> {
        let (kind, before) = (Self::KIND, step.attribute("Before"));
        match before.is_object() && is_undone(step) {
            true => kind.apply(step, &kind.place(step), &Value::Null, &before).await,
            false => kind.delete(step).await,
        }
    }

    /// A response that is the default counts as missing.
    async fn get(step: &Step<'_>) -> Result<Value, Error> {
        let found =
            Some(Self::KIND.get(step).await?).filter(|found| found["defaultResponse"] != true);
        found.ok_or_else(|| Error::not_found("Gateway response type not defined on api"))
    }
}

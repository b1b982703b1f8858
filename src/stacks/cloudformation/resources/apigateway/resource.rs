//! `AWS::ApiGateway::Resource`.

use super::entity::{Entity, Kind, path_of};
use crate::client::Request;
use crate::handler::Step;
use turnpike_control::wire::Error;

pub(super) struct Resource;

impl Entity for Resource {
    const KIND: &Kind = &Kind {
        name: "AWS::ApiGateway::Resource",
        properties: "ParentId!^ PathPart!^ RestApiId!^",
        attributes: "ResourceId",
        path: "/restapis/{RestApiId}/resources",
        ..Kind::USUAL
    };

    async fn make(step: &Step<'_>) -> Result<(), Error> {
        let request =
            Request::new("POST", path_of(step, "/restapis/{RestApiId}/resources/{ParentId}"));
        let id =
            step.create(request.json(&Self::KIND.members(&step.properties)), "resources").await?;
        Self::KIND.made(step, &id).await
    }
}

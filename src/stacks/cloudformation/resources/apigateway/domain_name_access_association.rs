//! `AWS::ApiGateway::DomainNameAccessAssociation`. Its tags change in place: a replacement would
//! have the same ARN.

use serde_json::Value;

use super::entity::{Entity, Kind, find};
use crate::handler::Step;
use crate::stack::last_part;
use turnpike_control::wire::Error;
use turnpike_model::arn::access_association;

pub(super) struct DomainNameAccessAssociation;

impl Entity for DomainNameAccessAssociation {
    const KIND: &Kind = &Kind {
        name: "AWS::ApiGateway::DomainNameAccessAssociation",
        properties: "AccessAssociationSource!^ AccessAssociationSourceType!^ DomainNameArn!^
            Tags:tags",
        attributes: "DomainNameAccessAssociationArn",
        path: "/domainnameaccessassociations",
        ..Kind::USUAL
    };

    async fn make(step: &Step<'_>) -> Result<(), Error> {
        step.change(Self::KIND.post(step, &Self::KIND.members(&step.properties))).await?;
        let settings = &step.context.stacks.control.settings;
        let (domain, source) =
            (last_part(step.text("DomainNameArn")), step.text("AccessAssociationSource"));
        let arn = access_association(&settings.region, &settings.account, domain, source);
        Self::KIND.made(step, &arn).await
    }

    async fn get(step: &Step<'_>) -> Result<Value, Error> {
        find(step, Self::KIND.path, "domainNameAccessAssociationArn", &step.id().into()).await
    }
}

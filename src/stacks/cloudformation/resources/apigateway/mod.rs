//! The types of REST APIs, and what they are used with.

mod account;
mod api_key;
mod authorizer;
mod base_path_mapping;
mod deployment;
mod domain_name;
mod domain_name_access_association;
mod domain_name_v2;
pub(super) mod entity;
mod gateway_response;
mod method;
mod model;
mod resource;
mod rest_api;
mod stage;
mod usage_plan;

use crate::handler::{ResourceType, row};
use entity::{Entity, Key, Kind, Update, usual};

pub(super) const TYPES: &[ResourceType] = &[
    row::<account::Account>(),
    row::<api_key::ApiKey>(),
    row::<authorizer::Authorizer>(),
    row::<base_path_mapping::BasePathMapping>(),
    row::<deployment::Deployment>(),
    row::<domain_name::DomainName>(),
    row::<domain_name_access_association::DomainNameAccessAssociation>(),
    row::<domain_name_v2::DomainNameV2>(),
    row::<gateway_response::GatewayResponse>(),
    row::<method::Method>(),
    row::<model::Model>(),
    row::<resource::Resource>(),
    row::<rest_api::RestApi>(),
    row::<stage::Stage>(),
    row::<usage_plan::UsagePlan>(),
    // A mapping of a private domain name.
    usual!(Kind {
        name: "AWS::ApiGateway::BasePathMappingV2",
        properties: "BasePath^ DomainNameArn!^ RestApiId! Stage",
        attributes: "BasePathMappingArn",
        path: "/domainnames/{DomainNameArn}/basepathmappings",
        id: "{DomainNameArn}/basepathmappings/{Key}",
        turns: "DomainNameArn",
        ..*base_path_mapping::BasePathMapping::KIND
    }),
    usual!(Kind {
        name: "AWS::ApiGateway::ClientCertificate",
        properties: "Description Tags:tags",
        attributes: "ClientCertificateId",
        path: "/clientcertificates",
        key: Key::Chosen("clientcertificates"),
        update: Update::Replace("description"),
        ..Kind::USUAL
    }),
    usual!(Kind {
        name: "AWS::ApiGateway::DocumentationPart",
        properties: "Location!^:{Method Name Path StatusCode Type} Properties! RestApiId!^",
        attributes: "DocumentationPartId",
        path: "/restapis/{RestApiId}/documentation/parts",
        key: Key::Chosen("parts"),
        unread: &["Location"],
        update: Update::Replace("properties"),
        ..Kind::USUAL
    }),
    usual!(Kind {
        name: "AWS::ApiGateway::DocumentationVersion",
        properties: "Description DocumentationVersion!^ RestApiId!^",
        path: "/restapis/{RestApiId}/documentation/versions",
        key: Key::Member("documentationVersion"),
        unread: &["DocumentationVersion"],
        update: Update::Replace("description"),
        ..Kind::USUAL
    }),
    usual!(Kind {
        name: "AWS::ApiGateway::RequestValidator",
        properties: "Name^ RestApiId!^ ValidateRequestBody:bool ValidateRequestParameters:bool",
        attributes: "RequestValidatorId",
        path: "/restapis/{RestApiId}/requestvalidators",
        key: Key::Chosen("requestvalidators"),
        generated: "name",
        update: Update::Replace("validateRequestBody validateRequestParameters"),
        ..Kind::USUAL
    }),
    usual!(Kind {
        name: "AWS::ApiGateway::UsagePlanKey",
        properties: "KeyId!^ KeyType!^ UsagePlanId!^",
        attributes: "Id",
        path: "/usageplans/{UsagePlanId}/keys",
        key: Key::Member("keyId"),
        id: "{Key}:{UsagePlanId}",
        unread: &["KeyId", "KeyType"],
        ..Kind::USUAL
    }),
    usual!(Kind {
        name: "AWS::ApiGateway::VpcLink",
        properties: "Description Name! Tags:tags TargetArns!^:[text]",
        attributes: "VpcLinkId",
        path: "/vpclinks",
        key: Key::Chosen("vpclinks"),
        update: Update::Replace("name description"),
        ..Kind::USUAL
    }),
];

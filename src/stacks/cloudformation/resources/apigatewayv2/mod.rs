//! The types of HTTP and WebSocket APIs, and what they are used with.

mod api;
mod api_mapping;
mod deployment;
mod domain_name;
mod integration;
mod managed_overrides;
mod route;
mod stage;

use serde_json::json;

use super::apigateway::entity::{Entity, Key, Kind, Merge, Update, usual};
use crate::handler::{ResourceType, row};

pub(super) const TYPES: &[ResourceType] = &[
    row::<api::Api>(),
    row::<api_mapping::ApiMapping>(),
    row::<deployment::Deployment>(),
    row::<domain_name::DomainName>(),
    row::<integration::Integration>(),
    row::<managed_overrides::ApiGatewayManagedOverrides>(),
    row::<route::Route>(),
    row::<stage::Stage>(),
    usual!(Kind {
        name: "AWS::ApiGatewayV2::Authorizer",
        properties: "ApiId!^ AuthorizerCredentialsArn AuthorizerPayloadFormatVersion
            AuthorizerResultTtlInSeconds:int AuthorizerType! AuthorizerUri
            EnableSimpleResponses:bool IdentitySource:[text] IdentityValidationExpression
            JwtConfiguration:{Audience:[text] Issuer} Name!",
        attributes: "AuthorizerId",
        path: "/v2/apis/{ApiId}/authorizers",
        key: Key::Chosen("authorizers"),
        ..Kind::PART
    }),
    usual!(Kind {
        name: "AWS::ApiGatewayV2::IntegrationResponse",
        properties: "ApiId!^ ContentHandlingStrategy IntegrationId!^ IntegrationResponseKey!
            ResponseParameters:<text> ResponseTemplates:<text> TemplateSelectionExpression",
        attributes: "IntegrationResponseId",
        path: "/v2/apis/{ApiId}/integrations/{IntegrationId}/integrationresponses",
        key: Key::Chosen("responses"),
        update: Update::Merge(Merge { emptied: &["responseParameters"], ..Merge::PLAIN }),
        ..Kind::PART
    }),
    usual!(Kind {
        name: "AWS::ApiGatewayV2::Model",
        properties: "ApiId!^ ContentType Description Name! Schema!:json",
        attributes: "ModelId",
        path: "/v2/apis/{ApiId}/models",
        key: Key::Chosen("models"),
        update: Update::Merge(Merge {
            defaults: || json!({"contentType": "application/json"}),
            ..Merge::PLAIN
        }),
        ..Kind::PART
    }),
    usual!(Kind {
        name: "AWS::ApiGatewayV2::PortalProduct",
        properties: "Description DisplayName! Tags:tags",
        attributes: "PortalProductArn PortalProductId LastModified",
        path: "/v2/portalproducts",
        key: Key::Chosen("portalproducts"),
        id: "{PortalProductArn}",
        update: Update::Merge(Merge::PLAIN),
        ..Kind::USUAL
    }),
    usual!(Kind {
        name: "AWS::ApiGatewayV2::RouteResponse",
        properties: "ApiId!^ ModelSelectionExpression ResponseModels:<text>
            ResponseParameters:<{Required!:bool}> RouteId!^ RouteResponseKey!",
        attributes: "RouteResponseId",
        path: "/v2/apis/{ApiId}/routes/{RouteId}/routeresponses",
        key: Key::Chosen("responses"),
        ..Kind::PART
    }),
    usual!(Kind {
        name: "AWS::ApiGatewayV2::RoutingRule",
        properties: "Actions!:[{InvokeApi!:{ApiId! Stage! StripBasePath:bool}}]
            Conditions!:[{MatchBasePaths:{AnyOf!:[text]} MatchHeaders:{AnyOf!:[{Header!
            ValueGlob!}]}}] DomainNameArn!^ Priority!:int",
        attributes: "RoutingRuleArn RoutingRuleId",
        path: "/v2/domainnames/{DomainNameArn}/routingrules",
        key: Key::Chosen("routingrules"),
        id: "{RoutingRuleArn}",
        update: Update::Put,
        turns: "DomainNameArn",
        ..Kind::USUAL
    }),
    usual!(Kind {
        name: "AWS::ApiGatewayV2::VpcLink",
        properties: "Name! SecurityGroupIds^:[text] SubnetIds!^:[text] Tags:<text>",
        attributes: "VpcLinkId",
        path: "/v2/vpclinks",
        key: Key::Chosen("vpclinksv2"),
        update: Update::Merge(Merge::PLAIN),
        ..Kind::USUAL
    }),
];

//! `AWS::ApiGateway::Authorizer`.

use super::entity::{Entity, Key, Kind, Patch, Update};

pub(super) struct Authorizer;

impl Entity for Authorizer {
    const KIND: &Kind = &Kind {
        name: "AWS::ApiGateway::Authorizer",
        properties: "AuthType AuthorizerCredentials AuthorizerResultTtlInSeconds:int AuthorizerUri
            IdentitySource IdentityValidationExpression
            JwtConfiguration:{DefaultAlgorithms!:[text]
            Issuers!:[{AdditionalClaims:[{ClaimName! ExpectedValues:[text] Format!
            Required:bool}] Audiences!:[text] Issuer!}]} Name! ProviderARNs:[text]
            RestApiId!^ Type!",
        attributes: "AuthorizerId",
        path: "/restapis/{RestApiId}/authorizers",
        key: Key::Chosen("authorizers"),
        update: Update::Patch(patch),
        turns: "RestApiId",
        ..Kind::USUAL
    };
}

fn patch(patch: &mut Patch<'_>) {
    patch.replace("name type authType identitySource identityValidationExpression");
    patch.replace("authorizerCredentials authorizerResultTtlInSeconds authorizerUri");
    patch.replace("jwtConfiguration=");
    patch.values("providerARNs");
}

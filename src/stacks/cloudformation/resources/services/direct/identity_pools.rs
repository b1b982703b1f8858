//! Cognito identity pools and their roles.

use serde_json::{Value, json};

use super::kind::{Api, IDENTITY, Kind, Listing, NAME, Subject};
use crate::client::json_call;
use crate::resources::services::calls::{Operation, Service, json_1_1_call};
use crate::resources::services::cloud_control::pass_roles;
use crate::resources::services::properties::{merged, name, or_defaults, pick};
use crate::resources::tags;
use crate::template::members;
use turnpike_control::wire::Error;
use turnpike_model::json::take;

const API: Api = Api {
    service: Service {
        name: "cognito-identity",
        actions: "cognito-identity",
        setting: "AWS_ENDPOINT_URL_COGNITO_IDENTITY",
    },
    encode: |action, input| json_1_1_call(&format!("AWSCognitoIdentityService.{action}"), input),
    passing: "ConcurrentModificationException",
};
const POOLS: Listing = Listing {
    action: "ListIdentityPools",
    token: ("NextToken", "NextToken"),
    items: "IdentityPools",
    item: ("IdentityPoolName", "IdentityPoolId"),
    is_unique: false,
};
/// Maximum number of pools on a page of that list.
const PAGE: usize = 60;

pub(super) const KINDS: &[Kind] = &[
    Kind {
        name: "AWS::Cognito::IdentityPool",
        properties: "AllowClassicFlow:bool AllowUnauthenticatedIdentities!:bool \
            CognitoIdentityProviders:[{ClientId ProviderName ServerSideTokenCheck:bool}] \
            DeveloperProviderName IdentityPoolName IdentityPoolTags:tags \
            OpenIdConnectProviderARNs:[text] SamlProviderARNs:[text] \
            SupportedLoginProviders:<text>",
        naming: ("IdentityPoolName", 128),
        resource: |it| match it.id() {
            id if id.is_empty() => "*".to_owned(),
            id => format!("identitypool/{id}"),
        },
        key: |it| json!({"IdentityPoolId": it.id()}),
        actions: [
            "CreateIdentityPool",
            "DescribeIdentityPool",
            "UpdateIdentityPool",
            "DeleteIdentityPool",
        ],
        returns: "Id=IdentityPoolId Name=IdentityPoolName",
        drift: "AllowUnauthenticatedIdentities",
        create: |it| {
            let filter = json!({"MaxResults": PAGE});
            Box::pin(it.create_listed((&POOLS, filter), pool(it), "/IdentityPoolId"))
        },
        update: |it, old| {
            if old["IdentityPoolName"] != it.properties["IdentityPoolName"] {
                it.set(NAME, name(it, "IdentityPoolName", it.kind.naming.1));
            }
            Box::pin(it.perform("UpdateIdentityPool", pool(it)))
        },
        ..Kind::of(&API)
    },
    Kind {
        name: "AWS::Cognito::IdentityPoolRoleAttachment",
        properties: "IdentityPoolId!^ RoleMappings:<{AmbiguousRoleResolution IdentityProvider \
            RulesConfiguration:{Rules:[<text>]} Type!}> Roles:<text>",
        naming: ("IdentityPoolId", 64),
        resource: |it| format!("identitypool/{}", it.own_name()),
        key: |it| pick(&it.properties, "IdentityPoolId"),
        returns: "Id",
        create: |it| Box::pin(attach_roles(it)),
        update: |it, _| Box::pin(attach_roles(it)),
        delete: |it| {
            Box::pin(async move { set_roles(it, json!({"Roles": {}})).change(it).await.map(drop) })
        },
        ..Kind::of(&API)
    },
];

/// The input of both the creation and the update.
fn pool(it: &Subject<'_>) -> Value {
    let none = json!({
        "CognitoIdentityProviders": [],
        "OpenIdConnectProviderARNs": [],
        "SamlProviderARNs": [],
        "SupportedLoginProviders": {},
    });
    let tags = tags::of(&json!({"Tags": it.properties["IdentityPoolTags"]}));
    let own = json!({"IdentityPoolName": it.own_name(), "IdentityPoolTags": tags});
    merged(merged(or_defaults(&it.properties, &none), &it.properties), &own)
}

fn set_roles(it: &Subject<'_>, input: Value) -> Operation {
    if it.context.stacks.control.settings.forwards {
        // The cluster issues the pool's credentials.
        let input = merged(input, &pick(&it.properties, "IdentityPoolId"));
        return json_call(
            API.service.name,
            "AWSCognitoIdentityService.SetIdentityPoolRoles",
            &input,
        )
        .into();
    }
    it.about("SetIdentityPoolRoles", input).optional()
}

async fn attach_roles(it: &Subject<'_>) -> Result<(), Error> {
    pass_roles(it, &it.properties)?;
    let mut input = or_defaults(&it.properties, &json!({"Roles": {}}));
    take(&mut input, "RoleMappings");
    for (key, mapping) in members(&it.properties["RoleMappings"]) {
        // A template's keys cannot be computed, so a member can name the provider instead.
        let mut mapping = mapping.clone();
        let provider = take(&mut mapping, "IdentityProvider");
        input["RoleMappings"][provider.as_str().unwrap_or(key)] = mapping;
    }
    if set_roles(it, input).change(it).await?.is_null()
        && !it.context.stacks.control.settings.forwards
    {
        it.warn("The emulator does not implement SetIdentityPoolRoles, so the pool has no roles.");
    }
    it.made(it.own_name());
    it.set("Id", it.id());
    it.set(IDENTITY, it.id());
    Ok(())
}

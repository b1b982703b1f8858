//! Cognito user pools and their parts.

use serde_json::{Value, json};

use super::kind::{Api, IDENTITY, Kind, Listing, NAME, Subject};
use crate::resources::services::calls::{Service, json_1_1_call};
use crate::resources::services::properties::{merged, name, pick};
use crate::template::{items, members, text};
use turnpike_control::wire::Error;
use turnpike_model::json::take;

const API: Api = Api {
    service: Service {
        name: "cognito-idp",
        actions: "cognito-idp",
        setting: "AWS_ENDPOINT_URL_COGNITO_IDENTITY_PROVIDER",
    },
    encode: |action, input| {
        json_1_1_call(&format!("AWSCognitoIdentityProviderService.{action}"), input)
    },
    passing: "ConcurrentModificationException",
};
const POOLS: Listing = Listing {
    action: "ListUserPools",
    token: ("NextToken", "NextToken"),
    items: "UserPools",
    item: ("Name", "Id"),
    is_unique: false,
};
const CLIENTS: Listing = Listing {
    action: "ListUserPoolClients",
    items: "UserPoolClients",
    item: ("ClientName", "ClientId"),
    ..POOLS
};
/// Maximum number of items on a page of these lists.
const PAGE: usize = 60;
/// The note of the schema attributes that the stack has given to a pool.
const SCHEMA: &str = "#Schema";
/// The properties that `SetUserPoolMfaConfig` takes.
const MFA: &str = "EmailAuthenticationMessage EmailAuthenticationSubject EnabledMfas \
    MfaConfiguration SmsAuthenticationMessage SmsConfiguration";

/// What the parts of a pool have in common.
const PART: Kind =
    Kind { resource: |it| format!("userpool/{}", it.text("UserPoolId")), ..Kind::of(&API) };

pub(super) const KINDS: &[Kind] = &[
    Kind {
        name: "AWS::Cognito::UserPool",
        properties: "AccountRecoverySetting:{RecoveryMechanisms:[{Name Priority:int}]} \
            AdminCreateUserConfig:{AllowAdminCreateUserOnly:bool InviteMessageTemplate:<text> \
            UnusedAccountValidityDays:int} AliasAttributes:[text] AutoVerifiedAttributes:[text] \
            DeletionProtection DeviceConfiguration:<bool> EmailAuthenticationMessage \
            EmailAuthenticationSubject EmailConfiguration:<text> EmailVerificationMessage \
            EmailVerificationSubject EnabledMfas:[text] LambdaConfig:json MfaConfiguration \
            Policies:{PasswordPolicy:{MinimumLength:int PasswordHistorySize:int \
            RequireLowercase:bool RequireNumbers:bool RequireSymbols:bool RequireUppercase:bool \
            TemporaryPasswordValidityDays:int} SignInPolicy:json} Schema:[{AttributeDataType \
            DeveloperOnlyAttribute:bool Mutable:bool Name NumberAttributeConstraints:<text> \
            Required:bool StringAttributeConstraints:<text>}] SmsAuthenticationMessage \
            SmsConfiguration:<text> SmsVerificationMessage UserAttributeUpdateSettings:json \
            UserPoolAddOns:json UserPoolName UserPoolTags:<text> UserPoolTier \
            UsernameAttributes:[text] UsernameConfiguration:<bool> \
            VerificationMessageTemplate:<text>",
        naming: ("UserPoolName", 128),
        resource: |it| match it.id() {
            id if id.is_empty() => "*".to_owned(),
            id => format!("userpool/{id}"),
        },
        key: |it| json!({"UserPoolId": it.id()}),
        actions: ["CreateUserPool", "DescribeUserPool", "UpdateUserPool", "DeleteUserPool"],
        initial: "AliasAttributes Schema UsernameAttributes UsernameConfiguration",
        immutable: "AliasAttributes UsernameAttributes UsernameConfiguration",
        settings: |all| {
            pick(
                all,
                "AccountRecoverySetting AdminCreateUserConfig AutoVerifiedAttributes \
                 DeletionProtection DeviceConfiguration EmailConfiguration \
                 EmailVerificationMessage EmailVerificationSubject LambdaConfig MfaConfiguration \
                 Policies SmsAuthenticationMessage SmsConfiguration SmsVerificationMessage \
                 UserAttributeUpdateSettings UserPoolAddOns UserPoolTags UserPoolTier \
                 VerificationMessageTemplate",
            )
        },
        description: "/UserPool",
        returns: "Arn ProviderName ProviderURL UserPoolId=Id",
        drift: "AutoVerifiedAttributes DeletionProtection LambdaConfig Policies UserPoolTags",
        create: |it| Box::pin(create_pool(it)),
        update: |it, old| Box::pin(update_pool(it, old)),
        configure: |it, _| Box::pin(describe_provider(it)),
        ..Kind::of(&API)
    },
    Kind {
        name: "AWS::Cognito::UserPoolClient",
        properties: "AccessTokenValidity:int AllowedOAuthFlows:[text] \
            AllowedOAuthFlowsUserPoolClient:bool AllowedOAuthScopes:[text] \
            AnalyticsConfiguration:{ApplicationArn ApplicationId ExternalId RoleArn \
            UserDataShared:bool} AuthSessionValidity:int CallbackURLs:[text] ClientId \
            ClientName DefaultRedirectURI EnablePropagateAdditionalUserContextData:bool \
            EnableTokenRevocation:bool ExplicitAuthFlows:[text] GenerateSecret^:bool \
            IdTokenValidity:int LogoutURLs:[text] PreventUserExistenceErrors ReadAttributes:[text] \
            RefreshTokenRotation:{Feature RetryGracePeriodSeconds:int} RefreshTokenValidity:int \
            SupportedIdentityProviders:[text] TokenValidityUnits:<text> UserPoolId!^ \
            WriteAttributes:[text]",
        naming: ("ClientName", 128),
        key: |it| json!({"UserPoolId": it.text("UserPoolId"), "ClientId": it.id()}),
        actions: [
            "CreateUserPoolClient",
            "DescribeUserPoolClient",
            "UpdateUserPoolClient",
            "DeleteUserPoolClient",
        ],
        initial: "GenerateSecret",
        settings: |all| {
            // Cognito chooses the ID, and CloudFormation accepts the property without effect.
            let settings = members(all)
                .filter(|(name, _)| !["ClientId", "GenerateSecret"].contains(&name.as_str()));
            settings.map(|(name, value)| (name, value.clone())).collect()
        },
        description: "/UserPoolClient",
        returns: "ClientId ClientSecret Name=ClientName",
        drift: "AllowedOAuthFlows AllowedOAuthScopes CallbackURLs ExplicitAuthFlows LogoutURLs \
            SupportedIdentityProviders",
        create: |it| {
            it.hide("ClientSecret");
            let filter = json!({"UserPoolId": it.text("UserPoolId"), "MaxResults": PAGE});
            let input = merged(it.input(), &json!({"ClientName": it.own_name()}));
            Box::pin(it.create_listed((&CLIENTS, filter), input, "/UserPoolClient/ClientId"))
        },
        ..PART
    },
    Kind {
        name: "AWS::Cognito::UserPoolDomain",
        properties: "CustomDomainConfig:{CertificateArn} Domain!^ ManagedLoginVersion:int \
            UserPoolId!^",
        naming: ("Domain", 63),
        key: |it| pick(&it.properties, "Domain"),
        actions: [
            "CreateUserPoolDomain",
            "DescribeUserPoolDomain",
            "UpdateUserPoolDomain",
            "DeleteUserPoolDomain",
        ],
        settings: |all| pick(all, "CustomDomainConfig ManagedLoginVersion UserPoolId"),
        description: "/DomainDescription",
        returns: "CloudFrontDistribution",
        status: "Status",
        lingers: true,
        // Cognito reports a missing domain as an invalid parameter.
        delete: |it| Box::pin(it.delete_described(pick(&it.properties, "UserPoolId"))),
        ..PART
    },
    Kind {
        name: "AWS::Cognito::UserPoolResourceServer",
        properties: "Identifier!^ Name! Scopes:[{ScopeDescription ScopeName}] UserPoolId!^",
        naming: ("Identifier", 256),
        key: |it| pick(&it.properties, "Identifier UserPoolId"),
        actions: [
            "CreateResourceServer",
            "DescribeResourceServer",
            "UpdateResourceServer",
            "DeleteResourceServer",
        ],
        settings: |all| pick(all, "Name Scopes"),
        description: "/ResourceServer",
        drift: "Name Scopes",
        delete: |it| Box::pin(delete_resource_server(it)),
        ..PART
    },
    Kind {
        name: "AWS::Cognito::UserPoolIdentityProvider",
        properties: "AttributeMapping:<text> IdpIdentifiers:[text] ProviderDetails!:<text> \
            ProviderName!^ ProviderType!^ UserPoolId!^",
        naming: ("ProviderName", 32),
        key: |it| pick(&it.properties, "ProviderName UserPoolId"),
        actions: [
            "CreateIdentityProvider",
            "DescribeIdentityProvider",
            "UpdateIdentityProvider",
            "DeleteIdentityProvider",
        ],
        initial: "ProviderType",
        settings: |all| {
            let given = pick(all, "AttributeMapping IdpIdentifiers ProviderDetails");
            merged(json!({"AttributeMapping": {}, "IdpIdentifiers": []}), &given)
        },
        description: "/IdentityProvider",
        drift: "AttributeMapping IdpIdentifiers",
        ..PART
    },
    Kind {
        name: "AWS::Cognito::UserPoolGroup",
        properties: "Description GroupName^ Precedence:int RoleArn UserPoolId!^",
        naming: ("GroupName", 128),
        key: |it| json!({"UserPoolId": it.text("UserPoolId"), "GroupName": it.own_name()}),
        actions: ["CreateGroup", "GetGroup", "UpdateGroup", "DeleteGroup"],
        settings: |all| pick(all, "Description Precedence RoleArn"),
        sticky: "Description",
        description: "/Group",
        drift: "Description Precedence RoleArn",
        ..PART
    },
    Kind {
        name: "AWS::Cognito::UserPoolUser",
        properties: "ClientMetadata^:<text> DesiredDeliveryMediums^:[text] \
            ForceAliasCreation^:bool MessageAction^ UserAttributes^:[{Name Value}] UserPoolId!^ \
            Username^ ValidationData^:[{Name Value}]",
        naming: ("Username", 128),
        key: |it| json!({"UserPoolId": it.text("UserPoolId"), "Username": it.own_name()}),
        actions: ["AdminCreateUser", "AdminGetUser", "", "AdminDeleteUser"],
        initial: "ClientMetadata DesiredDeliveryMediums ForceAliasCreation MessageAction \
            UserAttributes ValidationData",
        ..PART
    },
    Kind {
        name: "AWS::Cognito::UserPoolUserToGroupAttachment",
        properties: "GroupName!^ UserPoolId!^ Username!^",
        key: |it| it.properties.clone(),
        actions: ["", "", "", "AdminRemoveUserFromGroup"],
        create: |it| {
            Box::pin(async move {
                it.perform("AdminAddUserToGroup", json!({})).await?;
                it.made(it.own_name());
                let parts = ["UserPoolId", "GroupName", "Username"].map(|name| it.text(name));
                it.set(IDENTITY, json!(parts));
                Ok(())
            })
        },
        ..PART
    },
];

async fn create_pool(it: &Subject<'_>) -> Result<(), Error> {
    let mut input = merged(it.input(), &json!({"PoolName": it.own_name()}));
    // Without SMS, Cognito accepts this setting only together with the factors.
    let has_factors = !items(&it.properties["EnabledMfas"]).is_empty();
    if has_factors {
        take(&mut input, "MfaConfiguration");
    }
    it.create_listed((&POOLS, json!({"MaxResults": PAGE})), input, "/UserPool/Id").await?;
    it.set(SCHEMA, it.properties["Schema"].clone());
    if has_factors { set_factors(it).await } else { Ok(()) }
}

async fn set_factors(it: &Subject<'_>) -> Result<(), Error> {
    let all = &it.properties;
    let has = |factor: &str| items(&all["EnabledMfas"]).iter().any(|it| it == factor);
    let is_on = matches!(it.text("MfaConfiguration"), "ON" | "OPTIONAL");
    let has_sms = has("SMS_MFA") || (is_on && all["EnabledMfas"].is_null());
    let sms = pick(all, "SmsAuthenticationMessage SmsConfiguration");
    let email = json!({
        "Message": all["EmailAuthenticationMessage"],
        "Subject": all["EmailAuthenticationSubject"],
    });
    let input = json!({
        "MfaConfiguration": all["MfaConfiguration"].as_str().unwrap_or("OFF"),
        "SmsMfaConfiguration": (is_on && has_sms).then_some(sms),
        "EmailMfaConfiguration": (is_on && has("EMAIL_OTP")).then_some(email),
        "SoftwareTokenMfaConfiguration":
            (is_on && has("SOFTWARE_TOKEN_MFA")).then(|| json!({"Enabled": true})),
    });
    it.perform("SetUserPoolMfaConfig", input).await
}

async fn update_pool(it: &Subject<'_>, old: &Value) -> Result<(), Error> {
    let new = &it.properties;
    if old["Schema"] != new["Schema"] {
        extend_schema(it).await?;
    }
    let has_factors = [old, new].iter().any(|all| !all["EnabledMfas"].is_null());
    if has_factors && pick(old, MFA) != pick(new, MFA) {
        set_factors(it).await?;
    }
    if old["UserPoolName"] != new["UserPoolName"] {
        it.set(NAME, name(it, "UserPoolName", it.kind.naming.1));
    }
    // The call resets every setting that it omits.
    let input = merged((it.kind.settings)(new), &json!({"PoolName": it.own_name()}));
    it.perform("UpdateUserPool", input).await?;
    let found = it.describe().await?;
    let keys = members(&old["UserPoolTags"]).map(|(key, _)| key);
    let is_left =
        |key: &&String| new["UserPoolTags"][key].is_null() && !found["UserPoolTags"][key].is_null();
    let left: Vec<_> = keys.filter(is_left).collect();
    if !left.is_empty() {
        let input = json!({"ResourceArn": found["Arn"], "TagKeys": left});
        it.call("UntagResource", input).change(it).await?;
    }
    Ok(())
}

/// Adds the new custom attributes. Cognito can neither change nor remove an attribute.
async fn extend_schema(it: &Subject<'_>) -> Result<(), Error> {
    let (mut known, found) = (items(&it.attribute(SCHEMA)).to_vec(), it.describe().await?);
    let schema = items(&it.properties["Schema"]);
    let exists = |found: &Value, name: &str| {
        items(&found["SchemaAttributes"]).iter().any(|attribute| attribute["Name"] == name)
    };
    let is_added = |found: &Value, name: &str| {
        ["custom", "dev:custom"].iter().any(|start| exists(found, &format!("{start}:{name}")))
    };
    let added: Vec<_> = schema.iter().filter(|it| !known.contains(it)).cloned().collect();
    for name in added.iter().map(|attribute| text(&attribute["Name"])) {
        if exists(&found, name) || known.iter().any(|attribute| attribute["Name"] == name) {
            return Err(Error::validation(format!(
                "Cognito cannot change the schema attribute {name} of an existing user pool. Undo \
                 the change, or add an attribute with another name."
            )));
        }
    }
    let missing: Vec<_> = added.iter().filter(|it| !is_added(&found, text(&it["Name"]))).collect();
    if let Some(first) = missing.first() {
        let name = text(&first["Name"]);
        let find = async || Ok(Some(it.describe().await?).filter(|now| is_added(now, name)));
        let call = it.about("AddCustomAttributes", json!({"CustomAttributes": missing}));
        call.change_unless(it, find).await?;
    }
    if known.iter().any(|attribute| !schema.contains(attribute)) {
        it.warn("The pool keeps attributes that Schema omits, because Cognito cannot remove them.");
    }
    known.extend(added);
    it.set(SCHEMA, known);
    Ok(())
}

/// Sets the issuer of the pool's tokens, which has AWS's host name at emulators too.
async fn describe_provider(it: &Subject<'_>) -> Result<(), Error> {
    let region = it.region();
    let suffix = if region.starts_with("cn-") { "amazonaws.com.cn" } else { "amazonaws.com" };
    let provider = format!("cognito-idp.{region}.{suffix}/{}", it.id());
    it.set("ProviderURL", format!("https://{provider}"));
    it.set("ProviderName", provider);
    let triggers = &it.properties["LambdaConfig"];
    if !it.context.stacks.control.settings.forwards {
        it.warn_of_functions("Cognito", &triggers.to_string());
    } else if members(triggers).any(|(name, _)| name != "PreSignUp" && name != "PostConfirmation") {
        it.warn("Of the pool's triggers, only PreSignUp and PostConfirmation run.");
    }
    Ok(())
}

/// moto lacks this operation. Deleting the pool removes the resource server there.
async fn delete_resource_server(it: &Subject<'_>) -> Result<(), Error> {
    if it.about("DeleteResourceServer", json!({})).optional().change(it).await?.is_null() {
        let (stack, resource) = (&it.context.stack.name, &it.name);
        tracing::warn!(stack, resource, "the emulator cannot delete a resource server");
    }
    Ok(())
}

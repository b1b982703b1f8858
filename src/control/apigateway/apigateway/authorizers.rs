//! Authorizers: CreateAuthorizer, GetAuthorizers, GetAuthorizer, UpdateAuthorizer,
//! DeleteAuthorizer.

use super::Target;
use super::references::{self, refuse_used};
use crate::choices::option;
use crate::counts::check_room;
use crate::definition::authorizers::{MAX_AUTHORIZERS, auth_type, check, ttl};
use crate::gateway_call::refuse_rivals;
use crate::jwt_configuration;
use turnpike_catalog::{Documents, Edit, Stored, keys};
use turnpike_control::wire::{
    Answer, Error, Input, Members, Op, Operation, Page, any_of, as_number, operations,
};
use turnpike_model::id::{ApiId, AuthorizerId};
use turnpike_model::rest::{Authorizer, AuthorizerType, JwtConfiguration};

const MISSING: &str = "Invalid Authorizer identifier specified";
const PATHS: &[&str] = &[
    "/authorizerUri",
    "/authorizerCredentials",
    "/authorizerResultTtlInSeconds",
    "/authType",
    "/identitySource",
    "/identityValidationExpression",
    "/jwtConfiguration",
    "/name",
    "/providerARNs",
    "/type",
];
/// Where a token is looked for, if nothing is said.
const AUTHORIZATION: &str = "method.request.header.Authorization";

impl Target<'_> {
    /// Checks the request's form first, then the authorizer itself, and only then whether there is
    /// such an API. Names are taken once in an API.
    pub(super) async fn create_authorizer(&self, api: &ApiId) -> Result<Answer, Error> {
        let body = self.body;
        let (name, kind) = (body.text("name")?, body.text("type")?);
        let text = |name: &str| body.non_empty(name);
        let kind = option("authorizer type", &kind.unwrap_or_default(), AuthorizerType::NAMES)?;
        let mut authorizer = Authorizer {
            id: self.new_id(AuthorizerId::random(), AuthorizerId::new, |id| {
                keys::authorizer(api, id)
            })?,
            name: name.unwrap_or_default(),
            kind,
            provider_arns: body.texts("providerARNs")?.unwrap_or_default(),
            auth_type: text("authType")?.unwrap_or_else(|| auth_type(kind).to_owned()),
            uri: text("authorizerUri")?,
            credentials: text("authorizerCredentials")?,
            identity_source: text("identitySource")?,
            identity_validation_expression: text("identityValidationExpression")?,
            result_ttl_seconds: body
                .integer("authorizerResultTtlInSeconds")?
                .map(ttl)
                .transpose()?,
            jwt: match body.object("jwtConfiguration")? {
                Some(configuration) => Some(self.trusted(&configuration).await?),
                None => None,
            },
        };
        complete(&mut authorizer);
        check(&authorizer)?;
        let authorizers = keys::authorizers(api);
        let edit = self.read(|documents| {
            if !documents.exists(&keys::rest_api(api)) {
                // AWS's words, whatever it means by them
                // (docs/internals/aws/control-plane.md#unknown-apis).
                return Err(Error::conflict(
                    "Unable to complete operation due to concurrent modification. Please try again later.",
                ));
            }
            check_room("An API", documents.count(&authorizers), MAX_AUTHORIZERS, "authorizers")?;
            let unique = check_name(documents, api, &authorizer)?;
            Ok(Edit::new().require(&keys::rest_api(api)).and(unique))
        })?;
        self.commit(edit.create(&keys::authorizer(api, &authorizer.id), &authorizer)).await?;
        Ok(Answer::json(201, members(&authorizer)))
    }

    /// Pages are in the order of ids.
    pub(super) fn get_authorizers(&self, api: &ApiId) -> Result<Answer, Error> {
        let authorizers = self.list_in(api, &keys::authorizers(api))?;
        Ok(Page::read(self.call)?.list(authorizers, |found| found.id.as_str(), members))
    }

    /// Shows the authorizer as it is now; stages use the one that was deployed.
    pub(super) fn get_authorizer(&self, api: &ApiId, id: &str) -> Result<Answer, Error> {
        let found = self.read(|documents| find(documents, api, id))?;
        Ok(Answer::json(200, members(&found.value)))
    }

    /// Checks the authorizer as it is after all operations. Between Lambda and a user pool the type
    /// can change only while no method uses it.
    pub(super) async fn update_authorizer(&self, api: &ApiId, id: &str) -> Result<Answer, Error> {
        let operations = operations(self.body, "updateAuthorizerInput")?;
        let jwt = self.replaced_configuration(&operations).await?;
        let (found, changed, edit) = self.read(|documents| {
            let found = find(documents, api, id)?;
            let mut changed = found.value.clone();
            for operation in &operations {
                patch(&mut changed, operation, jwt.as_ref())?;
            }
            complete(&mut changed);
            check(&changed)?;
            let mut edit = Edit::new();
            if changed.name != found.value.name {
                edit = check_name(documents, api, &changed)?;
            }
            if breaks_methods(&found.value, &changed) {
                let users = references::methods(documents, api)?;
                if users.iter().any(|used| used.method.authorizer_id.as_deref() == Some(id)) {
                    return Err(type_in_use(&found.value, &changed));
                }
                edit = edit.unchanged(documents, &keys::resources(api));
            }
            Ok((found, changed, edit))
        })?;
        self.save(edit, &keys::authorizer(api, &changed.id), &found, &changed).await?;
        Ok(Answer::json(200, members(&changed)))
    }

    /// Reads what a `JWT` authorizer trusts, and asks the issuers for their keys.
    async fn trusted(&self, configuration: &Input) -> Result<JwtConfiguration, Error> {
        let mut configuration = jwt_configuration::read(configuration)?;
        jwt_configuration::find_keys(self.control, &mut configuration).await?;
        Ok(configuration)
    }

    /// What a patch trusts from now on, if it says so: it replaces the configuration as a whole.
    async fn replaced_configuration(
        &self,
        operations: &[Operation],
    ) -> Result<Option<JwtConfiguration>, Error> {
        let is_replaced = |operation: &&Operation| {
            operation.op == Op::Replace && operation.parts() == ["jwtConfiguration"]
        };
        let Some(operation) = operations.iter().rfind(is_replaced) else { return Ok(None) };
        let invalid = || {
            let path = "/jwtConfiguration";
            Error::bad_request(format!(
                "Invalid value for patch operation 'replace' and path '{path}'"
            ))
        };
        let value = Input::read(operation.text().as_bytes()).map_err(|_| invalid())?;
        // Issuers are asked where their keys are, and nobody else.
        if value.objects("issuers")?.iter().any(|issuer| issuer.has("jwksUri")) {
            return Err(invalid());
        }
        self.trusted(&value).await.map(Some)
    }

    /// Refuses while a method uses it; those of deployments don't count, as they have a copy.
    pub(super) async fn delete_authorizer(&self, api: &ApiId, id: &str) -> Result<Answer, Error> {
        let edit = self.read(|documents| {
            let found = find(documents, api, id)?;
            refuse_used(documents, api, &format!("authorizer '{}'", found.value.name), |method| {
                method.authorizer_id.as_deref() == Some(id)
            })?;
            // No method may come to use it between this look and the commit.
            let edit = Edit::new().unchanged(documents, &keys::resources(api));
            Ok(edit.delete(&keys::authorizer(api, &found.value.id), &found))
        })?;
        self.commit(edit).await?;
        Ok(Answer::empty(202))
    }
}

fn find(documents: &Documents<'_>, api: &ApiId, id: &str) -> Result<Stored<Authorizer>, Error> {
    let found = documents.get(&keys::authorizer(api, &AuthorizerId::new(id)))?;
    found.ok_or_else(|| Error::not_found(MISSING))
}

/// Whether the new type no longer fits the methods that use the authorizer.
pub(super) fn breaks_methods(old: &Authorizer, new: &Authorizer) -> bool {
    new.kind != AuthorizerType::Jwt && new.kind.has_function() != old.kind.has_function()
}

/// The error for such a change.
pub(super) fn type_in_use(old: &Authorizer, new: &Authorizer) -> Error {
    Error::bad_request(format!(
        "Cannot change authorizer '{}' to type {} while methods refer to it",
        old.name, new.kind
    ))
}

/// Fills in where a token is looked for. `JWT` authorizers have to say it.
fn complete(authorizer: &mut Authorizer) {
    if matches!(authorizer.kind, AuthorizerType::Token | AuthorizerType::CognitoUserPools) {
        authorizer.identity_source.get_or_insert_with(|| AUTHORIZATION.to_owned());
    }
}

/// Two authorizers of an API never share a name; the edit relies on that until the commit.
fn check_name(
    documents: &Documents<'_>,
    api: &ApiId,
    authorizer: &Authorizer,
) -> Result<Edit, Error> {
    let name = &authorizer.name;
    let is_rival = |other: &Authorizer| other.name == *name && other.id != authorizer.id;
    let taken = format!(
        "Authorizer name must be unique. Authorizer {name} already exists in this RestApi."
    );
    refuse_rivals(documents, &keys::authorizers(api), is_rival, Error::bad_request(taken))
}

/// What of an authorizer can be patched, and how. `jwt` is what the patch replaces the
/// configuration with, if it does.
fn patch(
    authorizer: &mut Authorizer,
    operation: &Operation,
    jwt: Option<&JwtConfiguration>,
) -> Result<(), Error> {
    use Op::{Add, Remove, Replace};
    match (operation.op, operation.parts().as_slice()) {
        (Replace, ["name"]) => authorizer.name = operation.text().to_owned(),
        (Replace, ["type"]) => {
            let kind = option("authorizer type", operation.text(), AuthorizerType::NAMES)?;
            if authorizer.auth_type == auth_type(authorizer.kind) {
                authorizer.auth_type = auth_type(kind).to_owned();
            }
            authorizer.kind = kind;
        }
        (Replace, ["authType"]) => {
            authorizer.auth_type =
                operation.some_text().unwrap_or_else(|| auth_type(authorizer.kind).to_owned());
        }
        (Replace, ["authorizerUri"]) => authorizer.uri = operation.some_text(),
        (Replace, ["authorizerCredentials"]) => authorizer.credentials = operation.some_text(),
        (Replace, ["authorizerResultTtlInSeconds"]) => {
            authorizer.result_ttl_seconds = match operation.some_text() {
                Some(_) => Some(ttl(as_number(operation)?)?),
                None => None,
            };
        }
        (Replace, ["jwtConfiguration"]) => authorizer.jwt = jwt.cloned(),
        (Replace, ["identityValidationExpression"]) => {
            authorizer.identity_validation_expression = operation.some_text();
        }
        (Add | Replace, ["identitySource"]) => authorizer.identity_source = operation.some_text(),
        (Remove, ["identitySource"]) => authorizer.identity_source = None,
        (Add, ["providerARNs"]) => {
            let pool = operation.text();
            if !authorizer.provider_arns.iter().any(|known| known == pool) {
                authorizer.provider_arns.push(pool.to_owned());
            }
        }
        (Remove, ["providerARNs"]) => {
            authorizer.provider_arns.retain(|known| known != operation.text())
        }
        _ => return Err(any_of(operation, PATHS)),
    }
    Ok(())
}

fn members(authorizer: &Authorizer) -> Members {
    Members::new()
        .set("id", authorizer.id.as_str())
        .set("name", authorizer.name.as_str())
        .set("type", authorizer.kind.as_str())
        .unless_empty("providerARNs", authorizer.provider_arns.clone())
        .set("authType", authorizer.auth_type.as_str())
        .some("authorizerUri", authorizer.uri.clone())
        .some("authorizerCredentials", authorizer.credentials.clone())
        .some("identitySource", authorizer.identity_source.clone())
        .some("identityValidationExpression", authorizer.identity_validation_expression.clone())
        .some("authorizerResultTtlInSeconds", authorizer.result_ttl_seconds)
        .some(
            "jwtConfiguration",
            authorizer.jwt.as_ref().map(|jwt| jwt_configuration::members(jwt, true)),
        )
}

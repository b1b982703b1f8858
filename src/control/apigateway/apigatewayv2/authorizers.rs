//! Authorizers: CreateAuthorizer, GetAuthorizers, GetAuthorizer, UpdateAuthorizer,
//! DeleteAuthorizer.

use super::changes::{Changes, check_length, missing, not_one_of};
use super::references::routes_using;
use super::{Target, check_number, expressions, find_api, find_in, http_authorizers, http_routes};
use crate::counts::check_count;
use crate::definition::authorizers::{check_function, check_validation};
use crate::gateway_call::refuse_rivals;
use turnpike_catalog::{Documents, Edit, keys};
use turnpike_control::wire::{Answer, Error, Input, Members};
use turnpike_model::http::{Api, Authorizer, Protocol, Snapshot};
use turnpike_model::id::{ApiId, AuthorizerId};

const WHAT: &str = "Authorizer";
/// The one type that WebSocket APIs know.
const REQUEST: &str = "REQUEST";
/// Maximum number of authorizers of an API: AWS's limit.
pub(super) const MAX_AUTHORIZERS: usize = 10;
const MAX_NAME: usize = 128;
const MAX_TEXT: usize = 2048;
/// Maximum number of identity sources of an authorizer.
const MAX_SOURCES: usize = 50;
/// Members that only HTTP APIs have.
const OF_HTTP_APIS: &[&str] = &[
    "authorizerResultTtlInSeconds",
    "authorizerPayloadFormatVersion",
    "enableSimpleResponses",
    "jwtConfiguration",
];

impl Target<'_> {
    /// The issuer of a `JWT` authorizer must answer. Names are taken once in an API.
    pub(super) async fn create_authorizer(&self, api: &ApiId) -> Result<Answer, Error> {
        let mut authorizer = read(&self.owner(api)?, self.body)?;
        authorizer.id =
            self.new_id(authorizer.id, AuthorizerId::new, |id| keys::api_authorizer(api, id))?;
        http_authorizers::find_keys(self.control, &mut authorizer).await?;
        let edit = self.read(|documents| {
            find_api(documents, api)?;
            check_number(documents, &keys::api_authorizers(api), "authorizers", MAX_AUTHORIZERS)?;
            refuse_taken(documents, api, &authorizer)
        })?;
        self.change(api, edit.create(&keys::api_authorizer(api, &authorizer.id), &authorizer))
            .await?;
        Ok(Answer::json(201, members(&authorizer)))
    }

    /// Pages are in the order of ids.
    pub(super) fn get_authorizers(&self, api: &ApiId) -> Result<Answer, Error> {
        let found = self.parts_in(api, &keys::api_authorizers(api), |it| it.authorizers)?;
        self.page(found, |authorizer| authorizer.id.as_str(), members)
    }

    /// Shows the authorizer as it is now; stages use the one that was deployed.
    pub(super) fn get_authorizer(&self, api: &ApiId, id: &AuthorizerId) -> Result<Answer, Error> {
        let own = |it: Snapshot| it.authorizers.into_iter().find(|it| it.id == *id);
        let found = self.part_in(api, &keys::api_authorizer(api, id), (WHAT, id.as_str()), own)?;
        Ok(Answer::json(200, members(&found)))
    }

    /// Members that the request leaves out stay as they are. A new name must not be taken, and
    /// the type changes only while no route uses the authorizer.
    pub(super) async fn update_authorizer(
        &self,
        api: &ApiId,
        id: &AuthorizerId,
    ) -> Result<Answer, Error> {
        let key = keys::api_authorizer(api, id);
        let (found, mut changed, edit) =
            self.read(|documents| {
                let found = find_in(documents, api, &key, WHAT, id.as_str())?;
                let mut changed = found.value.clone();
                apply(&find_api(documents, api)?.value, &mut changed, self.body)?;
                let mut edit = match changed.name == found.value.name {
                    true => Edit::new(),
                    false => refuse_taken(documents, api, &changed)?,
                };
                if changed.jwt.is_some() != found.value.jwt.is_some() {
                    let (routes, unused) = routes_using(documents, api, |route| {
                        Ok(route.authorizer.as_ref() == Some(id))
                    })?;
                    routes
                        .iter()
                        .try_for_each(|route| http_routes::check_authorizer(route, &changed))?;
                    edit = edit.and(unused);
                }
                Ok((found, changed, edit))
            })?;
        http_authorizers::find_keys(self.control, &mut changed).await?;
        if changed != found.value {
            self.change(api, edit.update(&key, &found, &changed)).await?;
        }
        Ok(Answer::json(200, members(&changed)))
    }

    /// Refuses while a route uses it, and names the route.
    pub(super) async fn delete_authorizer(
        &self,
        api: &ApiId,
        id: &AuthorizerId,
    ) -> Result<Answer, Error> {
        let key = keys::api_authorizer(api, id);
        let edit = self.read(|documents| {
            let found = find_in(documents, api, &key, WHAT, id.as_str())?;
            let (routes, edit) =
                routes_using(documents, api, |route| Ok(route.authorizer.as_ref() == Some(id)))?;
            match routes.first() {
                Some(route) => Err(Error::conflict(format!(
                    "Cannot delete authorizer {}, is referenced in route: {}",
                    found.value.name, route.key
                ))
                .in_use()),
                None => Ok(edit.delete(&key, &found)),
            }
        })?;
        self.change(api, edit).await?;
        Ok(Answer::empty(204))
    }
}

/// A name is one authorizer's; the edit relies on none taking it until the commit.
fn refuse_taken(
    documents: &Documents<'_>,
    api: &ApiId,
    authorizer: &Authorizer,
) -> Result<Edit, Error> {
    let name = &authorizer.name;
    let is_rival = |other: &Authorizer| other.name == *name && other.id != authorizer.id;
    let taken =
        format!("Authorizer name must be unique. Authorizer {name} already exists in this Api.");
    refuse_rivals(documents, &keys::api_authorizers(api), is_rival, Error::bad_request(taken))
}

/// The new authorizer that a body describes, checked. Its issuer is not asked.
pub(super) fn read(api: &Api, body: &Input) -> Result<Authorizer, Error> {
    if !body.has("authorizerType") {
        return Err(missing("authorizerType"));
    }
    let mut authorizer = Authorizer {
        id: AuthorizerId::random(),
        name: String::new(),
        uri: String::new(),
        credentials: None,
        identity_source: Vec::new(),
        identity_validation_expression: None,
        jwt: None,
        payload_format_version: None,
        simple_responses: None,
        result_ttl_seconds: None,
    };
    apply(api, &mut authorizer, body)?;
    Ok(authorizer)
}

/// Does to an authorizer what a body says, and checks what has become of it.
fn apply(api: &Api, authorizer: &mut Authorizer, body: &Input) -> Result<(), Error> {
    let changes = Changes(body);
    match body.text("authorizerType")?.as_deref() {
        None | Some(REQUEST) => {}
        Some("JWT") if api.protocol == Protocol::Http => {}
        Some("JWT") => {
            return Err(Error::bad_request(
                "JWT authorizers are not supported for WEBSOCKET protocol Apis.",
            ));
        }
        Some(_) => return Err(not_one_of("authorizerType", &[REQUEST, "JWT"])),
    }
    match api.protocol {
        Protocol::Http => http_authorizers::apply(authorizer, body)?,
        Protocol::WebSocket => changes.refuse(OF_HTTP_APIS)?,
    }
    changes.always("name", &mut authorizer.name, MAX_NAME)?;
    match authorizer.jwt {
        // Terraform sends an empty one when the type changes.
        Some(_) => authorizer.uri = body.text("authorizerUri")?.unwrap_or_default(),
        None => changes.always("authorizerUri", &mut authorizer.uri, MAX_TEXT)?,
    }
    changes.text("authorizerCredentialsArn", &mut authorizer.credentials, MAX_TEXT)?;
    changes.texts("identitySource", &mut authorizer.identity_source)?;
    let expression = &mut authorizer.identity_validation_expression;
    changes.text("identityValidationExpression", expression, MAX_TEXT)?;
    check(api, authorizer)
}

/// What must be true of an authorizer, however it came to be so. Its issuer is not asked.
pub(super) fn check(api: &Api, authorizer: &Authorizer) -> Result<(), Error> {
    check_length("name", Some(&authorizer.name), MAX_NAME)?;
    if authorizer.name.is_empty() {
        return Err(missing("name"));
    }
    if authorizer.jwt.is_none() {
        check_function(Some(&authorizer.uri), authorizer.credentials.as_deref())?;
    }
    check_validation(authorizer.identity_validation_expression.as_deref())?;
    let count = authorizer.identity_source.len();
    check_count("An authorizer", count, MAX_SOURCES, "identity sources")?;
    if api.protocol == Protocol::Http {
        return http_authorizers::check(authorizer);
    }
    authorizer.identity_source.iter().try_for_each(|source| expressions::check_identity(source))
}

fn members(authorizer: &Authorizer) -> Members {
    let jwt = authorizer.jwt.as_ref().map(|jwt| {
        Members::new().set("audience", jwt.audience.clone()).set("issuer", jwt.issuer.as_str())
    });
    Members::new()
        .some("authorizerCredentialsArn", authorizer.credentials.clone())
        .set("authorizerId", authorizer.id.as_str())
        .some("authorizerPayloadFormatVersion", authorizer.payload_format_version.clone())
        .some("authorizerResultTtlInSeconds", authorizer.result_ttl_seconds)
        .set("authorizerType", if jwt.is_some() { "JWT" } else { REQUEST })
        .unless_empty("authorizerUri", authorizer.uri.as_str())
        .some("enableSimpleResponses", authorizer.simple_responses)
        .unless_empty("identitySource", authorizer.identity_source.clone())
        .some("identityValidationExpression", authorizer.identity_validation_expression.clone())
        .some("jwtConfiguration", jwt)
        .set("name", authorizer.name.as_str())
}

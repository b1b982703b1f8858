//! Gateway responses: GetGatewayResponses, PutGatewayResponse, GetGatewayResponse,
//! UpdateGatewayResponse, DeleteGatewayResponse.

use super::Target;
use super::patches::{NO_CONTENT_TYPE, NO_PARAMETER, ONLY_MAP_OPERATIONS, invalid_path};
use crate::definition::content_types;
use crate::definition::expressions;
use turnpike_catalog::{Documents, Edit, Stored, keys};
use turnpike_control::wire::{Answer, Error, Members, Op, Operation, Page, operations};
use turnpike_model::id::ApiId;
use turnpike_model::rest::{GatewayResponse, GatewayResponseType, Strings};

/// Maximum number of parameters, and of templates, of a gateway response.
const MAX_ENTRIES: usize = 100;

impl Target<'_> {
    /// Lists all types, with the default where nobody has customized one.
    pub(super) fn get_gateway_responses(&self, api: &ApiId) -> Result<Answer, Error> {
        let all = self.read(|documents| {
            self.find_api(documents, api)?;
            let found = GatewayResponseType::ALL
                .map(|kind| Ok::<_, Error>((kind, shown(documents, api, kind)?)));
            found.into_iter().collect::<Result<Vec<_>, _>>()
        })?;
        let page = Page::read(self.call)?;
        Ok(page.list(all, |(kind, _)| kind.as_str(), |(_, shown)| shown.clone()))
    }

    /// Shows the default if nobody has customized the type.
    pub(super) fn get_gateway_response(&self, api: &ApiId, kind: &str) -> Result<Answer, Error> {
        let kind = parse(kind)?;
        self.show_gateway_response(api, kind)
    }

    fn show_gateway_response(
        &self,
        api: &ApiId,
        kind: GatewayResponseType,
    ) -> Result<Answer, Error> {
        self.read(|documents| {
            self.find_api(documents, api)?;
            Ok(Answer::json(200, shown(documents, api, kind)?))
        })
    }

    /// Replaces the response whole: what the request leaves out is the default again. It is served
    /// with the next deployment.
    pub(super) async fn put_gateway_response(
        &self,
        api: &ApiId,
        kind: &str,
    ) -> Result<Answer, Error> {
        let body = self.body;
        let status = body.non_empty("statusCode")?;
        let kind = parse(kind)?;
        let response = GatewayResponse {
            kind,
            status,
            parameters: body.strings("responseParameters")?.unwrap_or_default(),
            templates: body.strings("responseTemplates")?.unwrap_or_default(),
        };
        check(&response)?;
        self.read(|documents| self.find_api(documents, api).map(|_| ()))?;
        let edit = Edit::new()
            .require(&keys::rest_api(api))
            .put(&keys::gateway_response(api, kind), &response);
        self.commit(edit).await?;
        Ok(Answer::json(201, members(&response, false)))
    }

    /// Starts from the default if nobody has customized the type. A patch without operations leaves
    /// it uncustomized.
    pub(super) async fn update_gateway_response(
        &self,
        api: &ApiId,
        kind: &str,
    ) -> Result<Answer, Error> {
        let operations = operations(self.body, "updateGatewayResponseInput")?;
        let kind = parse(kind)?;
        if operations.is_empty() {
            return self.show_gateway_response(api, kind);
        }
        let found = self.find_gateway_response(api, kind)?;
        let mut changed = found
            .as_ref()
            .map_or_else(|| GatewayResponse::empty(kind), |found| found.value.clone());
        for operation in &operations {
            patch(&mut changed, operation)?;
        }
        check(&changed)?;
        let key = keys::gateway_response(api, kind);
        let edit = match &found {
            Some(found) => Edit::new().update(&key, found, &changed),
            None => Edit::new().require(&keys::rest_api(api)).create(&key, &changed),
        };
        self.commit(edit).await?;
        Ok(Answer::json(200, members(&changed, false)))
    }

    /// Restores the default; 404 if nobody has customized the type.
    pub(super) async fn delete_gateway_response(
        &self,
        api: &ApiId,
        kind: &str,
    ) -> Result<Answer, Error> {
        let kind = parse(kind)?;
        let found =
            self.find_gateway_response(api, kind)?.ok_or_else(|| Error::not_found(MISSING))?;
        let edit = Edit::new().delete(&keys::gateway_response(api, kind), &found);
        self.commit(edit).await?;
        Ok(Answer::empty(202))
    }

    fn find_gateway_response(
        &self,
        api: &ApiId,
        kind: GatewayResponseType,
    ) -> Result<Option<Stored<GatewayResponse>>, Error> {
        self.read(|documents| {
            self.find_api(documents, api)?;
            find(documents, api, kind)
        })
    }
}

const MISSING: &str = "Gateway response type not defined on api";

fn find(
    documents: &Documents<'_>,
    api: &ApiId,
    kind: GatewayResponseType,
) -> Result<Option<Stored<GatewayResponse>>, Error> {
    Ok(documents.get(&keys::gateway_response(api, kind))?)
}

/// Reads the type that a path names.
fn parse(kind: &str) -> Result<GatewayResponseType, Error> {
    GatewayResponseType::parse(kind).ok_or_else(|| Error::not_found(MISSING))
}

/// What must be true of a gateway response, however it came to be so.
pub(super) fn check(response: &GatewayResponse) -> Result<(), Error> {
    if response.parameters.len() > MAX_ENTRIES || response.templates.len() > MAX_ENTRIES {
        return Err(Error::bad_request(format!(
            "A gateway response may have at most {MAX_ENTRIES} parameters and {MAX_ENTRIES} \
             templates"
        )));
    }
    for (target, source) in &response.parameters {
        expressions::check_gateway_response(target, source)?;
    }
    let templates = response
        .templates
        .iter()
        .map(|(content_type, text)| (content_type.clone(), Some(text.clone())));
    content_types::check_content_types(Some(&templates.collect()))
}

/// What of a gateway response can be patched, and how.
fn patch(response: &mut GatewayResponse, operation: &Operation) -> Result<(), Error> {
    let (name, map, missing): (_, &mut Strings, _) = match operation.parts().as_slice() {
        ["statusCode"] if operation.op == Op::Replace => {
            super::method_responses::check_status(operation.text())?;
            response.status = operation.some_text();
            return Ok(());
        }
        ["responseParameters", name] if !name.is_empty() => {
            ((*name).to_owned(), &mut response.parameters, NO_PARAMETER)
        }
        ["responseTemplates", name] if !name.is_empty() => {
            // A patch refers to the templates that its author has seen.
            response.templates = response.shown_templates();
            ((*name).to_owned(), &mut response.templates, NO_CONTENT_TYPE)
        }
        _ => return Err(invalid_path(operation)),
    };
    match operation.op {
        Op::Replace | Op::Remove if !map.contains_key(&name) => {
            return Err(Error::not_found(missing));
        }
        Op::Remove => {
            map.remove(&name);
        }
        Op::Add | Op::Replace => {
            let what = operation.parts().first().copied().unwrap_or_default().to_owned();
            let value = operation.some_text();
            let value = value.ok_or_else(|| {
                Error::bad_request(format!("Invalid null or empty value in {what}"))
            })?;
            map.insert(name, value);
        }
        Op::Copy | Op::Move | Op::Test => {
            return Err(Error::bad_request(ONLY_MAP_OPERATIONS));
        }
    }
    Ok(())
}

/// Describes a type. A type that is not customized inherits from `DEFAULT_4XX` or `DEFAULT_5XX`.
fn shown(
    documents: &Documents<'_>,
    api: &ApiId,
    kind: GatewayResponseType,
) -> Result<Members, Error> {
    if let Some(found) = find(documents, api, kind)? {
        return Ok(members(&found.value, false));
    }
    let inherited = kind.fallback().map(|fallback| find(documents, api, fallback)).transpose()?;
    let response = inherited.flatten().map_or_else(|| GatewayResponse::empty(kind), |it| it.value);
    Ok(members(&GatewayResponse { kind, ..response }, true))
}

/// Defaults are shown but never stored: a stored status would replace the status of every error.
fn members(response: &GatewayResponse, is_default: bool) -> Members {
    Members::new()
        .set("responseType", response.kind.as_str())
        .some("statusCode", response.status.as_deref().or(response.kind.default_status()))
        .set("responseParameters", serde_json::json!(response.parameters))
        .set("responseTemplates", serde_json::json!(response.shown_templates()))
        .set("defaultResponse", is_default)
}

#[cfg(test)]
mod tests {
    use super::*;
    use turnpike_control::wire::Input;

    fn apply(op: &str, path: &str, value: Option<&str>) -> Result<GatewayResponse, Error> {
        let body =
            serde_json::json!({"patchOperations": [{"op": op, "path": path, "value": value}]});
        let mut response = GatewayResponse::empty(GatewayResponseType::Default4xx);
        for operation in
            operations(&Input::read(body.to_string().as_bytes())?, "updateGatewayResponseInput")?
        {
            patch(&mut response, &operation)?;
        }
        check(&response)?;
        Ok(response)
    }

    #[test]
    fn refusals_have_aws_words() {
        for (op, path, value, expected) in [
            ("add", "/statusCode", Some("444"), "Invalid patch path /statusCode"),
            ("remove", "/statusCode", None, "Invalid patch path /statusCode"),
            ("replace", "/responseTemplates", Some("x"), "Invalid patch path /responseTemplates"),
            (
                "replace",
                "/responseTemplates/application~1json",
                None,
                "Invalid null or empty value in responseTemplates",
            ),
            (
                "replace",
                "/responseTemplates/text~1plain",
                Some("x"),
                "Content-Type specified was not found",
            ),
            (
                "add",
                "/responseParameters/gatewayresponse.header.X",
                None,
                "Invalid null or empty value in responseParameters",
            ),
            (
                "remove",
                "/responseParameters/gatewayresponse.header.X",
                None,
                "Invalid parameter name specified",
            ),
            ("replace", "/x", Some("x"), "Invalid patch path /x"),
        ] {
            match apply(op, path, value) {
                Err(Error::Told { message, .. }) => assert_eq!(message, expected, "{op} {path}"),
                other => panic!("{op} {path}: expected a refusal, got {other:?}"),
            }
        }
        assert!(
            apply("add", "/responseParameters/gatewayresponse.header.X", Some("no expression"))
                .is_err()
        );
    }

    #[test]
    fn a_patch_starts_from_the_default() {
        let changed = apply("add", "/responseParameters/gatewayresponse.header.X", Some("'x'"))
            .expect("patched");
        assert!(changed.templates.is_empty());
        assert_eq!(changed.status, None);
        let changed =
            apply("remove", "/responseTemplates/application~1json", None).expect("patched");
        assert!(changed.templates.is_empty());
    }
}

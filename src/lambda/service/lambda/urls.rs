//! Function URLs: CreateFunctionUrlConfig, UpdateFunctionUrlConfig, GetFunctionUrlConfig,
//! ListFunctionUrlConfigs, DeleteFunctionUrlConfig.

use super::{Target, errors, lists, url_stage};
use turnpike_catalog::{Edit, Key, keys};
use turnpike_control::access::Needs;
use turnpike_control::wire::{Answer, Error, Input, Members};
use turnpike_functions::Reference;
use turnpike_model::function::{FunctionName, LATEST};
use turnpike_model::function_url::FunctionUrl;
use turnpike_model::http::Cors;
use turnpike_model::id::new_url_id;
use turnpike_model::local_hosts;
use turnpike_observe::clock::rfc3339;

fn key(named: &Reference) -> Key<FunctionUrl> {
    keys::urls_of_function(&named.name).key(named.qualifier.as_deref().unwrap_or(LATEST))
}

impl Target<'_> {
    /// The function in the path, with the authentication type that its URL has after the call.
    pub(super) fn url(&self) -> Needs {
        let found = self.control.catalog.get(&key(&self.read(self.context.first())?))?;
        let given = self.body.text("AuthType")?.filter(|_| self.call.method != "DELETE");
        let kind = given.or(found.map(|it| it.value.auth_type));
        let needs = self.qualified()?.into_iter();
        Ok(needs.map(|need| need.with_key("lambda:functionurlauthtype", kind.clone())).collect())
    }

    /// Creates or updates a URL, together with the stage that serves it.
    pub(super) async fn put_function_url_config(&self, text: &str) -> Result<Answer, Error> {
        let (named, catalog, now) =
            (self.read(text)?, &self.control.catalog, self.control.clock.seconds());
        let arn = self.arn(&named.name, named.qualifier.as_deref());
        if named.qualifier.as_ref().is_some_and(|it| it == LATEST || it.parse::<u64>().is_ok()) {
            return Err(errors::invalid(
                "A version cannot have a URL. Use an alias, or no qualifier.",
            ));
        }
        let edit = catalog.read(|documents| self.relying_on(documents, &named))?;
        let (found, is_new) = (catalog.get(&key(&named))?, self.call.method == "POST");
        let mut url = match &found {
            Some(_) if is_new => {
                return Err(errors::conflict(format!(
                    "FunctionUrlConfig exists for this Lambda function: {arn}"
                )));
            }
            Some(found) => FunctionUrl { modified: now, ..found.value.clone() },
            None if !is_new => return Err(errors::no_resource()),
            None => FunctionUrl {
                id: new_url_id(),
                function: named.name.clone(),
                alias: named.qualifier.clone(),
                auth_type: "AWS_IAM".to_owned(),
                invoke_mode: "BUFFERED".to_owned(),
                cors: None,
                created: now,
                modified: now,
            },
        };
        url.auth_type = self.body.text("AuthType")?.unwrap_or(url.auth_type);
        url.invoke_mode = self.body.text("InvokeMode")?.unwrap_or(url.invoke_mode);
        if let Some(given) = self.body.object("Cors")? {
            url.cors = Some(read_cors(&given)?).filter(|cors| *cors != Cors::default());
        }
        let edit = edit
            .upsert(&key(&named), found.as_ref(), &url)
            .put(&keys::function_urls().key(url.id.as_str()), &url);
        self.commit(edit.and(url_stage::deploy(&url, &arn))).await?;
        Ok(Answer::json(if is_new { 201 } else { 200 }, self.show_url(&url)))
    }

    pub(super) fn get_function_url_config(&self, text: &str) -> Result<Answer, Error> {
        let found = self.control.catalog.get(&key(&self.read(text)?))?;
        Ok(Answer::json(200, self.show_url(&found.ok_or_else(errors::no_resource)?.value)))
    }

    pub(super) fn list_function_url_configs(&self, text: &str) -> Result<Answer, Error> {
        let name = self.read(text)?.name;
        self.stored(&name).map_err(errors::missing_as("Function does not exist"))?;
        let all = self.control.catalog.values(&keys::urls_of_function(&name))?;
        let position = |url: &FunctionUrl| url.alias.as_deref().unwrap_or(LATEST).to_owned();
        let (page, marker) = lists::Page::read(self.call)?.take(all, position);
        let shown: Vec<_> = page.iter().map(|url| self.show_url(url)).collect();
        Ok(Answer::json(
            200,
            Members::new().set("FunctionUrlConfigs", shown).some("NextMarker", marker),
        ))
    }

    pub(super) async fn delete_function_url_config(&self, text: &str) -> Result<Answer, Error> {
        let named = self.read(text)?;
        self.control.catalog.get(&key(&named))?.ok_or_else(errors::no_resource)?;
        self.commit(self.without_urls(&named.name, named.qualifier.as_deref().or(Some(LATEST)))?)
            .await?;
        Ok(Answer::empty(204))
    }

    /// The edit that removes the URL of one qualifier, or else all URLs of a function.
    pub(super) fn without_urls(
        &self,
        name: &FunctionName,
        only: Option<&str>,
    ) -> Result<Edit, Error> {
        let prefix = keys::urls_of_function(name);
        let (mut edit, all) =
            self.control.catalog.read(|it| (Edit::new().unchanged(it, &prefix), it.list(&prefix)));
        for FunctionUrl { id, alias, .. } in all?.into_iter().map(|found| found.value) {
            let qualifier = alias.as_deref().unwrap_or(LATEST);
            if only.is_none_or(|only| only == qualifier) {
                edit = edit
                    .discard(&prefix.key(qualifier))
                    .discard(&keys::function_urls().key(id.as_str()))
                    .discard_below(&keys::api(&id));
            }
        }
        Ok(edit)
    }

    fn show_url(&self, url: &FunctionUrl) -> Members {
        let (settings, id) = (&self.control.settings, url.id.as_str());
        let address = match (settings.local_port(), &settings.public_url) {
            (Some(port), _) => {
                format!("https://{}:{port}/", local_hosts::of_function(id, &settings.region))
            }
            (None, Some(public)) => format!("{}/", public.endpoint(id)),
            (None, None) => {
                format!("http://localhost:{}/_aws/execute-api/{id}/", settings.gateway_port)
            }
        };
        let cors = url.cors.clone().map(|cors| {
            Members::new()
                .some("AllowCredentials", cors.allow_credentials)
                .some("AllowHeaders", cors.allow_headers)
                .some("AllowMethods", cors.allow_methods)
                .some("AllowOrigins", cors.allow_origins)
                .some("ExposeHeaders", cors.expose_headers)
                .some("MaxAge", cors.max_age)
        });
        Members::new()
            .set("FunctionUrl", address)
            .set("FunctionArn", self.arn(&url.function, url.alias.as_deref()))
            .set("AuthType", &*url.auth_type)
            .set("InvokeMode", &*url.invoke_mode)
            .some("Cors", cors)
            .set("CreationTime", rfc3339(url.created))
            .set("LastModifiedTime", rfc3339(url.modified))
    }
}

fn read_cors(given: &Input) -> Result<Cors, Error> {
    let values = |name| match given.texts(name)? {
        Some(all) if all.iter().any(|it| it.contains(char::is_control)) => {
            Err(errors::invalid(format!("Cors.{name} must not contain control characters.")))
        }
        all => Ok(all),
    };
    Ok(Cors {
        allow_origins: values("AllowOrigins")?,
        allow_methods: values("AllowMethods")?,
        allow_headers: values("AllowHeaders")?,
        expose_headers: values("ExposeHeaders")?,
        max_age: given.integer("MaxAge")?,
        allow_credentials: given.boolean("AllowCredentials")?,
    })
}

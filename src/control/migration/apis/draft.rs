//! Makes the cluster's draft of an API equal to another draft. No stage serves the steps.

use anyhow::Result;
use serde_json::{Value, json};

use super::auto_deploy;
use super::parts::{self, DOCUMENTATION};
use super::version::{Place, imported};
use crate::compare::is_same;
use crate::item::Item;
use crate::members::without;
use crate::patch::Patch;
use crate::run::Run;
use crate::side::{GATEWAY, found};
use turnpike_model::json::{members, pointer_segment, text, without_nulls};

/// The schema of a model while the models that it refers to may not exist.
const BLANK_SCHEMA: &str = "{}";

/// The calls that change one API in the cluster.
struct Writer<'a> {
    run: &'a Run<'a>,
    item: &'a Item,
    place: &'a Place,
}

/// Creates or changes the API. A part that the cluster rejects is reported, and the rest moves.
pub(super) async fn write(
    run: &Run<'_>,
    item: &Item,
    place: &Place,
    wanted: &Value,
    present: Option<Value>,
) -> Result<()> {
    let writer = Writer { run, item, place };
    let present = match present {
        Some(present) => present,
        None => writer.create_api(&wanted["api"]).await?,
    };
    auto_deploy::pause(run, place).await?;
    writer.update_api(&wanted["api"], &present["api"]).await?;
    writer.replace_parts(&wanted["parts"], &present["parts"]).await
}

/// A readable name for the part at `path`.
pub(super) fn part_name(parts: &Value, path: &str) -> String {
    let (part, collection) = (&parts[path], path.rsplit('/').nth(1).unwrap_or_default());
    if let Some((resource, verb)) = path.split_once("/methods/") {
        return format!("method {verb} {}", parts[resource]["path"].as_str().unwrap_or("/"));
    }
    let name = ["path", "routeKey", "name"].iter().find_map(|member| part[member].as_str());
    name.map_or_else(
        || path.to_owned(),
        |name| format!("{} {name}", collection.trim_end_matches('s')),
    )
}

impl Writer<'_> {
    async fn call(&self, method: &str, path: &str, body: &Value) -> Result<Value> {
        self.run.target.call(GATEWAY, method, &self.place.below(path), body).await
    }

    async fn create_api(&self, api: &Value) -> Result<Value> {
        let mut target = imported(self.place.collection(), &self.place.id, api);
        if let Some(root) = api["rootResourceId"].as_str() {
            target += &format!("&turnpike-root-id={root}");
        }
        self.run.target.call(GATEWAY, "POST", &target, api).await?;
        parts::read_cluster(self.run, self.place, self.item).await
    }

    async fn update_api(&self, wanted: &Value, present: &Value) -> Result<()> {
        let (path, mut patch) = (self.place.path(), Patch::new(wanted, present));
        self.item
            .check("A tag", self.run.copy_tags(&path, &wanted["tags"], &present["tags"]).await)?;
        if !self.place.is_rest() {
            return self.update_v2_api(&patch).await;
        }
        // Only an import can change the version.
        if let Some((version @ Value::String(_), _)) = patch.changed("version") {
            let info = json!({"title": present["name"], "description": present["description"], "version": version});
            let document = without_nulls(json!({"openapi": "3.0.1", "info": info, "paths": {}}));
            let merge = format!("{path}?mode=merge");
            self.item.check(
                "The version",
                self.run.target.call(GATEWAY, "PUT", &merge, &document).await,
            )?;
        }
        patch.scalars(
            "name description policy apiKeySource disableExecuteApiEndpoint minimumCompressionSize",
        );
        patch.scalars("securityPolicy endpointAccessMode");
        patch.set("binaryMediaTypes", |it| {
            (format!("binaryMediaTypes/{}", pointer_segment(it)), Value::Null)
        });
        if let Some((new, old)) = patch.changed("endpointConfiguration/types") {
            patch.add(
                "endpointConfiguration",
                "replace",
                &format!("endpointConfiguration/types/{}", text(&old[0])),
                &new[0],
            );
        }
        patch.scalars("endpointConfiguration/ipAddressType");
        patch.set("endpointConfiguration/vpcEndpointIds", |it| {
            ("endpointConfiguration/vpcEndpointIds".to_owned(), it.into())
        });
        patch.send(self.run, self.item, &path).await
    }

    async fn update_v2_api(&self, patch: &Patch<'_>) -> Result<()> {
        if patch.changed("corsConfiguration").is_some_and(|(_, present)| !present.is_null()) {
            self.call("DELETE", "cors", &Value::Null).await?;
        }
        let [wanted, present] =
            [patch.wanted, patch.present].map(|it| without(it, &["tags", "createdDate"]));
        if !is_same("", &wanted, &present) {
            let mut body =
                json!({"description": "", "version": "", "disableExecuteApiEndpoint": false});
            members(&wanted).for_each(|(name, value)| body[name] = value.clone());
            self.item.check(
                "A setting",
                self.run.target.call(GATEWAY, "PATCH", &self.place.path(), &body).await,
            )?;
        }
        Ok(())
    }

    /// Deletes the parts that differ, and creates those that are missing. A part that others may
    /// refer to cannot be deleted alone, so its change replaces all parts.
    async fn replace_parts(&self, wanted: &Value, present: &Value) -> Result<()> {
        let differs =
            |path: &str| wanted.get(path).is_none_or(|it| !is_same("", it, &present[path]));
        let is_leaf = |path: &str| {
            let is_route = path.starts_with("routes/")
                && members(present).all(|(it, _)| !it.starts_with(&format!("{path}/")));
            is_route
                || path.contains("/methods/")
                || path.starts_with("gatewayresponses/")
                || path.starts_with(DOCUMENTATION)
        };
        let replaces_all = members(present).any(|(path, _)| differs(path) && !is_leaf(path));
        let stale: Vec<_> =
            members(present).filter(|(path, _)| replaces_all || differs(path)).collect();
        for (path, _) in stale.iter().filter(|(_, part)| refers_to_models(part)) {
            self.set_schema(path, &BLANK_SCHEMA.into()).await?;
        }
        for (path, _) in stale.iter().rev() {
            found(self.call("DELETE", path, &Value::Null).await)?;
        }
        let is_missing = |path: &str| present.get(path).is_none() || replaces_all || differs(path);
        let missing: Vec<_> = members(wanted).filter(|(path, _)| is_missing(path)).collect();
        let label = |path: &str| format!("The {}", part_name(wanted, path));
        for (path, part) in &missing {
            (self.run.progress)(&format!("{}: {}", self.item.label(), part_name(wanted, path)));
            self.item.check(&label(path), self.create(path, part).await)?;
        }
        for (path, model) in missing.iter().filter(|(_, part)| refers_to_models(part)) {
            self.item.check(&label(path), self.set_schema(path, &model["schema"]).await)?;
        }
        Ok(())
    }

    async fn create(&self, path: &str, part: &Value) -> Result<()> {
        let (collection, name) = path.rsplit_once('/').unwrap_or_default();
        if path.contains("/methods/") {
            return self.create_method(path, part).await;
        } else if collection == "gatewayresponses" {
            return self.call("PUT", path, part).await.map(drop);
        }
        let collection = match part["parentId"].as_str() {
            Some(parent) => &format!("resources/{parent}"),
            None => collection,
        };
        let mut body = part.clone();
        if refers_to_models(part) {
            body["schema"] = BLANK_SCHEMA.into();
        }
        self.call("POST", &imported(collection, part["id"].as_str().unwrap_or(name), part), &body)
            .await
            .map(drop)
    }

    /// A method without its integration would keep the whole API from being deployed, so a method
    /// moves completely or not at all.
    async fn create_method(&self, path: &str, method: &Value) -> Result<()> {
        self.call("PUT", path, &without(method, &["methodResponses", "methodIntegration"])).await?;
        let integration = &method["methodIntegration"];
        let below = async {
            for (status, response) in members(&method["methodResponses"]) {
                self.call("PUT", &format!("{path}/responses/{status}"), response).await?;
            }
            if integration.is_object() {
                self.call(
                    "PUT",
                    &format!("{path}/integration"),
                    &without(integration, &["integrationResponses"]),
                )
                .await?;
            }
            for (status, response) in members(&integration["integrationResponses"]) {
                self.call("PUT", &format!("{path}/integration/responses/{status}"), response)
                    .await?;
            }
            Ok(())
        };
        let result: Result<()> = below.await;
        if result.is_err() {
            self.call("DELETE", path, &Value::Null).await?;
        }
        result
    }

    async fn set_schema(&self, path: &str, schema: &Value) -> Result<Value> {
        let patch =
            json!({"patchOperations": [{"op": "replace", "path": "/schema", "value": schema}]});
        self.call(
            "PATCH",
            path,
            &if self.place.is_rest() { patch } else { json!({"schema": schema}) },
        )
        .await
    }
}

/// Models can refer to each other in a cycle, so they get their schemas after all of them exist.
fn refers_to_models(part: &Value) -> bool {
    text(&part["schema"]).contains("/models/")
}

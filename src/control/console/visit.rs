//! A person at an address of the console, and the calls that are made in that person's name.

use std::rc::Rc;

use actix_web::HttpResponse;
use futures_util::future::LocalBoxFuture;
use serde_json::{Value, json};

use crate::ROOT;
use crate::call::{Call, accepted};
use crate::failure::{Failure, Result};
use crate::host::{Host, Login, Person};
use crate::text::{Json, encoded, extend, fill, query, take};

/// Maximum number of items of a list that is read whole.
const MAX_ITEMS: usize = 50_000;

/// The values of a choice, with their labels.
pub(crate) type Options = Vec<(String, String)>;

/// A request of somebody who has signed in.
pub(crate) struct Visit {
    /// The node.
    pub(crate) host: Rc<dyn Host>,
    /// The session.
    pub(crate) login: Login,
    /// Whose it is.
    pub(crate) person: Person,
    /// The path, percent-encoded.
    pub(crate) path: String,
    /// What the path names, by the placeholders of its route.
    pub(crate) names: Value,
    /// The parameters of the query.
    pub(crate) parameters: Value,
}

impl Visit {
    /// What the path has for a placeholder, or nothing. `api` has AWS's two names as well.
    pub(crate) fn name(&self, name: &str) -> &str {
        self.names.str(if matches!(name, "restApiId" | "apiId") { "api" } else { name })
    }

    /// A parameter of the query, or nothing.
    pub(crate) fn query(&self, name: &str) -> &str {
        self.parameters.str(name)
    }

    /// An input with a member for each of these parameters that is not empty: `(member,
    /// parameter)`.
    pub(crate) fn given(&self, members: &[(&str, &str)]) -> Value {
        let all = members.iter().map(|(member, name)| (*member, self.query(name)));
        all.filter(|(_, value)| !value.is_empty()).collect()
    }

    /// The row that a form is opened for.
    pub(crate) fn on(&self) -> &str {
        self.query("on")
    }

    /// The address of a page. Placeholders are those of this page's route. The template may begin
    /// with `.` for this page's path, or `..` for the one above it.
    pub(crate) fn href(&self, template: &str) -> String {
        self.href_of(template, &Value::Null)
    }

    /// The same, where the members of an item fill placeholders first.
    pub(crate) fn href_of(&self, template: &str, item: &Value) -> String {
        let rest = template.trim_start_matches('.');
        let base = match template.len() - rest.len() {
            0 => ROOT,
            1 => &self.path,
            _ => self.path.rsplit_once('/').map_or(ROOT, |(above, _)| above),
        };
        let value = &mut |name: &str| match item.at(name) {
            Value::Null => encoded(self.name(name)),
            value => encoded(&value.text("")),
        };
        format!("{base}{}", fill(rest, value))
    }

    /// This page's address with other parameters, and without an open form. Empty ones are removed.
    pub(crate) fn with(&self, changes: &[(&str, &str)]) -> String {
        let mut all = self.parameters.clone();
        for (name, value) in [("do", ""), ("on", "")].iter().chain(changes) {
            all[name] = (*value).into();
        }
        format!("{}?{}", self.path, query(&all)).trim_end_matches('?').to_owned()
    }

    /// A call with the members that this page's path names.
    pub(crate) fn complete(&self, call: Call) -> Call {
        let named = call.operation.split(['{', '}']).skip(1).step_by(2);
        // A command can also name a nested member, which the path never has.
        let named = named.filter(|name| !name.contains('/'));
        let mut input: Value = named.map(|name| (name, self.name(name))).collect();
        extend(&mut input, &call.input);
        Call { input, ..call }
    }

    /// Makes a call and reads its answer.
    pub(crate) fn call(&self, operation: &str, input: Value) -> LocalBoxFuture<'_, Result<Value>> {
        let call = self.complete(Call::new(operation, input));
        Box::pin(async move {
            call.read(self.host.send(Some(&self.login), call.request()?).await).await
        })
    }

    /// Makes a call that needs no more than the path names.
    pub(crate) fn get(&self, operation: &str) -> LocalBoxFuture<'_, Result<Value>> {
        self.call(operation, Value::Null)
    }

    /// The same for something that may not be there, and is null then.
    pub(crate) async fn find(&self, operation: &str) -> Result<Value> {
        self.get(operation)
            .await
            .or_else(|it| if it.status == 404 { Ok(Value::Null) } else { Err(it) })
    }

    /// Makes a call whose answer is a file.
    pub(crate) async fn fetch(&self, call: Call) -> Result<HttpResponse> {
        accepted(self.host.send(Some(&self.login), self.complete(call).request()?).await).await
    }

    /// The items of all pages of a list.
    pub(crate) fn all(&self, operation: &str) -> LocalBoxFuture<'_, Result<Vec<Value>>> {
        self.all_with(operation, Value::Null)
    }

    /// The same with further members.
    pub(crate) fn all_with(
        &self,
        operation: &str,
        more: Value,
    ) -> LocalBoxFuture<'_, Result<Vec<Value>>> {
        let call = Call::new(operation, more);
        let (mut input, given, asked) = match call.service() {
            "apigateway" | "turnpike" => (json!({"limit": 500}), "position", "position"),
            "apigatewayv2" => (json!({"maxResults": 500}), "nextToken", "nextToken"),
            "iam" => (json!({"MaxItems": 1000}), "Marker", "Marker"),
            "lambda" | "elbv2" => (json!({}), "NextMarker", "Marker"),
            "wafv2" => (json!({"Scope": "REGIONAL", "Limit": 100}), "NextMarker", "NextMarker"),
            _ => (json!({}), "NextToken", "NextToken"),
        };
        extend(&mut input, &call.input);
        Box::pin(async move {
            let mut items = Vec::new();
            while items.len() < MAX_ITEMS {
                let mut page = self.call(&call.operation, input.clone()).await?;
                input[asked] = take(&mut page, given);
                let members = page.as_object_mut().into_iter().flat_map(|it| it.values_mut());
                members.filter_map(Value::as_array_mut).for_each(|list| items.append(list));
                if input[asked].is_null() {
                    return Ok(items);
                }
            }
            Err(Failure::invalid(format!(
                "The console cannot list more than {MAX_ITEMS} items. Use the command line."
            )))
        })
    }

    /// The items of a list to choose from. Who may not list them gets none.
    pub(crate) async fn options(&self, operation: &str, value: &str, label: &str) -> Options {
        let all = self.all(operation).await.unwrap_or_default();
        all.iter().map(|item| (item.text(value), item.text(label))).collect()
    }
}

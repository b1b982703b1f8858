//! The events `Api` and `HttpApi` of functions and state machines, each a method of an API.

use serde_json::{Value, json};

use crate::error::{Fault, Result, refuse};
use crate::expansion::Expansion;
use crate::json::{Json, is_alphanumeric, only_if, reference};
use crate::python;
use crate::resource::{PREFIX, Resource, check, unknown};

/// The types of events, each with the API of those that name none.
pub(crate) const IMPLICIT: [(&str, &str); 2] =
    [("Api", "ServerlessRestApi"), ("HttpApi", "ServerlessHttpApi")];
/// The key of `ANY` in a definition.
pub(crate) const ANY: &str = "x-amazon-apigateway-any-method";

const REST: &str = "Path:s! Method:s! RestApiId Stage Auth:m RequestModel:m RequestParameters:l \
    TimeoutInMillis ResponseTransferMode";
const OF_MACHINE: &str = "Path:s! Method:s! RestApiId Stage Auth:m UnescapeMappingTemplate:b";
const HTTP: &str =
    "Path:s! Method:s! ApiId Stage Auth:m TimeoutInMillis RouteSettings:m PayloadFormatVersion";

/// An event whose shape is checked and whose API is there.
pub(crate) struct Event<'a> {
    /// The function or the state machine.
    pub owner: &'a Resource,
    pub id: &'a str,
    /// `Api` or `HttpApi`.
    pub kind: &'a str,
    pub properties: Value,
    /// The logical ID of its API.
    pub api: String,
    /// The API as the event names it.
    pub api_reference: Value,
    /// In lower case.
    pub method: String,
    /// The logical ID of what is invoked: the owner or its alias.
    pub target: String,
}

/// The API events of a function, by path, or of a state machine. `target` is what they invoke.
pub(crate) fn read<'a>(
    owner: &'a Resource,
    target: &str,
    out: &Expansion,
) -> Result<Vec<Event<'a>>> {
    let mut events = Vec::new();
    for (id, given) in python::ordered(&owner.properties["Events"]) {
        out.spend(owner.attributes["Condition"].size())?;
        let event = Event::new(owner, target, id, given, out);
        events.extend(event.map_err(|fault| fault.in_event(&owner.id, id))?);
    }
    if owner.is_function() {
        events.sort_by(|a, b| a.path().cmp(b.path()));
    }
    Ok(events)
}

impl<'a> Event<'a> {
    /// Returns `None` for an event of another type.
    fn new(
        owner: &'a Resource,
        target: &str,
        id: &'a str,
        given: &'a Value,
        out: &Expansion,
    ) -> Result<Option<Self>> {
        check(given.or(&json!({})), "", "Type:s! Properties:m")?;
        let kind = given["Type"].text();
        let (shape, key, implicit) = match (kind, owner.is_function()) {
            ("Api", true) => (REST, "RestApiId", IMPLICIT[0].1),
            ("Api", false) => (OF_MACHINE, "RestApiId", IMPLICIT[0].1),
            ("HttpApi", true) => (HTTP, "ApiId", IMPLICIT[1].1),
            ("", _) => refuse!("Property 'Type' is required."),
            _ => return Ok(None),
        };
        let mut properties = given["Properties"].or(&json!({})).clone();
        if kind == "HttpApi" && !properties["Path"].is_set() && !properties["Method"].is_set() {
            properties.put("Path", "$default");
            properties.put("Method", ANY);
        }
        check(&properties, "", shape)?;
        check(&properties["Auth"], "Auth", "Authorizer:s AuthorizationScopes:l ResourcePolicy:m")?;
        if !is_alphanumeric(id) {
            refuse!("Logical ids must be alphanumeric.");
        }
        if let Some(name) = unknown(&properties, shape) {
            let text = format!("property {name} not defined for resource of type {kind}");
            return Err(Fault::Placed(Fault::Here(text).sentence(&format!("{}{id}", owner.id))));
        }
        let api_reference = properties[key].or(&reference(implicit)).clone();
        let api = api_reference["Ref"].or(&api_reference).text().to_owned();
        let fits = |it: &Value| it.text().strip_prefix(PREFIX).is_none_or(|it| it == kind);
        if api != implicit && !out.types.get(&api).is_some_and(fits) {
            refuse!(
                "{key} must be a valid reference to an '{PREFIX}{kind}' resource in same template."
            );
        }
        let method = properties["Method"].text().to_lowercase();
        let target = target.into();
        Ok(Some(Self { owner, id, kind, properties, api, api_reference, method, target }))
    }

    /// Its path, or `$default`.
    pub(crate) fn path(&self) -> &str {
        self.properties["Path"].text()
    }

    /// The key of its method in a definition.
    pub(crate) fn key(&self) -> &str {
        if self.method == "any" { ANY } else { &self.method }
    }

    /// The condition of its owner, or null.
    pub(crate) fn condition(&self) -> &Value {
        &self.owner.attributes["Condition"]
    }

    /// The `uri` of its integration.
    pub(crate) fn uri(&self, partition: &str) -> Value {
        let (version, call) = match self.properties["ResponseTransferMode"].text() {
            "RESPONSE_STREAM" => ("2021-11-15", "response-streaming-invocations"),
            _ => ("2015-03-31", "invocations"),
        };
        let arn = if self.target == self.owner.id { ".Arn" } else { "" };
        let path = format!("{version}/functions/${{{}{arn}}}/{call}", self.target);
        let uri = format!("arn:{partition}:apigateway:${{AWS::Region}}:lambda:path/{path}");
        only_if(self.condition(), json!({"Fn::Sub": uri}))
    }

    /// Places a fault in this event.
    pub(crate) fn blame(&self, fault: Fault) -> Fault {
        fault.in_event(&self.owner.id, self.id)
    }

    /// The middle of a message about this method.
    pub(crate) fn place(&self) -> String {
        format!("on API method [{}] for path [{}]", self.method, self.path())
    }

    /// The entry of `security` for the authorizer `name`, which the API's `auth` must have.
    pub(crate) fn requirement(&self, name: &str, auth: &Value) -> Result<Value> {
        let authorizers = &auth["Authorizers"];
        let unable = format!("Unable to set Authorizer [{name}] {} because", self.place());
        match name {
            "NONE" if auth["DefaultAuthorizer"].is_set() => return Ok(json!({name: []})),
            "NONE" => refuse!(
                "Unable to set Authorizer {} because 'NONE' is only a valid value when a \
                 DefaultAuthorizer on the API is specified.",
                self.place()
            ),
            _ if !authorizers.is_set() => {
                refuse!("{unable} the related API does not define any Authorizers.")
            }
            _ if !authorizers[name].is_set() => {
                refuse!("{unable} it wasn't defined in the API's Authorizers.")
            }
            _ => {}
        }
        let scopes = &self.properties["Auth"]["AuthorizationScopes"];
        Ok(json!({name: scopes.or(&authorizers[name]["AuthorizationScopes"]).items()}))
    }
}

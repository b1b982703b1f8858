//! Reads an API's draft from either side.
//!
//! A draft is an object with the members `api` and `parts`. The keys of `parts` are paths below the
//! API, in an order in which each part refers only to those before it.

use anyhow::Result;
use serde_json::{Map, Value, json};

use super::version::{Place, Protocol, normalize_creation_time};
use crate::item::Item;
use crate::members::Members;
use crate::run::Run;
use crate::side::{GATEWAY, Side};
use crate::tags::remove_system_tags;
use turnpike_mapping::query::encoded;
use turnpike_model::http::FEATURES_TAG;
use turnpike_model::json::{members, take, text};

// botocore: apigateway RestApi
const REST_API: Members = Members {
    moved: "id name description createdDate version binaryMediaTypes minimumCompressionSize apiKeySource \
            endpointConfiguration policy tags disableExecuteApiEndpoint rootResourceId securityPolicy endpointAccessMode",
    computed: "warnings apiStatus apiStatusMessage",
};
// botocore: apigateway Resource
const RESOURCE: Members =
    Members { moved: "id parentId pathPart path resourceMethods", computed: "" };
// botocore: apigateway Method
const METHOD: Members = Members {
    moved: "authorizationType authorizerId apiKeyRequired requestValidatorId operationName requestParameters \
            requestModels methodResponses methodIntegration authorizationScopes",
    computed: "httpMethod",
};
// botocore: apigateway MethodResponse
const METHOD_RESPONSE: Members =
    Members { moved: "responseParameters responseModels", computed: "statusCode" };
// botocore: apigateway Integration
const INTEGRATION: Members = Members {
    moved: "type httpMethod uri connectionType connectionId credentials requestParameters requestTemplates \
            passthroughBehavior contentHandling timeoutInMillis cacheNamespace cacheKeyParameters \
            integrationResponses tlsConfig responseTransferMode integrationTarget",
    computed: "",
};
// botocore: apigateway IntegrationResponse
const INTEGRATION_RESPONSE: Members = Members {
    moved: "selectionPattern responseParameters responseTemplates contentHandling",
    computed: "statusCode",
};
// botocore: apigateway Authorizer
const AUTHORIZER: Members = Members {
    moved: "id name type providerARNs authType authorizerUri authorizerCredentials identitySource \
            identityValidationExpression authorizerResultTtlInSeconds jwtConfiguration",
    computed: "",
};
// botocore: apigateway Model
const MODEL: Members = Members { moved: "id name description schema contentType", computed: "" };
// botocore: apigateway RequestValidator
const REQUEST_VALIDATOR: Members =
    Members { moved: "id name validateRequestBody validateRequestParameters", computed: "" };
// botocore: apigateway GatewayResponse
const GATEWAY_RESPONSE: Members = Members {
    moved: "responseType statusCode responseParameters responseTemplates",
    computed: "defaultResponse",
};
// botocore: apigateway DocumentationPart
const DOCUMENTATION_PART: Members = Members { moved: "id location properties", computed: "" };

// botocore: apigatewayv2 Api
const V2_API: Members = Members {
    moved: "apiId apiKeySelectionExpression corsConfiguration createdDate description disableSchemaValidation \
            disableExecuteApiEndpoint ipAddressType name protocolType routeSelectionExpression tags version",
    computed: "apiEndpoint apiGatewayManaged importInfo warnings",
};
// botocore: apigatewayv2 Model
const V2_MODEL: Members =
    Members { moved: "contentType description modelId name schema", computed: "" };
// botocore: apigatewayv2 Authorizer
const V2_AUTHORIZER: Members = Members {
    moved: "authorizerCredentialsArn authorizerId authorizerPayloadFormatVersion authorizerResultTtlInSeconds \
            authorizerType authorizerUri enableSimpleResponses identitySource identityValidationExpression \
            jwtConfiguration name",
    computed: "",
};
// botocore: apigatewayv2 Integration
const V2_INTEGRATION: Members = Members {
    moved: "connectionId connectionType contentHandlingStrategy credentialsArn description integrationId \
            integrationMethod integrationSubtype integrationType integrationUri passthroughBehavior \
            payloadFormatVersion requestParameters requestTemplates responseParameters \
            templateSelectionExpression timeoutInMillis tlsConfig",
    computed: "apiGatewayManaged integrationResponseSelectionExpression",
};
// botocore: apigatewayv2 IntegrationResponse
const V2_INTEGRATION_RESPONSE: Members = Members {
    moved: "contentHandlingStrategy integrationResponseId integrationResponseKey responseParameters \
            responseTemplates templateSelectionExpression",
    computed: "",
};
// botocore: apigatewayv2 Route
const V2_ROUTE: Members = Members {
    moved: "apiKeyRequired authorizationScopes authorizationType authorizerId modelSelectionExpression operationName \
            requestModels requestParameters routeId routeKey routeResponseSelectionExpression target",
    computed: "apiGatewayManaged",
};
// botocore: apigatewayv2 RouteResponse
const V2_ROUTE_RESPONSE: Members = Members {
    moved: "modelSelectionExpression responseModels responseParameters routeResponseId routeResponseKey",
    computed: "",
};

/// The collection of documentation parts, which callers never depend on.
pub(super) const DOCUMENTATION: &str = "documentation/parts";

/// The parts that have been read so far.
struct Reader<'a> {
    side: &'a Side,
    place: &'a Place,
    parts: Map<String, Value>,
}

/// Reads the draft of the API that `api` describes.
pub(super) async fn read(side: &Side, place: &Place, api: Value, item: &Item) -> Result<Value> {
    let mut reader = Reader { side, place, parts: Map::new() };
    let mut api = if place.is_rest() { REST_API.known(api) } else { V2_API.known(api) };
    remove_system_tags(api.get_mut("tags"));
    // GetRestApi returns an empty map of tags, but GetRestApis omits it.
    if api["tags"] == json!({}) {
        take(&mut api, "tags");
    }
    normalize_creation_time(&mut api);
    if let Some(policy) = api.get_mut("policy") {
        *policy = unescaped(text(policy)).into();
    }
    match place.protocol {
        Protocol::Rest => reader.rest(item).await?,
        Protocol::Http | Protocol::WebSocket => reader.v2(&api).await?,
    }
    Ok(json!({"api": api, "parts": reader.parts}))
}

/// Reads the draft that the cluster has now.
pub(super) async fn read_cluster(run: &Run<'_>, place: &Place, item: &Item) -> Result<Value> {
    let mut draft =
        read(run.target, place, run.target.get(GATEWAY, &place.path()).await?, item).await?;
    crate::members::take_unknown(&mut draft);
    Ok(draft)
}

/// The names and the schemas of a draft's models.
pub(super) fn models(draft: &Value) -> impl Iterator<Item = (&str, Value)> {
    let models = members(&draft["parts"]).filter(|(path, _)| path.starts_with("models/"));
    models.filter_map(|(_, it)| Some((text(&it["name"]), text(&it["schema"]).parse().ok()?)))
}

/// GetRestApi returns a policy with its quotes escaped once more.
fn unescaped(policy: &str) -> String {
    serde_json::from_str(&format!("\"{policy}\"")).unwrap_or_else(|_| policy.to_owned())
}

impl Reader<'_> {
    /// Adds the items of a collection, and returns their paths. `name` is the member in a path.
    async fn add(&mut self, collection: &str, name: &str, known: Members) -> Result<Vec<String>> {
        let mut paths = Vec::new();
        for part in self.side.list(&self.place.below(collection)).await? {
            if part["defaultResponse"] != true {
                paths.push(format!("{collection}/{}", encoded(text(&part[name]))));
                self.parts.extend(paths.last().cloned().zip(Some(known.known(part))));
            }
        }
        Ok(paths)
    }

    async fn rest(&mut self, item: &Item) -> Result<()> {
        self.add("models", "name", MODEL).await?;
        self.add("requestvalidators", "id", REQUEST_VALIDATOR).await?;
        self.add("authorizers", "id", AUTHORIZER).await?;
        self.add("gatewayresponses", "responseType", GATEWAY_RESPONSE).await?;
        let mut resources = self.side.list(&self.place.below("resources?embed=methods")).await?;
        resources.sort_by(|a, b| text(&a["path"]).cmp(text(&b["path"])));
        for resource in resources {
            let mut resource = RESOURCE.known(resource);
            let (path, methods) = (
                format!("resources/{}", text(&resource["id"])),
                take(&mut resource, "resourceMethods"),
            );
            // The root comes and goes with the API.
            if resource["path"] != "/" {
                self.parts.insert(path.clone(), resource);
            }
            for (verb, found) in members(&methods) {
                self.parts.insert(format!("{path}/methods/{verb}"), method(found.clone()));
            }
        }
        item.check("The documentation", self.add(DOCUMENTATION, "id", DOCUMENTATION_PART).await)
            .map(drop)
    }

    async fn v2(&mut self, api: &Value) -> Result<()> {
        let is_websocket = self.place.protocol == Protocol::WebSocket;
        // An HTTP API has models only in a cluster, and only with this tag.
        if is_websocket || (self.side.is_cluster() && api["tags"][FEATURES_TAG].is_string()) {
            self.add("models", "modelId", V2_MODEL).await?;
        }
        self.add("authorizers", "authorizerId", V2_AUTHORIZER).await?;
        for path in self.add("integrations", "integrationId", V2_INTEGRATION).await? {
            if is_websocket {
                self.add(
                    &format!("{path}/integrationresponses"),
                    "integrationResponseId",
                    V2_INTEGRATION_RESPONSE,
                )
                .await?;
            }
        }
        for path in self.add("routes", "routeId", V2_ROUTE).await? {
            if is_websocket {
                self.add(&format!("{path}/routeresponses"), "routeResponseId", V2_ROUTE_RESPONSE)
                    .await?;
            }
        }
        Ok(())
    }
}

fn method(method: Value) -> Value {
    let reduce = |responses: Option<&mut Value>, known: Members| {
        let responses = responses.and_then(Value::as_object_mut).into_iter().flatten();
        responses.for_each(|(_, response)| *response = known.known(response.take()));
    };
    let mut method = METHOD.known(method);
    reduce(method.get_mut("methodResponses"), METHOD_RESPONSE);
    if let Some(integration) = method.get_mut("methodIntegration") {
        *integration = INTEGRATION.known(integration.take());
        reduce(integration.get_mut("integrationResponses"), INTEGRATION_RESPONSE);
    }
    method
}

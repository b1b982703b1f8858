//! Writes the template of a stack.
//!
//! The order of the resources keeps two promises. What can fail for outside reasons comes first, and
//! reaches no caller: pools, the certificate and the import. The deployment comes last, after the
//! guards, so a failed apply leaves the old deployment serving.

use serde_json::{Map, Value, json};

use crate::guards::{TokenRate, visibility};
use crate::record::{ApplyRecord, METADATA_KEY, plan_id};
use crate::tags::PlanLimits;
use crate::wanted::{CertificateChain, WantedApi};
use turnpike_model::http::KEY_FROM_HEADER;
use turnpike_model::json::{children, items, members, without_nulls};
use turnpike_model::rest::Measure;

/// The parameter with the value of the backend's credential.
pub const CREDENTIAL_PARAMETER: &str = "BackendCredential";
/// The parameter with the private key of the domain name's certificate.
pub const KEY_PARAMETER: &str = "CertificateKey";

/// The format of the access log, unless the file has one.
pub(crate) const LOG_FORMAT: &str = concat!(
    r#"{"time":"$context.requestTime","id":"$context.requestId","#,
    r#""address":"$context.identity.sourceIp","key":"$context.identity.apiKeyId","#,
    r#""method":"$context.httpMethod","path":"$context.path","route":"$context.routeKey","#,
    r#""status":"$context.status","bytes":"$context.responseLength","#,
    r#""milliseconds":"$context.responseLatency"}"#,
);

/// The default format for an API with a plan that counts units.
pub(crate) fn log_format_with_units() -> String {
    format!(r#"{},"units":"$context.units"}}"#, LOG_FORMAT.trim_end_matches('}'))
}

struct TemplateWriter<'a> {
    api: &'a WantedApi,
    record: &'a ApplyRecord,
    name: String,
    resources: Map<String, Value>,
    parameters: Map<String, Value>,
}

/// The template for an API. `previous` is the stack's current template, or null.
pub(crate) fn write(api: &WantedApi, record: &ApplyRecord, previous: &Value) -> Value {
    let (resources, parameters) = (Map::new(), Map::new());
    let mut writer = TemplateWriter { api, record, name: api.file.name(), resources, parameters };
    writer.resources.extend(record.pools.iter().flat_map(|pool| pool.resources(&api.file.name())));
    writer.add_domain();
    writer.add_api();
    let has_web_acl = writer.add_web_acl();
    writer.add_stage();
    writer.add_stage_users(has_web_acl);
    writer.add_plans(previous);
    writer.add_deployments();
    if record.former_stage.is_some() {
        // The domain name must not lead to the new stage before that has a deployment.
        writer.add_mapping();
    }
    let outputs = api.plans.keys().map(|name| plan_id(name));
    let outputs = outputs.chain(record.deployments.first().map(|it| it.logical_id()));
    let outputs =
        outputs.chain(["Api".to_owned()]).map(|id| (id.clone(), json!({"Value": {"Ref": id}})));
    without_empty(json!({
        "Description": format!("The API {}, from `turnpike apply`", writer.name),
        "Metadata": {METADATA_KEY: without_nulls(json!(record))},
        "Parameters": writer.parameters,
        "Resources": writer.resources,
        "Outputs": outputs.collect::<Value>(),
    }))
}

fn without_empty(object: Value) -> Value {
    let kept = members(&object).filter(|(_, it)| **it != json!({}));
    kept.map(|(name, it)| (name, it.clone())).collect()
}

impl TemplateWriter<'_> {
    fn add(&mut self, id: &str, kind: &str, properties: Value) -> &mut Value {
        let resource = json!({"Type": kind, "Properties": without_nulls(properties)});
        self.resources.entry(id).or_insert(resource)
    }

    /// Adds a resource that waits for all earlier ones.
    fn add_last(&mut self, id: &str, kind: &str, properties: Value) -> &mut Value {
        let earlier: Vec<_> = self.resources.keys().cloned().collect();
        let resource = self.add(id, kind, properties);
        resource["DependsOn"] = earlier.into();
        resource
    }

    fn secret(&mut self, name: &str) -> Value {
        self.parameters.insert(name.to_owned(), json!({"Type": "String", "NoEcho": true}));
        json!({"Ref": name})
    }

    fn add_domain(&mut self) {
        let Some(domain) = &self.api.file.settings.domain else { return };
        let name = &domain.name.0;
        let certificate = if let Some(CertificateChain { certificate, chain }) =
            &self.api.certificate
        {
            let (kind, key) =
                ("Turnpike::CertificateManager::ImportedCertificate", self.secret(KEY_PARAMETER));
            let chain = Some(chain).filter(|it| !it.is_empty());
            let properties =
                json!({"Certificate": certificate, "CertificateChain": chain, "PrivateKey": key});
            self.add("ImportedCertificate", kind, properties);
            Some("ImportedCertificate")
        } else if self.api.file.uses_acme() {
            let properties = json!({"DomainName": name, "ValidationMethod": "DNS"});
            self.add("Certificate", "AWS::CertificateManager::Certificate", properties);
            Some("Certificate")
        } else {
            None
        };
        let configuration = match certificate {
            Some(id) => json!({"CertificateArn": {"Ref": id}}),
            None => json!({"CertificateName": "outside the cluster"}),
        };
        let properties = json!({
            "DomainName": name,
            "DomainNameConfigurations": [configuration],
            "RoutingMode": "API_MAPPING_ONLY",
        });
        self.add("Domain", "AWS::ApiGatewayV2::DomainName", properties)["ExactProperties"] =
            json!(["MutualTlsAuthentication"]);
    }

    fn add_api(&mut self) {
        let mut body = self.api.document.clone();
        body["x-turnpike-import"] = self.record.imports.into();
        let properties = json!({
            "Name": self.name,
            "ProtocolType": "HTTP",
            "ApiKeySelectionExpression": KEY_FROM_HEADER,
            "DisableExecuteApiEndpoint": false,
            "Tags": self.api.api_tags,
        });
        let api = self.add("Api", "AWS::ApiGatewayV2::Api", properties);
        api["ExactProperties"] = json!(["Tags"]);
        api["Properties"]["Body"] = if is_plain_data(&body) { body } else { inert(&body).into() };
    }

    fn add_web_acl(&mut self) -> bool {
        let rules = self.record.guards.rules(&self.name, &mut self.resources);
        if rules.is_empty() {
            return false;
        }
        let properties = json!({
            "Name": self.name,
            "Scope": "REGIONAL",
            "DefaultAction": {"Allow": {}},
            "VisibilityConfig": visibility(&self.name),
            "Rules": rules,
        });
        self.add_last("WebAcl", "AWS::WAFv2::WebACL", properties)["ExactProperties"] =
            json!(["Rules"]);
        true
    }

    fn add_stage(&mut self) {
        // The metrics of routes tell `turnpike diff` how many requests a change would reject.
        let settings = |rate: Option<TokenRate>| {
            json!({
                "DetailedMetricsEnabled": true,
                "ThrottlingRateLimit": rate.map(TokenRate::per_second),
                "ThrottlingBurstLimit": rate.map(|it| it.burst),
            })
        };
        let guards = &self.record.guards;
        let routes = guards.route_rates.iter().map(|(key, rate)| (key, settings(Some(*rate))));
        let group = format!("log-group:/turnpike/access/{}", self.name);
        let arn =
            format!("arn:${{AWS::Partition}}:logs:${{AWS::Region}}:${{AWS::AccountId}}:{group}");
        let log = self.api.file.settings.logs.as_ref().map(|logs| {
            let has_units = self.api.plans.values().any(|plan| plan.measure == Measure::Units);
            let default = if has_units { log_format_with_units() } else { LOG_FORMAT.to_owned() };
            let format = logs.format.as_ref().map_or(default, |it| it.0.clone());
            json!({"DestinationArn": {"Fn::Sub": arn}, "Format": format})
        });
        let properties = without_empty(json!({
            "ApiId": {"Ref": "Api"},
            "StageName": self.record.stage,
            "AutoDeploy": false,
            "DefaultRouteSettings": settings(guards.rate),
            "RouteSettings": routes.collect::<Value>(),
            "AccessLogSettings": log,
            "Tags": self.api.stage_tags,
        }));
        self.add_last("Stage", "AWS::ApiGatewayV2::Stage", properties)["ExactProperties"] =
            json!([
                "AccessLogSettings",
                "DefaultRouteSettings",
                "RouteSettings",
                "StageVariables",
                "Tags"
            ]);
    }

    fn add_stage_users(&mut self, has_web_acl: bool) {
        if has_web_acl {
            let stage =
                "arn:${AWS::Partition}:apigateway:${AWS::Region}::/apis/${Api}/stages/${Stage}";
            let properties = json!({"ResourceArn": {"Fn::Sub": stage}, "WebACLArn": {"Fn::GetAtt": ["WebAcl", "Arn"]}});
            // A renamed stage keeps its web ACL until the stage is deleted.
            self.add("Association", "AWS::WAFv2::WebACLAssociation", properties)["UpdateReplacePolicy"] =
                "Retain".into();
        }
        if self.record.former_stage.is_none() {
            self.add_mapping();
        }
        if self.api.file.credential().is_some() {
            let properties =
                json!({"ApiId": {"Ref": "Api"}, "Value": self.secret(CREDENTIAL_PARAMETER)});
            // The deployment that still serves may need the value, which is deleted with the API.
            let kind = "Turnpike::ApiGateway::BackendCredential";
            self.add_last("Credential", kind, properties)["DeletionPolicy"] = "Retain".into();
        }
    }

    fn add_mapping(&mut self) {
        if self.api.file.domain().is_some() {
            let properties = json!({"ApiId": {"Ref": "Api"}, "DomainName": {"Ref": "Domain"}, "Stage": {"Ref": "Stage"}});
            let mapping = self.add_last("Mapping", "AWS::ApiGatewayV2::ApiMapping", properties);
            mapping["ExactProperties"] = json!(["ApiMappingKey"]);
        }
    }

    fn add_plans(&mut self, previous: &Value) {
        for name in self.record.plans.keys() {
            let id = plan_id(name);
            let properties = match self.api.plans.get(name) {
                Some(limits) => {
                    // A plan that had the former stage keeps it. Another must not gain it.
                    let had_stage =
                        !items(&previous["Resources"][&id]["Properties"]["ApiStages"]).is_empty();
                    let former = self.record.former_stage.as_deref().filter(|_| had_stage);
                    plan(&format!("{}-{name}", self.name), limits, former)
                }
                // The plan no longer has the stage, and stays for its keys and their usage.
                None => {
                    let mut former = previous["Resources"][&id]["Properties"].clone();
                    former["ApiStages"] = json!([]);
                    former
                }
            };
            let plan = self.add(&id, "AWS::ApiGateway::UsagePlan", properties);
            plan["DeletionPolicy"] = "RetainExceptOnCreate".into();
            plan["ExactProperties"] = json!(["ApiStages", "Quota", "Tags", "Throttle"]);
        }
    }

    fn add_deployments(&mut self) {
        // The deletion of a deployment returns its stage to the one before. The earlier ones wait for
        // the newest, so they are deleted first, and the stage never returns to them.
        for generation in &self.record.deployments {
            let properties = json!({
                "ApiId": {"Ref": "Api"},
                "StageName": self.record.stage,
                "Description": "turnpike apply",
            });
            self.add_last(&generation.logical_id(), "AWS::ApiGatewayV2::Deployment", properties);
        }
    }
}

fn plan(
    name: &str,
    PlanLimits { quota, rate, tags, .. }: &PlanLimits,
    former: Option<&str>,
) -> Value {
    let stages = [json!({"Ref": "Stage"})].into_iter().chain(former.map(Value::from));
    let stages = stages.map(|stage| json!({"ApiId": {"Ref": "Api"}, "Stage": stage}));
    let tags: Vec<_> =
        tags.iter().map(|(key, value)| json!({"Key": key, "Value": value})).collect();
    json!({
        "UsagePlanName": name,
        "ApiStages": stages.collect::<Value>(),
        "Quota": quota.map(|(limit, period)| json!({"Limit": limit, "Period": period, "Offset": 0})),
        "Throttle": rate.map(|it| json!({"RateLimit": it.per_second(), "BurstLimit": it.burst})),
        "Tags": Some(tags).filter(|it| !it.is_empty()),
    })
}

/// Whether a stack would pass a document on unchanged, instead of evaluating a part of it.
fn is_plain_data(value: &Value) -> bool {
    let is_inert = |text: &str| !text.contains("{{") && !text.contains("${AWS::");
    let is_name = |key: &String| key != "Ref" && !key.starts_with("Fn::") && is_inert(key);
    match value {
        Value::Null => false,
        Value::String(text) => is_inert(text),
        _ => members(value).all(|(key, _)| is_name(key)) && children(value).all(is_plain_data),
    }
}

/// A document as JSON text in which neither a stack nor an import finds a reference. Both sequences
/// can occur only within strings, where an escape means the same.
fn inert(document: &Value) -> String {
    document.to_string().replace("{{", "{\\u007b").replace("${AWS::", "$\\u007bAWS::")
}

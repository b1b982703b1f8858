//! Routing rules: CreateRoutingRule, ListRoutingRules, GetRoutingRule, PutRoutingRule,
//! DeleteRoutingRule. Every node follows a change when its call is answered.

use serde_json::{Value, json};

use super::Target;
use super::routing_conditions::{self, only};
use crate::apigateway::{domain_name_lookup, mappings};
use crate::counts::check_room;
use turnpike_catalog::{Documents, Edit, Stored, keys};
use turnpike_control::wire::{Answer, Error, Members, Page};
use turnpike_model::arn;
use turnpike_model::id::{ApiId, StageName, lowercase_alphanumeric};
use turnpike_model::rest::{EndpointType, RoutingRule};

/// Maximum number of rules of a domain name: a request may be compared with each.
const MAX_RULES: usize = 200;
/// The priority of the rule that is tried last.
const MAX_PRIORITY: u32 = 1_000_000;
const MISSING: &str = "The routing rule resource specified in the request was not found.";

impl Target<'_> {
    /// Takes rules in every routing mode, so that they can be ready before the mode is changed.
    pub(super) async fn create_routing_rule(&self, name: &str) -> Result<Answer, Error> {
        let label = self.as_v1().label(name);
        let random = lowercase_alphanumeric(RoutingRule::ID_LENGTH);
        let id = self.new_id(random, |id| id, |id| keys::routing_rule(&label, id))?;
        let rule = self.given_rule(name, id)?;
        let edit = self.read(|documents| {
            if documents.exists(&keys::routing_rule(&rule.domain, &rule.id)) {
                // The next attempt draws another ID.
                return Err(Error::Overtaken);
            }
            write(documents, &rule, None)
        })?;
        self.publish(edit).await?;
        Ok(Answer::json(201, self.rule_members(&rule)))
    }

    /// Pages are in the order of priorities.
    pub(super) fn list_routing_rules(&self, name: &str) -> Result<Answer, Error> {
        let label = self.as_v1().label(name);
        let mut found = self.list_below(&keys::routing_rules(&label), |documents| {
            domain_name_lookup::find(documents, &label)
        })?;
        found.sort_by_key(|rule| rule.priority);
        let found = found.iter().map(|rule| (format!("{:07}", rule.priority), rule));
        let (page, token) = Page::read_tokens(self.call)?.take(found.collect(), |(place, _)| place);
        let rules: Vec<Value> =
            page.iter().map(|(_, rule)| self.rule_members(rule).into()).collect();
        Ok(Answer::json(200, Members::new().set("routingRules", rules).some("nextToken", token)))
    }

    /// Unlike the other operations of this version, those of rules know private domain names.
    pub(super) fn get_routing_rule(&self, name: &str, id: &str) -> Result<Answer, Error> {
        let found = self.read(|documents| self.find_rule(documents, name, id))?;
        Ok(Answer::json(200, self.rule_members(&found.value)))
    }

    /// Replaces a rule whole; it creates none.
    pub(super) async fn put_routing_rule(&self, name: &str, id: &str) -> Result<Answer, Error> {
        let rule = self.given_rule(name, id.to_owned())?;
        let edit = self.read(|documents| {
            write(documents, &rule, Some(&self.find_rule(documents, name, id)?.value))
        })?;
        self.publish(edit).await?;
        Ok(Answer::json(200, self.rule_members(&rule)))
    }

    /// Its API and its stage can be deleted afterwards.
    pub(super) async fn delete_routing_rule(&self, name: &str, id: &str) -> Result<Answer, Error> {
        let found = self.read(|documents| self.find_rule(documents, name, id))?;
        self.publish(mappings::delete_rule(Edit::new(), &found)).await?;
        Ok(Answer::empty(204))
    }

    fn find_rule(
        &self,
        documents: &Documents<'_>,
        name: &str,
        id: &str,
    ) -> Result<Stored<RoutingRule>, Error> {
        let label = self.as_v1().label(name);
        domain_name_lookup::find(documents, &label)?;
        documents.get(&keys::routing_rule(&label, id))?.ok_or_else(|| Error::not_found(MISSING))
    }

    /// The rule that a call describes.
    fn given_rule(&self, name: &str, id: String) -> Result<RoutingRule, Error> {
        let priority = self.body.integer("priority")?.and_then(|it| u32::try_from(it).ok());
        let priority = priority.filter(|it| (1..=MAX_PRIORITY).contains(it)).ok_or_else(|| {
            Error::bad_request(format!("Priority must be between 1 and {MAX_PRIORITY}"))
        })?;
        let action = only(self.body.objects("actions")?, "actions")?.object("invokeApi")?;
        let action = action.ok_or_else(|| Error::bad_request("InvokeApi must be specified"))?;
        Ok(RoutingRule {
            id,
            domain: self.as_v1().label(name),
            priority,
            conditions: routing_conditions::read(self.body)?,
            api: ApiId::new(action.required("apiId", "ApiId must be specified")?),
            stage: StageName::new(action.required("stage", "Stage must be specified")?),
            strips_base_path: action.boolean("stripBasePath")?.unwrap_or_default(),
        })
    }

    fn rule_members(&self, rule: &RoutingRule) -> Members {
        let settings = &self.control.settings;
        let arn = arn::routing_rule(&settings.region, &settings.account, &rule.domain, &rule.id);
        let action = json!({
            "apiId": rule.api.as_str(),
            "stage": rule.stage.as_str(),
            "stripBasePath": rule.strips_base_path,
        });
        let conditions: Vec<_> = rule.conditions.iter().map(routing_conditions::show).collect();
        Members::new()
            .set("actions", json!([{"invokeApi": action}]))
            .set("conditions", conditions)
            .set("priority", rule.priority)
            .set("routingRuleArn", arn)
            .set("routingRuleId", rule.id.as_str())
    }
}

/// Writes a rule instead of `old`, if it fits in with the domain name's others.
fn write(
    documents: &Documents<'_>,
    rule: &RoutingRule,
    old: Option<&RoutingRule>,
) -> Result<Edit, Error> {
    if domain_name_lookup::find(documents, &rule.domain)?.value.endpoints == [EndpointType::Edge] {
        return Err(Error::bad_request(domain_name_lookup::ONLY_REGIONAL));
    }
    let mut others = documents.list(&keys::routing_rules(&rule.domain))?;
    others.retain(|other| other.value.id != rule.id);
    if let Some(other) = others.iter().find(|other| other.value.priority == rule.priority) {
        return Err(Error::conflict(format!(
            "The routing rule {} already has priority {}",
            other.value.id, rule.priority
        )));
    }
    check_room("A domain name", others.len(), MAX_RULES, "routing rules")?;
    mappings::write_rule(documents, rule, old)
}

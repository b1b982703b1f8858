//! The targets of rules. The emulator gets a queue in place of each function or log group of the
//! cluster, and other targets unchanged.

use serde_json::{Value, json};

use super::Target;
use turnpike_catalog::Edit;
use turnpike_control::access::{Need, Needs};
use turnpike_control::wire::Error;
use turnpike_events::triggers::{self, Trigger, is_bridge};
use turnpike_model::arn;
use turnpike_model::json::{items, scalar, text};
use turnpike_model::logs::LogGroup;

/// Maximum number of targets in one call: AWS's limit.
const MAX_TARGETS: usize = 10;
/// Maximum size of a target that the cluster stores, in bytes of JSON.
const MAX_SIZE: usize = 32 * 1024;

impl Target<'_> {
    /// Returns `true` if a target is a function or log group of the cluster.
    fn is_own(&self, target: &Value) -> bool {
        let arn = text(&target["Arn"]);
        matches!(arn::service(arn), Some("lambda" | "logs"))
            && arn.split(':').nth(4) == Some(&self.control.settings.account)
    }

    fn given_targets(&self) -> Result<&[Value], Error> {
        let given = items(&self.body["Targets"]);
        if (1..=MAX_TARGETS).contains(&given.len()) && given.iter().all(Value::is_object) {
            return Ok(given);
        }
        Err(Error::validation(format!("Targets must be a list of 1 to {MAX_TARGETS} targets.")))
    }

    /// The rule, and everything that the cluster will do on the caller's behalf. A function's
    /// policy or the target's role authorizes each invocation.
    pub(super) fn rule_and_targets(&self) -> Needs {
        let (mut needs, settings) = (self.rule()?, &self.control.settings);
        let local = |service: &str, resource: &str| {
            let (region, account) = (&settings.region, &settings.account);
            format!("arn:{}:{service}:{region}:{account}:{resource}", arn::partition(region))
        };
        for target in self.given_targets()?.iter().filter(|it| self.is_own(it)) {
            if let Some(group) = LogGroup::name_in(text(&target["Arn"])) {
                let streams = local("logs", &format!("log-group:{group}:log-stream:*"));
                needs.push(Need::new("logs:PutLogEvents", streams).also_in(&self.region));
            }
            if let Some(role) = scalar(&target["RoleArn"]) {
                let service = ["events.amazonaws.com".to_owned()];
                needs
                    .push(Need::new("iam:PassRole", role).with_key("iam:passedtoservice", service));
            }
            if let Some(queue) = scalar(&target["DeadLetterConfig"]["Arn"]) {
                let queue = local("sqs", queue.rsplit(':').next().unwrap_or_default());
                needs.push(Need::new("sqs:SendMessage", queue).also_in(&self.region));
            }
        }
        Ok(needs)
    }

    /// Adds or replaces targets.
    pub(super) async fn put_targets(&self) -> Result<Value, Error> {
        let given = self.given_targets()?;
        // The cluster would deliver these events with the permissions of the bridge's own rule.
        if given.iter().any(|target| {
            is_bridge(text(&target["Arn"])) || is_bridge(text(&target["DeadLetterConfig"]["Arn"]))
        }) {
            return Err(Error::validation(
                "A target is the queue of a bridge. Name the function or log group instead.",
            ));
        }
        let mut bridged = self.triggers_for(given).await?;
        let existing = self.bridges.trigger_ids(&self.rule_prefix());
        self.bridges.check_room(bridged.iter().filter(|(id, _)| !existing.contains(id)).count())?;
        let result = self.relay_with_queues(&mut bridged).await;
        let is_accepted = |id: &str| {
            let is_named = |entry: &Value| self.trigger_id(text(&entry["TargetId"])) == id;
            result.as_ref().is_ok_and(|it| !items(&it["FailedEntries"]).iter().any(is_named))
        };
        for (id, trigger) in &bridged {
            if is_accepted(id) {
                self.bridges.store(id, trigger, Edit::new()).await?;
            } else if !existing.contains(id) {
                self.bridges.delete_queue(id).await;
            }
        }
        let others = given.iter().filter(|target| !self.is_own(target));
        let replaced = others.map(|target| self.trigger_id(text(&target["Id"])));
        self.bridges
            .close(replaced.filter(|id| existing.contains(id) && is_accepted(id)).collect())
            .await?;
        result
    }

    /// The triggers for the cluster's own targets, by ID. They have no queues yet.
    async fn triggers_for(&self, given: &[Value]) -> Result<Vec<(String, Trigger)>, Error> {
        let own = given.iter().filter(|target| self.is_own(target));
        let own = own.map(|target| self.parse(target)).collect::<Result<Vec<_>, _>>()?;
        let is_unique = |id: &str| given.iter().filter(|it| it["Id"] == id).count() == 1;
        if !own.iter().all(|target| is_unique(&target.id)) {
            return Err(Error::validation("Each target must have an Id of its own."));
        }
        let rule = if own.is_empty() { Value::Null } else { self.current_rule().await? };
        let trigger = |target: triggers::Target| {
            let id = self.trigger_id(&target.id);
            let previous = self.bridges.trigger(&id)?.and_then(|previous| previous.schedule);
            let schedule = self.schedule(&rule, previous.as_ref())?;
            let source = text(&rule["Arn"]).to_owned();
            Ok((id, Trigger { source, schedule, targets: vec![target] }))
        };
        own.into_iter().map(trigger).collect()
    }

    /// Validates one of the cluster's own targets.
    fn parse(&self, given: &Value) -> Result<triggers::Target, Error> {
        let target = triggers::Target::from_declared(given, self.control.clock.seconds());
        let problem = match (self.functions, &target.role) {
            (None, _) => "the node does not deliver events; start it with --functions on".into(),
            _ if target.id.is_empty() => "Id is required".into(),
            _ if given.to_string().len() > MAX_SIZE => format!("it exceeds {MAX_SIZE} bytes"),
            (Some(functions), _)
                if target.log_group().is_none()
                    && functions.arn_scope().parse(&target.function, None).is_err() =>
            {
                "expected the ARN of a function or a log group".into()
            }
            (_, Some(role)) if self.control.iam.role(role)?.is_none() => {
                format!("the role {role} does not exist in the cluster")
            }
            _ if !target.has_valid_dead_letters() => {
                "DeadLetterConfig must have the ARN of an SQS queue".into()
            }
            _ => match target.input.check() {
                Ok(()) => return Ok(target),
                Err(why) => why,
            },
        };
        Err(Error::validation(format!("The target {:.64} is not valid: {problem}.", target.id)))
    }

    /// Gives each trigger a queue, and relays the call with these queues as targets.
    async fn relay_with_queues(&self, bridged: &mut [(String, Trigger)]) -> Result<Value, Error> {
        let (mut input, mut given) = (self.body.clone(), self.given_targets()?.to_vec());
        let own = given.iter_mut().filter(|target| self.is_own(target));
        for (target, (id, trigger)) in own.zip(bridged) {
            let queue = self.bridges.create_queue(id).await?;
            trigger.targets[0].redirect(target, queue);
        }
        input["Targets"] = given.into();
        self.relay_as(input).await
    }

    pub(super) async fn remove_targets(&self) -> Result<Value, Error> {
        let given = self.context.input.members.texts("Ids")?.unwrap_or_default();
        let given: Vec<_> = given.iter().map(|id| self.trigger_id(id)).collect();
        let mut removed = self.bridges.trigger_ids(&self.rule_prefix());
        removed.retain(|id| given.contains(id));
        self.relay_removal(removed).await
    }

    /// Lists a rule's targets as they were given.
    pub(super) async fn list_targets(&self) -> Result<Value, Error> {
        let mut response = self.relay().await?;
        let listed = response.get_mut("Targets").and_then(Value::as_array_mut);
        for shown in listed.into_iter().flatten() {
            let trigger = self.bridges.trigger(&self.trigger_id(text(&shown["Id"])))?;
            let target = trigger.and_then(|mut trigger| trigger.targets.pop());
            if let Some(target) = target.filter(|it| it.queue.as_deref() == shown["Arn"].as_str()) {
                target.restore(shown);
            }
        }
        Ok(response)
    }

    /// Adds the rules of bridged targets to the last page.
    pub(super) async fn list_rule_names(&self) -> Result<Value, Error> {
        let mut response = self.relay().await?;
        if !text(&response["NextToken"]).is_empty() {
            return Ok(response);
        }
        let mut names = items(&response["RuleNames"]).to_vec();
        for id in self.bridges.trigger_ids(&self.bus_prefix()) {
            let Some(Trigger { source, targets, .. }) = self.bridges.trigger(&id)? else {
                continue;
            };
            let name = json!(source.rsplit('/').next());
            let is_wanted = targets.iter().any(|it| self.body["TargetArn"] == *it.function);
            if is_wanted && !names.contains(&name) {
                names.push(name);
            }
        }
        response["RuleNames"] = names.into();
        Ok(response)
    }
}

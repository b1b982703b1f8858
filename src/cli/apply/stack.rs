//! The calls for the stack of an API file.

use std::time::{Duration, Instant};

use anyhow::{Context, anyhow, bail, ensure};
use serde_json::{Value, json};

use crate::output::{self, Progress};
use crate::remote::{Refused, Remote};
use turnpike_api_file::{Environment, Observed, Proposal};
use turnpike_model::json::{items, text};
use turnpike_observe::clock::parse_rfc3339;

/// The longest wait for an operation. Only a certificate from ACME takes more than seconds.
const MAX_WAIT: Duration = Duration::from_secs(300);
/// The longest time for which a node may fail to respond during a wait, as in a change of the leader.
const MAX_OUTAGE: Duration = Duration::from_secs(30);
/// The shortest and the longest pause between two polls.
const PAUSES: (Duration, Duration) = (Duration::from_millis(25), Duration::from_secs(1));
/// Maximum size of a template, in bytes.
const MAX_TEMPLATE: usize = 1_000_000;

/// What a command may do about an operation that an earlier command has left unfinished.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum Patience {
    /// It only waits for the operation's end.
    Wait,
    /// It also cancels an operation that does not end, and completes a failed rollback.
    Repair,
}

/// When a stack was created and changed.
#[derive(Default)]
pub(super) struct StackAge {
    /// In seconds since 1970.
    pub(super) created: i64,
    /// As the stack reports it; `None` if there is no stack.
    changed: Option<String>,
}

pub(super) struct ApiStack<'a> {
    remote: Remote,
    file: &'a Environment,
    name: String,
}

impl<'a> ApiStack<'a> {
    pub(super) fn new(remote: &Remote, file: &'a Environment) -> Self {
        Self { remote: remote.clone().of_service("cloudformation"), file, name: file.name() }
    }

    async fn call(&self, action: &str, stack: &str, mut input: Value) -> anyhow::Result<Value> {
        input["StackName"] = stack.into();
        self.remote.query(action, "2010-05-15", &input).await
    }

    /// The description of the stack with this name or ARN, if it exists.
    async fn describe(&self, stack: &str) -> anyhow::Result<Option<Value>> {
        match self.call("DescribeStacks", stack, json!({})).await {
            Ok(mut found) => Ok(Some(found["Stacks"][0].take())),
            // The operation has no other invalid input.
            Err(error) if error.downcast_ref().is_some_and(Refused::is_validation) => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// Waits until a stack has no operation, and returns its description.
    async fn settled(&self, stack: &str, patience: Patience) -> anyhow::Result<Option<Value>> {
        let (progress, mut began) = (Progress::new(), Instant::now());
        let (mut responded, mut is_canceled) = (None, false);
        loop {
            let status = match self.describe(stack).await {
                Ok(Some(found)) if text(&found["StackStatus"]).ends_with("_IN_PROGRESS") => {
                    responded = Some(Instant::now());
                    text(&found["StackStatus"]).to_owned()
                }
                Err(_) if responded.is_some_and(|it| it.elapsed() < MAX_OUTAGE) => String::new(),
                other => return other,
            };
            if status == "REVIEW_IN_PROGRESS" {
                bail!(
                    "the stack {} was not created from an API file; choose another name",
                    self.name
                );
            } else if began.elapsed() > MAX_WAIT {
                ensure!(
                    patience == Patience::Repair && !is_canceled,
                    "the stack {} is still {status}; try again later",
                    self.name
                );
                let action = if status == "CREATE_IN_PROGRESS" {
                    "DeleteStack"
                } else {
                    "CancelUpdateStack"
                };
                self.call(action, stack, json!({}))
                    .await
                    .context("can't cancel the unfinished apply")?;
                (began, is_canceled) = (Instant::now(), true);
            }
            let subject = match self.file.domain().filter(|_| self.file.uses_acme()) {
                Some(domain) => format!("the certificate of {domain}"),
                None => format!("the stack {}", self.name),
            };
            progress.show_or_log(&format!(
                "waiting for {subject} since {} s",
                began.elapsed().as_secs()
            ));
            // The pause adds at most a tenth to the time of a longer operation.
            tokio::time::sleep((began.elapsed() / 10).clamp(PAUSES.0, PAUSES.1)).await;
        }
    }

    /// Reads the stack and its drift.
    pub(super) async fn observe(
        &self,
        patience: Patience,
    ) -> anyhow::Result<Option<(Observed, StackAge)>> {
        let name = &self.name;
        let Some(found) = self.settled(name, patience).await? else { return Ok(None) };
        let template = self.call("GetTemplate", name, json!({})).await?;
        let template = serde_json::from_str(text(&template["TemplateBody"])).unwrap_or_default();
        let mut observed = Observed::new(self.file, template)
            .map_err(|why| anyhow!("the stack {name} {why}; give the file another name"))?;
        if found["StackStatus"] == "UPDATE_ROLLBACK_FAILED" && patience == Patience::Repair {
            // What could not be restored is drift, which the next update reverts.
            let resources = self.call("DescribeStackResources", name, json!({})).await?;
            let failed = items(&resources["StackResources"]).iter().filter(|it| has_failed(it));
            let skipped: Value = failed.map(|it| it["LogicalResourceId"].clone()).collect();
            self.call("ContinueUpdateRollback", name, json!({"ResourcesToSkip": skipped})).await?;
            self.settled(name, patience).await?;
        }
        self.call("DetectStackDrift", name, json!({})).await?;
        let drifts = self.call("DescribeStackResourceDrifts", name, json!({})).await?;
        observed.add_drifts(items(&drifts["StackResourceDrifts"]));
        let created = text(&found["CreationTime"]);
        let changed = Some(found["LastUpdatedTime"].as_str().unwrap_or(created).to_owned());
        let created = parse_rfc3339(created).unwrap_or_default();
        Ok(Some((observed, StackAge { created, changed })))
    }

    /// Gives the stack a proposal's template, unless another command has changed the stack since it
    /// was read. Waits for the result.
    pub(super) async fn deploy(
        &self,
        proposal: &Proposal,
        parameters: Value,
        age: &StackAge,
    ) -> anyhow::Result<()> {
        let (body, exists) = (proposal.template.to_string(), age.changed.is_some());
        ensure!(
            body.len() <= MAX_TEMPLATE,
            "the API's definition has {} bytes, but a stack takes at most {MAX_TEMPLATE}; remove \
             examples or texts from the OpenAPI document, or use `turnpike import`",
            body.len()
        );
        let mut input = json!({"TemplateBody": body, "Parameters": parameters});
        let (action, (option, value), success) = match exists {
            true => ("UpdateStack", ("DeploymentMode", "REVERT_DRIFT"), "UPDATE_COMPLETE"),
            false => ("CreateStack", ("OnFailure", "DELETE"), "CREATE_COMPLETE"),
        };
        input[option] = value.into();
        if let Some(changed) = &age.changed {
            input["UnchangedSince"] = changed.as_str().into();
            input["ResourcesToKeepDrift"] = json!(proposal.spared);
        }
        let begun = self.call(action, &self.name, input).await;
        let begun = begun
            .map_err(|error| anyhow!("can't apply the file: {}", advise(&format!("{error:#}"))))?;
        let arn = text(&begun["StackId"]);
        let ended = self.settled(arn, Patience::Repair).await;
        let ended = ended
            .context("lost track of the apply, which continues; check it with `turnpike diff`")?;
        let ended = ended.unwrap_or_default();
        if ended["StackStatus"] == success {
            if ended["StackStatusReason"].is_string() {
                self.print_warnings(arn, &begun["OperationId"]).await;
            }
            return Ok(());
        }
        let result = if exists { "the API serves as before" } else { "no API was created" };
        bail!("the apply failed, and {result}: {}", self.failure(arn, &begun["OperationId"]).await)
    }

    /// The events of an operation, from the newest on.
    async fn events(&self, stack: &str, operation: &Value) -> Vec<Value> {
        let all = self.call("DescribeStackEvents", stack, json!({})).await.unwrap_or_default();
        items(&all["StackEvents"])
            .iter()
            .filter(|it| it["OperationId"] == *operation)
            .cloned()
            .collect()
    }

    async fn print_warnings(&self, stack: &str, operation: &Value) {
        let events = self.events(stack, operation).await;
        let of_resources = events.iter().filter(|it| it["PhysicalResourceId"] != stack);
        let warnings = of_resources
            .filter_map(|it| text(&it["ResourceStatusReason"]).strip_prefix("Warning: "));
        warnings.for_each(|it| output::mention(output::lines([format!("warning: {it}")])));
    }

    /// The first failure of an operation.
    async fn failure(&self, stack: &str, operation: &Value) -> String {
        let Some(event) = self.events(stack, operation).await.into_iter().rfind(has_failed) else {
            return format!("see the events of the stack {}", self.name);
        };
        let [id, reason] = ["LogicalResourceId", "ResourceStatusReason"].map(|it| text(&event[it]));
        let advice = match id {
            "Certificate" => " Check that the domain name leads to the cluster on port 80 or 443.",
            _ => "",
        };
        format!("{id}: {reason}{advice}")
    }

    /// The value of each of the stack's outputs, by its name.
    pub(super) async fn outputs(&self) -> anyhow::Result<Value> {
        let found = self.describe(&self.name).await?.unwrap_or_default();
        let all = items(&found["Outputs"]).iter();
        Ok(all.map(|it| (text(&it["OutputKey"]), it["OutputValue"].clone())).collect())
    }

    pub(super) async fn delete(&self) -> anyhow::Result<()> {
        self.call("DeleteStack", &self.name, json!({})).await?;
        let Some(left) = self.settled(&self.name, Patience::Wait).await? else { return Ok(()) };
        let resources = self.call("DescribeStackResources", &self.name, json!({})).await?;
        let failed = items(&resources["StackResources"]).iter().find(|it| has_failed(it));
        let reason = failed.map_or(&left["StackStatusReason"], |it| &it["ResourceStatusReason"]);
        bail!(
            "the API is deleted, but its stack is not: {}; correct that, and delete again",
            text(reason)
        )
    }
}

fn has_failed(resource: &Value) -> bool {
    text(&resource["ResourceStatus"]).ends_with("_FAILED")
}

/// Adds the remedy in a file's terms to the rejections that name a part of its template.
fn advise(rejection: &str) -> String {
    if !rejection.contains("AWS::CertificateManager::Certificate") {
        return rejection.to_owned();
    }
    format!(
        "{} on the nodes, or give the domain a certificate and a key, or `tls: false` behind a proxy",
        rejection.trim_end_matches('.')
    )
}

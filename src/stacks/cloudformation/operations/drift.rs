//! The operations that detect and show drift. Resources are read within the call and with the
//! caller's permissions.

use serde_json::{Value, json};

use super::descriptions::drift_status;
use super::{Reply, Target};
use crate::drift::drift;
use crate::handler::Context;
use crate::stack::{Claim, Resource};
use crate::template::members;
use turnpike_catalog::Stored;
use turnpike_control::wire::Error;
use turnpike_observe::clock::rfc3339_millis;

impl Target<'_> {
    /// The latest `StackResourceDrift` of each resource, by logical ID.
    pub(super) fn drifts(&self) -> Reply {
        Ok(self.store.open(&self.stack()?.secret("drift"))?.unwrap_or_else(|| json!({})))
    }

    /// Checks these resources, or all if none is named, and stores what is found.
    async fn detect(&self, names: &[String]) -> Reply {
        let mut draft = self.draft()?;
        if draft.stack.status.is_in_progress() || draft.stack.definition.is_none() {
            return Err(Error::validation(format!(
                "Drift can't be detected for a stack in {} state.",
                draft.stack.status
            )));
        }
        // With a claim that nobody has, no handler can change anything.
        let claim = Stored { revision: 0, value: Claim::default() };
        let context = Context {
            stacks: self.stacks,
            stack: draft.stack.clone(),
            client: self.client.clone(),
            claim,
        };
        let mut drifts = if names.is_empty() { json!({}) } else { self.drifts()? };
        for (name, resource) in self.store.resources(&context.stack)? {
            if (names.is_empty() || names.contains(&name))
                && let Some(drift) = drift(&context, &resource).await?
            {
                drifts[name] = drift;
            }
        }
        let drifted = members(&drifts)
            .filter(|(_, drift)| drift["StackResourceDriftStatus"] != "IN_SYNC")
            .count();
        draft.stack.drift = Some((self.store.clock.millis(), drifted));
        self.store
            .commit(
                draft.into_edit().put(&context.stack.secret("drift"), &self.store.seal(&drifts)),
            )
            .await?;
        Ok(drifts)
    }

    /// Only the latest detection is kept, so it has the stack's UUID.
    pub(super) async fn detect_stack_drift(&self) -> Reply {
        self.detect(&self.form.list("LogicalResourceIds")).await?;
        Ok(json!({"StackDriftDetectionId": self.stack()?.id()}))
    }

    pub(super) async fn detect_stack_resource_drift(&self) -> Reply {
        let Resource { name, kind, .. } = self.resource()?;
        match self.detect(std::slice::from_ref(&name)).await?.get(&name) {
            Some(drift) => Ok(json!({"StackResourceDrift": drift})),
            None => Err(Error::validation(format!(
                "Drift detection is not supported for ResourceType [{kind}]"
            ))),
        }
    }

    pub(super) fn describe_stack_drift_detection_status(&self) -> Reply {
        let found = self.stack().ok().and_then(|stack| Some((stack, stack.drift?)));
        let (stack, (time, drifted)) =
            found.ok_or_else(|| Error::validation("No drift detection with this ID exists."))?;
        Ok(json!({
            "StackId": stack.arn,
            "StackDriftDetectionId": stack.id(),
            "StackDriftStatus": drift_status(stack),
            "DetectionStatus": "DETECTION_COMPLETE",
            "DriftedStackResourceCount": drifted,
            "Timestamp": rfc3339_millis(time),
        }))
    }

    pub(super) fn describe_stack_resource_drifts(&self) -> Reply {
        let (drifts, statuses) =
            (self.drifts()?, self.form.list("StackResourceDriftStatusFilters"));
        let is_wanted = |drift: &&Value| {
            statuses.is_empty()
                || statuses.iter().any(|it| drift["StackResourceDriftStatus"] == *it)
        };
        Ok(
            json!({"StackResourceDrifts": members(&drifts).map(|(_, drift)| drift).filter(is_wanted).collect::<Vec<_>>()}),
        )
    }
}

//! Functions, versions and aliases as Lambda shows them.

use serde_json::{Value, json};
use time::OffsetDateTime;
use time::macros::format_description;

use super::{Target, code, revisions, unused_settings};
use turnpike_control::wire::{Error, Members};
use turnpike_identity::sigv4::hex_sha256;
use turnpike_model::function::{Alias, FunctionName, LATEST, Version};
use turnpike_model::layer::Content;

/// AWS's reason for both transitions.
const CREATING: &str = "The function is being created.";

/// How much of a version is shown.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum Shown {
    /// All of it.
    Whole,
    /// The response to its creation. As at AWS, it reports the transition that the call started,
    /// although the version is ready when the call returns.
    Created,
    /// The response to an update, which also reports the transition.
    Updated,
    /// What lists have: all but its state.
    Listed,
}

impl Target<'_> {
    /// A version, with the ARN that the caller has named it by.
    pub(super) fn configuration(
        &self,
        name: &FunctionName,
        version: &Version,
        qualifier: Option<&str>,
        shown: Shown,
    ) -> Result<Members, Error> {
        let variables = self.variables(name, version)?;
        let layer = |it: &Content| json!({"Arn": it.arn, "CodeSize": it.code.size});
        let dead_letters = version.dead_letter.as_ref().map(|arn| json!({"TargetArn": arn}));
        let tenancy = || json!({"TenantIsolationMode": "PER_TENANT"});
        let members = Members::new()
            .set("FunctionName", name.as_str())
            .set("FunctionArn", self.arn(name, qualifier))
            .set("Runtime", version.runtime.as_str())
            .set("Role", version.role.as_str())
            .set("Handler", version.handler.as_str())
            .set("CodeSize", version.code.size)
            .set("Description", version.description.as_str())
            .set("Timeout", version.timeout)
            .set("MemorySize", version.memory)
            .set("LastModified", time_of(version.modified))
            .set("CodeSha256", code::shown(&version.code))
            .set("Version", version.label())
            .some("Environment", variables.map(|variables| json!({"Variables": variables})))
            .some("DeadLetterConfig", dead_letters)
            .some("TenancyConfig", version.isolates_tenants.then(tenancy))
            .set("TracingConfig", json!({"Mode": version.tracing}))
            .unless_empty("Layers", version.layers.iter().map(layer).collect::<Vec<_>>())
            .set("RevisionId", version.revision());
        let members = self.with_state(members, name, version, shown);
        let level = |given: &Option<String>| {
            given.clone().or_else(|| (version.logging.format == "JSON").then(|| "INFO".to_owned()))
        };
        let logging = Members::new()
            .set("LogFormat", version.logging.format.as_str())
            .some("ApplicationLogLevel", level(&version.logging.application_level))
            .some("SystemLogLevel", level(&version.logging.system_level))
            .set("LogGroup", version.log_group(name));
        Ok(members
            .set("PackageType", "Zip")
            .set("Architectures", json!([version.architecture]))
            .set("EphemeralStorage", json!({"Size": version.ephemeral_storage}))
            .set("SnapStart", unused_settings::snap_start(version))
            .some("KMSKeyArn", version.kms_key.clone())
            .some("VpcConfig", version.vpc.as_ref().map(unused_settings::vpc))
            .set("LoggingConfig", Value::from(logging)))
    }

    /// Adds the members that lists omit.
    fn with_state(
        &self,
        members: Members,
        name: &FunctionName,
        version: &Version,
        shown: Shown,
    ) -> Members {
        // Deploy tools wait for `Active` and `Successful`, so a missing runtime shows only in the
        // reason.
        let problem = version.runtime_problem.as_deref();
        let problem = problem.filter(|_| !self.functions.has_found(&version.runtime));
        let active = |members: Members| {
            members
                .set("State", "Active")
                .some("StateReason", problem)
                .some("StateReasonCode", problem.map(|_| "InvalidRuntime"))
        };
        let interim = revisions::interim(version.revision());
        let members = match shown {
            Shown::Listed => return members,
            // The change is complete. Only a test for AWS needs to see it in progress.
            Shown::Created | Shown::Updated if !self.control.aws_rejections => {
                active(members).set("LastUpdateStatus", "Successful")
            }
            Shown::Created if problem.is_none() => members
                .set("State", "Pending")
                .set("StateReason", CREATING)
                .set("StateReasonCode", "Creating")
                .set("RevisionId", interim),
            Shown::Whole | Shown::Created => active(members).set("LastUpdateStatus", "Successful"),
            Shown::Updated => active(members)
                .set("LastUpdateStatus", "InProgress")
                .set("LastUpdateStatusReason", CREATING)
                .set("LastUpdateStatusReasonCode", "Creating")
                .set("RevisionId", interim),
        };
        // Nodes choose their own interpreters, so the ARN identifies only the runtime.
        let scope = self.arn(name, None).split(':').take(4).collect::<Vec<_>>().join(":");
        let arn = format!("{scope}::runtime:{}", hex_sha256(version.runtime.as_bytes()));
        members.set("RuntimeVersionConfig", json!({"RuntimeVersionArn": arn}))
    }

    /// A version as a list has it: named by its number.
    pub(super) fn listed(&self, name: &FunctionName, version: &Version) -> Result<Value, Error> {
        let label = version.label();
        Ok(self.configuration(name, version, Some(&label), Shown::Listed)?.into())
    }

    /// An alias.
    pub(super) fn alias(&self, name: &FunctionName, alias: &Alias) -> Members {
        let weights =
            (!alias.weights.is_empty()).then(|| json!({"AdditionalVersionWeights": alias.weights}));
        Members::new()
            .set("AliasArn", self.arn(name, Some(&alias.name)))
            .set("Name", alias.name.as_str())
            .set("FunctionVersion", alias.version.as_str())
            .set("Description", alias.description.as_str())
            .some("RoutingConfig", weights)
            .set("RevisionId", alias.revision_id.as_str())
    }
}

/// The qualifier that an answer's ARN has: what the caller named, `$LATEST` too.
pub(super) fn qualifier_of(label: &str) -> Option<&str> {
    (label != LATEST).then_some(label)
}

/// A time as Lambda shows it.
pub(super) fn time_of(millis: u64) -> String {
    let format = format_description!(
        "[year]-[month]-[day]T[hour]:[minute]:[second].[subsecond digits:3]+0000"
    );
    let time = OffsetDateTime::from_unix_timestamp_nanos(i128::from(millis) * 1_000_000);
    time.ok().and_then(|time| time.format(format).ok()).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_are_written_as_lambda_writes_them() {
        assert_eq!(time_of(1_700_000_000_123), "2023-11-14T22:13:20.123+0000");
    }
}

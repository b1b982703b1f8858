//! Lambda functions, their versions and aliases, and their resource policies.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

pub use super::id::FunctionName;
pub use super::package::Code;
use super::package::Content;
use super::rest::Strings;

/// The label of the version that can be changed: the latest upload.
pub const LATEST: &str = "$LATEST";

/// A function.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Function {
    /// Its name.
    pub name: FunctionName,
    /// The region that it was created in; absent if it follows the cluster's.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub region: Option<String>,
    /// The version `$LATEST`.
    pub latest: Version,
    /// Number of the latest published version; zero if there is none.
    pub published: u64,
    /// Whether `$LATEST` is unchanged since it was last published. If absent, the versions are compared.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub is_published: Option<bool>,
    /// Whether recursive invocation loops are stopped.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub stops_loops: bool,
    /// The retired runtime that the function has left. A rollback may return to it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub retired_runtime: Option<String>,
    /// Reserved concurrency, if set.
    pub reserved: Option<u32>,
    /// The runtime update mode, as the caller set it.
    #[serde(default)]
    pub runtime_updates: Option<String>,
    /// The runtime version of the `Manual` update mode, which is stored but not used.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub runtime_version: Option<String>,
    /// Tags.
    pub tags: Strings,
}

/// A function's code and configuration at one time.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Version {
    /// The version number; absent for `$LATEST`.
    pub number: Option<u64>,
    /// The revision ID of the last update. Processes of other revisions are replaced.
    pub revision_id: String,
    /// The revision ID of a later change that needs no new processes, such as a new tag.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub renewed_id: Option<String>,
    /// Time of the last change, in milliseconds since 1970.
    pub modified: u64,
    /// The package.
    pub code: Code,
    /// The layers, in the order in which they are merged.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub layers: Vec<Content>,
    /// The reason why no node could run the runtime when the version was last changed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub runtime_problem: Option<String>,
    /// The runtime's identifier.
    pub runtime: String,
    /// The handler.
    pub handler: String,
    /// The execution role, which is stored but not used.
    pub role: String,
    /// The description.
    pub description: String,
    /// Timeout of an invocation, in seconds.
    pub timeout: u32,
    /// Memory limit, in MB.
    pub memory: u32,
    /// Size limit of its own directory, in MB.
    pub ephemeral_storage: u32,
    /// The instruction set architecture.
    pub architecture: String,
    /// The tracing mode, in AWS's spelling.
    pub tracing: String,
    /// The VPC configuration, which is stored but not used.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub vpc: Option<Vpc>,
    /// Whether SnapStart is requested, which is stored but not used.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub snap_start: bool,
    /// The ARN of a KMS key for the environment variables, which is stored but not used.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub kms_key: Option<String>,
    /// The logging configuration.
    pub logging: Logging,
    /// The reference to its environment variables, if it has any; they are in a document of their
    /// own.
    pub environment: Option<String>,
    /// Whether the function was created with an empty map of variables, which responses repeat.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_empty_environment: bool,
    /// The ARN of the queue or topic that receives events that have failed permanently.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub dead_letter: Option<String>,
    /// Whether each execution environment serves only one tenant.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub isolates_tenants: bool,
}

/// The VPC configuration of a function.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Vpc {
    /// The IDs of the subnets.
    pub subnets: Vec<String>,
    /// The IDs of the security groups.
    pub security_groups: Vec<String>,
    /// Whether outbound IPv6 is allowed.
    pub allows_ipv6: bool,
}

/// The logging configuration of a function.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Logging {
    /// `Text` or `JSON`.
    pub format: String,
    /// The minimum level of the function's own lines.
    pub application_level: Option<String>,
    /// The minimum level of the service's lines.
    pub system_level: Option<String>,
    /// The log group, if it is not the default one.
    pub group: Option<String>,
}

impl Version {
    /// The version number, or `$LATEST`.
    pub fn label(&self) -> String {
        self.number.map_or_else(|| LATEST.to_owned(), |number| number.to_string())
    }

    /// The revision ID that callers see.
    pub fn revision(&self) -> &str {
        self.renewed_id.as_ref().unwrap_or(&self.revision_id)
    }

    /// Whether both are equal apart from number, revision and time.
    pub fn same_as(&self, other: &Self) -> bool {
        let bare = |version: &Self| Self {
            number: None,
            revision_id: String::new(),
            modified: 0,
            runtime_problem: None,
            renewed_id: None,
            has_empty_environment: false,
            ..version.clone()
        };
        bare(self) == bare(other)
    }

    /// The log group.
    pub fn log_group(&self, name: &FunctionName) -> String {
        self.logging.group.clone().unwrap_or_else(|| format!("/aws/lambda/{name}"))
    }
}

/// An alias of a version, or of two versions that share the invocations.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Alias {
    /// Its name.
    pub name: String,
    /// The version that it points to.
    pub version: String,
    /// The description.
    pub description: String,
    /// Additional versions with their share of the invocations, from 0 to 1.
    pub weights: BTreeMap<String, f64>,
    /// The revision ID, which every change replaces.
    pub revision_id: String,
}

/// The resource policy of a function.
#[derive(Clone, Debug, PartialEq, Default, Serialize, Deserialize)]
pub struct Policy {
    /// The revision ID, which every change replaces.
    pub revision_id: String,
    /// The statements, each of which allows something.
    pub statements: Vec<Statement>,
}

/// A statement of a policy: allows an action to a principal, under conditions.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Statement {
    /// The statement ID.
    pub sid: String,
    /// The principal: a service, an account, an ARN, or `*`.
    pub principal: String,
    /// The action of Lambda, or a pattern.
    pub action: String,
    /// The ARN of the resource on whose behalf the principal must call; may contain `*` and `?`.
    pub source_arn: Option<String>,
    /// The account on whose behalf the principal must call.
    pub source_account: Option<String>,
    /// A token that the principal must present.
    pub event_source_token: Option<String>,
    /// The organization that the principal must belong to.
    pub organization: Option<String>,
    /// How function URLs must be authorized.
    pub url_authorization: Option<String>,
    /// Whether only calls through the function's URL are allowed.
    #[serde(default)]
    pub invoked_via_url: bool,
    /// The real ARN of the source, if `source_arn` names one of the cluster's APIs by the caller's region.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub actual_source: Option<String>,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_version_is_the_same_whatever_it_is_called() {
        let version = |number, description: &str, timeout| Version {
            number,
            revision_id: format!("{number:?}"),
            renewed_id: None,
            modified: 1,
            code: Code { sha256: "ab".to_owned(), size: 1 },
            layers: Vec::new(),
            runtime_problem: None,
            runtime: "python3.12".to_owned(),
            handler: "a.b".to_owned(),
            role: "arn:aws:iam::000000000000:role/r".to_owned(),
            description: description.to_owned(),
            timeout,
            memory: 128,
            ephemeral_storage: 512,
            architecture: "x86_64".to_owned(),
            tracing: "PassThrough".to_owned(),
            vpc: None,
            snap_start: false,
            kms_key: None,
            logging: Logging {
                format: "Text".to_owned(),
                application_level: None,
                system_level: None,
                group: None,
            },
            environment: None,
            has_empty_environment: false,
            dead_letter: None,
            isolates_tenants: false,
        };
        assert!(version(None, "a", 3).same_as(&version(Some(2), "a", 3)));
        assert!(!version(None, "a", 3).same_as(&version(None, "b", 3)));
        assert!(!version(None, "", 3).same_as(&version(None, "", 4)));
        assert_eq!(
            (version(None, "", 3).label(), version(Some(7), "", 3).label()),
            ("$LATEST".into(), "7".into())
        );
    }
}

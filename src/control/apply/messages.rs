//! The requests and responses of the operations.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use turnpike_api_file::{FileText, Folder, SettingDifference};
use turnpike_model::service::SharedPlan;

/// The error code of an apply that has to wait until all members are upgraded.
pub const MISSING_FEATURE: &str = "UpgradeInProgressException";
/// Maximum size of an [`ApplyRequest`], in bytes.
pub const MAX_REQUEST: usize = 48 << 20;

/// The files of one apply.
#[derive(Clone, Default, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields, rename_all = "camelCase")]
pub struct ApplyRequest {
    /// What the files [describe](Self::resources_of). The caller is authorized before a file is parsed.
    pub resources: BTreeSet<String>,
    /// The files.
    pub files: Vec<FileText>,
    /// The environment to apply.
    pub environment: Option<String>,
    /// The owner that marks the services and the shared plans.
    pub owner: Option<String>,
    /// Whether the apply may take them from another owner.
    pub change_owner: bool,
    /// Whether the apply deletes what the owner has in the environment without a file.
    pub prune: bool,
    /// The `name` of each file that lacks the environment. Its services are not pruned.
    pub kept: BTreeSet<String>,
    /// Whether any change is confirmed.
    pub yes: bool,
    /// The [`Preview::token`] of the changes that are confirmed.
    pub confirms: Option<String>,
    /// Whether the apply may have openings that the files do not state.
    pub allow_unprotected: bool,
    /// Whether the apply may remove plans that have keys.
    pub remove_plans_with_keys: bool,
}

impl ApplyRequest {
    /// The services and the shared plans of some files, as policies name them.
    pub fn resources_of(folder: &Folder, environment: Option<&str>) -> BTreeSet<String> {
        let plans = folder.shared.iter().flat_map(|it| it.plans.keys());
        let plans = plans.map(|it| format!("/plans/{}", SharedPlan::full_name(it, environment)));
        folder
            .services
            .iter()
            .map(|it| format!("/services/{}", it.file.name()))
            .chain(plans)
            .collect()
    }
}

/// The comparison of all files with the cluster.
#[derive(Default, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Preview {
    /// The shared files, the services, and then what is pruned.
    pub reviews: Vec<Review>,
    /// Identifies the changes.
    pub token: String,
    /// Whether the cluster now matches the files.
    pub is_applied: bool,
}

/// What a [`Review`] is about.
#[derive(Clone, Copy, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Subject {
    /// The service of a file.
    #[default]
    Service,
    /// The plans of a file without a name.
    SharedPlans,
    /// A service whose file is gone.
    PrunedService,
}

/// The comparison of a file with the cluster, and the result of its apply.
#[derive(Default, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Review {
    /// The kind of item that is compared.
    pub subject: Subject,
    /// The service's name, or the shared file's.
    pub name: String,
    /// The name of the file.
    pub file: String,
    /// The API's ID, unless the API is new.
    pub api: Option<String>,
    /// The differences, with those that may let someone in first.
    pub differences: Vec<SettingDifference>,
    /// Whether some changes go through a rollout.
    pub is_gradual: bool,
    /// Whether anyone may call every route.
    pub is_open: bool,
    /// What else the reader of a preview should know.
    pub notes: Vec<String>,
    /// The file's settings that may not do what their author expects.
    pub warnings: Vec<String>,
    /// Why an apply changes nothing, whether or not it is confirmed.
    pub refusal: Option<String>,
    /// The service after the apply. `None` if the apply was refused or needs a confirmation.
    pub applied: Option<Applied>,
    /// Whether the changes only add something, so that they need no confirmation.
    #[serde(skip)]
    pub(crate) only_adds: bool,
}

impl Review {
    /// Adds a reason why the apply changes nothing, unless there is one.
    pub(crate) fn refuse(&mut self, why: impl Into<Option<String>>) {
        self.refusal = self.refusal.take().or(why.into());
    }
}

/// The state of a service.
#[derive(Default, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Applied {
    /// The API's ID.
    pub api: String,
    /// The stage's name.
    pub stage: String,
    /// The IDs of the file's plans, by their names.
    pub plans: BTreeMap<String, String>,
    /// The names of those plans in the cluster.
    pub plan_names: BTreeMap<String, String>,
    /// The hosts, each with the service's prefix there.
    pub addresses: Vec<String>,
    /// Whether only those addresses serve the service.
    pub is_domain_only: bool,
    /// The URL of the portal, if it shows the service.
    pub portal_url: Option<String>,
    /// The newest deployment that the stage serves.
    pub deployment_id: String,
    /// Whether that deployment serves all requests.
    pub is_live: bool,
    /// The pending step, such as a certificate or a rollout.
    pub awaits: Option<String>,
    /// Why the cluster has failed to complete the apply, if it has.
    pub problem: Option<String>,
}

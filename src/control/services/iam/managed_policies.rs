//! Managed policies and their versions: the account's own, and AWS's, which can only be read.

use std::collections::{BTreeMap, BTreeSet};

use super::attachments::Usage;
use super::entities::Entity;
use super::{Target, documents, errors, limits, show, tags};
use turnpike_catalog::{Documents, Edit, Stored, keys};
use turnpike_control::wire::query::Output;
use turnpike_control::wire::{Error, Members, tag_list};
use turnpike_iam::{managed, new_id};
use turnpike_model::iam::{ManagedPolicy, PolicyVersion};

impl Target<'_> {
    pub(super) async fn create_policy(&self) -> Output {
        let (now, document) = (self.now(), self.text("PolicyDocument").to_owned());
        check_document(&document)?;
        let policy = ManagedPolicy {
            name: self.text("PolicyName").to_owned(),
            path: self.path(),
            id: new_id("ANPA"),
            created: now,
            updated: now,
            description: self.unless_empty("Description"),
            versions: vec![PolicyVersion { number: 1, created: now, document }],
            default_version: 1,
            latest_version: 1,
            tags: tags::read(self.form)?,
        };
        self.change_alone(|documents| {
            self.create(documents, &policy, limits::POLICIES, "PoliciesPerAccount")
        })
        .await?;
        Ok(Some(
            Members::new().set("Policy", self.show_policy(&self.arn(&policy), &policy, (0, 0))),
        ))
    }

    fn show_policy(&self, arn: &str, policy: &ManagedPolicy, counts: (u32, u32)) -> Members {
        self.listed_policy(arn, policy, counts)
            .some("Description", policy.description.as_deref())
            .unless_empty("Tags", tag_list(&policy.tags))
    }

    /// The account's own policy with this ARN.
    pub(super) fn own_policy(
        &self,
        documents: &Documents<'_>,
        arn: &str,
    ) -> Result<Stored<ManagedPolicy>, Error> {
        let name = arn.rsplit('/').next().unwrap_or_default();
        let found = documents.get(&keys::managed_policy(name))?;
        let found = found.filter(|found| self.arn(&found.value) == arn);
        found.ok_or_else(|| errors::no_policy(arn))
    }

    /// The policy with this ARN, the account's own or AWS's.
    fn any_policy(&self, documents: &Documents<'_>, arn: &str) -> Result<ManagedPolicy, Error> {
        match managed::policy(self.control.iam.partition(), arn) {
            Some(policy) => Ok(policy),
            None => Ok(self.own_policy(documents, arn)?.value),
        }
    }

    /// The condition that a policy stays, or nothing if it isn't there.
    pub(super) fn require_policy(
        &self,
        documents: &Documents<'_>,
        arn: &str,
    ) -> Result<Option<Edit>, Error> {
        if managed::policy(self.control.iam.partition(), arn).is_some() {
            return Ok(Some(Edit::new()));
        }
        let found = self.own_policy(documents, arn).ok();
        Ok(found.map(|found| Edit::new().require(&keys::managed_policy(&found.value.name))))
    }

    pub(super) fn get_policy(&self) -> Output {
        let arn = self.text("PolicyArn");
        let policy = self.read(|documents| self.any_policy(documents, arn))?;
        let counts = self.usage()?.get(arn).copied().unwrap_or_default();
        Ok(Some(Members::new().set("Policy", self.show_policy(arn, &policy, counts))))
    }

    /// Of AWS's policies those that have a document here, and those that something has.
    pub(super) fn list_policies(&self) -> Output {
        let (scope, prefix) = (self.text("Scope"), self.text("PathPrefix"));
        let usage = self.usage()?;
        let mut all = BTreeMap::new();
        if scope != "AWS" {
            let own = self.all::<ManagedPolicy>()?;
            all.extend(own.into_iter().map(|policy| (self.arn(&policy), policy)));
        }
        if scope != "Local" {
            let partition = self.control.iam.partition();
            let known: BTreeSet<String> =
                managed::arns(partition).chain(usage.keys().cloned()).collect();
            all.extend(
                known
                    .into_iter()
                    .filter_map(|arn| Some((arn.clone(), managed::policy(partition, &arn)?))),
            );
        }
        all.retain(|arn, policy| policy.path.starts_with(prefix) && self.is_wanted(&usage, arn));
        let shown = all.iter().map(|(arn, policy)| {
            let counts = usage.get(arn).copied().unwrap_or_default();
            (arn.clone(), self.listed_policy(arn, policy, counts))
        });
        self.paged("Policies", shown.collect())
    }

    /// Whether a policy is used as the call wants it.
    fn is_wanted(&self, usage: &Usage, arn: &str) -> bool {
        let (attached, boundaries) = usage.get(arn).copied().unwrap_or_default();
        let used = match self.text("PolicyUsageFilter") {
            "PermissionsBoundary" => boundaries > 0,
            "PermissionsPolicy" => attached > 0,
            _ => attached + boundaries > 0,
        };
        used || !self.form.is_set("OnlyAttached") && self.form.get("PolicyUsageFilter").is_none()
    }

    pub(super) async fn delete_policy(&self) -> Output {
        let arn = self.text("PolicyArn");
        // Whoever gets the policy after this keeps it: the edit relies on nobody having changed.
        let unchanged = self.read(|documents| {
            Ok(Edit::new()
                .unchanged(documents, &keys::users())
                .unchanged(documents, &keys::groups())
                .unchanged(documents, &keys::roles()))
        })?;
        let is_used = self.usage()?.contains_key(arn);
        self.change_alone(|documents| {
            let found = self.own_policy(documents, arn)?;
            if is_used {
                return Err(errors::in_use("Cannot delete a policy attached to entities."));
            }
            if found.value.versions.len() > 1 {
                return Err(errors::in_use(
                    "This policy has more than one version. Before you delete a policy, you must delete the policy's \
                     versions. The default version is deleted with the policy.",
                ));
            }
            Ok(unchanged.delete(&keys::managed_policy(&found.value.name), &found))
        })
        .await
    }

    async fn change_policy<T>(
        &self,
        change: impl FnOnce(&mut ManagedPolicy) -> Result<T, Error>,
    ) -> Result<T, Error> {
        self.change(|documents| {
            let found = self.own_policy(documents, self.text("PolicyArn"))?;
            let mut policy = found.value.clone();
            let made = change(&mut policy)?;
            policy.updated = self.now();
            let key = keys::managed_policy(policy.name());
            Ok((Edit::new().update(&key, &found, &policy), made))
        })
        .await
    }

    pub(super) async fn create_policy_version(&self) -> Output {
        let document = self.text("PolicyDocument");
        check_document(document)?;
        let shown = self
            .change_policy(|policy| {
                if policy.versions.len() >= limits::VERSIONS {
                    return Err(errors::limit(format!(
                        "A managed policy can have up to {} versions. Before you create a new version, you must delete \
                         an existing version.",
                        limits::VERSIONS
                    )));
                }
                policy.latest_version += 1;
                let number = policy.latest_version;
                let version =
                    PolicyVersion { number, created: self.now(), document: document.to_owned() };
                if self.form.is_set("SetAsDefault") {
                    policy.default_version = number;
                }
                policy.versions.push(version.clone());
                Ok(show::version(policy, &version, false))
            })
            .await?;
        Ok(Some(Members::new().set("PolicyVersion", shown)))
    }

    pub(super) fn get_policy_version(&self) -> Output {
        let arn = self.text("PolicyArn");
        let policy = self.read(|documents| self.any_policy(documents, arn))?;
        let version = self.version(&policy)?;
        Ok(Some(Members::new().set("PolicyVersion", show::version(&policy, version, true))))
    }

    /// The version that a call names.
    fn version<'p>(&self, policy: &'p ManagedPolicy) -> Result<&'p PolicyVersion, Error> {
        let name = self.text("VersionId");
        let number = name.strip_prefix('v').and_then(|number| number.parse::<u32>().ok());
        let found = policy.versions.iter().find(|version| Some(version.number) == number);
        found.ok_or_else(|| {
            errors::missing(format!(
                "Policy {} version {name} does not exist or is not attachable.",
                self.text("PolicyArn")
            ))
        })
    }

    /// The latest comes first.
    pub(super) fn list_policy_versions(&self) -> Output {
        let policy = self.read(|documents| self.any_policy(documents, self.text("PolicyArn")))?;
        let key = |version: &PolicyVersion| format!("{:010}", u32::MAX - version.number);
        let shown = policy
            .versions
            .iter()
            .map(|version| (key(version), show::version(&policy, version, false)));
        self.paged("Versions", shown.collect())
    }

    pub(super) async fn set_default_policy_version(&self) -> Output {
        self.change_policy(|policy| {
            policy.default_version = self.version(policy)?.number;
            Ok(())
        })
        .await?;
        Ok(None)
    }

    pub(super) async fn delete_policy_version(&self) -> Output {
        self.change_policy(|policy| {
            let number = self.version(policy)?.number;
            if number == policy.default_version {
                return Err(errors::in_use("Cannot delete the default version of a policy."));
            }
            policy.versions.retain(|version| version.number != number);
            Ok(())
        })
        .await?;
        Ok(None)
    }
}

fn check_document(text: &str) -> Result<(), Error> {
    documents::check_managed(text)?;
    if limits::size(text) > limits::MANAGED_POLICY {
        return Err(errors::quota("PolicySize", limits::MANAGED_POLICY));
    }
    Ok(())
}

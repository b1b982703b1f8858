//! Lists and describes the managed rule groups.

use serde_json::{Value, json};

use super::errors::not_found;
use super::{Output, Target};
use turnpike_control::wire::Error;
use turnpike_model::json::without_nulls;
use turnpike_model::waf::EDITION;
use turnpike_waf::{ManagedGroup, Version};

impl Target<'_> {
    /// The response also tells `turnpike migrate` what the cluster can evaluate.
    pub(super) async fn list_managed_groups(&self) -> Output {
        let edition = self.nodes().await.edition(None);
        let all = Version::numbered(Version::LATEST).groups.iter().collect();
        let (page, marker) = self.page(all, |(name, _)| name)?;
        let groups = page.into_iter().map(|(name, group)| {
            let about = format!("{} The patterns are Turnpike's, not AWS's.", group.description);
            json!({"VendorName": "AWS", "Name": name, "VersioningSupported": true, "Description": about})
        });
        Ok(without_nulls(json!({
            "ManagedRuleGroups": Value::from_iter(groups),
            "NextMarker": marker,
            EDITION: edition,
        })))
    }

    pub(super) fn list_managed_versions(&self) -> Output {
        let (latest, _) = self.managed_group()?;
        let (page, marker) = self.page(Version::all().iter().collect(), |it| &it.name)?;
        Ok(without_nulls(json!({
            "Versions": Value::from_iter(page.iter().map(|it| json!({"Name": it.name}))),
            "CurrentDefaultVersion": latest.name,
            "NextMarker": marker,
        })))
    }

    pub(super) fn describe_managed_group(&self) -> Output {
        let (version, ManagedGroup { capacity, namespace, rules, .. }) = self.managed_group()?;
        let actions = rules.iter().map(|it| json!({"Name": it.name, "Action": {"Block": {}}}));
        let labels = rules.iter().map(|it| json!({"Name": format!("{namespace}{}", it.label)}));
        Ok(json!({
            "VersionName": version.name,
            "Capacity": capacity,
            "LabelNamespace": namespace,
            "Rules": Value::from_iter(actions),
            "AvailableLabels": Value::from_iter(labels),
        }))
    }

    fn managed_group(&self) -> Result<(&'static Version, &'static ManagedGroup), Error> {
        let (vendor, name): (String, String) =
            (self.input.required("VendorName")?, self.input.required("Name")?);
        let version = match self.input.get::<String>("VersionName")? {
            Some(name) => {
                Version::named(&name).ok_or_else(|| not_found(&format!("The version {name}")))?
            }
            None => Version::numbered(Version::LATEST),
        };
        let group = version.groups.get(&name).filter(|_| vendor == "AWS");
        Ok((
            version,
            group
                .ok_or_else(|| not_found(&format!("The managed rule group {name} of {vendor}")))?,
        ))
    }
}

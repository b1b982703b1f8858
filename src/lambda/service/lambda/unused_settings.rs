//! `VpcConfig`, `SnapStart` and `KMSKeyArn`, which cannot change a response. They are stored and
//! shown, so that Terraform sees no difference, and the node logs that they have no effect.

use serde_json::{Value, json};

use turnpike_control::wire::{Error, Input};
use turnpike_model::function::{Version, Vpc};

/// Changes the settings that a call has. Empty lists remove the VPC configuration.
pub(super) fn apply(body: &Input, version: &mut Version) -> Result<(), Error> {
    if let Some(given) = body.object("VpcConfig")? {
        let vpc = Vpc {
            subnets: given.texts("SubnetIds")?.unwrap_or_default(),
            security_groups: given.texts("SecurityGroupIds")?.unwrap_or_default(),
            allows_ipv6: given.boolean("Ipv6AllowedForDualStack")?.unwrap_or_default(),
        };
        version.vpc = Some(vpc).filter(|it| it.subnets.len() + it.security_groups.len() > 0);
        if version.vpc.is_some() {
            tracing::warn!(
                "a function's VpcConfig has no effect; functions use the network of the node's \
                 host, and security groups do not restrict them"
            );
        }
    }
    if let Some(apply_on) = body.object("SnapStart")?.unwrap_or_default().text("ApplyOn")? {
        version.snap_start = apply_on != "None";
        if version.snap_start {
            tracing::warn!("a function's SnapStart has no effect; each process starts normally");
        }
    }
    if let Some(key) = body.text("KMSKeyArn")? {
        version.kms_key = Some(key).filter(|key| !key.is_empty());
        if version.kms_key.is_some() {
            tracing::warn!(
                "a function's KMSKeyArn has no effect; the cluster's own key encrypts its variables"
            );
        }
    }
    Ok(())
}

/// `VpcConfig` in a response.
pub(super) fn vpc(vpc: &Vpc) -> Value {
    json!({
        "SubnetIds": vpc.subnets,
        "SecurityGroupIds": vpc.security_groups,
        "Ipv6AllowedForDualStack": vpc.allows_ipv6,
    })
}

/// `SnapStart` in a response.
pub(super) fn snap_start(version: &Version) -> Value {
    let apply_on = if version.snap_start { "PublishedVersions" } else { "None" };
    json!({"ApplyOn": apply_on, "OptimizationStatus": "Off"})
}
